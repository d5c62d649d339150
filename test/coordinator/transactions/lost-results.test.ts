/** A restored participant with an external database can't say that a one-phase commit of its predecessor has aborted. */

import { expect, test } from "vitest";
import { withLostResults } from "../../../coordinator/transactions/lost-results.ts";
import type { Message } from "../../../protocols/index.ts";
import type { Engine, Envelope } from "../../../runtime/engine/index.ts";
import { EngineMemory, fake } from "./fakes.ts";

const result = (outcome: string) => fake<Message>({ kind: "one-phase-result", outcome });

/** The node "new" has replaced "old". */
function heard(from: string, transaction: string, body: Message): readonly Envelope[] {
  const memory = new EngineMemory();
  memory.open("of old", "preparing", { participants: ["P1", "old"] });
  memory.open("of new", "preparing", { participants: ["new"] });
  const services = { replacedBy: (node: string) => (node === "new" ? ["old"] : []) };
  return withLostResults(fake<Engine>({ ...memory.engine, services }), from, [{ transaction, protocol: "2pc", body }]);
}

test("its abort of a transaction of the replaced node becomes unknown", () => {
  const report = expect.stringMatching(/^unknown: replaced by new/);
  expect(heard("new", "of old", result("aborted"))).toEqual([
    { transaction: "of old", protocol: "2pc", body: { kind: "one-phase-result", outcome: "unknown", report } },
  ]);
});

test.each<[string, string, string, Message]>([
  ["a commit", "new", "of old", result("committed")],
  ["another message", "new", "of old", { kind: "applied" }],
  ["the abort of its own transaction", "new", "of new", result("aborted")],
  ["the abort of a transaction that has ended", "new", "ended", result("aborted")],
  ["an abort from a node that has replaced none", "old", "of old", result("aborted")],
])("%s stays as it is", (_, from, transaction, body) => {
  expect(heard(from, transaction, body)).toEqual([{ transaction, protocol: "2pc", body }]);
});
