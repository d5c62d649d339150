/** Which statements a local transaction costs on the branch route. */

import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test } from "vitest";
import { LocalControl } from "../../../node/enlist/routes/branch/local-control.ts";
import { levelComment } from "../../../runtime/databases/sql/index.ts";
import { BEGINS_LOCAL, LOCAL_TRANSACTION } from "../../../runtime/base/values/index.ts";

const { begin, undo, end } = LOCAL_TRANSACTION;
const LEVEL = levelComment({ kind: "change", isolation: "serializable", hasGuard: true });
const first = (text: string) => BEGINS_LOCAL + text;

test.for([
  [false, "begin,a,commit,leave", [begin, "a", end]],
  [true, "begin,a,b,commit,turn,leave", [first("a"), "b"]],
  [true, "begin,a,commit", [first("a"), end]],
  [true, "begin,a,commit,b", [first("a"), end, "b"]],
  [true, "begin,a,rollback,begin,b,commit,leave", [first("a"), undo, end, first("b")]],
  [true, "begin,rollback,a", ["a"]],
  [true, "begin,level,a", [LEVEL, first("a")]],
] as const)("deferring %s: %s", async ([isDeferring, script, expected]) => {
  const sent: string[] = [];
  const local = new LocalControl(async (text) => void sent.push(text));
  local.isDeferring = isDeferring;
  for (const step of [...script.split(","), "turn", "turn", "turn"]) {
    if (step === "begin" || step === "leave") await local[step]();
    else if (step === "commit" || step === "rollback") await local.end(step === "rollback");
    else if (step === "turn") await nextTurn();
    else sent.push(await local.before(step === "level" ? LEVEL : step));
  }
  expect(sent).toEqual(expected);
});
