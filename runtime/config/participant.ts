/** The configuration of a participant. */

import { z } from "zod";
import { databaseKindOf, limits } from "../values/index.ts";
import { addresses, bytes, count, databaseAddress, milliseconds, oneOf } from "./kinds.ts";
import {
  cluster,
  common,
  host,
  leaseMs,
  listen,
  node,
  ownAddress,
  peers,
  sharedJournal,
  stopMs,
  zone,
} from "./shared.ts";

const times = z
  .strictObject({
    decisionMs: milliseconds()
      .default(1000)
      .describe("First wait of a prepared branch before it asks for the decision; it doubles up to retryCapMs."),
    voteMs: milliseconds()
      .default(5000)
      .describe(
        "3pc: set this to the coordinator's times.voteMs. A prepared branch waits this long plus decisionMs, then starts an election.",
      ),
    retryCapMs: milliseconds().default(5000).describe("The longest wait between two tries."),
    idleMs: milliseconds().default(60_000).describe("An open branch without work for this long aborts on its own."),
    lockWaitMs: milliseconds(0)
      .default(1000)
      .describe("How long work may wait for another branch's lock; then it is a CONFLICT."),
    statementMs: milliseconds()
      .default(60_000)
      .describe(
        "How long a statement of a branch may run. On a database server its branch fails then. In SQLite it holds up everything else, so the participant ends, and must be started again.",
      ),
    convoyMs: milliseconds()
      .default(100)
      .describe(
        "How long a convoy may run on a database server, beside 2 ms for each member; then its members run one by one. All of them wait for a member that is slow.",
      ),
    leaseMs,
    stopMs,
  })
  .prefault({})
  .describe("Waits, in milliseconds.");

const nodeLimits = z
  .strictObject({
    rows: count(1, 1_000_000).default(limits.rowsPerResult).describe("Rows in a query's result."),
    // At most half of a message, since the encoding needs space too.
    resultBytes: bytes(1024, limits.messageBytes / 2)
      .default(limits.resultBytesPerBranch)
      .describe("Bytes of a query's result."),
    peers,
  })
  .prefault({})
  .describe("Past these a query or a node is refused; what a branch may return is fixed (docs/reference/limits.md).");

const GiB = 1024 ** 3;

const messages = z
  .strictObject({
    maxBytes: bytes(0, 1024 * GiB)
      .default(GiB)
      .describe(
        "Messages that are kept until all consumers have taken them. Past this, new ones are refused with STORE_FULL.",
      ),
  })
  .prefault({})
  .describe("Messages of transactions (docs/use/messaging.md).");

const keys = z
  .strictObject({
    maxBytes: bytes(0, 1024 * GiB)
      .default(4 * GiB)
      .describe(
        "Idempotency keys of the last 24 hours, with what is stored with them. Past this, transactions with a new key are refused with STORE_FULL.",
      ),
  })
  .prefault({})
  .describe("Idempotency keys (docs/use/messaging.md).");

const names = z
  .strictObject({
    maxBytes: bytes(0, 1024 * GiB)
      .default(GiB)
      .describe(
        "Each takes its length and 64 bytes. Past this, transactions with a new name are refused with STORE_FULL.",
      ),
  })
  .prefault({})
  .describe("Names of topics, consumers and locks, which are kept for good.");

/** What a shared journal needs and the configuration lacks, as text; null: nothing. */
function lackingFor(journal: string, database: string): string | null {
  const kind = databaseKindOf(database);
  if (kind === "sqlite") return "none, since an SQLite database holds its own journal";
  if (kind === "http") return "none, since an application can't tell a paused replica from its successor";
  return journal === "database" && kind !== "postgres"
    ? "postgres://…, since only PostgreSQL can hold a journal"
    : null;
}

export const participantSchema = z
  .strictObject({
    cluster,
    node,
    host,
    listen: listen("127.0.0.1:7420"),
    address: ownAddress,
    zone,
    database: databaseAddress().describe(
      "An SQLite file, which also holds the journal; or postgres://…, mariadb://…, or the application's http://… (docs/use/databases.md).",
    ),
    directory: z
      .string({ error: "a path" })
      .default("")
      .describe("Where the journal lies if the database is no SQLite file; empty: data/NODE in the working directory."),
    journal: sharedJournal("database").describe(
      '"database" or postgres://…, where the replicas of this participant keep its journal (docs/operate/replicas.md). Empty: in the directory.',
    ),
    connections: count(1, 1_000)
      .default(16)
      .describe("PostgreSQL, MariaDB: how many branches work at once, each on a connection of its own."),
    isolation: oneOf(["read-committed", "repeatable-read", "locking-reads", "serializable"])
      .default("repeatable-read")
      .describe("PostgreSQL, MariaDB: how branches are isolated from other transactions (docs/use/databases.md)."),
    coordinators: addresses().describe("The coordinators to connect to, host:port each."),
    operations: z
      .string({ error: "a path" })
      .default("")
      .describe("A YAML file with operations that callers may name (docs/use/defined-operations.md); empty: none."),
    sql: oneOf(["allowed", "refused"])
      .default("allowed")
      .describe("Whether callers may send statements of their own, or only name operations."),
    outsideWrites: oneOf(["refused", "detected"])
      .default("refused")
      .describe(
        "What becomes of other programs' writes to what a prepared transaction holds: refused, by triggers on the application's tables; or detected afterwards, when that transaction may be committed elsewhere and is no longer atomic (docs/reference/sqlite.md).",
      ),
    times,
    limits: nodeLimits,
    messages,
    keys,
    names,
    ...common,
  })
  .superRefine(({ database, journal }, context) => {
    const message = journal === "" ? null : lackingFor(journal, database);
    if (message !== null) context.addIssue({ code: "custom", path: ["journal"], message });
  })
  .describe("The configuration of a nemcon participant.");
