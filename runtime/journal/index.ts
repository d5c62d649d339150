/** Public API of this folder. */

export { connect } from "./connect.ts";
export { makeDirectory, realFile, syncDirectory } from "./directory.ts";
export { acceptJournal, checkJournalFormat, describeJournal, nodeIn, type JournalDescription } from "./inspect.ts";
export type { TransactionHooks, Hooks, JournalFaults, Replication, SqliteJournal } from "./journal.ts";
export { isEmpty, readOnly, type ReplayedRow } from "./load.ts";
export { lockJournal } from "./lock.ts";
export { historyIn, type JournalIdentity, type StoredHistory } from "./meta.ts";
export { movedFiles, peerLogsOf, retiredIn, summaryOf, vouchFor } from "./moved.ts";
export { earlierSignature } from "./migrations/index.ts";
export { makeNewFile } from "./new-file.ts";
export { journalFile, openJournal, startError, type JournalOptions, type OpenedJournal } from "./open.ts";
export { PreparedInJournal } from "./prepared.ts";
export { dropOwnSchema, removeSideFiles } from "./removal.ts";
export { readReports } from "./reports.ts";
export {
  damageOf,
  NOBODY,
  readCopy,
  restoreUnderNewName,
  withoutArchived,
  type JournalCopy,
  type PreparedBranch,
  type Predecessors,
  type Renewal,
  type Renewed,
} from "./restore.ts";
export { JournalSnapshot } from "./snapshot.ts";
export { readStopped, type StoppedJournal } from "./stopped.ts";
export { journalText } from "./text.ts";
export { Wal } from "./wal.ts";
export { witnessFile } from "./witness.ts";
export { JournalReadAhead } from "./read-ahead.ts";
