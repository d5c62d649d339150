/**
 * The functions that keep a later call from missing what an earlier call of its transaction has written. PostgreSQL counts a
 * session's scans of each table, and the call may account for scans by the statements that have caused them.
 */

/** Version 7 finds the tables in a time that grows with the locks, and not with their square. */
export const CHECKS_VERSION = 7;
/** Version 6 accepts statements that name a row by its key. */
export const BY_KEY_VERSION = 6;

/**
 * The tables that the prepared parts with this prefix have written, each with this session's count of scans. A rollback to
 * a savepoint releases a read's lock, and leaves that count. An INSERT alone scans nothing. Arrays stand in the place of
 * joins, since the planner takes these functions for tiny tables, and would compare all locks with each other.
 */
export const UNSEEN_TABLES = `
CREATE OR REPLACE FUNCTION nemcon.unseen_tables(prefix text) RETURNS TABLE (id oid, scans bigint) LANGUAGE sql AS $$
-- version ${CHECKS_VERSION}
WITH locks AS MATERIALIZED (SELECT relation, transactionid, virtualtransaction, mode FROM pg_locks WHERE pid IS NULL)
SELECT written.oid, ${scansOf("written.oid")} FROM pg_class written
WHERE relkind IN ('r', 'm') AND relnamespace <> 'nemcon'::regnamespace AND written.oid = ANY (ARRAY(
  SELECT DISTINCT relation FROM locks WHERE mode IN ('RowExclusiveLock', 'ExclusiveLock', 'AccessExclusiveLock')
    AND virtualtransaction = ANY (ARRAY(SELECT virtualtransaction FROM locks
      WHERE transactionid = ANY (ARRAY(SELECT transaction FROM pg_prepared_xact() WHERE starts_with(gid, prefix)))))))
$$`;

/** A string, a quoted name, a comment without a nested one, a parameter, a number, a word, or any other character. */
const TOKEN = String.raw`'(?:[^']|'')*'|"(?:[^"]|"")*"|/\*[^*]*[^*/]\*/|\$\d+|\d+|[[:alpha:]_]\w*|\S`;
/** The other patterns are for a statement's shape: its tokens in lower case between spaces, with #N for the Nth value. */
const NAME = String.raw`(?:"\w+"|[[:alpha:]_]\w*)`;
const COMPARISON = String.raw`(?:\( )*(?:${NAME} \. )?${NAME} (?:(?:[<>=!] )+(?:(?:- )?#\d+|true|false)|is (?:not )?null)(?: \))*`;
/** A query with a call, such as of count, has a row also where the table has none. */
const HEAD = String.raw`^(?:select [^(]* from|delete from|update) ((?:${NAME} \. )?${NAME})(?: as)?(?: ${NAME})?(?: set .*)?$`;
const CONDITION = String.raw`^(${COMPARISON}(?: and ${COMPARISON})*)(?: (?:order|limit|fetch|for|returning) .*)?(?: ;)?$`;
const EQUALITY = String.raw`(${NAME}) = #(\d+)`;
/** These may hide a further query, or would be taken apart wrongly. */
const UNKNOWN = String.raw` (select|table|values|union|except|intersect|- -|/ \*|; .+|\$|\\|['"]) |^update .* from | from .* from | where .* where `;

/**
 * The setting nemcon.statements is a JSON list of statements that have found a row, each a list of its text and its values.
 * One that names its row by a unique key accounts for one scan, if this call can lock that row: no earlier call has then
 * changed the row, or made another with its key. Without track_counts an UPDATE can't be told from an INSERT, so any lock
 * counts as a read.
 */
export const REFUSE_UNSEEN_READS = String.raw`
CREATE OR REPLACE FUNCTION nemcon.refuse_unseen_reads(ids oid[], scans_before bigint[]) RETURNS void LANGUAGE plpgsql
SET standard_conforming_strings = on AS $$
-- version ${BY_KEY_VERSION}
DECLARE
  counts boolean := current_setting('track_counts');
  sent jsonb;
  shape text;
  literals text[];
  target regclass;
  query text;
  proven oid[] := '{}';
  locked text[] := '{}';
  unlocked text[] := '{}';
  unlocked_tables oid[] := '{}';
  locked_rows bigint;
  stale regclass;
BEGIN
  IF nullif(current_setting('nemcon.independent_calls', true), '')::boolean THEN RETURN; END IF;
  FOR sent IN SELECT jsonb_array_elements(nullif(current_setting('nemcon.statements', true), '')::jsonb) WHERE counts LOOP
    SELECT string_agg(CASE WHEN token ~ '^(''.|\$.|\d|\?)' THEN '#' || at WHEN token ~ '^"\w+"$' THEN token
        WHEN token ~ '^".' THEN '@' ELSE lower(token) END, ' ' ORDER BY at),
      array_agg(CASE WHEN token = '?' THEN sent ->> marks::int WHEN token ~ '^\$\d{1,5}$' THEN sent ->> substr(token, 2)::int
        WHEN token ~ '^''.' THEN replace(substr(token, 2, length(token) - 2), '''''', '''') ELSE token END ORDER BY at)
      INTO shape, literals
      FROM (SELECT hit[1] AS token, row_number() OVER earlier AS at, count(*) FILTER (WHERE hit[1] = '?') OVER earlier AS marks
        FROM regexp_matches(sent ->> 0, ${quoted(TOKEN)}, 'g') WITH ORDINALITY tokens (hit, place)
        WHERE hit[1] !~ '^/\*' WINDOW earlier AS (ORDER BY place)) numbered;
    -- PostgreSQL counts no scan for these.
    IF shape ~ '\m(tablesample|ctid)\M' THEN proven := '{}'; EXIT; END IF;
    CONTINUE WHEN shape ~ ${quoted(UNKNOWN)} OR sent ->> 0 ~ '\\|\?\?';
    target := to_regclass(replace(substring(split_part(shape, ' where ', 1) FROM ${quoted(HEAD)}), ' ', ''));
    CONTINUE WHEN target IS NULL OR target <> ALL (ids) OR (SELECT relhassubclass FROM pg_class WHERE oid = target);
    SELECT format('SELECT FROM %s WHERE %s FOR SHARE', target, string_agg(format('%I = %L', attname, value), ' AND ')) INTO query
      FROM pg_index CROSS JOIN generate_series(0, indnkeyatts - 1) at
        JOIN pg_attribute ON attrelid = indrelid AND attnum = indkey[at] JOIN pg_opclass used ON used.oid = indclass[at]
        LEFT JOIN (SELECT hit[1] AS name, literals[hit[2]::int] AS value FROM regexp_matches(
          substring(split_part(shape, ' where ', 2) FROM ${quoted(CONDITION)}), ${quoted(EQUALITY)}, 'g') hit) named
          ON name IN (quote_ident(attname), '"' || attname || '"')
      WHERE indrelid = target AND indisunique AND indimmediate AND indisvalid AND indpred IS NULL AND indexprs IS NULL
      GROUP BY indexrelid HAVING every(name IS NOT NULL AND (value IS NOT NULL OR shape !~ '^select ')
        -- The index has to mean by equality what the column does.
        AND indcollation[at] = attcollation AND opcdefault
        AND (opcintype = atttypid OR NOT EXISTS (SELECT FROM pg_opclass WHERE opcdefault AND opcintype = atttypid)))
      ORDER BY indexrelid LIMIT 1;
    CONTINUE WHEN query IS NULL;
    proven := proven || target::oid;
    IF shape ~ '^(update|delete) ' THEN locked := locked || query; CONTINUE; END IF;
    unlocked := unlocked || query;
    unlocked_tables := unlocked_tables || target::oid;
  END LOOP;
  WITH own AS MATERIALIZED (SELECT relation, relname, mode FROM pg_locks JOIN pg_class ON oid = relation WHERE pid = pg_backend_pid())
  SELECT id INTO stale FROM unnest(ids, scans_before) unseen (id, scans) JOIN pg_class written ON oid = id
    WHERE scans + cardinality(array_positions(proven, id)) <> ${scansOf("unseen.id")}
      -- Under another search path, a statement may have meant a table of the same name.
      OR EXISTS (SELECT FROM own WHERE CASE WHEN id = ANY (proven) THEN relname = written.relname AND relation <> id
        ELSE relation = id AND (mode <> 'RowExclusiveLock' OR NOT counts) END);
  -- A wait for an earlier call's row makes the participant abort the transaction. Row security may hide the row by now.
  FOR query IN SELECT unnest(unlocked) WHERE stale IS NULL EXCEPT SELECT unnest(locked) LOOP
    BEGIN
      EXECUTE query;
      GET DIAGNOSTICS locked_rows = ROW_COUNT;
    EXCEPTION WHEN insufficient_privilege OR data_exception THEN locked_rows := 0;
    END;
    IF locked_rows = 0 THEN stale := unlocked_tables[array_position(unlocked, query)]; EXIT; END IF;
  END LOOP;
  IF stale IS NOT NULL THEN
    RAISE 'nemcon: this call can''t see what an earlier call of its transaction wrote to %. Merge the calls, or let them use different rows, and name each by a unique key', stale
      USING ERRCODE = 'NC004';
  END IF;
END $$`;

function quoted(pattern: string): string {
  return `'${pattern.replaceAll("'", "''")}'`;
}

/** The session's scans of a table and its indexes. They may include those of its last few transactions. */
function scansOf(table: string): string {
  return `pg_stat_get_xact_numscans(${table})
    + (SELECT coalesce(sum(pg_stat_get_xact_numscans(indexrelid)), 0)::bigint FROM pg_index WHERE indrelid = ${table})`;
}
