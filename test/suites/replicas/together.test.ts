/** The nodes of `nemcon serve NAME=DATABASE…` share a process, but not their failures. */

import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { connect } from "../../../node/client/index.ts";
import { LinkProxies } from "../../../lab/cluster/link-proxies.ts";
import { nemcon, nemconAlone } from "../../cli/nemcon.ts";
import { isMissing, startServer } from "../../support/database-servers.ts";
import { startPrometheus } from "../../support/prometheus.ts";
import { hasManyLoopbacks } from "../../support/deployment/containers.ts";
import { cutBetween } from "../../support/replicas/network.ts";
import { ReplicaProcess, replicas } from "../../support/replicas/replicas.ts";
import { freePorts } from "../../../runtime/host/process/ports.ts";

const SERVICES = ["orders", "stock"];
const PASSWORD = "never-shown";
const END_SESSION_OF_STOCK = `SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name IN (
  SELECT 'nemcon-journal ' || left(encode(sha256(convert_to(holder, 'UTF8')), 'hex'), 12) FROM nemcon.log WHERE name = 'stock')`;

async function setUp() {
  const postgres = await startServer("postgres");
  onTestFinished(() => postgres.close());
  await postgres.create("journal", "SELECT 1");
  for (const name of SERVICES)
    await postgres.create(
      name,
      "CREATE TABLE entry (id text)",
      `CREATE ROLE ${name} SUPERUSER LOGIN PASSWORD '${PASSWORD}'`,
    );
  const serve = ["serve", ...SERVICES.map((name) => `${name}=${postgres.urlOf(name, `${name}:${PASSWORD}`)}`)];
  return { postgres, group: replicas(), serve, journal: ["--journal", postgres.urlOf("journal")] };
}

const readinessOf = async ({ address }: ReplicaProcess) => (await fetch(`http://${address}/readyz`)).status;
const restoreIn = (directory: string) => ["--directory", directory, "--restore", "--reason=drill", "--yes"];

describe.skipIf(isMissing("postgres"))("one process for several databases", () => {
  test("outlasts a refused login, moves its keys into the store, and is taken over", async () => {
    const { postgres, group, serve, journal } = await setUp();
    await postgres.sql("", "ALTER ROLE stock NOLOGIN");
    const first = await group.add("first", ...serve);
    expect(await first.start(), first.stderr).toBe(true);
    const transaction = await group.commit(first.address, "early", "orders");
    await group.until("the log says why", () => first.stderr.includes("not permitted to log in"));
    await expect.poll(() => first.metric(String.raw`nemcon_database_up\{.*node="stock"\}`)).toBe(0);
    expect((await nemcon(["members", "--coordinator", first.address])).stdout).toMatch(
      /^coordinator +coordinator +up/m,
    );
    await postgres.sql("", "ALTER ROLE stock LOGIN");
    await group.commit(first.address, "mended", "stock");

    await first.kill();
    const second = await group.add("second", ...serve);
    for (const each of [first, second])
      expect(await each.start([...journal, "--log-level", "info"]), each.stderr).toBe(true);
    const atStandby = await nemcon(["operator", "in-doubt", "--at", `stock@${second.address}`]);
    expect(atStandby.stderr).toContain(`the one at ${first.address} does`);
    await first.lose();
    expect(await group.commit(second.address, "early", "orders")).toBe(transaction);
    await group.commit(second.address, "late", "stock");
    expect(second.stderr).toContain("Linked with coordinator");
    expect(second.stderr).not.toContain(`no longer connects to ${second.address}`);
    expect(group.all.map(({ stdout, stderr }) => stdout + stderr).join()).not.toContain(PASSWORD);
  });

  test("outlasts a refused login with a store, at its first start and at a later one", async () => {
    const { postgres, group, serve, journal } = await setUp();
    const server = await group.add("only", ...serve, ...journal);
    const prometheus = await startPrometheus([server.address], 2_000);
    onTestFinished(() => prometheus.close());
    const alertsOfOrders = async () =>
      (await prometheus.firing()).flatMap(({ alertname, summary }) => (summary?.includes("orders") ? alertname : []));
    for (const [life, alert] of Object.entries({ first: "NemconNotServed", later: "NemconDatabaseDown" })) {
      server.stderr = "";
      await postgres.sql("", "ALTER ROLE orders NOLOGIN");
      expect(await server.start(), server.stderr).toBe(true);
      await group.commit(server.address, `${life} beside`, "stock");
      await group.until("the log says why", () => server.stderr.includes("not permitted to log in"));
      expect(server.stderr).not.toContain("store is not available");
      await group.until(`${alert} fires`, async () => (await alertsOfOrders()).includes(alert));
      await postgres.sql("", "ALTER ROLE orders LOGIN");
      await group.commit(server.address, `${life} mended`, "orders");
      await group.until(`${alert} ends`, async () => (await alertsOfOrders()).length === 0);
      await server.kill("SIGTERM");
    }
  });

  test("keeps its other nodes when one is taken over, and all gather on one side of a cut", async () => {
    const { postgres, group, serve, journal } = await setUp();
    const network = new LinkProxies();
    onTestFinished(() => network.close());
    const start = async (name: string): Promise<ReplicaProcess> => {
      const server = await group.add(name, ...serve, ...journal, "--fault-links-through", await network.proxyFor(name));
      network.name(server.address, name);
      await server.start(["--times-lease-ms", "5000", "--links-ping-ms", "1000"]);
      return server;
    };
    const first = await start("first");
    const second = await start("second");
    const holds = (server: ReplicaProcess, count: number) =>
      group.until(`${server.name} holds ${count}`, async () => (await server.metric("nemcon_journals_held")) === count);
    const client = connect(first.address, { defaultTimeoutMs: 60_000 });
    onTestFinished(() => client.close());
    let runs = 0;
    const outcome = await client.transact(async (tx) => {
      runs += 1;
      await tx.on("orders").sql("INSERT INTO entry VALUES ('open')");
      // The pause keeps the holder from reconnecting before the other process has noticed.
      first.signal("SIGSTOP");
      await postgres.sql("journal", END_SESSION_OF_STOCK);
      await holds(second, 2);
      first.signal("SIGCONT");
      await holds(first, 2);
    });
    expect({ kind: outcome.kind, runs }).toEqual({ kind: "committed", runs: 1 });
    await group.commit(first.address, "apart", "stock");

    cutBetween(network, ["first"], ["second"]);
    await holds(second, 1);
    await group.commit(first.address, "gathered", "stock");
  }, 240_000);

  test("shows a login that a takeover would need, and the loss of the other process", async () => {
    const { postgres, group, serve } = await setUp();
    await postgres.sql("", "CREATE ROLE keeper SUPERUSER LOGIN");
    const journal = ["--journal", postgres.urlOf("journal", "keeper")];
    const [first, second] = [
      await group.add("first", ...serve, ...journal),
      await group.add("second", ...serve, ...journal),
    ];
    const shows = (pattern: RegExp) =>
      group.until(`the problems match ${pattern}`, async () => {
        const answer = await fetch(`http://${first.address}/v1/cluster`);
        const { problems } = (await answer.json()) as { problems?: { title: string }[] };
        return problems !== undefined && pattern.test(problems.map(({ title }) => title).join());
      });
    await first.start();
    await group.commit(first.address, "before", "stock");
    await postgres.sql("", "ALTER ROLE stock NOLOGIN");
    const started = second.start();
    await shows(new RegExp(`${second.address} would fail to take over stock`));
    await group.until("the log says why", () =>
      second.stderr.includes(`can't serve stock as the one at ${first.address}`),
    );
    expect([await readinessOf(first), await readinessOf(second)]).toEqual([200, 503]);
    await expect.poll(() => second.metric(String.raw`nemcon_takeover_ready\{.*name="stock"\}`)).toBe(0);
    await postgres.sql("", "ALTER ROLE stock LOGIN", "ALTER ROLE keeper NOLOGIN");
    await shows(/would fail to take over coordinator/);
    expect(await started).toBe(true);
    await postgres.sql("", "ALTER ROLE keeper LOGIN");
    await shows(/^$/);
    await second.kill();
    await shows(/^Only the process at \S+ is left$/);
    await postgres.create("other", "SELECT 1");
    const wrong = await group.add("wrong", "serve", `orders=${postgres.urlOf("other")}`, ...journal);
    void wrong.start();
    await shows(/would fail to take over orders,Only the process at \S+ can serve stock$/);
    expect(await readinessOf(wrong)).toBe(503);
  }, 240_000);

  test("is ready beside a running one that has lost the same database, and stays ready when it loses one", async () => {
    const { postgres, group, serve, journal } = await setUp();
    const [first, second] = [
      await group.add("first", ...serve, ...journal),
      await group.add("second", ...serve, ...journal),
    ];
    await first.start();
    await group.commit(first.address, "before", "stock");
    const endSessions = "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = 'stock'";
    await postgres.sql("", "ALTER DATABASE stock ALLOW_CONNECTIONS false", endSessions);
    expect(await second.start(), second.stderr).toBe(true);
    expect([await readinessOf(first), await readinessOf(second)]).toEqual([200, 200]);
    await group.commit(second.address, "beside", "orders");
  });

  test("stays unready, and leaves the name to a sound standby, when the holder of a database that it lacks stops", async () => {
    const { postgres, group, serve, journal } = await setUp();
    const [first, second] = [
      await group.add("first", ...serve, ...journal),
      await group.add("second", ...serve, ...journal),
    ];
    const wrong = await group.add(
      "wrong",
      ...serve.slice(0, 2),
      `stock=${postgres.urlOf("stock", "mistyped")}`,
      ...journal,
    );
    await first.start();
    await second.start();
    void wrong.start();
    const holderNamed = ({ address }: ReplicaProcess) =>
      group.until("the log says why", () => wrong.stderr.includes(`can't serve stock as the one at ${address}`));
    await holderNamed(first);
    await first.kill("SIGTERM");
    await holderNamed(second);
    await group.commit(second.address, "after", "stock");
    expect([await readinessOf(wrong), wrong.stderr.includes("hands stock over")]).toEqual([503, false]);
  });

  test("is not ready while it lacks its acceptors, unless the running one lacks them too", async () => {
    const { group, serve, journal } = await setUp();
    const acceptor = await group.add("a1", "acceptor", "--node", "a1");
    const paxos = ["--acceptors", `a1@${acceptor.address}`];
    const [first, second, third] = [
      await group.add("first", ...serve, ...journal),
      await group.add("second", ...serve, ...journal, ...paxos),
      await group.add("third", ...serve, ...journal, ...paxos),
    ];
    await first.start();
    const started = second.start();
    await group.until("the log says why", () =>
      second.stderr.includes(`as the one at ${first.address} does. It has no links to a majority of its acceptors`),
    );
    expect([await readinessOf(first), await readinessOf(second)]).toEqual([200, 503]);
    await acceptor.start();
    expect(await started, second.stderr).toBe(true);
    await first.kill("SIGTERM");
    await group.commit(second.address, "with acceptors", "stock");
    await acceptor.kill();
    expect(await third.start(), third.stderr).toBe(true);
    expect([await readinessOf(second), await readinessOf(third)]).toEqual([200, 200]);
  }, 240_000);

  test("goes on beside a retired database, restores without it, and parks the messages that waited", async () => {
    const { group, serve, journal } = await setUp();
    const server = await group.add("only", ...serve.slice(0, 2));
    const stock = serve.slice(2);
    const client = connect(server.address, { defaultTimeoutMs: 60_000 });
    onTestFinished(() => client.close());
    const messages = (...more: string[]) =>
      nemcon(["messages", "placed", "--at", "orders", "--as", "billing", "--coordinator", server.address, ...more]);
    const send = (body: string) =>
      client.submit({
        key: body,
        branches: [{ participant: "orders", operations: [{ message: { topic: "placed", body } }] }],
        answerWhen: "applied",
      });
    await server.start(stock);
    await group.commit(server.address, "before", "stock");
    await server.kill("SIGTERM");
    await server.start();
    expect(
      await nemcon(["operator", "retire", "stock", "--at", server.address, "--reason=gone", "--yes"]),
    ).toMatchObject({ code: 0 });
    for (const more of [[], journal]) {
      await server.kill("SIGTERM");
      server.stderr = "";
      expect(await server.start([...stock, ...more]), server.stderr).toBe(true);
      await group.until("stock has stopped", () => server.stderr.includes("Remove stock from the command"));
      await group.commit(server.address, `beside ${more.length}`, "orders");
      const { stdout: members } = await nemcon(["members", "--coordinator", server.address]);
      expect([members.includes("orders"), members.includes("stock")], members).toEqual([true, false]);
    }

    await messages("--skip", "--new");
    for (const body of ["handled", "handled too", "unhandled"]) await send(body);
    await server.kill("SIGTERM");
    const restored = await nemconAlone([...serve.slice(0, 2), ...journal, ...restoreIn(server.directory)]);
    expect(restored.stdout, restored.stderr).toContain("3 messages of placed waited for the consumer billing");
    expect(restored.stdout).toContain("Skipped stock");
    await server.start([...stock, ...journal]);
    await group.commit(server.address, "restored", "orders");
    expect((await messages("--parked")).stdout).toMatch(/handled[^]*unhandled/);
    expect([await messages("--drop", "1", "--through", "2"), await messages("--retry", "3")]).toMatchObject([
      { code: 0 },
      { code: 0 },
    ]);
    await send("new");
    const [bodies, done] = [new Set<unknown>(), new AbortController()];
    await client.consume("placed", { at: "orders", as: "billing", signal: done.signal }, async (batch) => {
      for (const { body } of batch) bodies.add(body);
      if (bodies.has("new") && bodies.has("unhandled")) done.abort();
    });
    expect(bodies).toEqual(new Set(["unhandled", "new"]));
  }, 240_000);

  test("says at its start what a certificate and a server lack, with advice that works", async () => {
    const { group, serve, journal } = await setUp();
    for (const wrong of [
      [`a=postgres:/u:${PASSWORD}@db/a`],
      ["--journal", `postgres://u:${PASSWORD}@db/a`],
      [serve[1]!, "--journal", ""],
      [serve[1]!, "--journal", `${journal[1]}-missing`],
    ]) {
      const { code, stdout, stderr } = await nemcon(["doctor", ...wrong]);
      expect([code === 0, (stdout + stderr).includes(PASSWORD)], stdout + stderr).toEqual([false, false]);
    }
    await nemcon(["certificates", "--directory", group.directory, "--serve", "orders"]);
    const server = await group.add("only", ...serve, ...journal, "--tls", group.directory, "--connections", "200");
    expect(await server.start()).toBe(false);
    const [, advice = ""] = /\(nemcon (certificates .*?)\)/.exec(server.stdout + server.stderr) ?? [];
    await nemcon(advice.replace("FOLDER", group.directory).split(" "));
    expect(await server.start(), server.stderr).toBe(true);
    await group.until("it warns", () =>
      server.stderr.includes("allows 497 connections. nemcon keeps 8 at rest, and may take 618"),
    );
  });

  test("applies the rights of callers through either process", async () => {
    const { group, serve, journal } = await setUp();
    const file = (name: string): string => join(group.directory, name);
    await nemcon(["certificates", "--directory", group.directory, "--serve", SERVICES.join(), "--callers", "shop,web"]);
    writeFileSync(file("callers.yaml"), "shop: [submit]\nweb: { rights: [submit], operations: [tickets] }\n");
    const branches = SERVICES.map((participant) => ({
      participant,
      operations: [{ sql: "INSERT INTO entry VALUES ('')" }],
    }));
    for (const name of ["first", "second"]) {
      const server = await group.add(name, ...serve, ...journal, "--tls", group.directory);
      await server.start(["--callers", file("callers.yaml")]);
      const submitAs = (caller: string) => {
        const tls = {
          authority: file("authority.pem"),
          certificate: file(`${caller}.pem`),
          key: file(`${caller}.key`),
        };
        const client = connect(server.address, { tls });
        return client.submit({ branches }).finally(() => client.close());
      };
      await group.until("shop commits", async () => (await submitAs("shop").catch(() => null))?.kind === "committed");
      expect(await submitAs("web")).toMatchObject({ kind: "aborted", reason: "OPERATION_FORBIDDEN" });
    }
  });

  test.runIf(hasManyLoopbacks)("links with itself at an address that its certificate lacks", async () => {
    const { group, serve, journal } = await setUp();
    await nemcon(["certificates", "--directory", group.directory, "--serve", SERVICES.join()]);
    const address = `127.0.0.2:${String(await freePorts(1))}`;
    const server = new ReplicaProcess("only", address, join(group.directory, "only"), [...serve, ...journal]);
    group.all.push(server);
    await server.start(["--tls", group.directory, "--log-level", "info"]);
    const environment = {
      NEMCON_TLS_AUTHORITY: join(group.directory, "authority.pem"),
      NEMCON_TLS_CERTIFICATE: join(group.directory, "serve.pem"),
      NEMCON_TLS_KEY: join(group.directory, "serve.key"),
    };
    const submit = ["tx", "submit", "--coordinator", address, "--on", "orders", "SELECT 1"];
    expect(await nemconAlone(submit, { environment })).toMatchObject({ code: 0 });
  });

  test("restores a backup with an undecided branch in a second run, and only when all have stopped", async () => {
    const { postgres, group, serve, journal } = await setUp();
    const programs = String(await postgres.sql("", "SELECT setting FROM pg_config WHERE name = 'BINDIR'"));
    const server = await group.add("only", ...serve, ...journal);
    const restore = (...more: string[]) => nemconAlone([...serve, ...journal, ...restoreIn(server.directory), ...more]);
    expect((await restore()).stderr).toContain("Load its backup first");
    await server.start();
    for (const name of SERVICES) await group.commit(server.address, `first at ${name}`, name);
    expect((await restore()).stderr).toContain("Stop all its replicas first");

    await postgres.sql(
      "stock",
      "CREATE SEQUENCE gate",
      `CREATE FUNCTION await_gate() RETURNS void LANGUAGE plpgsql AS
      'BEGIN WHILE NOT (SELECT is_called FROM gate) LOOP PERFORM pg_sleep(0.05); END LOOP; END'`,
    );
    const client = connect(server.address, { defaultTimeoutMs: 60_000 });
    onTestFinished(() => client.close());
    const insert = { sql: "INSERT INTO entry VALUES ('undecided')" };
    const branches = [
      { participant: "orders", operations: [insert] },
      { participant: "stock", operations: [insert, { sql: "SELECT await_gate()::text" }] },
    ];
    const submitting = client.submit({ branches });
    await group.until("orders has voted", async () =>
      (await nemcon(["operator", "in-doubt", "--at", server.address])).stdout.includes("At the participant orders"),
    );
    const input = execFileSync(join(programs, "pg_dump"), ["-Fc", postgres.urlOf("journal")]);
    await postgres.sql("stock", "SELECT nextval('gate')");
    expect(await submitting).toMatchObject({ kind: "committed" });
    await server.kill("SIGTERM");
    execFileSync(join(programs, "pg_restore"), ["--clean", "-d", postgres.urlOf("journal")], { input });
    expect(await server.start()).toBe(false);

    const { stderr: question } = await restore();
    expect(question).toContain("--decision commit or abort");
    expect(question).not.toContain("--at");
    expect((await nemcon(["operator", "reset", server.directory, "--yes"])).stderr).toContain("has no journal");

    execFileSync(join(programs, "pg_restore"), ["--clean", "-d", postgres.urlOf("journal")], { input });
    expect((await restore()).stderr).toContain("name an empty folder with --directory");
    const elsewhere = ["--directory", join(group.directory, "empty")];
    expect((await restore(...elsewhere)).stderr).toContain("--decision commit or abort");
    const { transaction } = await submitting;
    const restored = await restore(...elsewhere, "--decision", "abort");
    expect(restored).toMatchObject({ code: 0 });
    expect(restored.stdout).toContain(`${transaction}\nThey may have committed`);
    expect(await server.start(), server.stderr).toBe(true);
    await group.until("its record is known to be lost", async () =>
      (await nemcon(["tx", "show", transaction!, "--coordinator", server.address, "--json"])).stdout.includes(
        "RECORD_LOST",
      ),
    );
    for (const name of SERVICES) {
      for (const key of ["first", "last"]) await group.commit(server.address, `${key} at ${name}`, name);
      const rows = await postgres.sql(name, "SELECT id FROM entry ORDER BY id");
      expect(rows.flat()).toEqual([`first at ${name}`, `last at ${name}`, "undecided"]);
    }
  }, 240_000);
});
