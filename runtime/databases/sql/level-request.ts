/**
 * An enlisted service asks for its branch's isolation level by a comment before the query that reads the session's
 * settings. The answer shows the level that the branch has, also from a participant too old to know the comment.
 */

import { ISOLATIONS, type IsolationName } from "./control.ts";

export interface LevelRequest {
  /** `join`: a part begins. `change`: the code of that part needs another level. */
  readonly kind: "join" | "change";
  readonly isolation: IsolationName;
  readonly hasGuard: boolean;
}

export function levelComment({ kind, isolation, hasGuard }: LevelRequest): string {
  return `/* nemcon ${kind}: ${isolation}, guard ${hasGuard ? "on" : "off"} */ `;
}

export function levelRequestIn(sql: string): LevelRequest | null {
  const [, kind, level, guard] = /^\/\* nemcon (join|change): ([a-z ]+), guard (on|off) \*\/ /.exec(sql) ?? [];
  const isolation = ISOLATIONS.find((each) => each === level);
  return isolation === undefined ? null : { kind: kind as LevelRequest["kind"], isolation, hasGuard: guard === "on" };
}
