/** Opens the resource that a participant's `database` names: an SQLite file, an SQL server, or an application. */

import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { mysql, postgres as postgresDialect } from "../runtime/databases/sql/index.ts";
import { copyName, shortageText, type Resource } from "../runtime/engine/index.ts";
import { isError, NemconError } from "../runtime/base/errors/index.ts";
import type { Log } from "../runtime/base/telemetry/logs/index.ts";
import type { NodeFile, NodeHost } from "../runtime/server/index.ts";
import type { ParticipantConfig } from "../runtime/host/config/index.ts";
import { journalFile } from "../runtime/journal/index.ts";
import { dependsOnApplicationThread } from "../runtime/host/process/index.ts";
import { databaseKindOf, type BranchWork } from "../runtime/base/values/index.ts";
import { askDecision, decisionIn } from "./decisions.ts";
import { findLackingVotes } from "./lacking-votes.ts";
import type { DefinedOperations } from "./operations/defined-operations.ts";
import type { Messaging } from "./messaging/messaging.ts";
import type { ReadOptions } from "./reads.ts";
import { EarlierBranches, type Orphan } from "./resources/external/earlier-branches.ts";
import { readInheritance } from "./resources/external/inheritance.ts";
import { JournalTables } from "./resources/external/journal-tables.ts";
import { confirmedCommitsIn, expectedIdsIn, logLostCommits } from "./resources/external/lost-commits.ts";
import { receiptsOfCopy } from "./resources/external/lost-receipts.ts";
import { WithOwnTables } from "./resources/external/own-tables.ts";
import { transactionOf } from "./resources/external/parts.ts";
import { ExternalResource, type BranchFailure } from "./resources/external/resource.ts";
import { WithTickets } from "./resources/external/tickets.ts";
import { SqlDatabase } from "./resources/sql-common/database.ts";
import type { SqlServer, SqlServerOptions } from "./resources/sql-common/server.ts";
import { namesIn, piecesOf } from "./resources/sql-common/text.ts";
import { Application } from "./resources/application/index.ts";
import * as mariadb from "./resources/mariadb/index.ts";
import * as postgres from "./resources/postgres/index.ts";
import {
  missingSettings,
  openSqliteResource,
  partWarnings,
  QueryProcesses,
  StatementWatch,
  type SqliteResource,
} from "./resources/sqlite/index.ts";

export interface OpenResource {
  readonly resource: Resource &
    Pick<SqliteResource, "locks" | "tables"> &
    Pick<WithOwnTables, "keyOf"> &
    Partial<Pick<WithOwnTables, "isConvoy">>;
  readonly queries: ReadOptions["queries"];
  /** null: the database is embedded. */
  readonly external: { readonly takesConvoys: boolean } | null;
  /** Why the database takes no work, and for how long; null: it does. */
  readonly outage: () => { readonly why: string; readonly forMs: number } | null;
  /** null: the database is no SQL server. */
  readonly server: Pick<
    SqlDatabase,
    "capacity" | "locksOf" | "outageCause" | "lackedGeneration" | "replacements"
  > | null;
  /** Absent: the database commits with the journal. */
  readonly wasCommitted?: ExternalResource["wasCommitted"];
  readonly rollbacks?: ExternalResource["rollbacks"];
  /** Absent: the database commits with the journal. */
  readonly orphans?: () => readonly Orphan[];
  /** Has to end before the journal is replayed. Absent: the journal lacks no votes. */
  readonly findLackingVotes?: () => Promise<void>;
}

interface OpenOptions {
  readonly onMisconfigured: (error: NemconError) => void;
  /** Whether a new journal refuses a database that another journal has served. */
  readonly mustBeFirst: boolean;
}

type Hooks = ReturnType<typeof hooksOf> & OpenOptions;

/** A statement that runs for so long is named in the log. */
const WARN_MS = 5_000;
/** How long a query waits for a lock of another program. */
const BUSY_MS = 1_000;
/** How often the same warning about an external database is logged. */
const WARN_AGAIN_MS = 600_000;
const MOST_WARNINGS = 1_000;

/** The file with the participant's journal. @throws NemconError DATABASE_UNUSABLE */
export function journalOf({ database: file, directory }: ParticipantConfig): NodeFile {
  if (databaseKindOf(file) !== "sqlite") return { file: journalFile(directory), own: true };
  if (existsSync(file)) return { file, own: false };
  throw new NemconError(
    "DATABASE_UNUSABLE",
    `There is no database ${file}. A participant serves the tables that are there: create them first, such as by sqlite3 ${file} < schema.sql, or correct the path.`,
  );
}

/** How the names of a statement's parameters are found in the database's dialect; undefined: as in SQLite. */
export function parameterNamesFor({
  database,
}: Pick<ParticipantConfig, "database">): ((sql: string) => string[]) | undefined {
  const kind = databaseKindOf(database);
  if (kind !== "postgres" && kind !== "mariadb") return undefined;
  return (sql) => namesIn(piecesOf(sql, kind === "postgres" ? postgresDialect : mysql()));
}

/** @throws NemconError DATABASE_UNUSABLE, CONFIG_INVALID */
export function openResource(
  host: NodeHost,
  config: ParticipantConfig,
  defined: DefinedOperations,
  messaging: Messaging,
  options: OpenOptions,
): OpenResource {
  const hooks = { ...hooksOf(host, defined, messaging), ...options };
  const kind = databaseKindOf(config.database);
  if (kind === "sqlite") return openEmbedded(host, config, hooks);
  if (defined.hasFunctions)
    throw new NemconError(
      "CONFIG_INVALID",
      "Operations that are functions need an SQLite database, since they can't wait for a server. Write them as SQL (docs/reference/applications.md).",
    );
  if (kind !== "application") return openExternal(host, config, hooks);
  if (config.operations !== "")
    throw new NemconError(
      "CONFIG_INVALID",
      "An application defines its operations itself: remove the setting `operations` from its participant (docs/reference/applications.md).",
    );
  return openExternal(host, config, { ...hooks, resolve: (work) => defined.admit(work) ?? withoutTickets(work) });
}

function withoutTickets(work: BranchWork): BranchWork | BranchFailure {
  const detail = "An application takes no tickets: call its operations (docs/reference/applications.md).";
  return work.operations.some(({ kind }) => kind === "ticket") ? { reason: "STATEMENT_REFUSED", detail } : work;
}

function hooksOf({ node, journal, log }: NodeHost, defined: DefinedOperations, messaging: Messaging) {
  return {
    ...messaging.hooks,
    resolve: (work: BranchWork) => defined.resolve(work),
    shortage: () => (journal.shortage === null ? null : shortageText(node, journal.shortage)),
    onOutsideWrite: (transaction: string, detail: string) => log.error({ transaction, alarm: "outside-write" }, detail),
  };
}

function openEmbedded({ journal, log, closing }: NodeHost, config: ParticipantConfig, hooks: Hooks): OpenResource {
  const { node: service, database: file, outsideWrites, recursiveTriggers, foreignKeys, parts, times } = config;
  const statements = closing(
    new StatementWatch({ warnMs: Math.min(WARN_MS, times.statementMs / 2), limitMs: times.statementMs }),
  );
  try {
    const missing = missingSettings(file, config);
    if (missing.length > 0) throw new Error(`its schema depends on a pragma. ${missing.join(" ").replace(/\.$/, "")}`);
    // The driver's default is ON. Rows are written one by one, so a parent may be deleted before it is inserted again.
    journal.database.pragma("foreign_keys = OFF");
    const resource = openSqliteResource({
      file,
      journalDatabase: journal.database,
      service,
      outsideWrites,
      recursiveTriggers,
      foreignKeys,
      needsPragmas: true,
      parts,
      // A writer would wait for the lock in the thread that has to decide.
      holdsWriteLock: !dependsOnApplicationThread(),
      watch: (statement, run) => statements.watch(statement, run),
      ...hooks,
    });
    journal.setGuard(resource.guard);
    for (const warning of parts === "allowed" ? partWarnings(file) : []) log.warn(warning);
    closing({
      close: () => {
        log.info(
          { ways: resource.ways },
          "calls of branches, by the way in which they were prepared (docs/internals/architecture.md)",
        );
        resource.close();
      },
    });
    return {
      resource,
      queries: closing(new QueryProcesses(file, BUSY_MS)),
      external: null,
      outage: () => null,
      server: null,
    };
  } catch (cause) {
    const what = isError(cause) ? cause.message : String(cause);
    throw new NemconError("DATABASE_UNUSABLE", `${file} can't be a participant's database: ${what}.`, { cause });
  }
}

/** People are told of a database that is silent for so long, in milliseconds. Its requests are given up later. */
const SILENT_MS = 2_000;

function openExternal(host: NodeHost, config: ParticipantConfig, hooks: Hooks): OpenResource {
  const { log, closing } = host;
  const journal = new JournalTables(host.journal, hooks.nowMs, config.node);
  const warn = seldom(log);
  const { database, earlier } = externalDatabase(host, config, journal, { ...hooks, warn });
  closing(database);
  const { scheduler } = host.ports;
  const store = database instanceof SqlDatabase ? database.tickets : null;
  /** Since when a scan waits for the database; null: none does. */
  let askedSinceMs: number | null = null;
  /** Since when the database has not answered; null: it does. */
  let downSinceMs: number | null = null;
  const external = closing(
    new ExternalResource({
      database: store === null ? database : closing(new WithTickets({ database, store, scheduler })),
      scheduler,
      onOutsideWrite: hooks.onOutsideWrite,
      onScan: (isUnderWay) => void (askedSinceMs = isUnderWay ? performance.now() : null),
      onAvailability: (why) => {
        downSinceMs = why === null ? null : (downSinceMs ?? performance.now());
        if (why === null) log.warn("The database is available again.");
        else log.error(why);
      },
      onRetry: warn,
      calendarMs: () => Date.now(),
    }),
  );
  const isReplaced = database instanceof SqlDatabase ? () => database.outageCause === "replaced" : undefined;
  const resource = new WithOwnTables({
    ...hooks,
    external,
    journal,
    isReplaced,
    keyHashes: database instanceof SqlDatabase ? database.keyHashes : undefined,
    hasTickets: store?.areOffered === true,
  });
  host.journal.setGuard({ valid: () => true, renew: () => undefined, rolledBack: () => resource.rolledBack() });
  return {
    resource,
    queries: { query: ({ operation, limits, timeoutMs }) => database.query(operation, limits, timeoutMs) },
    external: database,
    outage: () => {
      const { outage: why } = external;
      const askedMs = askedSinceMs === null ? 0 : performance.now() - askedSinceMs;
      if (why === null && askedMs > SILENT_MS) return { why: "It has not answered a health check.", forMs: askedMs };
      return why === null ? null : { why, forMs: downSinceMs === null ? 0 : performance.now() - downSinceMs };
    },
    server: database instanceof SqlDatabase ? database : null,
    orphans: () => earlier.orphans,
    rollbacks: () => external.rollbacks(),
    wasCommitted: (transaction) => external.wasCommitted(transaction),
    ...(database instanceof SqlDatabase &&
      host.journal.mayLackVotes && {
        findLackingVotes: () =>
          findLackingVotes({
            node: host.node,
            journal: host.journal,
            database,
            onWait: (message) => log.error(message),
          }),
      }),
  };
}

function externalDatabase(
  host: NodeHost,
  config: ParticipantConfig,
  journal: JournalTables,
  { warn, onOutsideWrite, onMisconfigured, mustBeFirst }: Hooks & { readonly warn: (message: string) => void },
): { readonly database: SqlDatabase | Application; readonly earlier: EarlierBranches } {
  const { cluster, node: service, database: url, isolation, connections, times } = config;
  const kind = databaseKindOf(url);
  const ownerOf = (logId: string): string => hashOf(cluster, service, logId);
  const inheritance = readInheritance(host.journal.database.name);
  const { journals, reached, branches, expected } = inheritance;
  const earlierNodes = journals.map((logId) => copyName(service, logId));
  const earlier = new EarlierBranches({
    owners: journals.map(ownerOf),
    inherited: branches,
    ask: (transaction) =>
      askDecision({ coordinators: linkedCoordinators(host), security: host.security }, transaction, (told) =>
        decisionIn(told, transaction, service, earlierNodes),
      ),
    warn,
    onOutsideWrite,
  });
  const common = { url, service, owner: ownerOf(host.logId), warn, earlier };
  if (kind === "application") return { database: new Application(common), earlier };
  const hasParts = config.parts === "allowed";
  const options = { ...common, ...times, lockName: hashOf(cluster, service), isolation, connections, hasParts };
  const past = { journal: host.journal, isRestored: journals.length > 0 };
  const database = new SqlDatabase({
    ...options,
    server: sqlServerOf(options),
    journal,
    incarnation: host.replicas === null ? undefined : host.incarnation,
    reached: { owner: ownerOf(reached.journal), generation: reached.generation },
    expected: expected && {
      owner: ownerOf(expected.journal),
      sequence: expected.sequence,
      ids: expectedIdsIn(inheritance),
    },
    isRestored: journals.length > 0,
    restoredMs: inheritance.restoredMs,
    keysKeepMs: config.keys.keepMs,
    // A restore or a reset renames the node, and its operator has agreed to replace the earlier journal.
    mustBeFirst: mustBeFirst && host.node === service,
    directory: host.replicas === null ? config.directory : undefined,
    confirmedAfter: confirmedCommitsIn(host.journal),
    onOutsideWrite,
    onCommittedAgain: (id) =>
      onOutsideWrite(
        transactionOf(id),
        `The database had confirmed the commit of ${id} and lists it as prepared again, as after a restore or a failover. It is committed again.`,
      ),
    listLost: (copy) => logLostCommits({ ...past, log: host.log }, copy),
    onAccepted: (refusedAt, copy) => journal.acceptCopy(refusedAt, copy.sequence ?? 0, receiptsOfCopy(past, copy)),
    onMisconfigured,
  });
  return { database, earlier };
}

/** Each with its name, since a replica's certificate need not contain its address. */
export function linkedCoordinators({ links }: NodeHost): string[] {
  return links
    .peers()
    .flatMap(({ node, role, up, address }) => (role === "coordinator" && up ? `${node}@${address}` : []));
}

/** @throws NemconError CONFIG_INVALID if the address has a part that can't be honoured */
export function sqlServerOf(options: SqlServerOptions): SqlServer {
  return databaseKindOf(options.url) === "postgres" ? postgres.postgresServer(options) : mariadb.mariadbServer(options);
}

function hashOf(...names: readonly string[]): string {
  return createHash("sha256").update(names.join("\0")).digest("hex").slice(0, 22);
}

/** Logs each warning once in a while, however often it is given. */
function seldom(log: Log): (message: string) => void {
  const logged = new Set<string>();
  return (message) => {
    if (logged.has(message) || logged.size >= MOST_WARNINGS) return;
    logged.add(message);
    setTimeout(() => logged.delete(message), WARN_AGAIN_MS).unref();
    log.warn(message);
  };
}
