/** Which statements of a joined request could read a snapshot from before a lock that the request has taken. */

import { expect, test } from "vitest";
import { SnapshotWatch, type StatementContext } from "../../../node/enlist/scope/isolation.ts";
import type { EnlistOptions } from "../../../node/enlist/options.ts";
import type { PartRoute } from "../../../node/enlist/core/ports.ts";
import { factsOf, postgres } from "../../../runtime/databases/sql/index.ts";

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

test.for<[string, Setting, boolean]>([
  ["LOCK room; SELECT 1; TABLE stock", {}, true],
  ["LOCK room; TABLE stock", { route: { isolation: "read committed" } }, false],
  ["LOCK room; TABLE stock", { route: { poolIsolation: undefined } }, false],
  ["LOCK room; TABLE stock", CHOSEN, false],
  ["TABLE stock", { hasOutsideLock: true }, true],
  ["TABLE stock", { ...CHOSEN, hasOutsideLock: true }, true],
  [INSERT, { ...CHOSEN, hasOutsideLock: true }, false],
  ["SELECT pg_advisory_lock(1), pg_advisory_xact_lock(2); TABLE stock", {}, true],
  ["SELECT pg_advisory_xact_lock(1); TABLE stock", {}, false],
  ["SELECT pg_advisory_xact_lock(1); TABLE stock", LATEST, true],
  ["TABLE room; TABLE stock", LATEST, false],
  [`${LOCK}; TABLE stock`, {}, false],
  [`${LOCK}; TABLE stock`, { isBeside: true }, true],
  [`${LOCK}; SELECT 1; TABLE stock`, { route: { poolIsolation: "read committed" } }, true],
  [`${LOCK}; DELETE FROM stock`, LATEST, true],
  [`${LOCK}; SELECT FROM room, stock FOR UPDATE`, LATEST, true],
  [`${LOCK}; DELETE FROM room`, LATEST, false],
  [`${LOCK}; INSERT INTO stock VALUES (1)`, LATEST, false],
  [`${INSERT}; SELECT FROM room, stock`, LATEST, true],
  [`${INSERT}; TABLE room`, LATEST, false],
  [`SELECT 1; COMMIT; ${INSERT}; TABLE stock`, {}, false],
  [`${INSERT}; COMMIT; ${INSERT}; TABLE stock`, {}, true],
  ["DELETE FROM room; COMMIT; TABLE stock", {}, false],
  ["CALL take()", LATEST, true],
  ["DO $$ BEGIN END $$", LATEST, true],
  ["SELECT take()", LATEST, true],
  ["SELECT take()", {}, false],
  ["INSERT INTO room (id) VALUES (1)", LATEST, false],
])("in %s with %j, a read may be stale: %s", ([script, setting, verdict]) => {
  expect(verdictOn(script, setting)).toBe(verdict);
});
