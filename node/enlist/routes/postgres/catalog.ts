/** What in a database's schema acts at the end of a transaction, and so has to be imitated at the end of a savepoint. */

import { factsOf, postgres, settingChanges } from "../../../../runtime/databases/sql/index.ts";
import { textRows, type PgConnection } from "./driver.ts";
import { NotificationRecording } from "./notifications.ts";

export interface EndOfTransaction {
  /** Gives each constraint its initial mode after SET CONSTRAINTS ALL IMMEDIATE; null: none can be deferred. */
  readonly deferAgain: readonly string[] | null;
  /** The settings that functions set for the rest of the transaction. */
  readonly localSettings: readonly string[];
  /** Those that functions may set for the session. */
  readonly sessionSettings: readonly string[];
  /** The identity of the database, which its physical replicas share. */
  readonly database: string;
  /** Present if a function may do what PostgreSQL can't prepare, such as using a temporary table. */
  readonly hasUnpreparableCode?: true;
  /** null: no participant has created the functions that record notifications. */
  readonly notifications: NotificationRecording | null;
}

/** Objects below this number are PostgreSQL's own. */
const OF_USERS = "o.oid >= 16384 AND n.nspname NOT IN ('nemcon', 'nemcon_notify') AND n.nspname !~ '^pg_'";
/** A function with BEGIN ATOMIC has no prosrc, but a parsed body in which 3036 is pg_notify. */
const NOTIFIES = "CASE prosrc WHEN '' THEN o::text ~ ':funcid 3036 ' ELSE prosrc ~* 'notify' END";
/** It may call only what every released participant knows not to write, or a branch could no longer change its level. */
const CATALOG = `
SELECT CASE WHEN condeferred THEN 'deferred' ELSE 'immediate' END, format('%I.%I', nspname, conname)
  FROM pg_constraint o JOIN pg_namespace n ON n.oid = connamespace
  WHERE ${OF_USERS} AND condeferrable AND has_schema_privilege(n.oid, 'USAGE')
UNION ALL
SELECT 'function', prosrc FROM pg_proc o JOIN pg_namespace n ON n.oid = pronamespace
  WHERE ${OF_USERS} AND prosrc ~* 'set_config|set[[:space:]]+(local|session|search_path|role|[[:alnum:]_]+[.])'
UNION ALL
(SELECT 'notifier', '' FROM pg_proc o JOIN pg_namespace n ON n.oid = pronamespace WHERE ${OF_USERS} AND ${NOTIFIES} LIMIT 1)
UNION ALL
(SELECT 'unpreparable', '' FROM pg_proc o JOIN pg_namespace n ON n.oid = pronamespace
  WHERE ${OF_USERS} AND prosrc ~* '[[:<:]](temp|temporary|pg_temp|listen|unlisten|hold|pg_export_snapshot|pg_(try_)?advisory_lock)[[:>:]]' LIMIT 1)
UNION ALL
SELECT 'recording', '' FROM pg_proc JOIN pg_namespace n ON n.oid = pronamespace WHERE proname = 'notification_survey'
  AND nspname = 'nemcon_notify' AND has_schema_privilege(n.oid, 'USAGE') AND proacl::text ~ '[{,]=X'
UNION ALL
SELECT 'database', concat(current_database(), ' ', oid, ' ', xmin) FROM pg_namespace WHERE nspname = 'nemcon'`;

const SET_IN_CODE = /\bset\s+(?:session\s+)?(search_path|role|\w+(?:\.\w+)+)\b/g;

/** How long it takes at most until a migration is noticed, in milliseconds. */
const FRESH_MS = 1_000;

export class EndOfTransactionCache {
  private known: EndOfTransaction | null = null;
  private staleAtMs = 0;

  async get(connection: PgConnection): Promise<EndOfTransaction> {
    if (this.known !== null && performance.now() < this.staleAtMs) return this.known;
    // Under steady load one request reads the catalog, and the others go on with what is known.
    if (performance.now() < this.staleAtMs + FRESH_MS) this.staleAtMs += FRESH_MS;
    const rows = await textRows(connection, CATALOG);
    const schema = fromRows(rows);
    if (rows.some(([kind]) => kind === "notifier")) await schema.notifications?.survey(connection);
    this.known = schema;
    this.staleAtMs = performance.now() + FRESH_MS;
    return this.known;
  }
}

function fromRows(rows: readonly string[][]): EndOfTransaction {
  const of = (wanted: string): string[] => rows.flatMap(([kind, text = ""]) => (kind === wanted ? [text] : []));
  const [deferred, immediate] = [of("deferred"), of("immediate")];
  const deferAgain =
    deferred.length === 0 ? [] : [`SET CONSTRAINTS ${immediate.length === 0 ? "ALL" : deferred.join()} DEFERRED`];
  const changes = of("function").flatMap((body) => settingChanges(factsOf(body, postgres).settings));
  const local = changes.flatMap(({ name, isLocal }) => (name !== null && isLocal === true ? [name] : []));
  const lasting = changes.flatMap(({ name, isLocal }) => (isLocal === true ? [] : (name ?? [])));
  // Procedural code also sets these after BEGIN, or in a text for EXECUTE.
  const code = of("function").join().toLowerCase();
  const named = Array.from(code.matchAll(SET_IN_CODE), ([, name = ""]) => name);
  return {
    sessionSettings: [...new Set([...lasting, ...named])],
    database: of("database").join(),
    ...(of("notifier").length + of("unpreparable").length > 0 && { hasUnpreparableCode: true }),
    notifications: of("recording").length === 0 ? null : new NotificationRecording(),
    deferAgain: deferred.length + immediate.length === 0 ? null : deferAgain,
    // The characteristics of a transaction can't be set back.
    localSettings: [...new Set(local)].filter((name) => !name.startsWith("transaction")),
  };
}
