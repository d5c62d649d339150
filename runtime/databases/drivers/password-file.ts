/** Reads PostgreSQL's password file as libpq does. The driver's own reader takes the last matching line. */

import { readFileSync, statSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { refusedByServer } from "./driver.ts";
import type { PostgresHost } from "./postgres-address.ts";

export interface PostgresLogin extends PostgresHost {
  readonly database: string;
  readonly user: string;
}

/** libpq looks up its default socket as `localhost`. Which folder is the default depends on its build. */
const DEFAULT_SOCKET_FOLDERS: ReadonlySet<string> = new Set(["/tmp", "/run/postgresql", "/var/run/postgresql"]);
/** The permissions of the file's group and of all other users. */
const OTHERS_RIGHTS = 0o077;
/** A colon ends the password too, and a last backslash belongs to it. */
const PASSWORD = /^(?:\\.?|[^:\\])*/s;

/**
 * The password of the first line that matches. If no line has the host as libpq names it, a line for the socket's folder
 * or for `hostaddr` counts, since files that are written for node-postgres name those.
 *
 * @throws NemconError DATABASE_UNUSABLE
 */
export function passwordFromFile({ host, name, port, database, user }: PostgresLogin): string {
  const file = process.env["PGPASSFILE"] || defaultFile();
  const lines = linesOf(file);
  const login = [DEFAULT_SOCKET_FOLDERS.has(name) ? "localhost" : name, String(port), database, user];
  const password = firstPassword(lines, login) ?? firstPassword(lines, login.with(0, host));
  if (!password) throw noPassword(`${file} has none for ${login.join(":")}`);
  return password;
}

function defaultFile(): string {
  if (process.platform !== "win32") return join(homedir(), ".pgpass");
  return join(process.env["APPDATA"] ?? "", "postgresql", "pgpass.conf");
}

function linesOf(file: string): string[] {
  let mode: number;
  let text: string;
  try {
    const stats = statSync(file);
    mode = stats.mode;
    // A read of a pipe might never end.
    text = stats.isFile() ? readFileSync(file, "utf8") : "";
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    throw noPassword(code === "ENOENT" ? "there is none" : `${file} can't be read (${code})`);
  }
  if (process.platform !== "win32" && (mode & OTHERS_RIGHTS) !== 0)
    throw noPassword(`${file} is ignored, since other users have access to it`, "Run chmod 600 on that file");
  return text.split(/\r*\n|\r+$/);
}

function firstPassword(lines: readonly string[], login: readonly string[]): string | undefined {
  for (const line of lines) {
    let rest = line.startsWith("#") ? null : line;
    for (const wanted of login) rest = rest === null ? null : afterField(rest, wanted);
    if (rest !== null) return PASSWORD.exec(rest)?.[0].replaceAll(/\\(.)/gs, "$1");
  }
  return undefined;
}

/**
 * A field is as long as the wanted value, so the colons of a value such as `::1` need no backslashes.
 *
 * @returns the text after the first field; null: that field does not match
 */
function afterField(text: string, wanted: string): string | null {
  if (text.startsWith("*:")) return text.slice(2);
  let at = 0;
  for (const character of wanted) {
    if (text[at] === "\\") at += 1;
    if (!text.startsWith(character, at)) return null;
    at += character.length;
  }
  return text[at] === ":" ? text.slice(at + 1) : null;
}

function noPassword(why: string, advice = "Put it into PGPASSWORD, ~/.pgpass or the address"): Error {
  return refusedByServer(`it wants a password, and ${why}`, advice);
}
