/** What all documents share: their JSON, the schemas of texts and objects, and errors that name a place. */

import { z } from "zod";
import { NemconError, suggestion } from "../../base/errors/index.ts";
import { parseJson, rawJson } from "../../base/values/index.ts";
import { parseDocument } from "./syntax.ts";

/** Reads JSON with all its digits: a long integer as a bigint, and another long number as it is written. */
function fromText(text: string): unknown {
  return parseJson(text, (long) => (long.isInteger ? BigInt(String(long)) : long));
}

/** The inverse of `fromText`. */
export function toText(json: unknown): string {
  return JSON.stringify(json, (_key, item: unknown) => (typeof item === "bigint" ? rawJson(String(item)) : item));
}

export function expected(what: string): { readonly error: (issue: { readonly input?: unknown }) => string } {
  return {
    error: ({ input }) => {
      const got = input === undefined ? "nothing" : toText(input);
      return `expected ${what}, got ${got.length > 60 ? `${got.slice(0, 57)}...` : got}`;
    },
  };
}

function namesOf(shape: object): string {
  return Object.keys(shape)
    .filter((name) => name !== "$schema")
    .join(", ");
}

/** An object with these keys and no others. */
export function fields<T extends z.core.$ZodLooseShape>(
  shape: T,
  noObject = expected(`an object with ${namesOf(shape)}`),
) {
  const names = Object.keys(shape);
  return z.strictObject(shape, {
    error: (issue) => {
      if (issue.code !== "unrecognized_keys") return noObject.error(issue);
      const [unknown = ""] = issue.keys;
      const other = otherNames[unknown] ?? "";
      const meant = names.includes(other) ? other : suggestion(unknown, names);
      return `unknown key${meant === null ? `; there is ${namesOf(shape)}` : `; did you mean ${meant}?`}`;
    },
  });
}

export const anyText = z
  .string(expected("text"))
  .refine((text) => text.isWellFormed(), "half of a surrogate pair is not valid text; use a blob for bytes");
export const text = anyText.min(1, expected("text"));

/** Names from elsewhere in the product, which people try first. */
const otherNames: Readonly<Record<string, string>> = { send: "message", timeout: "timeoutMs" };

export function whole(most = Number.MAX_SAFE_INTEGER) {
  const error = expected(`a whole number from 0 to ${most}`);
  return z.number(error).int(error).min(0, error).max(most, error);
}

interface Fault {
  readonly path: readonly PropertyKey[];
  readonly message: string;
}

/** The fault that says most: an unknown key rather than the missing one that it was meant for. */
export function faultOf(issues: readonly z.core.$ZodIssue[]): Fault {
  const unknown = issues.find(({ code }) => code === "unrecognized_keys");
  const { path, message } = unknown ?? issues[0] ?? { path: [], message: "not valid" };
  if (unknown?.code === "unrecognized_keys") return { path: [...path, ...unknown.keys.slice(0, 1)], message };
  const options = issues[0]?.code === "invalid_union" ? issues[0].errors.map(faultOf) : [];
  const inner = options.find((option) => option.path.length > 0);
  return { path: [...path, ...(inner?.path ?? [])], message: inner?.message ?? message };
}

/** A schema as generated code, which is several times faster. It is made at the first use, and has the same errors. */
export function compiled<T>(schema: z.ZodType<T>): () => z.ZodType<T> {
  let made: z.ZodType<T> | null = null;
  return () => (made ??= z.compile(schema, { strict: true }));
}

export function read<T>(schema: z.ZodType<T>, json: string, source: string, root: string): T {
  const refused = (place: string, why: string) => new NemconError("INVALID_REQUEST", `${place}: ${why}`);
  // Windows writes a byte order mark.
  const parsed = parseDocument(json.replace(/^\uFEFF/, ""), fromText);
  if ("mistake" in parsed) throw refused(source, parsed.mistake);
  const { data, error } = schema.safeParse(parsed.value);
  if (error === undefined) return data;
  const { path, message } = faultOf(error.issues);
  const place = path.reduce<string>((before, step) => {
    if (typeof step === "number") return `${before}[${step}]`;
    return before === "" ? String(step) : `${before}.${String(step)}`;
  }, root);
  throw refused(place || source, message);
}
