/** The databases of the bursts, and the statements that use their sessions' state. */

export const servers = ["postgres", "mariadb", "mysql"] as const;
export type Server = (typeof servers)[number];

export const ACCOUNTS = 24;

const TABLES = [
  "CREATE TABLE account (id INT PRIMARY KEY, balance INT NOT NULL CHECK (balance >= 0))",
  `INSERT INTO account VALUES ${Array.from({ length: ACCOUNTS }, (_, id) => `(${id}, 100000)`).join()}`,
  "CREATE TABLE note (txn INT, topic VARCHAR(20), seen VARCHAR(60))",
  "CREATE TABLE item (id SERIAL PRIMARY KEY, txn INT)",
];

const plpgsql = (signature: string, returns: string, body: string): string =>
  `CREATE FUNCTION ${signature} RETURNS ${returns} LANGUAGE plpgsql AS $$ BEGIN ${body} END $$`;

const POSTGRES = [
  ...TABLES,
  "CREATE TABLE ledger (txn INT, account INT, cents INT)",
  plpgsql("refuse()", "int", "RAISE 'refused';"),
  plpgsql("balanced()", "trigger", "ASSERT (SELECT sum(cents) FROM ledger) = 0; RETURN NULL;"),
  plpgsql("use_zone()", "int", "SET TIME ZONE 'Asia/Tokyo'; RETURN 1;"),
  plpgsql("sign_in(who int)", "int", "PERFORM set_config('app.tenant', who::text, false); RETURN who;"),
  plpgsql("tenant()", "text", "RETURN nullif(current_setting('app.tenant', true), '');"),
  plpgsql("last_item()", "int", "RETURN sign(lastval()); EXCEPTION WHEN SQLSTATE '55000' THEN RETURN -1;"),
  plpgsql(
    "basket_total(price int)",
    "int",
    "CREATE TEMPORARY TABLE IF NOT EXISTS basket (cents int); INSERT INTO basket VALUES (price); RETURN (SELECT sum(cents) FROM basket);",
  ),
  plpgsql(
    "open_list(first int)",
    "int",
    "DECLARE list refcursor := 'list'; BEGIN OPEN list FOR SELECT generate_series(first, first + 9); RETURN first; EXCEPTION WHEN duplicate_cursor THEN RETURN -1; END;",
  ),
  plpgsql(
    "next_of_list()",
    "int",
    "DECLARE list refcursor := 'list'; got int; BEGIN FETCH list INTO got; RETURN got; EXCEPTION WHEN invalid_cursor_name THEN RETURN -1; END;",
  ),
  plpgsql(
    "on_note()",
    "trigger",
    `CASE NEW.topic WHEN 'set' THEN PERFORM use_zone(); WHEN 'last id' THEN NEW.seen := last_item();
      WHEN 'notify' THEN PERFORM nemcon_notify.pg_notify('work', NEW.seen); ELSE END CASE; RETURN NEW;`,
  ),
  "CREATE TRIGGER on_note BEFORE INSERT ON note FOR EACH ROW EXECUTE FUNCTION on_note()",
];

const stored = (signature: string, body: string): string =>
  `CREATE FUNCTION ${signature} RETURNS VARCHAR(60) DETERMINISTIC BEGIN ${body} END`;

const MYSQL = [
  ...TABLES,
  stored("refuse()", "SIGNAL SQLSTATE '45000'; RETURN 0;"),
  stored("use_zone()", "SET time_zone = '+09:00'; RETURN 1;"),
  stored("sign_in(who INT)", "RETURN @tenant := who;"),
  stored("tenant()", "RETURN @tenant;"),
  stored("last_counts()", "RETURN CONCAT(ROW_COUNT(), ' ', FOUND_ROWS());"),
  stored(
    "basket_total(price INT)",
    "CREATE TEMPORARY TABLE IF NOT EXISTS basket (cents INT); INSERT INTO basket VALUES (price); RETURN (SELECT sum(cents) FROM basket);",
  ),
  `CREATE TRIGGER on_note BEFORE INSERT ON note FOR EACH ROW CASE NEW.topic WHEN 'set' THEN SET div_precision_increment = 8;
    WHEN 'last id' THEN SET NEW.seen = sign(LAST_INSERT_ID()); ELSE BEGIN END; END CASE`,
];

export const schemas: Readonly<Record<Server, readonly string[]>> = {
  postgres: POSTGRES,
  mysql: MYSQL,
  mariadb: [...MYSQL, "CREATE SEQUENCE numbers", stored("last_number()", "RETURN sign(LASTVAL(numbers));")],
};

/** The judge's database notifies by PostgreSQL's own function. */
export const PLAIN_NOTIFY = [
  "CREATE SCHEMA nemcon_notify",
  plpgsql("nemcon_notify.pg_notify(text, text)", "void", "PERFORM pg_catalog.pg_notify($1, $2);"),
];

/** Rules that PostgreSQL checks at a transaction's end. A database has one only during a burst, since it stops convoys. */
export const migrations = {
  "deferred trigger": {
    add: "CREATE CONSTRAINT TRIGGER rule AFTER INSERT ON ledger INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION balanced()",
    drop: "DROP TRIGGER rule ON ledger",
  },
  "deferred key": {
    add: "ALTER TABLE ledger ADD CONSTRAINT rule FOREIGN KEY (account) REFERENCES account INITIALLY DEFERRED",
    drop: "ALTER TABLE ledger DROP CONSTRAINT rule",
  },
} as const;

const note = (topic: string, seen: string): string => `INSERT INTO note VALUES (#, '${topic}', ${seen})`;
const NEW_ITEM = "INSERT INTO item (txn) VALUES (#)";

const ofAll = {
  none: ["SELECT #", note("plain", "'#'")],
  variables: ["SELECT sign_in(#)", "SELECT tenant()", note("tenant", "tenant()")],
  "temporary tables": ["SELECT basket_total(#)", note("total", "basket_total(100)")],
};

const ofMysql = {
  ...ofAll,
  settings: [
    "SELECT use_zone()",
    note("set", "NULL"),
    "SELECT CAST(FROM_UNIXTIME(0) AS CHAR), 1 / 3",
    note("time", "FROM_UNIXTIME(0)"),
  ],
  "last id": [NEW_ITEM, "SELECT sign(LAST_INSERT_ID())", note("last id", "NULL")],
  counts: ["SELECT 1 UNION SELECT 2 UNION SELECT 3", "SELECT FOUND_ROWS()", "SELECT last_counts()", NEW_ITEM],
};

/**
 * By the kind of state: statements that leave it, and statements that show it. `#` is the transaction's number. None
 * shows a generated number or another transaction's row, so the order of transactions makes no difference.
 */
export const statementsByState: Readonly<Record<Server, Readonly<Record<string, readonly string[]>>>> = {
  postgres: {
    ...ofAll,
    settings: [
      "SELECT use_zone()",
      note("set", "NULL"),
      "SELECT to_timestamp(0)::text",
      note("time", "to_timestamp(0)::text"),
    ],
    sequences: [NEW_ITEM, NEW_ITEM, "SELECT sign(currval('item_id_seq'))::int", note("last id", "NULL")],
    cursors: ["SELECT open_list(#)", "SELECT next_of_list()", "SELECT next_of_list()"],
    notifications: [
      "SELECT 1 FROM nemcon_notify.pg_notify('work', 'wake up')",
      note("notify", "'wake up'"),
      note("notify", "'#'"),
    ],
  },
  mysql: ofMysql,
  mariadb: {
    ...ofMysql,
    sequences: ["SELECT sign(NEXTVAL(numbers))", "SELECT sign(LASTVAL(numbers))"],
    "sequences in functions": ["SELECT sign(NEXTVAL(numbers))", note("number", "last_number()")],
  },
};
