/** The rules of parts on MySQL (protocols §A.24), with services that run the statements of their tickets' rows. */

import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { NemconError, type Transaction } from "../../../../node/client/index.ts";
import { sampled } from "../../../support/counts.ts";
import { isMissing } from "../../../support/database-servers.ts";
import type { TicketRow } from "../../../support/xa-holder.ts";
import { pageOf } from "../../../support/manual/page.ts";
import { until } from "../../../support/databases/cluster.ts";
import { sharedSites, STOCK, TAKE } from "../../../support/databases/xa-site.ts";
import * as manual from "../../../support/manual/sections.ts";

const withoutRelease = ({ last }: TicketRow) => last.replace(/; DO RELEASE_LOCK.*/, "");
const notJoined = (detail: string) => ({
  kind: "aborted",
  reason: "NOT_JOINED",
  detail: expect.stringContaining(detail),
});

describe.skipIf(isMissing("mysql"))("on MySQL", () => {
  const { server, site, waiting } = sharedSites("mysql");

  test.for([
    ["commit", "committed", "9,10"],
    ["abort", "aborted", "10,10"],
  ] as const)("a part follows its caller's %s, and its row tells the outcome", async ([end, outcome, left]) => {
    const { client, name, holder, free } = await site(`${end}s`);
    const [db, tx] = [await holder(), await client.begin()];
    const row = await tx.on(name).invite((ticket) => db.part(ticket, TAKE));
    await db.sql("SET SESSION TRANSACTION ISOLATION LEVEL READ UNCOMMITTED");
    expect(await db.sql(row.outcome)).toEqual([["joined"]]);
    expect(await server().prepared()).toHaveLength(1);
    expect((await tx[end]()).kind).toBe(outcome);
    expect(await free()).toBe(left);
    // While the participant has the row locked, the query says `joined`, and a service asks again.
    await expect.poll(() => db.sql(row.outcome)).toEqual([[outcome]]);
  });

  test("the query of the packages' page finds a ticket's row", async () => {
    const { client, name, sql } = await site("documented");
    const query = pageOf(manual.joiningAndEnding)("nemcon_tickets");
    const tx = await client.begin();
    const [row = []] = await tx.on(name).invite((ticket) => sql(query.replace("?", `'${ticket}'`)));
    await tx.abort();
    expect([row[0], row[1], row.at(-1)]).toEqual(["unused", expect.stringContaining("XA START"), "REPEATABLE-READ"]);
  });

  test("the statements mean the same under other settings, and take no snapshot", async () => {
    const { client, name, holder, free, sql } = await site("modes");
    const db = await holder();
    await db.sql(
      "SET NAMES latin1",
      "SET sql_mode = 'ANSI,NO_BACKSLASH_ESCAPES,HIGH_NOT_PRECEDENCE', sql_safe_updates = 1",
    );
    const outcome = await client.transact((tx) =>
      tx.on(name).invite(async (ticket) => {
        const row = await db.join(ticket);
        await sql(TAKE);
        expect(await db.sql("SELECT free FROM stock WHERE id = 1")).toEqual([["9"]]);
        await db.run(`${TAKE}; ${row.last}`);
        expect((await db.sql(`EXPLAIN SELECT 1 FROM nemcon_tickets WHERE hash = SHA2('${ticket}', 256)`))[0]).toContain(
          "ref",
        );
      }),
    );
    expect([outcome.kind, await free()]).toEqual(["committed", "8,10"]);
  });

  test("nobody votes for a part, or ends it, while its fence is held", async () => {
    const { client, name, holder, free, isIdle, sql } = await site("fence");
    const [db, tx] = [await holder(), await client.begin()];
    const row = await tx.on(name).invite(db.join);
    await db.run(`${TAKE}; ${withoutRelease(row)}`);
    expect(await tx.commit()).toMatchObject(notJoined("had not prepared yet"));
    await until("the abort is done", isIdle);
    const looks = async () => Number((await sql("SHOW GLOBAL STATUS LIKE 'Com_xa_recover'"))[0]![1]);
    const before = await looks();
    await until("the participant has looked again", async () => (await looks()) > before + 3);
    expect(await server().prepared()).toHaveLength(1);
    await db.sql("DO RELEASE_ALL_LOCKS()");
    expect(await free()).toBe("10,10");
  });

  test("a prepared transaction with the part's name is no part unless it holds the ticket's row", async () => {
    const { client, name, holder, free } = await site("names");
    const [db, tx] = [await holder(), await client.begin()];
    const { first, last } = (await tx.on(name).invite(db.read))!;
    await db.sql(...first.split("; ").slice(0, 2), TAKE);
    await db.run(last);
    expect(await tx.commit()).toMatchObject(notJoined("rolled back"));
    expect(await free()).toBe("10,10");
  });

  test("a vote tells an unused ticket from a part that has rolled back, and from a lost row", async () => {
    const { client, name, holder, sql } = await site("votes");
    const db = await holder();
    const after = (use: (ticket: string) => Promise<unknown>) => client.transact((tx) => tx.on(name).invite(use));
    expect(await after(db.read)).toMatchObject(notJoined("Nobody joined with ticket 1 in this database."));
    expect(await after((ticket) => db.part(ticket, "SELECT nothing").catch(String))).toMatchObject(
      notJoined("rolled back"),
    );
    expect(await after(() => sql("DELETE FROM nemcon_tickets"))).toMatchObject(notJoined("no longer has ticket 1"));
  });

  test.for(["rolled back", "is at work", "has prepared", "was aborted"] as const)(
    "a request that read its ticket in time can't join after another holder %s",
    async (state) => {
      const { client, name, holder, free } = await site(state.replaceAll(" ", ""));
      const [one, other, tx] = [await holder(), await holder(), await client.begin()];
      const row = (await tx.on(name).invite(one.read))!;
      await one.run(`${row.first}; ${TAKE}`);
      if (state !== "is at work") await one.run(state === "rolled back" ? row.abandon : row.last);
      if (state === "was aborted") await tx.abort().then(free);
      const isLocked = state === "is at work" || state === "has prepared";
      await expect(other.run(row.first)).rejects.toThrow(
        isLocked ? /XAER_DUPID/ : /nemcon: this ticket is in use, used or over/,
      );
      await other.run(row.abandon).catch(other.close);
      if (state === "is at work") await one.run(row.last);
      if (state !== "was aborted") expect((await tx.commit()).kind).toBe(isLocked ? "committed" : "aborted");
      expect(await free()).toBe(isLocked ? "9,10" : "10,10");
    },
  );

  test("a ticket is refused in a copy of the database, and where the part could be lost", async () => {
    const { client, name, holder, free } = await site("original");
    const tables = ["marks", "tickets"].map((each) => `CREATE TABLE nemcon_${each} LIKE ${name}.nemcon_${each}`);
    await server().create("copied", ...STOCK, ...tables);
    const refusal = async (database: string, setUp: string) => {
      const [db, tx] = [await holder("root", database), await client.begin()];
      const error = await tx.on(name).invite((ticket) => db.sql(setUp).then(() => db.part(ticket, TAKE).catch(String)));
      expect((await tx.commit()).kind).toBe("aborted");
      return error;
    };
    expect(await refusal("copied", `INSERT INTO nemcon_tickets TABLE ${name}.nemcon_tickets`)).toContain(
      "nemcon: this ticket is for another server or database'",
    );
    expect(await server().sql("copied", "SELECT DISTINCT state FROM nemcon_tickets")).toEqual([["unused"]]);
    expect(await refusal(name, "SET sql_log_bin = 0")).toContain("nemcon: the connection needs sql_log_bin = ON'");
    expect(await refusal(name, "SET xa_detach_on_prepare = 0")).toContain("xa_detach_on_prepare = ON'");
    expect(await free()).toBe("10,10");
  });

  test("an abort cancels the part's statement, keeps its connection, and rolls back what it prepares later", async () => {
    const { client, name, holder, free } = await site("cancels");
    const [db, other, tx] = [await holder(), await holder(), await client.begin()];
    await other.sql("BEGIN", "SELECT 1 FROM stock WHERE id = 2 FOR UPDATE");
    const row = await tx.on(name).invite(db.join);
    const waited = db.sql(TAKE, "UPDATE stock SET free = 0 WHERE id = 2").catch((error) => error.errno);
    await waiting();
    await tx.abort();
    expect(await waited).toBe(1317);
    await other.sql("ROLLBACK");
    await db.run(row.last).catch(db.close);
    expect(await free()).toBe("10,10");
    await until("the outcome is known", async () => (await other.sql(row.outcome)).join() === "aborted");
  });

  test("a waiting part is cancelled also while FLUSH TABLES waits for it, and holds every other table up", async () => {
    const { client, name, holder, free } = await site("flushed", { flags: { "times.lockWaitMs": "2000" } });
    const [db, other, flusher] = [await holder(), await holder(), await holder()];
    await other.sql("BEGIN", TAKE);
    await db.sql("SET innodb_lock_wait_timeout = 100000");
    const tx = await client.begin();
    const called = tx
      .on(name)
      .invite((ticket) => db.part(ticket, TAKE))
      .catch(String);
    await waiting();
    // This session has the table of tickets open when the flush comes.
    const reader = await holder();
    const reading = reader.sql("SELECT 1 FROM nemcon_tickets FOR SHARE").catch(String);
    const waits = () => server().sql("", "TABLE performance_schema.data_lock_waits");
    await until("the reader waits too", async () => (await waits()).length !== 1);
    await Promise.all([flusher.sql("FLUSH LOCAL TABLES"), called, reading]);
    await other.sql("ROLLBACK");
    expect([(await tx.commit()).kind, await free()]).toEqual(["aborted", "10,10"]);
  });

  test.for([
    [0, 1],
    [1, 0],
  ])("a call that reads the row of another call aborts, with the tickets %i and %i", async (order) => {
    const { client, name, holder, free } = await site(`calls${order.join("")}`);
    const calls = (tx: Transaction, id: number) =>
      tx.on(name).invite((first) =>
        tx.on(name).invite(async (second) => {
          // Both use one connection, whose number therefore names neither.
          const [db, tickets] = [await holder(), [first, second]];
          await db.part(tickets[order[0]!]!, TAKE);
          await db.part(tickets[order[1]!]!, `SELECT free FROM stock WHERE id = ${id}`).catch(String);
        }),
      );
    expect((await client.transact((tx) => calls(tx, 2))).kind).toBe("committed");
    expect(await client.transact((tx) => calls(tx, 1))).toMatchObject({
      detail: expect.stringContaining("own earlier call"),
    });
    expect(await free()).toBe("9,10");
  });

  test("a part keeps its level unless another ticket of its branch has been used, and only for itself", async () => {
    const { client, name, holder, free } = await site("levels");
    const db = await holder();
    await db.sql("SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED");
    const LEVEL = `SELECT isolation_level FROM performance_schema.events_transactions_current
      WHERE thread_id = PS_CURRENT_THREAD_ID()`;
    const levels: string[] = [];
    const call = (tx: Pick<Transaction, "on">) =>
      tx.on(name).invite(async (ticket) => {
        const { last } = await db.join(ticket);
        levels.push(String(await db.sql(LEVEL)));
        await db.run(last);
      });
    const byProxy = (tx: Transaction) => tx.on(name).invite((ticket) => client.join(ticket, call));
    const byBranch = (tx: Transaction) =>
      tx.on(name).invite((ticket) => client.join(ticket, (own) => own.on(name).sql(TAKE)));
    for (const calls of [[call, call], [byProxy, byProxy], [byBranch, call], [call]]) {
      const tx = await client.begin();
      for (const each of calls) await each(tx);
      expect((await tx.commit()).kind).toBe("committed");
    }
    const [own, raised] = ["READ COMMITTED", "SERIALIZABLE"];
    expect([levels, await free()]).toEqual([[own, raised, own, raised, raised, own], "9,10"]);
  });

  test("a call waits for a running part that could miss its writes, and is refused within that part", async () => {
    const { client, name, holder, free, sql } = await site("nested");
    const [outer, inner] = [await holder(), await holder()];
    const within = (work: (ticket: string, last: string) => Promise<unknown>, by: Pick<Transaction, "on">) =>
      by.on(name).invite(async (first) => {
        const { last } = await outer.join(first);
        await by.on(name).invite((second) => work(second, last));
      });
    const nested = (by: Transaction) =>
      within((ticket, last) => inner.part(ticket, TAKE).then(() => outer.run(last)), by);
    const beside = async (ticket: string, last: string) => {
      const waits = inner.part(ticket, TAKE);
      const query = "SELECT 1 FROM information_schema.processlist WHERE state = 'User lock'";
      await until("the second call waits", async () => (await sql(query)).length > 0);
      await Promise.all([outer.run(last), waits]);
    };
    expect((await client.transact((tx) => within(beside, tx))).kind).toBe("committed");
    const afterOne = async (tx: Transaction) => {
      await tx.on(name).invite((ticket) => inner.part(ticket));
      await nested(tx);
    };
    expect((await client.transact(afterOne)).kind).toBe("committed");
    await outer.sql("SET SESSION TRANSACTION ISOLATION LEVEL SERIALIZABLE");
    expect((await client.transact(nested)).kind).toBe("committed");
    await outer.sql("SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED");
    await expect(client.transact(nested)).rejects.toThrow(/nemcon: a running request .* serializable'/);
    const inReverse = client.transact((tx) =>
      tx.on(name).invite((first) =>
        tx.on(name).invite(async (second) => {
          await (await holder()).join(second);
          await inner.part(first, TAKE);
        }),
      ),
    );
    await expect(inReverse).rejects.toThrow("a running request");
    expect(await free()).toBe("7,10");
  });

  test.for(sampled(["REPEATABLE READ", "READ COMMITTED", "SERIALIZABLE"], 2))(
    "at %s two transactions make 64 calls each, in turns, and both commit",
    async (level) => {
      const { client, name, holder, free, sql } = await site(level.replace(" ", "").toLowerCase());
      const [db, carts] = [await holder(), [await client.begin(), await client.begin()]];
      await db.sql(`SET SESSION TRANSACTION ISOLATION LEVEL ${level}`, "SET innodb_lock_wait_timeout = 1");
      for (let line = 0; line < 128; line += 1)
        await carts[line % 2]!.on(name).invite((ticket) =>
          db.part(ticket, `INSERT INTO stock VALUES (${10 + line}, 0)`),
        );
      for (const cart of carts) expect((await cart.commit()).kind).toBe("committed");
      await free();
      expect(await sql("SELECT count(*) FROM stock")).toEqual([["130"]]);
    },
  );

  test("the table that 0.24.0 has made serves", async () => {
    const setUp = [readFileSync(new URL("../../../released/data/mysql-tickets/1.sql", import.meta.url), "utf8")];
    const { client, name, holder, free } = await site("released", { setUp });
    const db = await holder();
    const outcome = await client.transact((tx) => tx.on(name).invite((ticket) => db.part(ticket, TAKE)));
    expect([outcome.kind, await free()]).toEqual(["committed", "9,10"]);
  });

  test("a deadlock over two databases ends with one rerun", async () => {
    const sites = [await site("east"), await site("west")];
    const met = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    let runs = 0;
    const order = (own: number) =>
      sites[0]!.client.transact(async (tx) => {
        runs += 1;
        for (const { name, holder } of [sites[own]!, sites[1 - own]!]) {
          await tx.on(name).invite(async (ticket) => (await holder()).part(ticket, TAKE));
          met[own]!.resolve();
          await met[1 - own]!.promise;
        }
      });
    expect((await Promise.all([order(0), order(1)])).map(({ kind }) => kind)).toEqual(["committed", "committed"]);
    expect([runs, await sites[0]!.free(), await sites[1]!.free()]).toEqual([3, "8,10", "8,10"]);
  });

  test("a ticket names the tables that are not InnoDB's, and its last list notices a write by a trigger", async () => {
    const setUp = [
      "CREATE TABLE `Old Log` (n int) ENGINE = MyISAM",
      "CREATE TRIGGER logs AFTER DELETE ON stock FOR EACH ROW INSERT INTO `Old Log` VALUES (1)",
    ];
    const { client, name, holder, free } = await site("engines", { setUp });
    const db = await holder();
    const tx = await client.begin();
    expect(await tx.on(name).invite((ticket) => db.part(ticket, TAKE, "TABLE `Old Log`", "DO 1 / 0"))).toMatchObject({
      unsafe_tables: expect.stringMatching(/^old log\nstock\ncall /),
    });
    expect((await tx.commit()).kind).toBe("committed");
    const deletion = client.transact((other) =>
      other.on(name).invite((ticket) => db.part(ticket, "DELETE FROM stock")),
    );
    await expect(deletion).rejects.toThrow(/nemcon: .* not InnoDB, and no rollback undoes that write'/);
    expect(await free()).toBe("9,10");
  });

  test("a holder may still work through the coordinator, also beside its part", async () => {
    const { client, name, holder, free } = await site("mixed");
    const db = await holder();
    const outcome = await client.transact(async (tx) => {
      await tx.on(name).invite((ticket) => client.join(ticket, (own) => own.on(name).sql(TAKE)));
      await tx.on(name).invite((ticket) =>
        client.join(ticket, async (own) => {
          await db.part(ticket, "UPDATE stock SET free = 0 WHERE id = 2");
          await own.on(name).send("events", 1);
        }),
      );
    });
    expect([outcome.kind, await free()]).toEqual(["committed", "9,0"]);
  });

  test("without the setting there is no table of tickets", async () => {
    const { client, name, free, sql } = await site("plain", { flags: { parts: "refused" } });
    await client.transact((tx) => tx.on(name).invite((ticket) => client.join(ticket, (own) => own.on(name).sql(TAKE))));
    expect([await free(), await sql("SHOW TABLES LIKE 'nemcon_tickets'")]).toEqual(["9,10", []]);
  });

  test("a ticket that is refused for want of the setting names that setting", async () => {
    const refuse = () => Promise.reject(new NemconError("TICKET_REFUSED", "It is unknown."));
    const detailWith = async (parts: string) => {
      const { client, name } = await site(`hint_${parts}`, { flags: { parts } });
      const tx = await client.begin();
      await expect(tx.on(name).invite(refuse)).rejects.toThrow("It is unknown");
      return JSON.stringify(await tx.commit());
    };
    expect(await detailWith("refused")).toContain("--parts allowed");
    expect(await detailWith("allowed")).not.toContain("--parts");
  });
});
