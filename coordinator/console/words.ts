/** Words and commands that the console's advice shares. */

import { command } from "../../runtime/base/text/index.ts";
import type { Step } from "../../runtime/api/http/index.ts";
import type { NodePlace } from "./nodes.ts";

const databases: Readonly<Record<string, string>> = {
  sqlite: "SQLite file",
  postgres: "PostgreSQL",
  mariadb: "MariaDB or MySQL",
  http: "application",
};

export function databaseName(kind: string): string {
  return databases[kind] ?? "database";
}

/** "1 transaction is", "2 transactions are". @param verbs for one, and for several */
export function counted(count: number, noun: string, verbs: readonly [string, string] = ["", ""]): string {
  return `${count.toLocaleString("en-US")} ${count === 1 ? `${noun} ${verbs[0]}` : `${noun}s ${verbs[1]}`}`.trim();
}

export function listed(names: Iterable<string>): string {
  return new Intl.ListFormat("en-GB").format(new Set(names));
}

export function placeOf({ node, address }: NodePlace): string {
  return `${node}@${address}`;
}

export function step(text: string, ...words: readonly string[]): Step {
  return { text, command: words.length === 0 ? "" : command(...words) };
}

export function timeOf(ms: number | undefined): string | null {
  const date = new Date(ms ?? 0);
  return date.getTime() > 0 ? date.toISOString() : null;
}

export function sentence(text: string): string {
  return /[.!?]$/.test(text) ? text : `${text}.`;
}
