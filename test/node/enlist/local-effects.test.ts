/** Which effects a local transaction's savepoints undo. */

import { AsyncResource } from "node:async_hooks";
import { expect, test } from "vitest";
import { markSender } from "../../../node/enlist/effects/local-context.ts";
import { LocalEffects } from "../../../node/enlist/effects/local-effects.ts";

const ACTIONS = { "+": "set", "-": "release", "<": "rollback" } as const;

/** A digit is an effect, and 0 an ambiguous one. `+a`, `-a` and `<a` set, release and roll back to the savepoint a. */
function survivorsOf(steps: string, local: LocalEffects): string {
  const effects = [];
  for (const step of steps.split(" ")) {
    const action = ACTIONS[step[0] as keyof typeof ACTIONS];
    if (action === undefined) {
      effects.push({ step, isLocal: true, isAmbiguous: step === "0", isUndone: false });
      local.add(effects.at(-1)!);
    } else if (!local.noteSavepoint({ kind: "savepoint", action, name: step[1] ?? null })) return "refused";
  }
  return effects.flatMap(({ step, isUndone }) => (isUndone ? [] : step)).join("");
}

test.for([
  ["1 +a 2 <a 3 <a 4", "14"],
  ["+a 1 +b 2 -b 3 <a", ""],
  ["+a 1 +a 2 <a", "1"],
  ["+a 1 +a 2 -a <a", ""],
  ["+a 1 +b 2 +a <b <a", ""],
  ["+a 1 -a", "1"],
  ["0 +a 1 <a", "0"],
  ["+a 0 1 <a", "refused"],
  ["+a 1 <b", "refused"],
  ["+ 1 + <", "refused"],
  ["+a <b 1 -b", "1"],
])("%s leaves %s", ([steps, survivors]) => {
  // A resource of its own keeps the mark from the code of other tests.
  expect(new AsyncResource("marked").runInAsyncScope(() => survivorsOf(steps!, new LocalEffects(markSender())))).toBe(
    survivors,
  );
});

test("a rollback is refused if an effect's code is not known to be that of the transaction", () => {
  expect(survivorsOf("+a 1 <a", new LocalEffects())).toBe("refused");
});
