/** What a node answers to the console over a link: to whom, and without which values. */

import { expect, test } from "vitest";
import { Durability } from "../../../../runtime/engine/turn/durability.ts";
import { NemconError } from "../../../../runtime/base/errors/index.ts";
import type { AskedNode } from "../../../../runtime/server/operator/committed.ts";
import { answerCall, consoleCalls, packCall, type OperatorMethod } from "../../../../runtime/server/operator/index.ts";

/** Each caller has the one right that it is named after. */
const callers = {
  check(name: string | null, needed: readonly string[]): void {
    if (!needed.includes(name ?? "")) throw new NemconError("CALLER_REFUSED", "It lacks the right.");
  },
};

test.each<[OperatorMethod, string[]]>([
  ["Describe", ["read", "operate"]],
  ["FindTransactions", ["read", "operate"]],
  ["AbortTransaction", ["operate"]],
  ["Resolve", ["operate"]],
  ["Forget", ["operate"]],
])("%s runs only for a caller with one of the rights %j", async (method, allowed) => {
  const ranFor: string[] = [];
  const calls = { [method]: async (_request: unknown, caller: string) => (ranFor.push(caller), {}) };
  for (const client of ["", "submit", "read", "operate"]) {
    const answer = answerCall(calls, callers, { payload: packCall(method, {}), client });
    if (allowed.includes(client)) await answer;
    else await expect(answer).rejects.toMatchObject({ reason: "CALLER_REFUSED" });
  }
  expect(ranFor).toEqual(allowed);
});

test.each(["detail", "report", "heuristic"])("a traced message leaves the node without values in %s", async (field) => {
  const line = (value: string): string =>
    JSON.stringify({ node: "a", body: { kind: "vote", [field]: `Key (mail)=(${value}) already exists.` } });
  const traced = { software: "", isDiskFull: () => false, eventsOf: async () => [line("secret")] };
  // A node without transactions reads only its trace.
  const { FindTransactions } = consoleCalls(
    { engine: { durability: new Durability(undefined) } } as AskedNode,
    traced,
    null,
  );
  const filters = { key: "", state: "", participant: "", coordinator: "", caller: "", before: [], readsKeys: false };
  expect(await FindTransactions?.({ transaction: "c.0001.00000001", ...filters }, "")).toEqual({ events: [line("…")] });
});
