/** Restores of backups that were taken while `nemcon serve` was committing transactions. */

import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { connect } from "../../../node/client/index.ts";
import { purposeOf } from "../../../protocols/index.ts";
import { planRestore } from "../../../cli/recovery/index.ts";
import { nemcon, nemconAlone } from "../../cli/nemcon.ts";
import { startServer } from "../../support/database-servers.ts";
import { main } from "../../support/processes/processes.ts";
import { wayTo } from "../../support/replicas/network.ts";
import { replicas } from "../../support/replicas/replicas.ts";

const SCHEMA = [
  "CREATE TABLE entry (id text)",
  "CREATE SEQUENCE gate",
  `CREATE FUNCTION await_gate() RETURNS void LANGUAGE plpgsql AS
  'BEGIN WHILE NOT (SELECT is_called FROM gate) LOOP PERFORM pg_sleep(0.05); END LOOP; END'`,
];

async function waitingAt(address: string): Promise<string[]> {
  const answer = await fetch(`http://${address}/v1/in-doubt`);
  const { transactions } = (await answer.json()) as { transactions: { transaction: string }[] };
  return transactions.map(({ transaction }) => transaction);
}

test.for(["text", "interrupted"])(
  "%s: a commit that all journals have is settled, and one that a participant has rolled back keeps its alarm",
  { timeout: 240_000 },
  async (format) => {
    const postgres = await startServer("postgres");
    onTestFinished(() => postgres.close());
    for (const name of ["journal", "silent", "early", "late"]) await postgres.create(name, ...SCHEMA);
    const programs = String(await postgres.sql("", "SELECT setting FROM pg_config WHERE name = 'BINDIR'"));
    const way = await wayTo(() => postgres.port);
    const serve = [
      "serve",
      `silent=postgres://postgres@127.0.0.1:${way.port}/silent`,
      ...["early", "late"].map((name) => `${name}=${postgres.urlOf(name)}`),
      `--journal=${postgres.urlOf("journal")}`,
    ];
    const group = replicas();
    const server = await group.add("only", ...serve);
    await server.start();
    const client = connect(server.address, { defaultTimeoutMs: 60_000 });
    onTestFinished(() => client.close());

    /** Returns the transaction when all but `late` have voted. */
    const begin = async (id: string): Promise<string> => {
      const before = await waitingAt(server.address);
      const insert = { sql: "INSERT INTO entry VALUES (?)", parameters: [id] };
      const branches = [
        ...["silent", "early"].map((participant) => ({ participant, operations: [insert] })),
        { participant: "late", operations: [insert, { sql: "SELECT await_gate()::text" }] },
      ];
      client.submit({ branches }).catch(() => undefined);
      const added = async () => (await waitingAt(server.address)).filter((each) => !before.includes(each));
      await group.until("two have voted", async () => (await added()).length >= 2);
      return (await added())[0]!;
    };
    const whole = await begin("whole");
    const broken = await begin("broken");
    const confirmed = ["--reason=drill", "--yes"];
    const resolve = ["operator", "resolve", broken, "--at", `early@${server.address}`, "--decision=abort"];
    expect(await nemcon([...resolve, ...confirmed])).toMatchObject({ code: 0 });
    // Without its database's answers, `silent` acknowledges neither commit.
    way.cut();
    await postgres.sql("late", "SELECT nextval('gate')");
    await group.until("both are decided", async () => (await postgres.sql("late", "TABLE entry")).length === 2);
    const input = execFileSync(join(programs, "pg_dump"), ["-Fc", postgres.urlOf("journal")]);
    await server.kill();
    way.mend();
    execFileSync(join(programs, "pg_restore"), ["--clean", "-d", postgres.urlOf("journal")], { input });

    const restore = [...serve, "--directory", server.directory, "--restore", ...confirmed];
    if (format === "text") {
      const stored = () =>
        Promise.all([
          postgres.sql("journal", "SELECT md5(each::text) FROM nemcon.log each ORDER BY 1"),
          postgres.prepared(),
        ]);
      const before = await stored();
      const preview = await nemconAlone([...serve, "--directory", server.directory, "--restore", "--dry-run"]);
      expect(preview.stdout, preview.stderr).toMatch(/2 committed since.*\nThe copy of silent[^]*Nothing was changed/);
      expect(await stored(), "a dry run changes neither journals nor branches").toEqual(before);
    }
    if (format === "interrupted") {
      // The run can't get past `late`, whose database gives no answer. By then the other journals have moved in.
      const silence = await wayTo(() => postgres.port);
      silence.cut();
      const stuck = restore.map((each) => each.replace(`:${postgres.port}/late`, `:${silence.port}/late`));
      const child = spawn(process.execPath, [main, ...stuck], { stdio: "ignore" });
      onTestFinished(() => void child.kill("SIGKILL"));
      await group.until("early has moved in", () =>
        existsSync(join(server.directory, "early.restore", "journal.db-moved")),
      );
      child.kill("SIGKILL");
      await once(child, "exit");
    }
    const isJson = format === "interrupted";
    const { code, stdout, stderr } = await nemconAlone(isJson ? [...restore, "--json"] : restore);
    expect(code, stderr).toBe(0);
    expect(stdout).not.toContain(`lacks the committed transaction ${whole}`);
    if (format !== "interrupted") expect(stderr).toContain(`raises the alarm heuristic for ${broken}`);
    expect(stderr).not.toContain(whole);
    expect(stdout).toContain(isJson ? `"settled":["${whole}"]` : `${whole}\nThey are committed`);
    expect(stdout).toContain(isJson ? `"unsettled":[{"transaction":"${broken}"` : `${broken} is heuristic`);

    await server.start();
    await group.until("both are committed", async () => (await postgres.sql("silent", "TABLE entry")).length === 2);
    await group.until("only the true alarm is left", async () => !(await waitingAt(server.address)).includes(whole));
    await expect
      .poll(() => server.metric('nemcon_waiting_transactions{state="heuristic",node="coordinator.*"}'))
      .toBe(1);
    expect(await nemcon(["operator", "forget", broken, "--at", server.address, ...confirmed])).toMatchObject({
      code: 0,
    });
    await group.until("nothing waits", async () => (await waitingAt(server.address)).length === 0);
  },
);

test("a participant's backup lacks a member of a convoy only if it lacks the convoy", async ({ signal }) => {
  const postgres = await startServer("postgres");
  onTestFinished(() => postgres.close());
  const names = ["orders", "stock"];
  for (const name of names) await postgres.create(name, ...SCHEMA);
  const group = replicas();
  const server = await group.add(
    "only",
    "serve",
    ...names.map((name) => `${name}=${postgres.urlOf(name)}`),
    "--convoy-after",
    "4",
  );
  await server.start();
  const client = connect(server.address, { defaultTimeoutMs: 60_000, retryBudget: { ratio: 1, reserve: 10_000 } });
  onTestFinished(() => client.close());
  const branches = names.map((participant) => ({
    participant,
    operations: [{ sql: "INSERT INTO entry VALUES ('')" }],
  }));
  const commitMember = async () => {
    for (;;) {
      const outcomes = await Promise.all(Array.from({ length: 16 }, () => client.submit({ branches })));
      const { transaction, state, detail } = await client.transaction(outcomes.at(-1)!.transaction!);
      const purpose = purposeOf(state, detail);
      if (purpose.kind === "convoy-member") return { member: transaction, convoy: purpose.convoy };
    }
  };

  const before = await commitMember();
  // The pause keeps the coordinator from closing the member's id, which would tell the backup of it.
  server.signal("SIGSTOP");
  const target = join(group.directory, "backup", "journal.db");
  cpSync(join(server.directory, "orders"), dirname(target), { recursive: true });
  server.signal("SIGCONT");
  const after = await commitMember();

  const request = { target, at: server.address, isAtGiven: true, node: null, cluster: null, decision: null };
  const { report } = await planRestore({ ...request, isDryRun: true }, signal);
  const missing = report.missing.map(({ transaction }) => transaction);
  expect(missing.includes(before.member)).toBe(missing.includes(before.convoy));
  expect(missing).toContain(after.member);
});
