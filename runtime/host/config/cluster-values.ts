/** What the values of a cluster's file mean, with their variables and units. */

import { keysOf, type Key } from "./keys.ts";
import { isGroup } from "./layer.ts";
import { roles } from "./roles.ts";
import { meaningOf, type Environment } from "./variables.ts";

export interface UnsetVariable {
  readonly at: readonly string[];
  readonly message: string;
  /** The only machine that needs it; null: all do. No machine has to know the passwords of another one's databases. */
  readonly machine: string | null;
}

/** What stands before the name of a role's key. */
const SETTINGS = /^(coordinator|participant|acceptor|machines\.[^.]+\.participants\.[^.]+)\./;

export function clusterValuesOf(
  written: unknown,
  environment: Environment,
): { readonly values: unknown; readonly unset: readonly UnsetVariable[] } {
  const keys = new Map<string, Key>(roles.flatMap(keysOf).map((key) => [key.name, key]));
  const unset: UnsetVariable[] = [];
  const read = (value: unknown, at: readonly string[]): unknown => {
    const [top, machine = null, part] = at;
    const isOwn = top === "machines" && (part === "participants" || part === "listen");
    const before = unset.length;
    const meant = isGroup(value)
      ? Object.fromEntries(Object.entries(value).map(([name, inner]) => [name, read(inner, [...at, name])]))
      : meaningOf(value, keys.get(at.join(".").replace(SETTINGS, "")), environment, (message) => {
          unset.push({ at, message, machine: isOwn ? machine : null });
        });
    if (!isOwn || unset.length === before) return meant;
    // Other machines need a participant's name alone, so any valid value will do.
    return part === "listen" ? undefined : at.length === 4 ? "unknown.db" : meant;
  };
  return { values: read(written, []), unset };
}
