/** A statement that expects an earlier answer runs only if the same query gets that answer again. */

import { expect, test } from "vitest";
import { runAsExpected } from "../../../../participant/resources/sql-common/known-answers.ts";
import { levelComment } from "../../../../runtime/databases/sql/index.ts";
import {
  isNativeError,
  nativeReplyIn,
  nativeResult,
  isExpectationMet,
  withExpectation,
} from "../../../../runtime/base/values/index.ts";

const JOIN = `${levelComment({ kind: "join", isolation: "read committed", hasGuard: true })}SHOW timezone`;

async function send(statement: string, zone: string) {
  const ran: string[] = [];
  const result = await runAsExpected(
    { kind: "sql", statement, parameters: [], expectRows: null, native: "query" },
    async (each) => {
      ran.push(each.statement);
      return nativeResult({ head: { database: "postgres", fields: [], tag: "" }, rows: [[zone]] });
    },
  );
  const { answerId = "" } = nativeReplyIn(result)!.head as { answerId?: string };
  return { answerId, seen: [isExpectationMet(result), isNativeError(result), ...ran] };
}

test("it runs under the same settings, and not under others or after the participant has forgotten them", async () => {
  const { answerId } = await send(JOIN, "UTC");
  await send(JOIN, "Asia/Tokyo");
  const expecting = withExpectation("work", answerId);
  expect((await send(expecting, "UTC")).seen).toEqual([true, false, JOIN, "work"]);
  expect((await send(expecting, "Asia/Tokyo")).seen).toEqual([false, true, JOIN]);
  expect((await send(withExpectation("work", "0".repeat(32)), "UTC")).seen).toEqual([false, true]);
});

test("no other statement can be run again by an id", async () => {
  expect(await send("work", "UTC")).toEqual({ answerId: "", seen: [false, false, "work"] });
});
