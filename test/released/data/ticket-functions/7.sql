CREATE OR REPLACE FUNCTION nemcon.join(ticket text) RETURNS text LANGUAGE plpgsql SET enable_seqscan = off AS $$
-- version 7
DECLARE
  wanted text := encode(sha256(convert_to(ticket, 'UTF8')), 'hex');
  stored text := wanted || '@' || (extract(epoch FROM pg_postmaster_start_time()) * 1000000)::bigint || ' ' || current_database();
  setting text;
  taken nemcon.tickets;
  own_number xid;
  prefix text;
  checking text;
BEGIN
  IF ticket IS NULL THEN RETURN 'SELECT 1'; END IF;
  IF current_setting('nemcon.joined', true) = 'on' THEN
    RAISE 'nemcon: this transaction has joined with another ticket' USING ERRCODE = 'NC001';
  END IF;
  setting := set_config('nemcon.joined', 'on', true);
  PERFORM FROM nemcon.tickets WHERE hash = stored AND xmax = 0 AND cmax = '0' FOR UPDATE SKIP LOCKED;
  IF NOT FOUND THEN
    RAISE 'nemcon: this ticket is in use, used, over, or not for this database' USING ERRCODE = 'NC001';
  END IF;
  DELETE FROM nemcon.tickets WHERE hash = stored RETURNING * INTO taken;
  IF taken.role <> current_user THEN
    IF has_sequence_privilege('nemcon.ticket_refusals', 'UPDATE') THEN
      PERFORM setval('nemcon.ticket_refusals', ((('x' || left(wanted, 8))::bit(31))::int::bigint << 32) + oid::bigint) FROM pg_roles WHERE rolname = current_user;
    END IF;
    RAISE 'nemcon: join as the participant''s role %, and not as %: only the role that prepares can commit', taken.role, current_user
      USING ERRCODE = 'NC002';
  END IF;
  INSERT INTO nemcon.marks VALUES (taken.owner, taken.id) RETURNING xmin INTO own_number;
  IF own_number::text::bigint <> txid_current() % 4294967296 THEN
    RAISE 'nemcon: join in the outermost transaction, and not within a savepoint' USING ERRCODE = 'NC003';
  END IF;
  IF current_setting('lock_timeout') = '0' THEN setting := set_config('lock_timeout', taken.lock_ms::text, true); END IF;
  prefix := 'nc1:' || taken.owner || ':' || rtrim(taken.id, '0123456789');
  IF strpos(current_query(), 'pg_prepared_xact()') = 0 AND EXISTS (SELECT FROM pg_prepared_xact() WHERE starts_with(gid, prefix)) THEN
    SELECT format('SELECT nemcon.refuse_unseen_reads(%L, %L); ', array_agg(id), array_agg(scans)) INTO checking
      FROM nemcon.unseen_tables(prefix) HAVING count(*) > 0;
    -- The session's counts would lack the scans of parallel workers.
    IF FOUND THEN PERFORM set_config('max_parallel_workers', '0', true); END IF;
  END IF;
  -- SET fails after a caught error, where PREPARE would roll back in silence.
  -- BEGIN makes later writes fail, and gives the ORM's COMMIT a transaction to end.
  RETURN format('SET CONSTRAINTS ALL /* nemcon */ IMMEDIATE; SET LOCAL ROLE %I; %sPREPARE TRANSACTION %L; BEGIN READ ONLY',
    taken.role, checking, 'nc1:' || taken.owner || ':' || taken.id);
END $$;
CREATE OR REPLACE FUNCTION nemcon.refuse_commit() RETURNS trigger LANGUAGE plpgsql SET enable_seqscan = off AS $$
-- version 2
DECLARE
  -- From PostgreSQL 18 on, current_user is the role that queued the trigger.
  role_setting text := current_setting('role');
  preparing name := coalesce(nullif(role_setting, 'none'), session_user);
  ending text := format('PREPARE TRANSACTION %L', 'nc1:' || OLD.owner || ':' || OLD.id);
  prepares boolean := strpos(current_query(), ending) > 0;
  has_other_role boolean := current_user <> OLD.role;
  guard tid;
BEGIN
  -- Where SET ROLE changes nothing for them, the writes of deferred triggers are checked at the end, as in a COMMIT.
  IF NOT has_other_role AND strpos(current_query(), 'SET CONSTRAINTS ALL /* nemcon */ IMMEDIATE') > 0 THEN SET CONSTRAINTS ALL DEFERRED; END IF;
  IF prepares AND (OLD.role = preparing OR strpos(current_query(), format('SET LOCAL ROLE %I; %s', OLD.role, ending)) > 0) THEN
    RETURN NULL;
  END IF;
  IF current_setting('nemcon.fired', true) = extract(epoch FROM statement_timestamp())::text THEN
    IF prepares THEN
      RAISE 'nemcon: prepare as the participant''s role %, not as %', OLD.role, preparing USING ERRCODE = 'NC002';
    END IF;
    RAISE 'nemcon: a transaction that has joined must end with the statement that nemcon.join returned' USING ERRCODE = 'NC003';
  END IF;
  PERFORM set_config('nemcon.fired', extract(epoch FROM statement_timestamp())::text, true);
  IF has_other_role THEN PERFORM set_config('role', OLD.role, true); END IF;
  SET CONSTRAINTS nemcon.nemcon_refuse_commit DEFERRED;
  INSERT INTO nemcon.ticket_guards VALUES (OLD.owner, OLD.id, OLD.role) RETURNING ctid INTO guard;
  DELETE FROM nemcon.ticket_guards WHERE ctid = guard;
  IF has_other_role THEN PERFORM set_config('role', role_setting, true); END IF;
  RETURN NULL;
END $$;
CREATE OR REPLACE FUNCTION nemcon.unseen_tables(prefix text) RETURNS TABLE (id oid, scans bigint) LANGUAGE sql AS $$
-- version 7
WITH locks AS MATERIALIZED (SELECT relation, transactionid, virtualtransaction, mode FROM pg_locks WHERE pid IS NULL)
SELECT written.oid, pg_stat_get_xact_numscans(written.oid)
    + (SELECT coalesce(sum(pg_stat_get_xact_numscans(indexrelid)), 0)::bigint FROM pg_index WHERE indrelid = written.oid) FROM pg_class written
WHERE relkind IN ('r', 'm') AND relnamespace <> 'nemcon'::regnamespace AND written.oid = ANY (ARRAY(
  SELECT DISTINCT relation FROM locks WHERE mode IN ('RowExclusiveLock', 'ExclusiveLock', 'AccessExclusiveLock')
    AND virtualtransaction = ANY (ARRAY(SELECT virtualtransaction FROM locks
      WHERE transactionid = ANY (ARRAY(SELECT transaction FROM pg_prepared_xact() WHERE starts_with(gid, prefix)))))))
$$;
CREATE OR REPLACE FUNCTION nemcon.refuse_unseen_reads(ids oid[], scans_before bigint[]) RETURNS void LANGUAGE plpgsql
SET standard_conforming_strings = on AS $$
-- version 6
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
        FROM regexp_matches(sent ->> 0, '''(?:[^'']|'''')*''|"(?:[^"]|"")*"|/\*[^*]*[^*/]\*/|\$\d+|\d+|[[:alpha:]_]\w*|\S', 'g') WITH ORDINALITY tokens (hit, place)
        WHERE hit[1] !~ '^/\*' WINDOW earlier AS (ORDER BY place)) numbered;
    -- PostgreSQL counts no scan for these.
    IF shape ~ '\m(tablesample|ctid)\M' THEN proven := '{}'; EXIT; END IF;
    CONTINUE WHEN shape ~ ' (select|table|values|union|except|intersect|- -|/ \*|; .+|\$|\\|[''"]) |^update .* from | from .* from | where .* where ' OR sent ->> 0 ~ '\\|\?\?';
    target := to_regclass(replace(substring(split_part(shape, ' where ', 1) FROM '^(?:select [^(]* from|delete from|update) ((?:(?:"\w+"|[[:alpha:]_]\w*) \. )?(?:"\w+"|[[:alpha:]_]\w*))(?: as)?(?: (?:"\w+"|[[:alpha:]_]\w*))?(?: set .*)?$'), ' ', ''));
    CONTINUE WHEN target IS NULL OR target <> ALL (ids) OR (SELECT relhassubclass FROM pg_class WHERE oid = target);
    SELECT format('SELECT FROM %s WHERE %s FOR SHARE', target, string_agg(format('%I = %L', attname, value), ' AND ')) INTO query
      FROM pg_index CROSS JOIN generate_series(0, indnkeyatts - 1) at
        JOIN pg_attribute ON attrelid = indrelid AND attnum = indkey[at] JOIN pg_opclass used ON used.oid = indclass[at]
        LEFT JOIN (SELECT hit[1] AS name, literals[hit[2]::int] AS value FROM regexp_matches(
          substring(split_part(shape, ' where ', 2) FROM '^((?:\( )*(?:(?:"\w+"|[[:alpha:]_]\w*) \. )?(?:"\w+"|[[:alpha:]_]\w*) (?:(?:[<>=!] )+(?:(?:- )?#\d+|true|false)|is (?:not )?null)(?: \))*(?: and (?:\( )*(?:(?:"\w+"|[[:alpha:]_]\w*) \. )?(?:"\w+"|[[:alpha:]_]\w*) (?:(?:[<>=!] )+(?:(?:- )?#\d+|true|false)|is (?:not )?null)(?: \))*)*)(?: (?:order|limit|fetch|for|returning) .*)?(?: ;)?$'), '((?:"\w+"|[[:alpha:]_]\w*)) = #(\d+)', 'g') hit) named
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
    WHERE scans + cardinality(array_positions(proven, id)) <> pg_stat_get_xact_numscans(unseen.id)
    + (SELECT coalesce(sum(pg_stat_get_xact_numscans(indexrelid)), 0)::bigint FROM pg_index WHERE indrelid = unseen.id)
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
END $$;
CREATE OR REPLACE FUNCTION nemcon.join_checked(ticket text) RETURNS text LANGUAGE sql AS $$
-- version 7
SELECT nemcon.join(ticket)
$$;
