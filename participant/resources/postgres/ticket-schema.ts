/** What services need in PostgreSQL to join with a ticket: the table, the function `nemcon.join`, and its trigger. */

import { statement, type Finding, type RunStatements } from "../sql-server/server.ts";

/** A role that may not join leaves its number here, after 31 bits of the ticket's hash: no rollback undoes that. */
export const REFUSALS = "nemcon.ticket_refusals";
export const hashBits = (hash: string): string => `(('x' || left(${hash}, 8))::bit(31))::int::bigint`;

/**
 * Deleting the row shows who has the ticket: the row stays visible, locked, with the holder as its xmax, until the part
 * commits. The number of a savepoint could not be traced to its transaction, so none may join. Without a sequential scan, serializable transactions do not conflict over this table.
 */
const JOIN = `
CREATE OR REPLACE FUNCTION nemcon.join(ticket text) RETURNS text LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
  wanted text := encode(sha256(convert_to(ticket, 'UTF8')), 'hex');
  taken nemcon.tickets;
  own_number xid;
BEGIN
  IF ticket IS NULL THEN RETURN 'SELECT 1'; END IF;
  IF current_setting('nemcon.joined', true) = 'on' THEN
    RAISE 'nemcon: this transaction has joined with another ticket' USING ERRCODE = 'NC001';
  END IF;
  PERFORM set_config('nemcon.joined', 'on', true);
  DELETE FROM nemcon.tickets own
    WHERE own.hash = (SELECT hash FROM nemcon.tickets WHERE hash = wanted FOR UPDATE SKIP LOCKED) RETURNING own.* INTO taken;
  IF NOT FOUND THEN
    RAISE 'nemcon: this ticket is in use, used, over, or not for this database' USING ERRCODE = 'NC001';
  END IF;
  IF taken.role <> current_user THEN
    IF has_sequence_privilege('${REFUSALS}', 'UPDATE') THEN
      PERFORM setval('${REFUSALS}', (${hashBits("wanted")} << 32) + oid::bigint) FROM pg_roles WHERE rolname = current_user;
    END IF;
    RAISE 'nemcon: join as the participant''s role %, and not as %: only the role that prepares can commit', taken.role, current_user
      USING ERRCODE = 'NC002';
  END IF;
  INSERT INTO nemcon.marks VALUES (taken.owner, taken.id) RETURNING xmin INTO own_number;
  IF own_number::text::bigint <> txid_current() % 4294967296 THEN
    RAISE 'nemcon: join in the outermost transaction, and not within a savepoint' USING ERRCODE = 'NC003';
  END IF;
  IF current_setting('lock_timeout') = '0' THEN PERFORM set_config('lock_timeout', taken.lock_ms::text, true); END IF;
  -- SET undoes another role, and fails after a caught error, where PREPARE would roll back in silence.
  -- BEGIN makes later writes fail, and gives the ORM's COMMIT a transaction to end.
  RETURN format('SET LOCAL ROLE %I; PREPARE TRANSACTION %L; BEGIN READ ONLY', taken.role, 'nc1:' || taken.owner || ':' || taken.id);
END $$`;

const REFUSE_COMMIT = `
CREATE OR REPLACE FUNCTION nemcon.refuse_commit() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
  -- From PostgreSQL 18 on, current_user is the role that queued the trigger.
  preparing name := coalesce(nullif(current_setting('role'), 'none'), session_user);
BEGIN
  IF strpos(current_query(), format('PREPARE TRANSACTION %L', 'nc1:' || OLD.owner || ':' || OLD.id)) = 0 THEN
    RAISE 'nemcon: a transaction that has joined must end with the statement that nemcon.join returned' USING ERRCODE = 'NC003';
  END IF;
  IF OLD.role <> preparing THEN
    RAISE 'nemcon: prepare as the participant''s role %, not as %', OLD.role, preparing USING ERRCODE = 'NC002';
  END IF;
  RETURN NULL;
END $$`;

export const TRIGGER = "nemcon_refuse_commit";

const inSchema = (catalog: string, prefix: string, name: string): string =>
  `SELECT FROM pg_catalog.${catalog} WHERE ${prefix}namespace = space.oid AND ${prefix}name = '${name}'`;
const TRIGGERS = `SELECT FROM pg_catalog.pg_trigger JOIN pg_catalog.pg_class own ON own.oid = tgrelid
  WHERE relnamespace = space.oid AND tgname = '${TRIGGER}'`;

/** Only what is missing is created: CREATE TRIGGER would wait for prepared parts, which only the participant can end. */
const OBJECTS = [
  {
    name: "the table nemcon.tickets",
    found: inSchema("pg_class", "rel", "tickets"),
    create: `CREATE TABLE nemcon.tickets (hash text PRIMARY KEY, owner text NOT NULL, id text NOT NULL,
      role name NOT NULL DEFAULT current_user, lock_ms integer NOT NULL, UNIQUE (owner, id))`,
  },
  {
    name: `the sequence ${REFUSALS}`,
    found: inSchema("pg_class", "rel", "ticket_refusals"),
    create: `CREATE SEQUENCE ${REFUSALS}`,
  },
  { name: "the function nemcon.join", found: inSchema("pg_proc", "pro", "join"), create: JOIN },
  {
    name: "the function nemcon.refuse_commit",
    found: inSchema("pg_proc", "pro", "refuse_commit"),
    create: REFUSE_COMMIT,
  },
  {
    name: `the trigger ${TRIGGER}`,
    found: TRIGGERS,
    create: `CREATE CONSTRAINT TRIGGER ${TRIGGER} AFTER DELETE ON nemcon.tickets DEFERRABLE INITIALLY DEFERRED
      FOR EACH ROW WHEN (current_setting('nemcon.joined', true) = 'on') EXECUTE FUNCTION nemcon.refuse_commit()`,
  },
];

/** By the catalogs, since to name a table needs the right to use its schema. */
const LOOK = `
  SELECT quote_ident(current_user),
    CASE WHEN space.oid IS NULL THEN has_database_privilege(current_database(), 'CREATE')
      ELSE has_schema_privilege(space.oid, 'CREATE') END,
    NOT EXISTS (${inSchema("pg_class", "rel", "tickets")} AND NOT (has_table_privilege(oid, 'SELECT')
      AND has_table_privilege(oid, 'INSERT') AND has_table_privilege(oid, 'UPDATE') AND has_table_privilege(oid, 'DELETE')))
    AND NOT EXISTS (${inSchema("pg_class", "rel", "ticket_refusals")} AND NOT has_table_privilege(oid, 'SELECT'))
    AND NOT EXISTS (${inSchema("pg_proc", "pro", "join")} AND NOT has_function_privilege(oid, 'EXECUTE')),
    EXISTS (${TRIGGERS} AND tgenabled <> 'A'),
    ${OBJECTS.map(({ found }) => `EXISTS (${found})`).join()}
  FROM (SELECT) one LEFT JOIN pg_catalog.pg_namespace space ON nspname = 'nemcon'`;

/** Also with session_replication_role = replica, under which a part could otherwise commit by itself. */
const ENABLE = `ALTER TABLE nemcon.tickets ENABLE ALWAYS TRIGGER ${TRIGGER}`;

export interface TicketSchema {
  readonly finding: Finding;
  /** The statements that create what is missing, if the role may run them. */
  readonly missing: readonly string[];
}

export async function ticketSchemaOf(run: RunStatements): Promise<TicketSchema> {
  const [[name, mayCreate, mayUse, isDisabled, ...found] = []] = (await run(statement(LOOK))).rows;
  const role = String(name);
  const absent = OBJECTS.filter((_, at) => found[at] !== 1n);
  const names = absent.map((each) => each.name).join(", ");
  const warning = (detail: string): TicketSchema => ({
    finding: { name: "tickets", verdict: "warning", detail: `No service can join with a ticket: ${detail}` },
    missing: [],
  });
  if (mayUse !== 1n)
    return warning(
      `${role} may not use nemcon.tickets. Let its owner run: GRANT ALL ON nemcon.tickets, ${REFUSALS} TO ${role}; GRANT EXECUTE ON FUNCTION nemcon.join TO ${role};`,
    );
  if (isDisabled === 1n) return warning(`the trigger ${TRIGGER} is not always enabled. Run: ${ENABLE};`);
  if (absent.length > 0 && mayCreate !== 1n)
    return warning(
      `${role} may not create ${names}. Let the database's owner run: GRANT CREATE ON SCHEMA nemcon TO ${role};`,
    );
  const detail =
    absent.length === 0
      ? `services join by nemcon.join, as the role ${role}`
      : `the participant creates ${absent.length === OBJECTS.length ? "nemcon.join" : names} at its start; services join as the role ${role}`;
  const missing = absent.flatMap(({ create, found: query }) => (query === TRIGGERS ? [create, ENABLE] : [create]));
  return { finding: { name: "tickets", verdict: "ok", detail }, missing };
}
