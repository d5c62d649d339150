/**
 * A greedy caller sends several times what saturates the banks. It is refused for having more than its share, and a modest
 * one beside it is not. How much each gets done is held in virtual time by test/coordinator/admission.test.ts.
 */

import { hash } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { CUSTOMERS, Generators } from "./generators.ts";
import { Cluster, eventually } from "./processes.ts";
import { connect } from "../../client/index.ts";

const directory = mkdtempSync(join(tmpdir(), "nemcon-shares-"));
const callers = join(directory, "callers.yaml");
/** Ten milliseconds or so of a bank's time for each branch, so that the banks are what is saturated. */
const weight = 50_000;

let cluster: Cluster;
let greedy: Generators;

beforeAll(async () => {
  const known = (token: string) => ({ token: `sha256:${hash("sha256", token)}`, rights: ["submit"] });
  const others = ["submit", "read", "operate"];
  writeFileSync(callers, JSON.stringify({ greedy: known("greedy"), modest: known("modest"), others }));
  cluster = await Cluster.open({
    banks: 2,
    customers: CUSTOMERS,
    coordinatorArgs: ["--callers", callers, "--limits-queue", "400"],
  });
  await cluster.start();
  const pairs = [["bank-a", "bank-b"]] as const;
  greedy = new Generators(
    cluster,
    { pairs, timeoutMs: 30_000, weight, seed: 1, token: "greedy" },
    { first: 0, count: 1 },
  );
});
afterAll(async () => {
  greedy.kill();

  await cluster.close();
  rmSync(directory, { recursive: true });
});

/** @returns a function that submits as this caller, and gives the kind of the outcome, or the words of the refusal */
function callerOf(token: string): () => Promise<string> {
  const retryBudget = { ratio: 0, reserve: 0 };
  const client = connect(cluster.coordinator.address, { token, retryBudget, defaultTimeoutMs: 30_000 });
  onTestFinished(() => client.close());
  const branches = cluster.banks.map(({ name }) => ({ participant: name, operations: [{ sql: "SELECT 1" }] }));
  return () => client.submit({ branches }).then(({ kind }) => kind, String);
}

test("a greedy caller is refused for its share, and a modest one commits beside it", async () => {
  const [asGreedy, asModest] = [callerOf("greedy"), callerOf("modest")];
  await greedy.until(
    "the greedy one is refused",
    { clients: 0, rate: 1_000 },
    ({ refused }) => "OVERLOADED" in refused,
  );
  const toModest: string[] = [];
  const toGreedy: string[] = [];
  const isForShare = (told: string): boolean => told.includes("more than its share");
  await eventually(
    () => `the modest one was told ${toModest.join("; ")}, and the greedy one ${toGreedy.join("; ")}`,
    async () => {
      await Promise.all([
        asModest().then((told) => toModest.push(told)),
        asGreedy().then((told) => toGreedy.push(told)),
      ]);
      return toGreedy.some(isForShare) && toModest.includes("committed");
    },
  );
  expect(toModest.filter(isForShare)).toEqual([]);
});
