/** What a journal needs to move between a directory and a shared store (runtime/journal/shared/). */

import { closeSync, existsSync, fsyncSync, openSync, rmSync } from "node:fs";
import { assert } from "../../protocols/index.ts";
import { journalRefusedError } from "./errors.ts";
import { isUnused, readOnly } from "./load.ts";
import { findJournal, type StoredJournal } from "./stored.ts";
import { endOf, rowsOf } from "./verify.ts";
import { Witness, witnessFile } from "./witness.ts";
import type Database from "better-sqlite3";

/** The names of a journal's file on its way to the store, after it, and on its way back. */
export function movedFiles(file: string): Readonly<Record<"moving" | "moved" | "leaving", string>> {
  return { moving: `${file}-moving`, moved: `${file}-moved`, leaving: `${file}-leaving` };
}

/** @param file of a journal that is missing @throws NemconError CONFIG_INVALID */
export function checkNotMoved(file: string): void {
  const { moving, moved, leaving } = movedFiles(file);
  if (existsSync(leaving))
    throw journalRefusedError(
      "CONFIG_INVALID",
      file,
      "the journal is on its way from a shared store. Run nemcon operator move-out again.",
    );
  if (existsSync(moving) || existsSync(moved))
    throw journalRefusedError(
      "CONFIG_INVALID",
      file,
      "the journal has moved to a shared store. Start the node with `journal`, or bring it back with nemcon operator move-out (docs/operate/deployment.md#moving-in-and-out).",
    );
}

function read<Result>(file: string, use: (database: Database.Database, stored: StoredJournal) => Result): Result {
  return readOnly({ file, own: true }, (database) => {
    const stored = findJournal(database, file);
    assert(stored !== null, `${file} has a journal`);
    return use(database, stored);
  });
}

/** A journal's id, and whether it is one on which no other node relies. */
export function summaryOf(file: string): { readonly log: string; readonly isUnused: boolean } {
  return read(file, (database, stored) => ({ log: stored.meta.log, isUnused: isUnused(database, stored) }));
}

/** The journal id of each node that has linked with this journal's node, by name. */
export function peerLogsOf(file: string): ReadonlyMap<string, string> {
  return read(file, (database, { entriesOf }) => {
    const logs = new Map<string, string>();
    for (const { body } of rowsOf(database))
      for (const entry of entriesOf(body)) if (entry.kind === "peer") logs.set(entry.node, entry.log);
    return logs;
  });
}

/** The participants that an operator has retired, as far as this journal's node knows. */
export function retiredIn(file: string): string[] {
  return read(file, (database, { entriesOf }) => {
    const isRetired = new Map<string, boolean>();
    for (const { body } of rowsOf(database))
      for (const entry of entriesOf(body))
        if (entry.kind === "service") isRetired.set(entry.service, entry.retired.includes(entry.node));
    return [...isRetired.keys()].filter((service) => isRetired.get(service));
  });
}

/** Forces a copy that is known to be the latest one, and writes the witness that it needs under the name `file`. */
export function vouchFor(copy: string, file: string): void {
  const descriptor = openSync(copy, "r+");
  fsyncSync(descriptor);
  closeSync(descriptor);
  read(copy, (database, { meta }) => {
    let end = { sequence: meta.anchor.sequence - 1, chain: meta.anchor.chain };
    for (const row of rowsOf(database)) end = endOf(row);
    rmSync(witnessFile(file), { force: true });
    const witness = new Witness(file, meta.log, false);
    witness.write(meta.incarnation, end.sequence, end.chain);
    witness.sync();
    witness.close();
  });
}
