/** The configuration keys of a role, derived from its schema: for the environment, flags, messages and the docs. */

import { z } from "zod";
import { withUnits } from "./kinds.ts";
import { schemas, type Role } from "./roles.ts";

export interface Key {
  /** For example `times.voteMs`. */
  readonly name: string;
  /** For example `NEMCON_TIMES_VOTE_MS`. */
  readonly variable: string;
  /** For example `--times-vote-ms`. */
  readonly flag: string;
  readonly kind: "text" | "number" | "list";
  readonly description: string;
  /** The default; undefined: the key is required. */
  readonly standard: string | number | undefined;
  /** The allowed values if there is a fixed set; else null. */
  readonly choices: readonly string[] | null;
}

function words(name: string): string[] {
  return name.replaceAll(/[A-Z]/g, (letter) => `.${letter.toLowerCase()}`).split(".");
}

export function keyOf(name: string, schema: z.ZodType): Key {
  const inner = schema instanceof z.ZodDefault ? schema.unwrap() : schema;
  const standard = schema instanceof z.ZodDefault ? (schema.def.defaultValue as string | number) : undefined;
  return {
    name,
    variable: `NEMCON_${words(name).join("_").toUpperCase()}`,
    flag: `--${words(name).join("-")}`,
    kind: inner instanceof z.ZodNumber ? "number" : inner instanceof z.ZodArray ? "list" : "text",
    description: schema.description ?? "",
    standard,
    choices: inner instanceof z.ZodEnum ? inner.options.map(String) : null,
  };
}

function walk(shape: Readonly<Record<string, unknown>>, prefix: string): Key[] {
  return Object.entries(shape).flatMap(([name, schema]) => {
    if (schema instanceof z.ZodPrefault && schema.def.innerType instanceof z.ZodObject)
      return walk(schema.def.innerType.shape, `${prefix}${name}.`);
    return schema instanceof z.ZodType ? [keyOf(prefix + name, schema)] : [];
  });
}

/** Whether a default stands for "not set", as an empty text or an empty list does. */
export function isUnset(standard: Key["standard"]): boolean {
  return String(standard) === "";
}

/** All keys of a role, in the order of its schema. */
export function keysOf(role: Role): readonly Key[] {
  return walk(schemas[role].shape, "");
}

/** The JSON schema of a role's configuration file. */
export function jsonSchemaOf(role: Role): Readonly<Record<string, unknown>> {
  return z.toJSONSchema(schemas[role], { io: "input", override: withUnits });
}
