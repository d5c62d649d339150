/**
 * A journal on its way from the store to a directory. It is never in both: the file gets its name only after a row has
 * given the journal up. That row is noted beside the file first, so that a later run can ask whether it is in the log.
 */

import { randomUUID } from "node:crypto";
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import Database from "better-sqlite3";
import { NemconError } from "../../base/errors/index.ts";
import { isEmpty, journalFile, movedFiles, vouchFor, witnessFile } from "../index.ts";
import { openCache } from "./cache.ts";
import { Follower } from "./follower.ts";
import { Leases } from "./leases.ts";
import type { Head } from "./log.ts";
import { rename } from "./moving-in.ts";
import { PostgresStore } from "./postgres.ts";

export interface MoveOutOptions {
  readonly url: string;
  readonly cluster: string;
  readonly name: string;
  readonly directory: string;
  readonly leaseMs: number;
}

interface LastRow {
  /** The row that the file was built up to. */
  readonly after: Head;
  readonly holder: string;
}

/**
 * Takes a stopped node's journal from the store into a directory. It may be repeated after any failure.
 *
 * @throws NemconError USAGE, JOURNAL_LOCKED; Error if the store gives no answer
 */
export async function moveOut(options: MoveOutOptions): Promise<{ readonly isStale: boolean }> {
  const { url, cluster, name, directory, leaseMs } = options;
  const file = journalFile(directory);
  if (!isEmpty(file))
    throw new NemconError(
      "USAGE",
      `${directory} has a journal already. If an earlier move-out has put it there, nothing is left to do. Otherwise name another directory.`,
    );
  const { leaving } = movedFiles(file);
  const note = `${leaving}.json`;
  const store = PostgresStore.at(url, cluster);
  /** @returns false: the log has gone on without that row, and always will have */
  const finish = async ({ after, holder }: LastRow): Promise<boolean> => {
    const row = {
      ...after,
      sequence: after.sequence + 1,
      holder,
      base: 0,
      state: "moving",
      body: Buffer.alloc(0),
    } as const;
    const isGivenUp = await store.append(after.name, row, after.holder);
    if (isGivenUp) rename(leaving, file);
    for (const each of [note, leaving]) rmSync(each, { force: true });
    return isGivenUp;
  };
  try {
    const earlier =
      existsSync(note) && existsSync(leaving)
        ? (JSON.parse(readFileSync(note, "utf8")) as LastRow & { source: string })
        : null;
    const head = await freeHead(store, name, leaseMs);
    if (earlier !== null && earlier.source !== `${cluster} ${name}`)
      throw new NemconError(
        "USAGE",
        `The journal of ${earlier.after.name} is on its way to ${directory}. Name another directory.`,
      );
    if (earlier !== null && (await finish(earlier))) return { isStale: earlier.after.state === "stale" };
    if (head.base === 0) throw new NemconError("USAGE", `The store has no journal of ${name}: it is in a directory.`);
    await download(store, options, leaving);
    vouchFor(leaving, file);
    // Without its witness no node starts on the file before it is restored.
    if (head.state === "stale") rmSync(witnessFile(file));
    const last = { after: head, holder: randomUUID(), source: `${cluster} ${name}` };
    writeFileSync(`${note}.new`, JSON.stringify(last), { flush: true, mode: 0o600 });
    rename(`${note}.new`, note);
    if (!(await finish(last))) throw stillHeld(head);
    return { isStale: head.state === "stale" };
  } finally {
    store.close();
  }
}

async function download(store: PostgresStore, { name, directory }: MoveOutOptions, to: string): Promise<void> {
  const cache = openCache(directory);
  const follower = new Follower({ store, name, file: cache.fileOf(name), onLostRows: () => undefined });
  try {
    await follower.catchUp().finally(() => follower.close());
    rmSync(to, { force: true });
    const database = new Database(cache.fileOf(name));
    database.prepare("VACUUM INTO ?").run(to);
    database.close();
  } finally {
    cache.close();
  }
}

async function freeHead(store: PostgresStore, name: string, leaseMs: number): Promise<Head> {
  const leases = new Leases(leaseMs);
  for (; ; await delay(leaseMs / 15)) {
    const heads = leases.judge(await store.heads(null), store.session, performance.now());
    const head = heads.find((each) => each.name === name);
    const names = heads.map((each) => each.name).join(", ") || "none";
    if (head === undefined)
      throw new NemconError("USAGE", `The store has no node ${name} in this cluster. It has ${names}.`);
    if (head.free !== null || !head.isConnected) return head;
    if (head.hasAppended) throw stillHeld(head);
  }
}

function stillHeld({ name, address }: Head): NemconError {
  return new NemconError("JOURNAL_LOCKED", `${name} is served at ${address}. Stop all its replicas first.`);
}
