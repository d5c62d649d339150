/** A participant's resource with its own tables, over a database that the test controls. */

import { setImmediate as answered } from "node:timers/promises";
import type { DatabaseCall } from "../../../../participant/resources/external/branch.ts";
import { JournalTables } from "../../../../participant/resources/external/journal-tables.ts";
import { WithOwnTables, type WithOwnTablesOptions } from "../../../../participant/resources/external/own-tables.ts";
import {
  ExternalResource,
  LATER,
  refusal,
  type BranchEnding,
} from "../../../../participant/resources/external/resource.ts";
import type { ResourceRequest, ResourceResult } from "../../../../protocols/index.ts";
import type { ResourceCall } from "../../../../runtime/engine/index.ts";
import { packResults, packWork, withHeading, type BranchOperation } from "../../../../runtime/base/values/index.ts";
import { newJournal, sendersIn } from "./journal.ts";

export const sql = (statement: string): BranchOperation => ({
  kind: "sql",
  statement,
  parameters: [],
  expectRows: null,
});
export const [WRITE, READ, FAIL] = [sql("write"), sql("read"), sql("fail")];
export const MESSAGE = { kind: "message", topic: "news", key: "k", body: "1", delayMs: 0 } as const;
/** The first token of a lock elsewhere locks its row for one branch; once it is stored, branches share the row. */
export const fence = (token = 1): BranchOperation => ({ kind: "fence", lock: "l", at: "b", token });
export const call = (name: string): BranchOperation => ({ kind: "call", name, arguments: {} });
export const keyed = (payload: Uint8Array, ...operations: BranchOperation[]) =>
  withHeading({ kind: "key", caller: "", key: "k", payload }, packWork(operations));
export const ROWS = { rowsAffected: 7, columns: [], rows: [] };
export const OK = { kind: "applied", outcome: "ok" };

export type Work = BranchOperation[] | Uint8Array;
const packed = (work: Work): Uint8Array => (Array.isArray(work) ? packWork(work) : work);

function answerTo(call: DatabaseCall): ResourceResult {
  const { request, operations } = call;
  const has = (text: string): boolean => operations.some((each) => each.kind === "sql" && each.statement === text);
  if (has("fail")) return refusal(call, { reason: "CONSTRAINT", detail: "" }, true);
  const result = packResults(operations.map(() => ROWS));
  if (request.act === "work") return { kind: "worked", item: request.item, ok: true, result };
  if (has("read")) return { kind: "prepared", vote: "read-only", result };
  return { kind: "prepared", vote: "yes", redo: Uint8Array.of(7), result, ...(has("last") && { isLast: true }) };
}

/** A process of a participant. Its database answers statements at once, and a commit when the test says so. */
export async function started(
  journal = newJournal(),
  redos: Readonly<Record<string, Uint8Array>> = {},
  more: Partial<WithOwnTablesOptions> = {},
) {
  const seen = { asked: [] as string[], calls: [] as DatabaseCall[], ready: [] as string[], changed: [] as unknown[] };
  const state = {
    shortage: null as string | null,
    fullStore: null as string | null,
    open: [] as string[],
    confirmations: 0,
  };
  const commits = new Map<string, (ending: BranchEnding) => void>();
  const external = new ExternalResource<DatabaseCall>({
    database: {
      execute: (each) => (seen.calls.push(each), Promise.resolve(answerTo(each))),
      adopt: (transaction, redo) => void seen.asked.push(`adopt ${transaction} ${redo.join()}`),
      cancel: () => undefined,
      end: (transaction, did) => {
        seen.asked.push(`${did} ${transaction}`);
        return new Promise((resolve) => (did === "abort" ? resolve({ did }) : commits.set(transaction, resolve)));
      },
      prepared: () => Promise.resolve([]),
      forget: () => Promise.resolve(),
    },
    scheduler: { after: () => ({ cancel: () => undefined }) },
    onOutsideWrite: () => undefined,
  });
  /** The commits whose outcome rows may wait. */
  const late: string[] = [];
  const tables = new JournalTables(journal, () => 0, "a");
  const resource = new WithOwnTables({
    external,
    journal: tables,
    resolve: (work) =>
      work.operations.some((each) => each.kind === "call" && each.name === "unknown")
        ? { reason: "STATEMENT_REFUSED", detail: "" }
        : { ...work, operations: work.operations.flatMap((each) => (each.kind === "call" ? [WRITE, WRITE] : each)) },
    shortage: () => state.shortage,
    fullStore: () => state.fullStore,
    onTablesChanged: (changes) => void seen.changed.push(...changes),
    ...more,
  });
  resource.attach({
    afterDurable: (run) => run(),
    confirm: () => void (state.confirmations += 1),
    ready: (transaction) => void seen.ready.push(transaction),
    committed: (transaction) => void (seen.ready.push(transaction), late.push(transaction)),
    hasCommitted: () => false,
    isJournalConfirmed: () => true,
    openIds: () => state.open,
  });
  /** Transactions have begun in the order of their names. */
  const callOf = (transaction: string, request: ResourceRequest, mayWait = true): ResourceCall => ({
    transaction,
    request,
    began: 0,
    mayWait,
  });
  resource.execute(Object.entries(redos).map(([transaction, redo]) => callOf(transaction, { act: "adopt", redo })));
  resource.restored();
  await answered();
  const sent = async <Answer>(answer: Answer): Promise<Answer> => (resource.send(), await answered(), answer);
  const execute = async (each: ResourceCall) => {
    const [answer] = await sent(resource.execute([each]));
    return answer === LATER ? (await sent(resource.execute([each])))[0] : answer;
  };
  const work = (transaction: string, work: Work, mayWait = true) =>
    execute(callOf(transaction, { act: "work", item: 0, work: packed(work) }, mayWait));
  const prepare = (
    transaction: string,
    work: Work | null,
    more: { holds?: true; mayBeLast?: true; isOnePhase?: true } = {},
  ) => execute(callOf(transaction, { act: "prepare", work: work && packed(work), ...more }));
  const redoOf = async (transaction: string, work: Work) =>
    ((await prepare(transaction, work)) as { redo: Uint8Array }).redo;
  /** One turn of the engine. */
  const end = (act: "commit" | "abort", ...transactions: string[]) => {
    let answers: unknown[] = [];
    journal.transact(() => {
      answers = resource.apply(transactions.map((each) => callOf(each, { act })));
      return { entries: [], force: false };
    });
    resource.applied();
    return sent(answers);
  };
  const confirm = (transaction: string, did: BranchEnding["did"] = "commit") =>
    sent(commits.get(transaction)?.({ did }));
  const senders = () => sendersIn(journal);
  return {
    ...seen,
    late,
    state,
    journal,
    tables,
    external,
    resource,
    callOf,
    work,
    prepare,
    redoOf,
    end,
    confirm,
    senders,
  };
}
