/** How the parameters of an operation become what better-sqlite3 binds: `?1` does not bind by position there. */

import {
  isList,
  isSqliteValue,
  toSqliteValue,
  type ParameterValue,
  type SqlOperation,
  type SqlValue,
} from "../../../../runtime/base/values/index.ts";
import type { Token } from "../../../sql/tokens.ts";
import { Refusal, refused } from "../../../sql/refusal.ts";

/** Values for nameless parameters in their order, values for named ones. */
export interface Bound {
  readonly nameless: readonly SqlValue[];
  readonly named: Readonly<Record<string, SqlValue>>;
  /** By SQLite's parameter number less one. */
  readonly values: readonly SqlValue[];
}

interface Slots {
  /** One entry for each of SQLite's parameter numbers: the name as written, or null for `?` and for a number never written. */
  readonly names: readonly (string | null)[];
  readonly indexOf: ReadonlyMap<Token, number>;
  readonly isNameless: boolean;
}

const known = new WeakMap<readonly Token[], Slots>();

/** Once for the tokens of a text. @throws Refusal */
function slotsOf(tokens: readonly Token[]): Slots {
  const slots = known.get(tokens) ?? readSlots(tokens);
  known.set(tokens, slots);
  return slots;
}

function readSlots(tokens: readonly Token[]): Slots {
  const names: (string | null)[] = [];
  const indexOf = new Map<Token, number>();
  const byText = new Map<string, number>();
  for (const token of tokens) {
    if (token.kind !== "parameter") continue;
    const number = /^\?(\d+)$/.exec(token.text)?.[1];
    const same = byText.get(token.text) ?? -1;
    const index = number === undefined ? (same === -1 ? names.length : same) : Number(number) - 1;
    if (index > 32_765)
      throw new Refusal("STATEMENT_FAILED", `The parameter ${token.text} is past SQLite's last, ?32766.`);
    while (names.length <= index) names.push(null);
    if (token.text !== "?") byText.set((names[index] = token.text), index);
    indexOf.set(token, index);
  }
  return { names, indexOf, isNameless: names.every((name) => name === null) };
}

/** Which of `Bound.values` a parameter token of the statement stands for; -1: it is none of them. @throws Refusal */
export function indexOfParameter(tokens: readonly Token[], token: Token): number {
  return slotsOf(tokens).indexOf.get(token) ?? -1;
}

/** @throws Refusal STATEMENT_FAILED where count or names do not fit */
export function bind(operation: SqlOperation, tokens: readonly Token[]): Bound {
  const { names, isNameless } = slotsOf(tokens);
  const given = isList(operation.parameters)
    ? byPosition(operation.parameters, names)
    : byName(operation.parameters, names);
  const values = given.every(isSqliteValue) ? given : given.map((value) => toSqliteValue(value, refused));
  if (isNameless) return { nameless: values, named: NONE, values };
  const nameless: SqlValue[] = [];
  const named: Record<string, SqlValue> = {};
  for (const [index, name] of names.entries()) {
    const value = values[index] ?? null;
    if (name === null) nameless.push(value);
    else named[name.slice(1)] = value;
  }
  return { nameless, named, values };
}

const NONE: Readonly<Record<string, SqlValue>> = {};

function byPosition(given: readonly ParameterValue[], slots: Slots["names"]): readonly ParameterValue[] {
  if (given.length !== slots.length)
    throw new Refusal(
      "STATEMENT_FAILED",
      `The statement has ${slots.length} parameter(s) and ${given.length} value(s) came with it. Send one value for each.`,
    );
  return given;
}

function byName(given: Readonly<Record<string, ParameterValue>>, slots: Slots["names"]): readonly ParameterValue[] {
  const wanted = new Set<string>();
  const values = slots.map((slot) => {
    if (slot === null)
      throw new Refusal(
        "STATEMENT_FAILED",
        "The statement has a parameter without a name and the values came by name. Send them as a list.",
      );
    const name = slot.slice(1);
    wanted.add(name);
    const value = Object.hasOwn(given, name) ? given[name] : undefined;
    if (value === undefined) throw new Refusal("STATEMENT_FAILED", `No value came for the parameter ${slot}.`);
    return value;
  });
  const spare = Object.keys(given).filter((name) => !wanted.has(name));
  if (spare.length > 0)
    throw new Refusal("STATEMENT_FAILED", `The statement has no parameter named ${spare.join(", ")}.`);
  return values;
}
