/** A journal, and branches as it holds them, for the tests of this folder. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { newBranch, type ExternalBranch } from "../../../../participant/resources/external/branch.ts";
import type { TableChange } from "../../../../participant/tables/index.ts";
import { journalFile, openJournal, type SqliteJournal } from "../../../../runtime/journal/index.ts";

export function newJournal(): SqliteJournal {
  const directory = mkdtempSync(join(tmpdir(), "nemcon-external-"));
  const identity = { cluster: "test", node: "a", role: "participant" } as const;
  const { journal } = openJournal({
    ...identity,
    file: journalFile(directory),
    own: false,
    walBytes: 65_536,
    faults: { noSync: true },
  });
  onTestFinished(() => {
    journal.close();
    rmSync(directory, { recursive: true });
  });
  return journal;
}

/** The transactions of all stored messages, by topic and position. */
export function sendersIn({ database }: SqliteJournal): unknown[] {
  return database.prepare("SELECT transaction_id FROM nemcon_messages ORDER BY topic, position").pluck().all();
}

export function sending(topic = "news", key = ""): TableChange {
  return { table: "messages", message: { topic, key, body: "1", delayMs: 0 } };
}

export function branchOf(transaction: string, more: Partial<ExternalBranch> = {}): ExternalBranch {
  return { ...newBranch({ transaction, began: 0 }), ...more };
}
