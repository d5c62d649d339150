/** The models in linearizable/ refuse each kind of wrong answer, and allow what a call without an answer may do. */

import { expect, test } from "vitest";
import type { Operation } from "./history.ts";
import { isGoMissing, porcupine } from "./porcupine.ts";

/**
 * Calls one after the other, 1 ms apart, as `kind answer [token] [holder]`. A lock is kept for a second, and `wait` lets
 * that pass.
 */
const histories: [model: Operation["model"], calls: string, isLinearizable: boolean][] = [
  ["transaction", "read open, commit committed, read committed", true],
  ["transaction", "commit unanswered, read open, read committed", true],
  ["transaction", "commit unanswered, read aborted", true],
  ["transaction", "commit unanswered, read committed, read open", false],
  ["transaction", "read aborted, commit committed", false],
  ["transaction", "read committed", false],
  ["key", "submit unanswered, read open, read t1, submit t1", true],
  ["key", "submit t1, submit t2", false],
  ["key", "submit t1, submit open", false],
  ["key", "read t1", false],
  ["lock", "acquire done 1 a, acquire refused 0 b, release done 1, acquire done 2 b", true],
  ["lock", "acquire done 1 a, wait, read done, acquire done 2 b, release refused 1", true],
  ["lock", "acquire unanswered 0 a, acquire done 1 b, release done 1, read done 2 a, acquire done 3 c", true],
  ["lock", "acquire done 1 a, acquire done 2 b", false],
  ["lock", "acquire done 1 a, read done", false],
  ["lock", "acquire done 1 a, wait, acquire done 1 b", false],
  ["lock", "acquire done 1 a, release done 1, read done 1 a", false],
  ["lock", "acquire done 1 a, release done 1, acquire refused 0 b", false],
  ["lock", "acquire done 1 a, wait, acquire done 2 b, write-at-home done 1", false],
  ["lock", "acquire done 1 a, write-at-home refused 1", false],
  ["lock", "write-elsewhere unanswered 2, write-elsewhere done 1, write-elsewhere refused 1", true],
  ["lock", "write-elsewhere unanswered 2, write-elsewhere refused 1, write-elsewhere done 1", false],
  ["lock", "write-elsewhere done 2, write-elsewhere done 1", false],
  ["lock", "write-elsewhere done 1, write-elsewhere refused 1", false],
];

function operationsOf(model: Operation["model"], calls: string): Operation[] {
  let callUs = 0;
  return calls.split(", ").flatMap((call) => {
    callUs += call === "wait" ? 1_000_000 : 1_000;
    const [kind, answer, token = "0", holder = ""] = call.split(" ");
    const times = { callUs, returnUs: callUs + 1, keepMs: 1_000 };
    return call === "wait"
      ? []
      : ({ model, object: calls, kind, answer, token: Number(token), holder, ...times } as Operation);
  });
}

test.skipIf(isGoMissing)("exactly the wrong histories are not linearizable", async () => {
  const check = await porcupine();
  const violations = await check(histories.flatMap(([model, calls]) => operationsOf(model, calls)));
  const wrong = histories.flatMap(([, calls, isLinearizable]) => (isLinearizable ? [] : calls));
  expect(violations.map(({ object }) => object)).toEqual(wrong.toSorted());
});
