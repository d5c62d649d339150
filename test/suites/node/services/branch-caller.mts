/** The caller of the programs for the route `branch`. */

import assert from "node:assert/strict";
import { connect } from "nemcon";
import type { Service } from "nemcon/orm";
import { mixedWork } from "./orm-work.mts";

export const client = connect(undefined, { defaultTimeoutMs: 200_000 });

export function callerOf(participant: string, { join }: Service) {
  /** Ends the transaction as planned. @returns its outcome, and the value or the error of the work */
  const joined = async (end: "commit" | "abort", work: () => unknown): Promise<[string, unknown]> => {
    const tx = await client.begin();
    const answer = await tx.on(participant).invite((ticket) => join(ticket, work).catch(String));
    return [(await tx[end]()).kind, answer];
  };

  /** Takes the rows out. */
  const items = async (): Promise<string> => {
    const operations = [{ sql: "SELECT id FROM item ORDER BY id" }, { sql: "DELETE FROM item" }];
    const outcome = await client.submit({ branches: [{ participant, operations }] });
    assert.ok(outcome.kind === "committed");
    return String(outcome.results[participant]?.[0]?.rows);
  };

  const expectAtomic = async (name: string, rows: string, work: () => unknown): Promise<void> => {
    const plain = await work();
    assert.deepEqual([name, await items()], [name, rows]);
    assert.deepEqual([name, ...(await joined("commit", work)), await items()], [name, "committed", plain, rows]);
    assert.deepEqual([name, ...(await joined("abort", work)), await items()], [name, "aborted", plain, ""]);
  };

  const expectRefused = async (cause: RegExp, work: () => Promise<unknown>): Promise<void> => {
    const [kind, said] = await joined("commit", () => work().catch(() => "swallowed"));
    assert.match(String(said), cause);
    assert.deepEqual([kind, await items()], ["aborted", ""]);
  };

  const expectOrm = <Db,>(name: string, ...orm: Parameters<typeof mixedWork<Db>>): Promise<void> =>
    expectAtomic(name, "a,c,d", () => mixedWork<Db>(...orm));

  return { joined, items, expectAtomic, expectRefused, expectOrm };
}
