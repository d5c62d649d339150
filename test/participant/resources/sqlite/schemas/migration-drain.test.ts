/** A migration runs only when no branch is prepared, also if a vote passed the gate just before the announcement. */

import { realpathSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { MigrationDrain } from "../../../../../participant/resources/sqlite/migration/drain.ts";
import { MigrationGate } from "../../../../../participant/resources/sqlite/migration/gate.ts";
import { migrationPhase } from "../../../../../participant/resources/sqlite/migration/lock.ts";
import { PreparedInJournal } from "../../../../../runtime/journal/index.ts";
import { coordinatorOptions, opened, temporaryDirectory, write } from "../../../../runtime/journal/journals.ts";

/** The transaction that `write` prepares as its first. */
const TRANSACTION = "c-1.0001.00000001";

/** Runs `act` once, when the drain has announced the migration and has read the journal without the write lock. */
function afterUnlockedRead(file: string, act: () => void): void {
  const spy = vi.spyOn(PreparedInJournal.prototype, "read");
  onTestFinished(() => spy.mockRestore());
  spy.mockImplementation(function (this: PreparedInJournal, database) {
    spy.mockRestore();
    const transactions = this.read(database);
    if (migrationPhase(file) === null) afterUnlockedRead(file, act);
    else act();
    return transactions;
  });
}

test("a vote that becomes durable after the drain's first look keeps the migration waiting until its branch ends", () => {
  const directory = realpathSync(temporaryDirectory());
  const file = join(directory, "shop.db");
  const participant = opened({ ...coordinatorOptions(directory), file, role: "participant", node: "shop" });
  const { journal } = participant;
  new MigrationGate(file, () => undefined).register(journal.database);
  const drain = new MigrationDrain(file);
  onTestFinished(() => drain.release());

  afterUnlockedRead(file, () => write(participant, 1));
  expect(drain.advance()).toEqual({ kind: "prepared", transactions: [TRANSACTION] });
  expect(migrationPhase(file)).toBe("draining");

  journal.transact(() => ({ entries: [{ kind: "dropped", transaction: TRANSACTION }], force: true }));
  expect(drain.advance()).toBeNull();
  expect(migrationPhase(file)).toBe("running");
});
