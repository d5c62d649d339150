/** Random schemas with what applications' files have: triggers on sibling rows, cascades, search indexes, keywords as names. */

import type { Dice, RandomStatement } from "../generate.ts";

/** SQLite takes these as names without quotes. */
const KEYWORDS = [
  "end",
  "window",
  "begin",
  "key",
  "replace",
  "filter",
  "over",
  "after",
  "offset",
  "conflict",
  "ignore",
  "left",
];
const WORDS = ["red", "Red", "blue", "lamp", "desk"];

export interface Application {
  readonly script: string;
  /** Queries that show every row of its tables, and what its indexes find. */
  readonly looks: readonly string[];
  readonly hasIndexes: boolean;
  statement(): RandomStatement;
}

/** @param isRecursive the schema is for connections with `recursive_triggers` on */
export function randomApplication(dice: Dice, isRecursive: boolean): Application {
  const place = dice.one(KEYWORDS);
  const size = dice.one(KEYWORDS.filter((word) => word !== place));
  const maybe = (text: string) => (dice.chance(0.5) ? text : "");
  const hasIndexes = dice.chance(0.5);
  const action = () => dice.one(["CASCADE", "CASCADE", "SET NULL", "NO ACTION"]);
  const add = `INSERT INTO search (rowid, title) VALUES (new.id, new.title); INSERT INTO box VALUES (new.id, 0, new.${size});`;
  const isExternal = dice.chance(0.5);
  const unindex = isExternal
    ? "INSERT INTO search (search, rowid, title) VALUES ('delete', old.id, old.title);"
    : "DELETE FROM search WHERE rowid = old.id;";
  const remove = `${unindex} DELETE FROM box WHERE id = old.id;`;
  const indexes = `CREATE VIRTUAL TABLE search USING fts5(title ${isExternal ? ", content = card, content_rowid = id" : ""});
    CREATE VIRTUAL TABLE box USING rtree(id, low, high);
    CREATE TRIGGER added AFTER INSERT ON card BEGIN ${add} END;
    CREATE TRIGGER removed ${dice.one(["BEFORE", "AFTER"])} DELETE ON card BEGIN ${remove} END;
    CREATE TRIGGER changed AFTER UPDATE OF id, title, ${size} ON card BEGIN ${remove} ${add} END;`;
  const script = `CREATE TABLE list (id INTEGER PRIMARY KEY, name TEXT, cards INTEGER DEFAULT 0);
    CREATE UNIQUE INDEX names ON list ${dice.one(["(name)", "(name COLLATE NOCASE)", "(lower(name) DESC)", "(name) WHERE list.id > 1"])};
    CREATE TABLE card (id INTEGER PRIMARY KEY, list INTEGER REFERENCES list ON DELETE ${action()} ON UPDATE ${action()},
      title TEXT, ${place} INTEGER, ${size} INTEGER CHECK (card.${size} < 100), edits INTEGER DEFAULT 0, "current_date" DEFAULT 7);
    CREATE TABLE review (card INTEGER, stars INTEGER, PRIMARY KEY (card, stars)) ${maybe("WITHOUT ROWID")};
    ${hasIndexes ? indexes : ""}
    INSERT INTO list (name) VALUES ('red'), ('blue'), ('lamp');
    INSERT INTO card (list, title, ${place}, ${size}) VALUES (1, 'red lamp', 1, 1), (1, 'desk', 2, 2), (2, 'blue', 3, 3), (3, 'lamp', 4, 4);
    INSERT INTO review VALUES (1, 1), (2, 1), (3, 2);
    ${maybe(`CREATE TRIGGER moved AFTER UPDATE OF ${place} ON card BEGIN
      UPDATE card SET ${place} = ${place} + 1 WHERE id <> new.id AND ${place} ${isRecursive ? "=" : ">="} new.${place}; END;`)}
    ${maybe(`CREATE TRIGGER stamped AFTER UPDATE ON card WHEN new.edits % 3 < 2 BEGIN UPDATE card SET edits = edits + 1 WHERE id = new.id; END;`)}
    ${maybe("CREATE TRIGGER cleaned AFTER DELETE ON card BEGIN DELETE FROM review WHERE card = old.id; END;")}
    ${maybe("CREATE TRIGGER counted BEFORE INSERT ON card BEGIN UPDATE list SET cards = cards + 1 WHERE id = new.list; END;")}
    ${maybe("CREATE TRIGGER chained AFTER DELETE ON list BEGIN DELETE FROM list WHERE id = old.id + 1; END;")}`;
  const number = () => 1 + dice.below(5);
  const word = () => `'${dice.one(WORDS)}'`;
  const where = () =>
    dice.one([
      `id = ${number()}`,
      `(main.card.id IN (${number()}))`,
      `id = ${number()} AND ${place} > 0 OR list = ${number()}`,
      `id = ${number()} AND CASE WHEN ${size} > 1 THEN ${place} END OR ${size} = ${number()}`,
      `CASE WHEN ${place} AND id = ${number()} AND ${size} THEN 0 ELSE list = 1 END`,
      `list BETWEEN 0 AND id = ${dice.below(2)}`,
    ]);
  // Without recursive triggers, SQLite itself leaves the rows that REPLACE deletes in the index.
  const replace = hasIndexes && !isRecursive ? "IGNORE" : "REPLACE";
  const statements = [
    () => `UPDATE card SET ${place} = ${number()} WHERE id = ${number()}`,
    () => `UPDATE card SET title = ${word()}, ${size} = ${size} + 1 WHERE ${where()}`,
    () => `UPDATE card SET title = ${word()} WHERE id = ${number()} RETURNING ${place}, "current_date"`,
    () => `UPDATE card SET ${dice.one(["id", "list"])} = ${number()} WHERE id = ${number()}`,
    () => `DELETE FROM card WHERE ${where()}`,
    () => `INSERT INTO card (list, title, ${place}, ${size}) VALUES (${number()}, ${word()}, ${number()}, ${number()})`,
    () =>
      `INSERT OR ${replace} INTO card (id, title, ${place}, ${size}) VALUES (${number()}, ${word()}, ${number()}, 1)`,
    () => `REPLACE INTO list (id, name) VALUES (${number()}, ${word()})`,
    () => `UPDATE OR REPLACE list SET ${dice.one([`name = ${word()}`, `id = ${number()}`])} WHERE id = ${number()}`,
    () => `DELETE FROM list WHERE id = ${number()}`,
    () => `REPLACE INTO review VALUES (${number()}, ${number()})`,
    () => `SELECT * FROM card WHERE ${where()} ORDER BY id`,
    () => "SELECT changes(), last_insert_rowid()",
  ];
  const searches = hasIndexes ? ["* FROM box", ...WORDS.map((each) => `rowid, title FROM search('${each}')`)] : [];
  const looks = ["* FROM list", "* FROM card", "* FROM review", ...searches].map(
    (look) => `SELECT ${look} ORDER BY 1, 2`,
  );
  return { script, looks, hasIndexes, statement: () => ({ statement: dice.one(statements)(), parameters: [] }) };
}
