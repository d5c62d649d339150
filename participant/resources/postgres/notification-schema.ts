/**
 * PostgreSQL can't prepare a transaction that has notified. So a joined request calls a `pg_notify` that records a row
 * instead, which savepoints and aborts undo like any other write (protocols §A.18).
 */

/** A participant replaces functions of a lower version. Each version must serve earlier participants and libraries. */
const VERSION = 2;

/** Each participant that sends recorded notifications holds this advisory lock, shared. It is "nemn" in ASCII. */
export const SENDER_KEY = 0x6e_65_6d_6e;

const TABLE = `CREATE TABLE nemcon.notifications (xact bigint, id bigint GENERATED ALWAYS AS IDENTITY,
  channel text NOT NULL, payload text NOT NULL, PRIMARY KEY (xact, id))`;

/**
 * What can't be recorded, or would never be sent, goes to PostgreSQL's own function. That one raises the usual error for
 * invalid arguments, and otherwise makes the PREPARE fail. Reading pg_locks is slow, so a transaction does it once.
 */
const RECORD = `
CREATE OR REPLACE FUNCTION nemcon.record_notification(channel text, payload text) RETURNS void LANGUAGE plpgsql AS $$
-- version ${VERSION}
DECLARE
  longest_channel int := current_setting('max_identifier_length');
  longest_payload int := current_setting('block_size')::int - longest_channel - 130;
BEGIN
  IF current_setting('nemcon.has_sender', true) IS DISTINCT FROM 'on' THEN
    PERFORM set_config('nemcon.has_sender', 'on', true) FROM pg_locks JOIN pg_database ON pg_database.oid = database
      WHERE locktype = 'advisory' AND classid = ${SENDER_KEY} AND objsubid = 2 AND datname = current_database();
  END IF;
  IF current_setting('nemcon.has_sender', true) = 'on' AND current_setting('transaction_read_only') = 'off'
    AND octet_length(channel) BETWEEN 1 AND longest_channel AND octet_length(payload) <= longest_payload THEN
    INSERT INTO nemcon.notifications (xact, channel, payload) VALUES (txid_current(), channel, payload);
  ELSE
    PERFORM pg_catalog.pg_notify(channel, payload);
  END IF;
END $$`;

/**
 * Every role may notify, so this runs with the participant's rights. It has a schema of its own, since the schema nemcon
 * in a search_path would show its tables to the service.
 */
const PG_NOTIFY = `
CREATE OR REPLACE FUNCTION nemcon_notify.pg_notify(text, text) RETURNS void LANGUAGE plpgsql
  SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
-- version ${VERSION}
BEGIN
  -- A copy of the database may lack the schema nemcon.
  IF to_regproc('nemcon.record_notification') IS NULL THEN
    PERFORM pg_catalog.pg_notify($1, $2);
  ELSE
    PERFORM nemcon.record_notification($1, coalesce($2, ''));
  END IF;
END $$`;

/** The users' objects in a catalog that have the name of one of PostgreSQL's own, whose numbers are below 16384. */
function namesakesIn(catalog: string, prefix: string, condition = "true"): string {
  return `SELECT own.${prefix}namespace, ${prefix}name FROM ${catalog} own JOIN ${catalog} builtin USING (${prefix}name)
    WHERE own.oid >= 16384 AND builtin.${prefix}namespace = 'pg_catalog'::regnamespace AND ${condition}`;
}

/** pgcrypto's gen_random_uuid calls PostgreSQL's own, so it does not matter which of the two is found. */
const SAME_ARGUMENTS = `own.prosrc <> 'pg_random_uuid' AND (own.proargtypes = builtin.proargtypes
  OR own.pronargdefaults + builtin.pronargdefaults > 0 OR own.provariadic <> 0)`;

const NAMESAKES = [
  namesakesIn("pg_proc", "pro", SAME_ARGUMENTS),
  namesakesIn("pg_operator", "opr", "own.oprleft = builtin.oprleft AND own.oprright = builtin.oprright"),
  namesakesIn("pg_type", "typ", "own.typcategory <> 'A'"),
  namesakesIn("pg_collation", "coll"),
  namesakesIn("pg_ts_config", "cfg"),
  namesakesIn("pg_ts_dict", "dict"),
].join(" UNION ");

/** The tables to which a write is passed on: by a cascade, to a partition, or through a view. */
const PASSED_WRITES = `SELECT confrelid, conrelid FROM pg_constraint WHERE confdeltype IN ('c', 'n', 'd') OR confupdtype IN ('c', 'n', 'd')
  UNION SELECT inhparent, inhrelid FROM pg_inherits
  UNION SELECT ev_class, refobjid FROM pg_rewrite JOIN pg_depend ON classid = 'pg_rewrite'::regclass AND objid = pg_rewrite.oid
    WHERE pg_rewrite.oid >= 16384 AND refclassid = 'pg_class'::regclass`;

/**
 * Tells libraries when to append nemcon_notify and pg_catalog to the search_path. A notifier is a function or a table
 * whose use may lead to a notification. A namesake would hide a built-in object once pg_catalog comes last, so a path
 * with its schema, an obstacle, has to stay as it is. There is a link for each partition, and IS TRUE makes the planner look
 * them up by a hash, whatever it estimates.
 */
const SURVEY = `
CREATE OR REPLACE FUNCTION nemcon_notify.notification_survey() RETURNS TABLE (kind text, value text) LANGUAGE sql STABLE
  SET search_path = pg_catalog, pg_temp SET jit = off AS $$
-- version ${VERSION}
WITH RECURSIVE spaces AS (SELECT oid, nspname FROM pg_namespace WHERE nspname NOT IN ('nemcon', 'nemcon_notify', 'pg_catalog')),
  uses (name, code) AS (
    SELECT proname, lower(coalesce(nullif(prosrc, ''), pg_get_functiondef(pg_proc.oid)))
      FROM pg_proc JOIN spaces ON spaces.oid = pronamespace WHERE pg_proc.oid >= 16384),
  links (name, target) AS MATERIALIZED (
    SELECT relname, lower(proname) FROM pg_trigger JOIN pg_class ON pg_class.oid = tgrelid
      JOIN pg_proc ON pg_proc.oid = tgfoid WHERE NOT tgisinternal
    UNION ALL SELECT written.relname, lower(reached.relname) FROM (${PASSED_WRITES}) passed (source, target)
      JOIN pg_class written ON written.oid = source JOIN pg_class reached ON reached.oid = target),
  notifiers (name) AS (
    SELECT name FROM uses WHERE strpos(code, 'notify') > 0
    UNION (WITH found AS (SELECT lower(name) AS used FROM notifiers)
      SELECT name FROM links WHERE (target IN (SELECT used FROM found)) IS TRUE
      UNION ALL SELECT name FROM uses JOIN found ON strpos(code, used) > 0)),
  namesakes AS (SELECT nspname, name FROM (${NAMESAKES}) found (space, name) JOIN spaces ON spaces.oid = space)
SELECT 'notifier', lower(name) FROM notifiers
UNION SELECT 'notifier', 'pg_notify'
UNION SELECT 'namesake', format('%I.%I', nspname, name) FROM namesakes
UNION SELECT 'obstacles', quote_literal(ARRAY(SELECT nspname FROM namesakes UNION SELECT 'pg_catalog'))
$$`;

function functionOf(schema: string, name: string, text: string): NotificationObject {
  return {
    found: `SELECT FROM pg_catalog.pg_proc WHERE pronamespace = to_regnamespace('${schema}') AND proname = '${name}'
      AND substring(prosrc FROM '-- version ([0-9]+)')::int >= ${VERSION}`,
    create: [text, `GRANT EXECUTE ON FUNCTION ${schema}.${name} TO PUBLIC`],
  };
}

interface NotificationObject {
  /** Returns a row if the object exists. */
  readonly found: string;
  readonly create: readonly string[];
}

export const NOTIFICATION_OBJECTS: readonly NotificationObject[] = [
  {
    found: "SELECT WHERE to_regnamespace('nemcon_notify') IS NOT NULL",
    create: ["CREATE SCHEMA nemcon_notify"],
  },
  {
    found: "SELECT WHERE has_schema_privilege('public', to_regnamespace('nemcon_notify'), 'USAGE')",
    create: ["GRANT USAGE ON SCHEMA nemcon_notify TO PUBLIC"],
  },
  { found: "SELECT WHERE to_regclass('nemcon.notifications') IS NOT NULL", create: [TABLE] },
  functionOf("nemcon", "record_notification", RECORD),
  functionOf("nemcon_notify", "pg_notify", PG_NOTIFY),
  functionOf("nemcon_notify", "notification_survey", SURVEY),
];
