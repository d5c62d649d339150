/** Which of a database's branches the migration of a journal takes for lost votes (protocols §A.20). */

import { expect, test } from "vitest";
import { findLackingVotes } from "../../participant/lacking-votes.ts";
import { transactionId } from "../../protocols/index.ts";
import type { Entry } from "../../runtime/engine/index.ts";

const ID = transactionId("C", 1, 5);
const LATER = transactionId("C", 1, 6);
const about = { transaction: ID, protocol: "2pc" } as const;
const RECORD: Entry = { kind: "record", ...about, record: { kind: "prepared-after-restart" } };
const outcome = {
  outcome: "aborted",
  reason: null,
  detail: "",
  result: null,
  participants: [],
  until: "closed",
} as const;
const watermark = (...except: string[]): Entry => ({ kind: "watermark", coordinator: "C", below: LATER, except });

async function found(entries: readonly Entry[], prepared: string[], committed: () => Promise<string[]>) {
  const seen = { ids: [] as string[], waits: [] as string[] };
  await findLackingVotes({
    node: "P",
    journal: {
      *entries() {
        yield* entries;
      },
      addLackingVotes: (added) => {
        for (const each of added)
          if (each.kind === "record" && each.record.kind === "prepare") seen.ids.push(each.transaction);
      },
    },
    database: { prepared: () => Promise.resolve(prepared), committed },
    onWait: (message) => void seen.waits.push(message),
  });
  return seen;
}

test.each<[string, Entry[], string[], string[], string[]]>([
  ["is prepared", [], [ID], [], [ID]],
  ["has a mark", [], [], [ID], [ID]],
  ["commits between the two lists", [], [ID], [ID], [ID]],
  ["its coordinator keeps open", [watermark(ID)], [ID], [], [ID]],
  ["the journal has dropped", [RECORD, { kind: "dropped", transaction: ID }], [ID], [], [ID]],
  ["has a record", [RECORD], [ID], [], []],
  ["has an outcome", [{ kind: "closed", ...about, outcome, atMs: 0 }], [ID], [], []],
  ["its coordinator has closed", [watermark()], [], [ID], []],
  ["names acceptors", [], [`${ID}-g3b8r0eo`], [], []],
  ["has parts", [], [ID, `${ID}/1`], [`${LATER}/1`], []],
])("a branch that %s", async (_, entries, prepared, committed, ids) => {
  expect(await found(entries, prepared, () => Promise.resolve(committed))).toEqual({ ids, waits: [] });
});

test("nothing is written before the marks can be read too", async () => {
  let tries = 0;
  const committed = () => ((tries += 1) === 1 ? Promise.reject(new Error("lock timeout")) : Promise.resolve([LATER]));
  expect(await found([], [ID], committed)).toEqual({
    ids: [ID, LATER],
    waits: [expect.stringContaining("lock timeout")],
  });
});
