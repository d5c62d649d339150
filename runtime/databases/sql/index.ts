/** Reads callers' SQL, for libraries and servers alike. */

export { assignmentsAt } from "./assignments.ts";
export { ISOLATIONS, isStronger, type IsolationName, type SavepointControl } from "./control.ts";
export { likelyDialectOf, mysql, postgres, sqlite } from "./dialects.ts";
export { factsOf, type StatementFacts } from "./facts.ts";
export { lostUpdateIn, UnlockedReads, WITHOUT_WAITING } from "./guard.ts";
export { levelComment, levelRequestIn } from "./level-request.ts";
export { lockingQueryFor, locksJoinByName, withSharedLocks } from "./mysql-locks.ts";
export { withNamesQuoted } from "./names.ts";
export { notifyArgumentsIn } from "./notify.ts";
export { isHarmlessSetting, settingChanges } from "./settings.ts";
export { isSymbol, isWord, listAt, nameOf, type Dialect, type Token } from "./tokens.ts";
export { WRITING_FUNCTIONS } from "./writing-functions.ts";
