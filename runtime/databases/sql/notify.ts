/** Reads PostgreSQL's statement NOTIFY. */

import { postgres } from "./dialects.ts";
import { isSymbol, isWord, statementsIn } from "./tokens.ts";

/** @returns the arguments with which pg_notify does the same, as SQL; null: the text is not a single plain NOTIFY */
export function notifyArgumentsIn(sql: string): string | null {
  const [tokens = [], ...others] = statementsIn(postgres.tokensOf(sql));
  const [verb, channel, comma, payload] = tokens;
  const hasPayload = tokens.length === 4 && isSymbol(comma, ",") && payload?.kind === "string";
  if (others.length > 0 || !isWord(verb, "NOTIFY") || (tokens.length !== 2 && !hasPayload)) return null;
  if (channel?.kind !== "word" && channel?.kind !== "quoted") return null;
  // The server folds and shortens the name, as it does for LISTEN.
  const name = `(parse_ident(E'${channel.text.replaceAll(/['\\]/g, "$&$&")}'))[1]::pg_catalog.name::text`;
  return `${name}, ${payload?.text ?? "''"}`;
}
