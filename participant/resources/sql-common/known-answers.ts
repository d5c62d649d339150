/** The participant's side of runtime/base/values/drivers/expected-settings.ts: the queries with which parts have joined, and their answers. */

import { createHash } from "node:crypto";
import { levelRequestIn } from "../../../runtime/databases/sql/index.ts";
import {
  expectationIn,
  isNativeError,
  nativeReplyIn,
  nativeResult,
  packWork,
  withVerdict,
  type OperationResult,
  type SqlOperation,
} from "../../../runtime/base/values/index.ts";

type RunNative = (operation: SqlOperation) => Promise<OperationResult>;

const MOST_KNOWN = 256;
/** It has the form of an error, by which the coordinator knows that the statement has not run. */
const UNMET = withVerdict(
  nativeResult({ head: { database: "postgres", fields: [], tag: "" }, rows: [] }, "error"),
  "unmet",
);

/** An id follows from the query and its answer alone, so all participants of a process can share this. */
const known = new Map<string, { readonly query: SqlOperation; readonly answer: string }>();
const queries = new WeakSet<SqlOperation>();

/** Whether the participant runs this query on its own behalf, again and again, and needs no description of its columns. */
export function isKnownQuery(operation: SqlOperation): boolean {
  return queries.has(operation);
}

/** Runs a native statement, unless it expects other settings than the branch has. */
export async function runAsExpected(operation: SqlOperation, run: RunNative): Promise<OperationResult> {
  const expectation = expectationIn(operation.statement);
  if (expectation === null) return remember(operation, await run(operation));
  const earlier = known.get(expectation.answerId);
  if (earlier === undefined || answerIn(await run(earlier.query)) !== earlier.answer) return UNMET;
  return withVerdict(await run({ ...operation, statement: expectation.statement }), "met");
}

/** @returns the result, with an id if it answers a part that joins on PostgreSQL */
function remember(operation: SqlOperation, result: OperationResult): OperationResult {
  const { statement, native } = operation;
  if (native !== "query" || levelRequestIn(statement)?.kind !== "join" || isNativeError(result)) return result;
  const reply = nativeReplyIn(result);
  if (reply?.head.database !== "postgres") return result;
  const answer = answerIn(result);
  const answerId = createHash("sha256")
    .update(packWork([operation]))
    .update(answer)
    .digest("hex")
    .slice(0, 32);
  const query = { ...operation };
  queries.add(query);
  if (known.size >= MOST_KNOWN) known.clear();
  known.set(answerId, { query, answer });
  return nativeResult({ head: { ...reply.head, answerId }, rows: reply.rows });
}

function answerIn(result: OperationResult): string {
  return JSON.stringify(nativeReplyIn(result)?.rows);
}
