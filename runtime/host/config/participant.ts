/** The configuration of a participant. */

import { z } from "zod";
import { databaseKindOf, limits } from "../../base/values/index.ts";
import { addresses, bytes, count, databaseAddress, milliseconds, oneOf, retentionMilliseconds } from "./kinds.ts";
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
      .describe(
        "How long a prepared branch waits before it asks for the decision. The wait doubles with each retry, up to times.retryCapMs.",
      ),
    voteMs: milliseconds()
      .default(5000)
      .describe(
        "Used only by 3pc; set it to the coordinator's times.voteMs. A prepared branch waits this long plus times.decisionMs before the participants elect a leader to decide.",
      ),
    retryCapMs: milliseconds().default(5000).describe("The longest wait between two retries of a protocol message."),
    idleMs: milliseconds()
      .default(60_000)
      .describe("The participant aborts an open branch that receives no operation for this long."),
    lockWaitMs: milliseconds(0)
      .default(1000)
      .describe("How long an operation waits for another branch's lock before it fails with CONFLICT."),
    statementMs: milliseconds()
      .default(60_000)
      .describe(
        "How long a statement of a branch may run. On a database server, a slower statement is cancelled and fails. SQLite can't cancel a statement, so the participant's process exits, and must be restarted.",
      ),
    convoyMs: milliseconds()
      .default(100)
      .describe(
        "How long a convoy (a batch of transactions) may run on a database server, plus 2 ms for each transaction in it. A slower convoy is rolled back, and its transactions run one by one. This limits how long one slow transaction delays the others.",
      ),
    leaseMs,
    stopMs,
  })
  .prefault({})
  .describe("Timeouts and intervals, in milliseconds.");

const nodeLimits = z
  .strictObject({
    rows: count(1, 1_000_000)
      .default(limits.rowsPerResult)
      .describe("The maximum number of rows that a query outside a transaction may return."),
    // At most half of a message, since the encoding needs space too.
    resultBytes: bytes(1024, limits.messageBytes / 2)
      .default(limits.resultBytesPerBranch)
      .describe("The maximum size of the result of a query outside a transaction."),
    peers,
  })
  .prefault({})
  .describe("Limits on queries and peers. The limits on a branch's results are fixed (docs/reference/limits.md).");

const GiB = 1024 ** 3;

const messages = z
  .strictObject({
    keepMs: retentionMilliseconds()
      .default(86_400_000)
      .describe(
        "How long after its commit a message is kept for consumers that start later, once all known consumers have handled it. Such messages go earlier while all messages take more than half of maxBytes.",
      ),
    maxBytes: bytes(0, 1024 * GiB)
      .default(GiB)
      .describe(
        "Space for messages, which are kept at least until all consumers have handled them. When the space is full, transactions that send a message abort with STORE_FULL.",
      ),
  })
  .prefault({})
  .describe("Messages of transactions (docs/use/messaging.md).");

const pragmaValue = oneOf(["on", "off", "unset"]);

function pragma(description: string): z.ZodDefault<typeof pragmaValue> {
  return pragmaValue.default("unset").describe(description);
}

const permission = oneOf(["refused", "allowed"]);

const parts = permission
  .default("refused")
  .describe(
    "For SQLite and MySQL: whether requests of the application may join transactions on its own connections, as those of Django, Rails and Laravel do. In SQLite every table then gets triggers (docs/use/sqlite.md#parts), and in MySQL each ticket gets a row (docs/use/databases.md#parts-on-mysql).",
  );

const TABLE = "a table's name of letters, digits and underscores, perhaps after a schema's name and a dot";

const outbox = z
  .string({ error: TABLE })
  .regex(/^((\w+\.)?\w+)?$/, TABLE)
  .default("")
  .describe(
    "A table into which the application inserts messages, and whose committed rows the participant moves into their topics (docs/use/outbox.md#sending).",
  );

const keyRetention = retentionMilliseconds()
  .default(86_400_000)
  .describe(
    "How long an idempotency key is kept, such as 7d. Only time in which the participant runs is counted. A change also applies to the keys that are stored already.",
  );

const keys = z
  .strictObject({
    keepMs: keyRetention,
    maxBytes: bytes(0, 1024 * GiB)
      .default(4 * GiB)
      .describe(
        "Space for idempotency keys and their stored results, which are kept for keys.keepMs. When the space is full, transactions with a new key abort with STORE_FULL.",
      ),
  })
  .prefault({})
  .describe("Idempotency keys (docs/use/keys.md).");

const names = z
  .strictObject({
    maxBytes: bytes(0, 1024 * GiB)
      .default(GiB)
      .describe(
        "Space for topic, consumer and lock names; each name costs its length plus 64 bytes. When the space is full, transactions that use a new name abort with STORE_FULL.",
      ),
  })
  .prefault({})
  .describe("Names of topics, consumers and locks, which are kept permanently.");

/** What a shared journal needs and the configuration lacks, as text; null: nothing. */
function lackingFor(journal: string, database: string): string | null {
  const kind = databaseKindOf(database);
  if (kind === "sqlite") return "none, since an SQLite database holds its own journal";
  if (kind === "application") return "none, since an application can't tell a paused replica from its successor";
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
      "The database that this participant serves: an SQLite file, which also holds the journal; a server, as postgres://…, mariadb://… or mysql://…; or an application, as http://…, https://…, grpc://… or grpcs://… (docs/use/databases.md).",
    ),
    directory: z
      .string({ error: "a path" })
      .default("")
      .describe(
        "The directory of the participant's journal, unless the database is an SQLite file. Without this key the directory is data/NODE in the working directory, where NODE is the node's name.",
      ),
    journal: sharedJournal("database").describe(
      'Where the replicas of this participant share their journal: "database" for the PostgreSQL database that they serve, or another postgres://… address (docs/operate/deployment.md#replicas). Without this key the journal is on the local disk.',
    ),
    connections: count(1, 1_000)
      .default(16)
      .describe(
        "For PostgreSQL, MariaDB and MySQL: the size of the connection pool. Each running branch needs its own connection.",
      ),
    isolation: oneOf(["read-committed", "repeatable-read", "locking-reads", "serializable"])
      .default("repeatable-read")
      .describe("For PostgreSQL, MariaDB and MySQL: the isolation level of branches (docs/use/databases.md)."),
    coordinators: addresses().describe("The coordinators to connect to, each as host:port."),
    operations: z
      .string({ error: "a path" })
      .default("")
      .describe("A YAML file that defines operations which callers can call by name (docs/reference/applications.md)."),
    sql: oneOf(["allowed", "refused"])
      .default("allowed")
      .describe(
        "Whether callers may send their own SQL statements. If SQL is refused, callers use defined operations instead.",
      ),
    outsideWrites: oneOf(["refused", "detected"])
      .default("refused")
      .describe(
        "For SQLite: what happens when another program writes to rows that a prepared transaction has locked. With refused, triggers on the application's tables reject the write. With detected, the write succeeds and raises an alarm, and the transaction may lose atomicity (docs/use/sqlite.md).",
      ),
    recursiveTriggers: pragma(
      "For SQLite: the pragma recursive_triggers of the application's connections, under which branches then run. It is required if the schema has a trigger on DELETE, or one that can fire itself (docs/use/sqlite.md).",
    ),
    foreignKeys: pragma(
      "For SQLite: the pragma foreign_keys of the application's connections. If it is unset, it is on. Without parts it is required if a foreign key has an action, such as ON DELETE CASCADE.",
    ),
    parts,
    outbox,
    times,
    limits: nodeLimits,
    messages,
    keys,
    names,
    ...common,
  })
  .superRefine(({ database, journal, outbox: table, ...sqlite }, context) => {
    if (sqlite.parts === "allowed" && sqlite.outsideWrites === "detected")
      context.addIssue({
        code: "custom",
        path: ["parts"],
        message: "refused, since parts need outsideWrites refused",
      });
    if (table !== "" && databaseKindOf(database) === "application")
      context.addIssue({ code: "custom", path: ["outbox"], message: "none, since an application has no tables" });
    const message = journal === "" ? null : lackingFor(journal, database);
    if (message !== null) context.addIssue({ code: "custom", path: ["journal"], message });
  })
  .describe("The configuration of a nemcon participant.");
