/** What an operator does about parts on MySQL: rights and settings, `doctor`, the console, and restores. */

import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { connect, type Client } from "../../../../node/client/index.ts";
import { freshDirectory, nemcon, serving } from "../../../cli/nemcon.ts";
import { saying } from "../../../node/enlist/recording.ts";
import { ConsoleApi, expectLocksAlike } from "../../../support/console.ts";
import { isMissing, startServer } from "../../../support/database-servers.ts";
import { xaHolder, type XaHolder } from "../../../support/xa-holder.ts";
import { pageOf } from "../../../support/manual/page.ts";
import { ExternalCluster, until } from "../../../support/databases/cluster.ts";
import { sharedServer } from "../../../support/enlist/servers.ts";
import { STOCK, TAKE } from "../../../support/databases/xa-site.ts";
import * as manual from "../../../support/manual/sections.ts";

const ALLOWED = { parts: "allowed", "times.lockWaitMs": "600000", "times.idleMs": "600000" };

/** @returns what `doctor` says of tickets */
async function doctor(...words: string[]): Promise<{ verdict: string; detail: string }> {
  const { code, stdout } = await nemcon(["doctor", ...words, "--json"]);
  expect(code, stdout).toBe(0);
  return JSON.parse(stdout).checks.find(({ name }: { name: string }) => name.endsWith("tickets"));
}

/** The statements that follow these words in a finding. */
function statementsAfter(words: string, { detail }: { detail: string }): string[] {
  const [, list = ""] = new RegExp(`${words}[^:]*: (.*?);(?= [A-Z][a-z]|$)`).exec(detail) ?? [];
  return list.split("; ");
}

/** @returns what puts the clock of this process forward, until the test ends */
function skippingClock(): (ms: number) => void {
  const now = performance.now.bind(performance);
  let aheadMs = 0;
  const clock = vi.spyOn(performance, "now").mockImplementation(() => now() + aheadMs);
  onTestFinished(() => clock.mockRestore());
  return (ms) => void (aheadMs += ms);
}

async function takeThroughCoordinator(client: Client, name: string): Promise<string> {
  const work = (ticket: string) => client.join(ticket, (own) => own.on(name).sql(TAKE));
  return (await client.transact((tx) => tx.on(name).invite(work))).kind;
}

describe.skipIf(isMissing("mysql"))("on MySQL", () => {
  const server = sharedServer("mysql");
  const nothingPrepared = () => until("nothing is prepared", async () => (await server().prepared()).length === 0);

  test("the manual's check finds an ordinary server fit", async () => {
    await server().create("examined");
    const [, , ...words] = pageOf(manual.partsOnMysql)("doctor").trim().split(" ");
    const finding = await doctor(
      ...words.map((word) => (word.startsWith("mysql:") ? server().urlOf("examined") : word)),
    );
    expect(finding.verdict).toBe("ok");
  });

  /** @param grants of the participant's user, who is named after the database; default: it is the administrator */
  async function started(database: string, grants?: readonly string[]) {
    const user = grants === undefined ? "root" : database;
    const creation = grants?.map((grant) => `GRANT ${grant} TO ${user}`) ?? [];
    await server().create(database, ...STOCK, `CREATE USER ${database}`, ...creation);
    onTestFinished(async () => {
      for (const name of await server().prepared()) await server().endByHand(database, name, "ROLLBACK");
    });
    const skip = skippingClock();
    const [url, cluster] = [server().urlOf(database, user), await ExternalCluster.start()];
    const { client } = cluster;
    await cluster.serve("a", { database: url, ...ALLOWED });
    await client.query("a", "SELECT 1");
    const sql = (...texts: string[]) => server().sql(database, ...texts);
    const holder = async (as = user): Promise<XaHolder> => {
      const own = await xaHolder(server().urlOf(database, as));
      onTestFinished(own.close);
      return own;
    };
    /** @returns the outcome, or why the service could not join */
    const takeInPart = async (as?: string): Promise<string> => {
      const db = await holder(as);
      const outcome = client.transact((tx) => tx.on("a").invite((ticket) => db.part(ticket, TAKE)));
      return outcome.then(({ kind }) => kind, String).finally(db.close);
    };
    const joinsSoon = async (as?: string) => {
      skip(2_001);
      expect(await takeInPart(as)).toBe("committed");
    };
    const free = async () => {
      await cluster.settled().then(nothingPrepared);
      return (await sql("SELECT free FROM stock ORDER BY id")).join();
    };
    /** Leaves a part on this row prepared, until `decide` lets a further participant vote. */
    const inDoubt = async (row = 1) => {
      const [slow, vote, db] = [`slow-${row}`, Promise.withResolvers<{ vote: string }>(), await holder()];
      (await cluster.application(slow)).vote = () => vote.promise;
      const tx = await client.begin({ timeoutMs: 200_000 });
      const ticket = await tx.on("a").invite((own) => db.part(own, TAKE.replace(/1$/, String(row))));
      await tx.on(slow).call("wait");
      const outcome = tx.commit();
      await until("it is in doubt", () => cluster.stateOf("a", tx.id) === "in-doubt");
      const decide = (answer: "yes" | "no") => (vote.resolve({ vote: answer }), outcome);
      return { id: tx.id, db, decide, state: async () => (await sql(ticket.outcome)).join() };
    };
    /** A part waits for an older one. @returns when the console and the commands name both, and has ended them */
    const expectNamedWaits = async () => {
      const api = new ConsoleApi(cluster.coordinator.address);
      const [first, second] = [await client.begin(), await client.begin()];
      await first.on("a").invite(async (ticket) => (await holder()).part(ticket, TAKE));
      const waiting = second.on("a").invite(async (ticket) => (await holder()).part(ticket, TAKE));
      const branchesOf = (id: string) => async () => (await api.transaction(id)).branches;
      await expect
        .poll(branchesOf(first.id), { interval: 200 })
        .toMatchObject([{ locks: ["IX lock on stock"], waiters: [second.id], waitingSessions: [], locksUnknown: "" }]);
      await expect
        .poll(branchesOf(second.id), { interval: 200 })
        .toMatchObject([{ waitsFor: [first.id], waiters: [] }]);
      for (const { id } of [first, second]) await expectLocksAlike(cluster.coordinator.address, "a", id);
      await first.abort();
      await waiting;
      await second.abort();
    };
    const finding = () => doctor("--database", url, "--parts", "allowed");
    return { cluster, client, url, sql, holder, takeInPart, joinsSoon, free, inDoubt, expectNamedWaits, finding, skip };
  }

  const leastRights = (database: string) => [`ALL ON ${database}.*`, "XA_RECOVER_ADMIN ON *.*"];
  const partRights = (database: string) => [
    ...leastRights(database),
    "PROCESS ON *.*",
    ...["data_locks", "data_lock_waits"].map((table) => `SELECT ON performance_schema.${table}`),
  ];

  test("without the rights for parts it serves, and doctor's remedy lets services join without a restart", async () => {
    const site = await started("modest", leastRights("modest"));
    const { cluster, client, url, sql, takeInPart, joinsSoon, free, finding } = site;
    await cluster.logs("No service can join on its own connection");
    expect(await takeInPart()).toContain("nemcon_tickets");
    expect(await takeThroughCoordinator(client, "a")).toBe("committed");
    expect(await doctor("--database", url)).toBeUndefined();
    const missing = await finding();
    expect(missing.verdict).toBe("warning");
    expect(await doctor(`a=${url}`, "--parts", "allowed")).toMatchObject({ detail: missing.detail });
    await sql(...statementsAfter("Let an administrator run", missing));
    expect((await finding()).verdict).toBe("ok");
    await joinsSoon();
    await site.expectNamedWaits();
    expect(await free()).toBe("8,10");
  });

  test("doctor's remedies take one round, for a user and a database whose names need quotes", async () => {
    const [user, database] = ["o'br\\ien", "shop`eu"];
    const line = "`shop``eu`.line";
    await server().create("administration", "CREATE DATABASE `shop``eu`", `CREATE TABLE ${line} (a int)`);
    await server().sql("administration", `CREATE USER \`${user}\``, `GRANT SELECT ON ${line} TO \`${user}\``);
    const url = server().urlOf(encodeURIComponent(database), encodeURIComponent(user));
    const remedies = async (): Promise<string[]> => {
      const { stdout } = await nemcon(["doctor", "--database", url, "--parts", "allowed", "--json"]);
      const { checks } = JSON.parse(stdout) as { checks: { detail: string }[] };
      return checks.flatMap((each) => statementsAfter("Let an administrator run", each)).filter(Boolean);
    };
    await server().sql("administration", "USE `shop``eu`", ...(await remedies()));
    expect([await remedies(), (await doctor("--database", url, "--parts", "allowed")).verdict]).toEqual([[], "ok"]);
  });

  test("with rights on single tables, doctor's remedy makes the table, and a revoked right stops only parts", async () => {
    const { cluster, client, sql, joinsSoon, free, finding } = await started("narrow", partRights("narrow"));
    await cluster.stop("a");
    const tables = ["stock", "nemcon_marks", "nemcon_nodes"];
    await sql(
      "DROP TABLE nemcon_tickets",
      "REVOKE ALL ON narrow.* FROM narrow",
      ...tables.map((table) => `GRANT SELECT, INSERT, UPDATE, DELETE ON ${table} TO narrow`),
    );
    await cluster.serve("a");
    expect(await takeThroughCoordinator(client, "a")).toBe("committed");
    await sql(...statementsAfter("Let an administrator run", await finding()));
    await joinsSoon();
    expect(await free()).toBe("8,10");
    await sql("REVOKE ALL ON nemcon_tickets FROM narrow");
    expect([await takeThroughCoordinator(client, "a"), await free()]).toEqual(["committed", "7,10"]);
  });

  test("a service with another user needs the grants that doctor names, and no others", async () => {
    const { client, sql, holder, takeInPart, joinsSoon, free, finding } = await started("two", partRights("two"));
    await sql("CREATE USER service", "GRANT SELECT, UPDATE ON stock TO service");
    expect(await takeInPart("service")).toContain("SELECT command denied");
    const advice = await finding();
    const grants = statementsAfter("another user", advice).map((text) => text.replace(/USER$/, "service"));
    expect(grants).toEqual([
      "GRANT SELECT, UPDATE (state) ON `two`.nemcon_tickets TO service",
      "GRANT INSERT ON `two`.nemcon_marks TO service",
      "GRANT CONNECTION_ADMIN ON *.* TO 'two'@'%'",
    ]);
    await sql(...grants.slice(0, 2));
    expect(await takeInPart("service")).toContain("the grants for another user");
    expect(await sql("SELECT state FROM nemcon_tickets WHERE state = 'joined'")).toEqual([]);
    expect([await takeInPart(), await free()]).toEqual(["committed", "9,10"]);
    await sql(...grants.slice(2));
    await joinsSoon("service");
    expect((await finding()).detail).not.toContain("CONNECTION_ADMIN");

    const [db, other, tx] = [await holder("service"), await holder(), await client.begin()];
    await other.sql("BEGIN", "SELECT 1 FROM stock WHERE id = 2 FOR UPDATE");
    const row = await tx.on("a").invite(db.join);
    const waited = db.sql(TAKE, "UPDATE stock SET free = 0 WHERE id = 2").catch((error) => error.errno);
    await until("it waits", async () => (await sql("TABLE performance_schema.data_lock_waits")).length > 0);
    await tx.abort();
    expect(await waited).toBe(1317);
    await db.run(row.abandon);
    await until("the outcome is known", async () => (await db.sql(row.outcome)).join() === "aborted");
    await expect(db.sql("UPDATE nemcon_tickets SET first = ''")).rejects.toThrow("denied");
    expect(await free()).toBe("8,10");
  });

  test("a service with another user joins only once the participant sees the engines of its tables", async () => {
    const { cluster, client, sql, holder, takeInPart, joinsSoon, finding } = await started(
      "blind",
      partRights("blind"),
    );
    await cluster.stop("a");
    // Such a table changes the tickets of every database on the server.
    onTestFinished(async () => void (await sql("DROP TABLE IF EXISTS audit")));
    await sql(
      "CREATE TABLE audit (n int) ENGINE = MyISAM",
      "REVOKE ALL ON blind.* FROM blind",
      ...["marks", "nodes", "tickets"].map((table) => `GRANT ALL ON nemcon_${table} TO blind`),
      "GRANT CONNECTION_ADMIN ON *.* TO blind",
      "CREATE USER sighted",
      "GRANT ALL ON blind.* TO sighted",
    );
    await cluster.serve("a");
    expect(await takeInPart("sighted")).toContain("the grants for another user");
    const grant = statementsAfter("another user", await finding()).at(-1) ?? "";
    expect(grant).toBe("GRANT SELECT, TRIGGER, EXECUTE ON `blind`.* TO 'blind'@'%'");
    await sql(grant);
    await joinsSoon("sighted");
    const db = await holder("sighted");
    const outcome = client.transact((tx) =>
      tx.on("a").invite(async (ticket) => {
        expect((await db.read(ticket))?.unsafe_tables).toMatch(/^audit\ncall /);
        await db.part(ticket, "INSERT INTO audit VALUES (1)");
      }),
    );
    await expect(outcome).rejects.toThrow("whose engine is not InnoDB");
    await cluster.settled();
  });

  test("parts lock their reads until the participant may see the triggers, which doctor's remedy allows", async () => {
    const { cluster, client, sql, holder, skip, finding } = await started("un_seen", [
      "SELECT, INSERT, UPDATE, DELETE, CREATE ON un_seen.*",
      ...partRights("un_seen").slice(1),
    ]);
    const db = await holder();
    const isLocking = async () => {
      skip(2_001);
      const tx = await client.begin();
      const row = await tx.on("a").invite(db.read);
      await tx.abort();
      return row?.unsafe_tables === "level serializable" && row.first.includes("<> 'REPEATABLE-READ'");
    };
    await sql(
      "GRANT ALL ON other.* TO un_seen",
      "GRANT TRIGGER ON stock TO un_seen",
      "GRANT SELECT ON sys.* TO un_seen",
    );
    expect(await isLocking()).toBe(true);
    await cluster.logs("run at serializable");
    const grants = statementsAfter("To end that", await finding());
    expect(grants).toEqual(["GRANT TRIGGER, EXECUTE ON `un_seen`.* TO 'un_seen'@'%'"]);
    await sql(...grants);
    await cluster.stop("a");
    await cluster.serve("a");
    expect([await isLocking(), (await finding()).detail]).toEqual([false, expect.not.stringContaining("serializable")]);
  });

  test("with xa_detach_on_prepare = OFF it serves, and doctor's remedy lets services join", async () => {
    await server().sql("", "SET GLOBAL xa_detach_on_prepare = OFF");
    onTestFinished(async () => void (await server().sql("", "SET GLOBAL xa_detach_on_prepare = ON")));
    const { client, sql, joinsSoon, free, finding } = await started("attached");
    expect(await takeThroughCoordinator(client, "a")).toBe("committed");
    const remedy = statementsAfter("Let an administrator run", await finding());
    expect(remedy).toEqual(["SET PERSIST xa_detach_on_prepare = ON"]);
    await sql(...remedy);
    await joinsSoon();
    expect(await free()).toBe("8,10");
  });

  test.skipIf(isMissing("mariadb"))(
    "serve starts with MariaDB among its databases, and doctor says why no part joins there",
    async () => {
      const maria = await startServer("mariadb");
      onTestFinished(() => maria.close());
      for (const each of [server(), maria]) await each.create("mixed", ...STOCK);
      const words = [`my=${server().urlOf("mixed")}`, `maria=${maria.urlOf("mixed")}`, "--parts", "allowed"];
      const { address } = await serving(["serve", ...words, "--directory", freshDirectory()]);
      const client = connect(address, { defaultTimeoutMs: 200_000 });
      const db = await xaHolder(server().urlOf("mixed"));
      onTestFinished(() => (db.close(), client.close()));
      const outcome = await client.transact(async (tx) => {
        await tx.on("my").invite((ticket) => db.part(ticket, TAKE));
        await tx.on("maria").invite((ticket) => client.join(ticket, (own) => own.on("maria").sql(TAKE)));
      });
      expect(outcome.kind).toBe("committed");
      for (const each of [server(), maria])
        expect(await each.sql("mixed", "SELECT free FROM stock WHERE id = 1 FOR UPDATE")).toEqual([["9"]]);
      expect(await maria.sql("mixed", "SHOW TABLES LIKE 'nemcon_tickets'")).toEqual([]);
      expect(await doctor(...words.slice(1))).toMatchObject({
        verdict: "warning",
        detail: saying("MariaDB can confirm"),
      });
    },
  );

  test("a restart without the setting ends the prepared parts as decided", async () => {
    const { cluster, free, inDoubt } = await started("unset");
    const [kept, undone] = [await inDoubt(1), await inDoubt(2)];
    await cluster.stop("a");
    await cluster.serve("a", { parts: "refused" });
    await Promise.all([kept.decide("yes"), undone.decide("no")]);
    expect([await free(), await kept.state(), await undone.state()]).toEqual(["9,10", "committed", "aborted"]);
  });

  test("the rows of ended tickets stay for a minute, and those of open ones for longer", async () => {
    const { client, sql, holder, takeInPart, free, skip } = await started("tidy");
    const db = await holder();
    const states = async () => (await sql("SELECT state FROM nemcon_tickets WHERE hash = '' ORDER BY state")).join();
    await takeInPart();
    await client.transact((tx) => tx.on("a").invite(db.read));
    await free();
    const open = await client.begin({ timeoutMs: 290_000 });
    await open.on("a").invite((ticket) => db.part(ticket, TAKE));
    const scans = async () => Number((await sql("SHOW GLOBAL STATUS LIKE 'Com_xa_recover'"))[0]![1]);
    const passMinute = async () => {
      skip(61_000);
      const before = await scans();
      await until("a scan has ended", async () => (await scans()) > before + 1);
      return states();
    };
    expect(await passMinute()).toBe("joined,committed,aborted");
    expect(await passMinute()).toBe("joined");
    await open.abort();
    await free();
  });

  test("the console shows a part in doubt with its locks and the sessions behind it, also after the server's crash", async () => {
    const { cluster, sql, free, inDoubt } = await started("shown");
    const { id, db, decide } = await inDoubt();
    // The second one is the session that has prepared the part.
    const waiting = [sql(TAKE), db.sql(TAKE)].map((each) => each.catch(String));
    const [at, session] = [cluster.coordinator.address, expect.stringMatching(/^session \d+ \(root[^)]*\)$/)];
    const branches = async () => (await new ConsoleApi(at).transaction(id)).branches;
    const shown = { state: "in-doubt", locks: ["IX lock on stock"], waitingSessions: [session, session] };
    await expect.poll(branches, { interval: 200 }).toContainEqual(expect.objectContaining(shown));
    const participant = cluster.running.get("a")?.address ?? "";
    expect((await nemcon(["operator", "in-doubt", "--at", participant])).stdout).toContain(`${id}  in-doubt`);
    expect((await nemcon(["tx", "show", id, "--coordinator", at])).stdout).toMatch(/participants +a, /);
    await server().kill();
    await Promise.all([...waiting, server().start()]);
    const later = sql(TAKE);
    const afterCrash = { ...shown, waitingSessions: [session] };
    await expect.poll(branches, { interval: 200 }).toContainEqual(expect.objectContaining(afterCrash));
    await decide("yes");
    await later;
    expect(await free()).toBe("8,10");
  });

  test("after a lost journal is restored, its parts end as decided", async () => {
    const { cluster, free, inDoubt, takeInPart } = await started("journal");
    const [kept, undone] = [await inDoubt(1), await inDoubt(2)];
    await cluster.stop("a");
    await until("a has no link", () => !cluster.coordinator.coordinator.linkedParticipants().includes("a"));
    const directory = join(cluster.directory, "a");
    rmSync(directory, { recursive: true });
    mkdirSync(directory);
    await Promise.all([kept.decide("yes"), undone.decide("no")]);
    const agreed = ["--node", "a", "--at", cluster.coordinator.address, "--reason", "the disk is lost", "--yes"];
    expect(await nemcon(["operator", "restore", join(directory, "journal.db"), ...agreed])).toMatchObject({ code: 0 });
    await cluster.serve("a");
    expect([await free(), await kept.state()]).toEqual(["9,10", "committed"]);
    await until("the service learns of the abort", async () => (await undone.state()) === "aborted");
    expect([await takeInPart(), await free()]).toEqual(["committed", "8,10"]);
  });

  test("a database from a dump lists the part that it lacks, ends that ticket, and serves when it is accepted", async () => {
    const { cluster, sql, free, inDoubt, takeInPart } = await started("dumped");
    const { id, decide, state } = await inDoubt();
    const tables = ["stock", "nemcon_nodes", "nemcon_marks", "nemcon_tickets"];
    const copy = (from: string, to: string) =>
      tables.flatMap((table) => [
        `DROP TABLE IF EXISTS ${to}${table}`,
        `CREATE TABLE ${to}${table} LIKE ${from}${table}`,
        `INSERT INTO ${to}${table} TABLE ${from}${table}`,
      ]);
    await sql("SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED", ...copy("", "dump_"));
    await decide("yes");
    await free();
    await until("no mark is left", async () => (await sql("TABLE nemcon_marks")).length === 0);
    await cluster.stop("a");
    await sql(...copy("dump_", ""));
    await cluster.serve("a");
    await cluster.logs(`"lost":[{"transaction":"${id}"`);
    await cluster.logs("It lacks 1 committed transaction,");
    await sql(/UPDATE .*?' /.exec(cluster.said)?.[0] ?? "");
    await cluster.logs("available again");
    await until("the ticket has ended", async () => (await state()) === "aborted");
    expect([await takeInPart(), await free()]).toEqual(["committed", "9,10"]);
    await sql("DROP TABLE nemcon_tickets");
    expect([await takeInPart(), await free()]).toEqual(["committed", "8,10"]);
  });

  test("parts that an operator has ended while nemcon was stopped are heuristic only against the decision", async () => {
    const { cluster, client, inDoubt } = await started("by_hand");
    const [followed, opposed] = [await inDoubt(1), await inDoubt(2)];
    await cluster.stop("a");
    for (const name of await server().prepared())
      await server().endByHand("by_hand", name, name.endsWith(`:${followed.id}/1`) ? "COMMIT" : "ROLLBACK");
    await Promise.all([followed.decide("yes"), opposed.decide("yes")]);
    await cluster.serve("a");
    await until("it is heuristic", async () => (await client.transaction(opposed.id)).state === "heuristic");
    await until("the other has ended", () => cluster.stateOf("a", followed.id) === undefined);
    expect((await client.transaction(followed.id)).state).toBe("committed");
    expect(await server().sql("by_hand", "SELECT free FROM stock ORDER BY id")).toEqual([["9"], ["10"]]);
  });
});
