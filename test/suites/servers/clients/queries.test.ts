/** A query that computes for long costs its own time, and holds up no transaction. */

import { execFileSync } from "node:child_process";
import { afterAll, beforeAll, expect, test } from "vitest";
import { Cluster, NEVER_MS } from "../../../support/processes/processes.ts";

const QUERY_MS = 1_500;
const endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n";

let cluster: Cluster;
beforeAll(async () => {
  cluster = await Cluster.open({ customers: 8, participantArgs: ["--times-statement-ms", "3000"] });
  await cluster.start();
});
afterAll(() => cluster.close());

async function commit(): Promise<void> {
  const operations = [{ sql: "UPDATE savings SET balance = balance + 1 WHERE customer = 1" }];
  const branches = cluster.banks.map(({ name }) => ({ participant: name, operations }));
  expect((await cluster.client.submit({ branches })).kind).toBe("committed");
}

const queryProcesses = (): string[] =>
  execFileSync("ps", ["-eo", "args"], { encoding: "utf8" })
    .split("\n")
    .filter((line) => line.includes("query-process") && line.includes(`${cluster.directory}/bank-a.db`));

test("an endless query ends at its deadline, and other queries go on", async () => {
  const queries = Array.from({ length: 3 }, () =>
    cluster.client.query("bank-a", endless, [], { timeoutMs: QUERY_MS }).catch((error: unknown) => error),
  );
  for (const ended of await Promise.all(queries)) expect(ended).toMatchObject({ reason: "DEADLINE_EXCEEDED" });
  const { rows } = await cluster.client.query("bank-a", "SELECT count(*) FROM savings");
  expect(rows).toEqual([[8]]);
});

test("a statement of a branch that never ends is named, and ends the participant; its transactions abort", async () => {
  const [bank] = cluster.participants;
  const operations = [{ sql: `INSERT INTO ledger SELECT 999999, (${endless})` }];
  const outcome = cluster.client.submit({ branches: [{ participant: "bank-a", operations }], timeoutMs: 60_000 });
  expect(await bank?.ended).toMatchObject({ signal: "SIGKILL" });
  expect(bank?.stderr).toMatch(/"statement":"INSERT INTO ledger[^]*has run for[^]*took longer than times.statementMs/);
  await cluster.start();
  expect((await outcome).kind).toBe("aborted");
  await commit();
});

test("commits go on beside an endless query, and a participant that is killed leaves none running", async () => {
  let hasEnded = false;
  const running = cluster.client.query("bank-a", endless, [], { timeoutMs: NEVER_MS }).catch(() => (hasEnded = true));
  await expect.poll(queryProcesses).not.toEqual([]);
  for (let count = 0; count < 20; count += 1) await commit();
  expect(hasEnded).toBe(false);
  await cluster.participants[0]?.kill();
  await expect.poll(queryProcesses).toEqual([]);
  cluster.client.close();
  await running;
});
