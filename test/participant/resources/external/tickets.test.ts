/** What a database with tickets tells of branches whose votes the journal may lack (protocols §A.20). */

import { expect, test } from "vitest";
import type { ExternalOperation } from "../../../../participant/resources/external/branch.ts";
import { partId } from "../../../../participant/resources/external/parts.ts";
import { WithTickets } from "../../../../participant/resources/external/tickets.ts";
import type { ResourceRequest } from "../../../../protocols/index.ts";
import { packResults } from "../../../../runtime/values/index.ts";

const WRITE: ExternalOperation = { kind: "sql", statement: "write", parameters: [], expectRows: null };
const TICKET: ExternalOperation = { kind: "ticket", act: "give", hash: "h", failure: "" };

/** Its database lists every branch that votes, and its services have prepared their parts. */
function withTickets(marks: readonly string[] = []): WithTickets {
  const result = packResults([]);
  return new WithTickets({
    database: {
      execute: () => Promise.resolve({ kind: "prepared", vote: "yes", redo: Uint8Array.of(), result, isListed: true }),
      cancel: () => undefined,
      end: (_, did) => Promise.resolve({ did }),
      prepared: () => Promise.resolve([]),
      committed: () => Promise.resolve(marks),
      forget: () => Promise.resolve(),
    },
    store: {
      give: () => Promise.resolve(null),
      release: () => Promise.resolve(true),
      look: (ids) => Promise.resolve(ids.map(() => ({ kind: "prepared" }))),
      withdraw: () => Promise.resolve("gone"),
      sweep: () => Promise.resolve(),
      watch: () => undefined,
    },
    scheduler: { after: () => ({ cancel: () => undefined }) },
  });
}

test("the vote of a branch with a ticket is forced, since only its record names the parts", async () => {
  const database = withTickets();
  const execute = (transaction: string, request: ResourceRequest, operation: ExternalOperation) =>
    database.execute({ transaction, request, operations: [operation], began: 0, mayWait: true });
  const prepare = { act: "prepare", work: null, mayBeLast: true } as const;
  expect(await execute("plain", prepare, WRITE)).toMatchObject({ vote: "yes", isListed: true });
  await execute("joined", { act: "work", item: 0, work: Uint8Array.of() }, TICKET);
  const vote = await execute("joined", prepare, WRITE);
  expect(vote).toMatchObject({ vote: "yes" });
  expect(vote).not.toHaveProperty("isListed");
});

test("committed branches are listed, and committed parts are not", async () => {
  expect(await withTickets(["a", partId("b", 1)]).committed()).toEqual(["a"]);
});
