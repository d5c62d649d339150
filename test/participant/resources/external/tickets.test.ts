/** What a database with tickets tells of its committed branches, and of a second join (protocols §A.18). */

import { expect, test } from "vitest";
import type { ExternalOperation } from "../../../../participant/resources/external/branch.ts";
import { partId } from "../../../../participant/resources/external/parts.ts";
import type { PartState } from "../../../../participant/resources/external/part-states.ts";
import { WithTickets } from "../../../../participant/resources/external/tickets.ts";
import { accidentIn, packResults } from "../../../../runtime/base/values/index.ts";

const TICKET: ExternalOperation = { kind: "ticket", act: "give", hash: "h", failure: "" };

/** Its services have prepared their parts. */
function withTickets(marks: readonly string[] = [], states: readonly PartState[] = []): WithTickets {
  const result = packResults([]);
  return new WithTickets({
    database: {
      execute: () => Promise.resolve({ kind: "prepared", vote: "yes", redo: Uint8Array.of(), result }),
      cancel: () => undefined,
      end: (_, did) => Promise.resolve({ did }),
      prepared: () => Promise.resolve([]),
      committed: () => Promise.resolve(marks),
      forget: () => Promise.resolve(),
    },
    store: {
      give: () => Promise.resolve(null),
      release: () => Promise.resolve(true),
      look: (ids) => Promise.resolve(ids.map((_, at) => states[at] ?? { kind: "prepared" })),
      withdraw: () => Promise.resolve("gone"),
      sweep: () => Promise.resolve(),
      watch: () => undefined,
    },
    scheduler: { after: () => ({ cancel: () => undefined }) },
  });
}

test("committed branches are listed, and committed parts are not", async () => {
  expect(await withTickets(["a", partId("b", 1)]).committed()).toEqual(["a"]);
});

const [UNUSED, OTHER_ROLE] = [
  { kind: "unused", role: "r" },
  { kind: "other-role", role: "r", used: "u" },
] as const;

test.each<[string, PartState[], string, boolean]>([
  ["TICKET_REFUSED", [{ kind: "rolled-back" }, UNUSED], "", true],
  ["TICKET_REFUSED", [{ kind: "prepared" }], "", true],
  ["TICKET_REFUSED", [{ kind: "working" }], "h", true],
  ["TICKET_REFUSED", [UNUSED, { kind: "gone" }], "", false],
  ["TICKET_REFUSED", [{ kind: "prepared" }, OTHER_ROLE], "", false],
  ["OPERATION_FAILED", [{ kind: "rolled-back" }], "", false],
])("a failure with %s, the rows %j and the hash %j is a second join: %s", async (failure, states, hash, isRepeat) => {
  const database = withTickets([], states);
  const request = { act: "work", item: 0, work: Uint8Array.of() } as const;
  const execute = (operation: ExternalOperation) =>
    database.execute({ transaction: "t", request, operations: [operation], began: 0, mayWait: true });
  for (const _ of states) await execute(TICKET);
  const { reason, detail } = (await execute({ kind: "ticket", act: "fail", hash, failure })) as Record<string, string>;
  expect([reason, accidentIn(detail!) !== null]).toEqual([isRepeat ? "CONFLICT" : "NOT_JOINED", isRepeat]);
});
