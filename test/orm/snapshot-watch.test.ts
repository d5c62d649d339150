/** Which statements of a joined request could read a snapshot from before a lock that the request has taken. */

import { expect, test } from "vitest";
import { SnapshotWatch, type StaleRead, type StatementContext } from "../../orm/enlist/scope/isolation.ts";
import type { EnlistOptions } from "../../orm/enlist/options.ts";
import type { PartRoute } from "../../orm/enlist/core/ports.ts";
import { factsOf, postgres } from "../../runtime/sql/index.ts";

interface Setting extends Partial<StatementContext> {
  readonly route?: object;
  readonly options?: EnlistOptions;
}

/** @returns the verdict on the last statement, in a part and a pool at repeatable read */
function verdictOn(script: string, { route, options = {}, ...context }: Setting) {
  const levels = { isolation: "repeatable read", poolIsolation: "repeatable read", ...route };
  const watch = new SnapshotWatch(levels as PartRoute, options);
  const verdicts = script.split("; COMMIT; ").flatMap((statements) => {
    const local = { asked: null, transaction: {}, isBeside: false, hasOutsideLock: false, ...context };
    return statements.split("; ").map((sql) => watch.note(factsOf(sql, postgres), local));
  });
  return verdicts.at(-1);
}

const LOCK = "SELECT FROM room FOR UPDATE";
const INSERT = "INSERT INTO room VALUES (1)";
const LATEST: Setting = { asked: "read committed" };
const CHOSEN: Setting = { options: { isolation: "repeatable read" } };

test.for<[string, Setting, StaleRead]>([
  ["LOCK room; SELECT 1; TABLE stock", {}, "certain"],
  ["LOCK room; TABLE stock", { route: { isolation: "read committed" } }, "none"],
  ["LOCK room; TABLE stock", { route: { poolIsolation: undefined } }, "none"],
  ["LOCK room; TABLE stock", CHOSEN, "none"],
  ["TABLE stock", { hasOutsideLock: true }, "certain"],
  ["TABLE stock", { ...CHOSEN, hasOutsideLock: true }, "certain"],
  [INSERT, { ...CHOSEN, hasOutsideLock: true }, "none"],
  ["SELECT pg_advisory_lock(1), pg_advisory_xact_lock(2); TABLE stock", {}, "certain"],
  ["SELECT pg_advisory_xact_lock(1); TABLE stock", {}, "none"],
  ["SELECT pg_advisory_xact_lock(1); TABLE stock", LATEST, "certain"],
  ["TABLE room; TABLE stock", LATEST, "none"],
  [`${LOCK}; TABLE stock`, {}, "none"],
  [`${LOCK}; TABLE stock`, { isBeside: true }, "certain"],
  [`${LOCK}; SELECT 1; TABLE stock`, { route: { poolIsolation: "read committed" } }, "certain"],
  [`${LOCK}; DELETE FROM stock`, LATEST, "certain"],
  [`${LOCK}; SELECT FROM room, stock FOR UPDATE`, LATEST, "certain"],
  [`${LOCK}; DELETE FROM room`, LATEST, "none"],
  [`${LOCK}; INSERT INTO stock VALUES (1)`, LATEST, "none"],
  [`${INSERT}; SELECT FROM room, stock`, LATEST, "possible"],
  [`${INSERT}; TABLE room`, LATEST, "none"],
  [`SELECT 1; COMMIT; ${INSERT}; TABLE stock`, {}, "none"],
  [`${INSERT}; COMMIT; ${INSERT}; TABLE stock`, {}, "possible"],
  ["DELETE FROM room; COMMIT; TABLE stock", {}, "none"],
  ["CALL take()", LATEST, "possible"],
  ["DO $$ BEGIN END $$", LATEST, "possible"],
  ["SELECT take()", LATEST, "possible"],
  ["SELECT take()", {}, "none"],
  ["INSERT INTO room (id) VALUES (1)", LATEST, "none"],
])("in %s with %j, a stale read is: %s", ([script, setting, verdict]) => {
  expect(verdictOn(script, setting)).toBe(verdict);
});
