/** A fixture: the files and database contents of a cluster that a release ran, killed with branches in doubt (make.ts). */

import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import { brotliCompressSync, brotliDecompressSync } from "node:zlib";
import type { JournalOptions } from "../../../runtime/journal/index.ts";
import type { BranchRequest } from "../../support/databases/application.ts";
import type { ServerKind } from "../../support/database-servers.ts";
import type { ServerDump } from "./server-dump.ts";

export const fixturesFolder = fileURLToPath(new URL("fixtures/", import.meta.url));

/** The name of a smaller fixture beside those of the releases (make-lacking-votes.ts). */
export const LACKING_VOTES = "../lacking-votes";

export interface FixtureTransaction {
  readonly id: string;
  readonly protocol: string;
  /** The account to which it adds 1 at each of its participants. No other transaction touches it. */
  readonly account: number;
  readonly participants: readonly string[];
  /** ended: before the kill. Otherwise its branches were prepared then. */
  readonly was: "ended" | "in doubt";
  /** What it has to end as; null: the protocol may still decide either way. */
  readonly state: string | null;
  /** Whether its changes were applied, where `state` does not say. */
  readonly isApplied?: boolean;
  /** Its idempotency key; it also sends this text to the topic `events`. */
  readonly key?: string;
}

export interface Fixture {
  readonly participants: readonly string[];
  readonly transactions: readonly FixtureTransaction[];
  /** By participant: the token of its lock `held`. Those with a lock have the topic `events` too. */
  readonly tokens: Readonly<Record<string, number>>;
  readonly servers: Partial<Record<ServerKind, ServerDump>>;
  readonly application: readonly BranchRequest[];
}

export const fixtureNames = (): string[] => readdirSync(fixturesFolder).toSorted();

/** Puts the servers' files into a directory. */
export function unpackFixture(name: string, directory: string): Fixture {
  const files = join(fixturesFolder, name, "files");
  for (const file of filesIn(files))
    write(join(directory, file.replace(/\.br$/, "")), brotliDecompressSync(readFileSync(join(files, file))));
  return JSON.parse(readFileSync(join(fixturesFolder, name, "fixture.json"), "utf8")) as Fixture;
}

/** How a node of a fixture opens its journal. */
export function journalOptions(directory: string, node: string): JournalOptions {
  const role = node === "c" ? "coordinator" : /^a\d$/.test(node) ? "acceptor" : "participant";
  const own = node !== "sqlite";
  const file = own ? join(directory, node, "journal.db") : join(directory, "sqlite.db");
  return { file, own, cluster: "nemcon", node, role, walBytes: 0, hooks: { warn: () => undefined } };
}

export function packFixture(name: string, directory: string, fixture: Fixture): void {
  // SQLite makes the index of its log anew, and the lock is a process's.
  for (const file of filesIn(directory).filter((each) => !/-(shm|lock|lock-journal|holder)$/.test(each)))
    write(join(fixturesFolder, name, "files", `${file}.br`), brotliCompressSync(readFileSync(join(directory, file))));
  write(join(fixturesFolder, name, "fixture.json"), `${JSON.stringify(fixture, null, 1)}\n`);
}

function filesIn(directory: string): string[] {
  return readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => relative(directory, join(entry.parentPath, entry.name)));
}

function write(file: string, content: string | Buffer): void {
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, content);
}
