/**
 * Explains each abort reason to users. The reasons are listed in `abortReasons` of protocols, which this folder may not
 * import; a test checks that both lists are the same.
 */

export interface AbortEntry {
  readonly meaning: string;
  readonly remedy: string;
  /** true: the same transaction may commit if it is run again from the beginning. */
  readonly retryable: boolean;
}

export const aborts: Readonly<Record<string, AbortEntry>> = {
  VOTED_NO: {
    meaning: "A participant, or the application behind it, voted no.",
    remedy: "Read the outcome's detail and the participant's log.",
    retryable: false,
  },
  CONFLICT: {
    meaning:
      "The transaction lost a lock conflict: waiting for another transaction's lock took too long or could have deadlocked, or an older transaction needed a lock that this transaction held.",
    remedy: "Retry the transaction. If it reads rows and then changes them, read them with forUpdate.",
    retryable: true,
  },
  EXPECTATION_FAILED: {
    meaning: "The number of rows that a statement changed or returned differs from `expect.rows`.",
    remedy: "Read the current data before you decide whether to retry.",
    retryable: false,
  },
  CONSTRAINT: {
    meaning: "A statement would break a constraint of the database: CHECK, UNIQUE, NOT NULL, a foreign key.",
    remedy: "Correct the values.",
    retryable: false,
  },
  STATEMENT_FAILED: {
    meaning:
      "The database could not run a statement, for example because of a syntax error, an unknown table or a wrong parameter.",
    remedy: "Correct the statement as the detail says.",
    retryable: false,
  },
  STATEMENT_REFUSED: {
    meaning:
      "The participant refused an operation, such as a call with a wrong argument, or a statement that would commit or change the schema.",
    remedy: "Correct the operation as the detail says; change schemas outside transactions.",
    retryable: false,
  },
  LIMIT_EXCEEDED: {
    meaning:
      "A branch exceeded a limit of its participant, such as the number of rows, the size of results or the number of operations.",
    remedy: "Split the transaction, or ask for fewer rows: these limits are fixed.",
    retryable: false,
  },
  TIMEOUT: {
    meaning: "A vote, or the answer to a statement, did not come in time.",
    remedy:
      "Retry the transaction. If timeouts are frequent, look for a slow participant, or raise the transaction's timeout.",
    retryable: true,
  },
  IDLE_TIMEOUT: {
    meaning:
      "The open transaction received no operation for longer than `times.idleMs`, or its client lost its connection.",
    remedy: "Commit sooner, and do not keep a transaction open while you wait for user input.",
    retryable: true,
  },
  CANCELLED: {
    meaning:
      "The client or an operator aborted the transaction before it was decided. The client library also aborts a transaction when the answer to a statement is lost.",
    remedy: "The detail says why. Retry the transaction if its work is still wanted.",
    retryable: false,
  },
  PARTICIPANT_UNREACHABLE: {
    meaning: "A participant was disconnected from the coordinator for about a second or longer, and had not voted.",
    remedy: "Check that the participant is running and can reach its coordinators, then retry the transaction.",
    retryable: true,
  },
  BRANCH_LOST: {
    meaning:
      "A participant restarted, or had no link to the coordinator for seconds, and lost the branch's unprepared work.",
    remedy: "Retry the transaction from its beginning.",
    retryable: true,
  },
  COORDINATOR_RESTARTED: {
    meaning: "The coordinator restarted before it had decided.",
    remedy: "Retry the transaction.",
    retryable: true,
  },
  PRESUMED: {
    meaning:
      "The coordinator's journal is complete and has no decision for the transaction. The protocol treats such a transaction as aborted.",
    remedy: "Retry the transaction.",
    retryable: true,
  },
  RESOURCE_FAILED: {
    meaning:
      "A participant's database failed in a way that has nothing to do with the statement, such as an I/O error.",
    remedy: "Repair the database, then retry the transaction.",
    retryable: true,
  },
  CANNOT_PREPARE: {
    meaning:
      "Prepared transactions are disabled in two of the transaction's databases, or in one database under a protocol that requires every database to prepare. Or the protocol is `2pc-presumed-commit`, under which only SQLite can prepare.",
    remedy: "Enable prepared transactions, or use `2pc` with at most one such database in a transaction.",
    retryable: false,
  },
  NOT_JOINED: {
    meaning:
      "A service that was given a ticket did not join the transaction, or did not finish its part: its call failed, it rolled back, or it was still at work.",
    remedy: "The detail names the participant and what was missing. See that service's log (docs/use/aborts.md).",
    retryable: false,
  },
  DISK_FULL: {
    meaning: "A participant's disk has too little space for new transactions.",
    remedy: "Free space on the disk that the detail names, then retry the transaction.",
    retryable: true,
  },
  KEY_USED: {
    meaning: "A transaction with the same idempotency key has committed, and its answer could not be read.",
    remedy: "Retry the same request to get the result of the committed transaction.",
    retryable: true,
  },
  KEY_REUSED: {
    meaning: "A transaction with the same idempotency key has committed, and its request had other values.",
    remedy:
      "Give each request its own key, and retry a request with exactly its original values: for example, do not read a price again for the retry. The changes of the first request are in your database.",
    retryable: false,
  },
  KEY_IN_PROGRESS: {
    meaning:
      "This request was not run, because an earlier request with the same idempotency key may have committed or may still commit. The earlier request is in flight or in doubt, or the participants that would know its outcome are down.",
    remedy:
      "Retry later with the same key. If the earlier request stays in doubt, its coordinator is down: start that coordinator (docs/operate/recovery.md).",
    retryable: true,
  },
  KEY_EXPIRED: {
    meaning:
      "The participant can't tell what became of the idempotency key: a restore of its journal has lost the key, or the key is from `newKey()` and older than the record of used keys. A wrong clock can also make a key look too old.",
    remedy:
      "Look at the data to see whether the request was carried out. Compare the clocks of client and participant.",
    retryable: false,
  },
  STORE_FULL: {
    meaning: "The participant's configured space for idempotency keys, messages or names is full.",
    remedy: "Raise the limit that the detail names, or let the lagging consumer catch up (docs/reference/limits.md).",
    retryable: true,
  },
  CURSOR_MOVED: {
    meaning: "Another worker of the same consumer has already handled these messages.",
    remedy: "Read messages again, from the consumer's current position.",
    retryable: false,
  },
  LOCK_HELD: {
    meaning: "Another holder has the lock, and its lease has not expired.",
    remedy: "Retry later. `nemcon lock --list --at PARTICIPANT` shows who holds the lock.",
    retryable: true,
  },
  LOCK_LOST: {
    meaning: "The caller's lease on the lock expired, and another holder has acquired the lock since.",
    remedy: "Stop the work that the lock protected, or acquire the lock again and restart the work.",
    retryable: false,
  },
  OPERATION_REFUSED: {
    meaning: "An operation that the participant's owner wrote as a function threw an error.",
    remedy:
      "The detail has the error's message; ask the participant's owner what it means (docs/reference/applications.md).",
    retryable: false,
  },
  OPERATION_FORBIDDEN: {
    meaning: "The participant's owner does not let this caller run an operation.",
    remedy:
      "Ask the owner for the right to run the operation that the detail names (docs/operate/security.md), or use another operation.",
    retryable: false,
  },
};
