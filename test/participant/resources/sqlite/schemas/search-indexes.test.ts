/** A search index follows its table at the commit, and every other write to a virtual table is refused. */

import { expect, onTestFinished, test, vi } from "vitest";
import { Bench, describeAnswer, id, redoOf, sql, voteOf } from "../bench.ts";
import { openBench } from "../open-bench.ts";
import { openMemory } from "../rows/memory.ts";

const TABLES = `CREATE TABLE author (id INTEGER PRIMARY KEY, name); INSERT INTO author VALUES (1, 'Ann');
  CREATE TABLE note (id INTEGER PRIMARY KEY, author REFERENCES author ON DELETE CASCADE, body, size DEFAULT 1);
  CREATE VIRTUAL TABLE search USING fts5(body, content = note, content_rowid = id);
  CREATE VIRTUAL TABLE box USING rtree(id, low, high); CREATE VIRTUAL TABLE older USING fts4(body);`;
const ADD = "INSERT INTO search (rowid, body) VALUES (new.id, new.body);";
const REMOVE = "INSERT INTO search (search, rowid, body) VALUES ('delete', old.id, old.body);";
const ROW = "INSERT INTO note VALUES (1, 1, 'lamp', 1);";
const on = (event: string, body: string) => `CREATE TRIGGER on_${event} AFTER ${event} ON note BEGIN ${body} END;`;

test.each([
  ["reads another table", on("INSERT", ADD) + on("DELETE", `${REMOVE} SELECT name FROM author;`)],
  ["reads its own table", on("INSERT", ADD) + on("DELETE", `${REMOVE} SELECT body FROM note;`)],
  ["reads another index", on("INSERT", ADD) + on("DELETE", `${REMOVE} SELECT * FROM box;`)],
  ["writes its own table too", on("INSERT", ADD) + on("DELETE", `${REMOVE} INSERT INTO note (id) VALUES (NULL);`)],
  ["can raise an error", on("INSERT", ADD) + on("DELETE", `${REMOVE} SELECT RAISE(ABORT, 'no') WHERE old.id = 9;`)],
  ["draws a number", on("INSERT", ADD) + on("DELETE", `${REMOVE} SELECT random();`)],
  ["has no counterpart for inserts", on("DELETE", "INSERT INTO older VALUES (old.body);")],
])("a trigger that writes a virtual table and %s is refused by name, also behind a cascade", (_, triggers) => {
  const bench = openBench(TABLES + triggers + ROW);
  for (const table of ["note", "author"])
    expect(describeAnswer(bench.prepare(id(1), sql(`DELETE FROM ${table} WHERE id = 1`)))).toMatch(
      /^STATEMENT_REFUSED: The trigger on_DELETE/,
    );
});

test("a log that only inserts fill is refused", () => {
  const bench = openBench(TABLES + on("INSERT", "INSERT INTO older VALUES (new.body);"));
  expect(describeAnswer(bench.prepare(id(1), sql(ROW)))).toMatch(/^STATEMENT_REFUSED: The trigger on_INSERT/);
});

test("a trigger may not search an index", () => {
  const bench = openBench(TABLES + on("INSERT", "UPDATE author SET name = (SELECT count(*) FROM search('lamp'));"));
  expect(describeAnswer(bench.prepare(id(1), sql(ROW)))).toMatch(/^STATEMENT_REFUSED: search is a virtual/);
});

test("without a trigger for updates, a row that is deleted and inserted again is indexed again", () => {
  const bench = openBench(TABLES + on("INSERT", ADD) + on("DELETE", REMOVE) + ROW);
  bench.run(id(1), sql("DELETE FROM note", "INSERT INTO note VALUES (1, 1, 'desk', 1)"));
  expect(bench.rows("SELECT (SELECT rowid FROM search('lamp')), (SELECT rowid FROM search('desk'))")).toEqual([
    [null, 1n],
  ]);
});

test("an FTS4 index follows a value that json_each computes", () => {
  const add = "INSERT INTO older (docid, body) SELECT new.id, group_concat(value, ' ') FROM json_each(new.body);";
  const bench = openBench(TABLES + on("INSERT", add) + on("DELETE", "DELETE FROM older WHERE docid = old.id;"));
  bench.run(id(1), sql(`INSERT INTO note (body) VALUES ('["red", "lamp"]')`));
  expect(bench.rows("SELECT body FROM older WHERE older MATCH 'lamp'")).toEqual([["red lamp"]]);
});

test.each(["", "INSERT INTO author VALUES (2, 'Bob')"])(
  "a reversed box gets a no vote, and the others of its turn commit: %s",
  (write) => {
    const put = "REPLACE INTO box VALUES (new.id, 0, new.size);";
    const bench = openBench(
      TABLES + on("INSERT", put) + on("UPDATE", put) + on("DELETE", "DELETE FROM box WHERE id = old.id;") + ROW,
    );
    bench.beforeVote = () => bench.outside(write);
    const votes = bench.prepareAll([
      { transaction: id(1), operations: sql("INSERT INTO note VALUES (2, 1, 'desk', 5)") },
      { transaction: id(2), operations: sql("UPDATE note SET size = -1 WHERE id = 1") },
    ]);
    expect(votes.map(describeAnswer)).toEqual([
      "yes",
      expect.stringMatching(/^CONSTRAINT: A search index refuses.*rtree/),
    ]);
    bench.commit(id(1));
    expect(bench.rows("SELECT high FROM box ORDER BY id")).toEqual([[1], [5]]);
  },
);

const BOXES =
  TABLES +
  on("INSERT", "INSERT INTO box VALUES (new.id, 0, new.size);") +
  on("DELETE", "DELETE FROM box WHERE id = old.id;");

test("a branch that an index refuses alone takes no later one of its turn along", () => {
  const works = [-1, 1].map((size) => sql(`INSERT INTO note (size) VALUES (${size})`));
  const votes = openBench(BOXES).prepareAll(works.map((operations, at) => ({ transaction: id(at), operations })));
  expect(votes.map(voteOf)).toEqual(["CONSTRAINT", "yes"]);
});

test("a row that an index refuses is a conflict if it was computed from a stale read", () => {
  const bench = openBench(BOXES);
  bench.beforeVote = () => bench.outside("UPDATE author SET name = 'Annabel'");
  const insert = "INSERT INTO note (size) SELECT length(name) - 5 FROM author WHERE id = 1";
  expect(voteOf(bench.prepare(id(1), sql(insert)))).toBe("CONFLICT");
});

test("a vote on other tables tries no index, whatever is prepared", () => {
  const bench = openBench(BOXES);
  bench.run(id(9), sql("SELECT 1 FROM author, note"));
  for (const number of [1, 2]) bench.prepare(id(number), sql("INSERT INTO note (size) VALUES (1)"));
  const scripts = vi.spyOn(bench.journal, "exec");
  bench.prepare(id(3), sql("INSERT INTO author VALUES (2, 'Bob')"));
  expect(scripts.mock.calls.flat().filter((script) => script.includes("SAVEPOINT"))).toEqual([]);
});

test("a prepared row still has its key in an index after another program has taken its hidden rowid", () => {
  const bench =
    openBench(`CREATE TABLE note (name TEXT PRIMARY KEY, place); CREATE VIRTUAL TABLE box USING rtree(id, low, high);
    ${on("INSERT", "INSERT INTO box VALUES (new.place, 0, 1);")} ${on("DELETE", "DELETE FROM box WHERE id = old.place;")}`);
  bench.prepare(id(1), sql("INSERT INTO note VALUES ('a', 7)"));
  bench.beforeVote = () => bench.outside("INSERT INTO note VALUES ('own', 1)");
  expect(describeAnswer(bench.prepare(id(2), sql("INSERT INTO note VALUES ('b', 7)")))).toMatch(
    /^CONFLICT: A search index/,
  );
});

test("an index that lacks a row gives a no vote, until it is rebuilt", () => {
  const bench = openBench(TABLES + ROW + on("INSERT", ADD) + on("DELETE", REMOVE));
  expect(describeAnswer(bench.prepare(id(1), sql("DELETE FROM note")))).toMatch(/^CONSTRAINT: .*rebuild/);
  bench.outside("INSERT INTO search (search) VALUES ('rebuild')");
  bench.run(id(2), sql("DELETE FROM note"));
  expect(bench.rows("SELECT rowid FROM search('lamp')")).toEqual([]);
});

const OLD_NOTES = "INSERT INTO note VALUES (1, 1, 'lamp', 1), (2, 1, 'desk', 1);";
const CHANGE = `CREATE TRIGGER changed AFTER UPDATE OF body ON note BEGIN ${REMOVE} ${ADD} END;`;
/** The index has one row of one word, so it survives the loss of one row that it lacks. */
const openIncomplete = (update = CHANGE) =>
  openBench(
    `${TABLES} ${OLD_NOTES} ${on("INSERT", ADD)} ${on("DELETE", REMOVE)} ${update} INSERT INTO note VALUES (3, 1, 'sofa', 1)`,
  );
const CROWDED: unknown = expect.stringMatching(/^CONFLICT: A search index refuses.* beside .*SQLITE_CORRUPT_VTAB/);

test("of the branches in one turn that suit an index only one by one, the later ones vote no", () => {
  const bench = openIncomplete();
  const works = [
    "DELETE FROM note WHERE id = 1",
    "DELETE FROM note WHERE id = 2",
    "INSERT INTO note (body) VALUES ('a')",
  ];
  const votes = bench.prepareAll(works.map((work, at) => ({ transaction: id(at), operations: sql(work) })));
  expect(votes.map(describeAnswer)).toEqual(["yes", CROWDED, "yes"]);
  expect(bench.commit(id(0), id(2))).toMatchObject([{ outcome: "ok" }, { outcome: "ok" }]);
  expect(bench.resource.openBranches).toEqual([]);
});

test.each([
  ["an insert", "INSERT INTO note (body) VALUES ('a b c')", "DELETE FROM note WHERE id = 1", CHANGE],
  ["an update", "SELECT 1", "UPDATE note SET body = 'a b c' WHERE id = 1", CHANGE],
  [
    "an update under a trigger for all columns",
    "SELECT 1",
    "UPDATE note SET size = 2 WHERE id = 1",
    on("UPDATE", REMOVE + ADD),
  ],
  ["an update without a trigger", "SELECT 1", "UPDATE note SET body = 'a b c' WHERE id = 1", ""],
])(
  "a vote does not rely on what %s of a prepared branch adds to an index, also after a restart",
  (_, first, second, update) => {
    const bench = openIncomplete(update);
    bench.prepare(id(1), sql(first));
    const redo = redoOf(bench.prepare(id(2), sql(second)));
    const remove = sql("DELETE FROM note WHERE id = 2");
    expect(describeAnswer(bench.prepare(id(3), remove))).toEqual(CROWDED);
    bench.restart({ [id(2)]: redo });
    expect(describeAnswer(bench.prepare(id(3), remove))).toEqual(CROWDED);
    bench.abort(id(2));
    expect(describeAnswer(bench.prepare(id(3), remove))).toBe("yes");
  },
);

test("updates that reach no index, and branches that have not voted, stand in nobody's way", () => {
  const bench = openIncomplete();
  bench.work(id(9), 1, sql("DELETE FROM note WHERE id = 3"));
  const works = ["UPDATE note SET size = 2 WHERE id = 1", "DELETE FROM note WHERE id = 2"];
  expect(works.map((work, at) => describeAnswer(bench.prepare(id(at), sql(work))))).toEqual(["yes", "yes"]);
  bench.isFull = true;
  expect(describeAnswer(bench.prepare(id(3), sql("INSERT INTO note (body) VALUES ('a')")))).toBe("yes");
});

test("a prepared branch that its index no longer takes stops no other vote", () => {
  const bench = openIncomplete();
  bench.prepare(id(1), sql("DELETE FROM note WHERE id = 1"));
  bench.outside("DELETE FROM note WHERE id = 2");
  expect(describeAnswer(bench.prepare(id(2), sql("INSERT INTO note (body) VALUES ('a')")))).toBe("yes");
});

test("two rows that would give an index one key are not both promised", () => {
  const put = "INSERT INTO box VALUES (new.size, 0, 1);";
  const bench = openBench(TABLES + on("INSERT", put) + on("DELETE", "DELETE FROM box WHERE id = old.size;"));
  const votes = [1, 2].map((number) => bench.prepare(id(number), sql("INSERT INTO note (size) VALUES (7)")));
  expect(votes.map(describeAnswer)).toEqual(["yes", expect.stringMatching(/^CONFLICT: A search index refuses/)]);
});

test.each([
  ["changed a row of", "INSERT INTO note VALUES (1, 'x', '')"],
  ["taken a unique value of", "INSERT INTO note VALUES (7, 'a', '')"],
])("a prepared branch that another program has %s stops no other vote", (_, write) => {
  const schema = `CREATE TABLE note (id INTEGER PRIMARY KEY, slug UNIQUE, body); CREATE VIRTUAL TABLE search USING fts5(body);
    ${on("INSERT", ADD)} ${on("DELETE", "DELETE FROM search WHERE rowid = old.id;")}`;
  const bench = new Bench(schema, "cheapest", "detected");
  onTestFinished(() => bench.close());
  bench.prepare(id(1), sql("INSERT INTO note VALUES (1, 'a', 'lamp')"));
  bench.outside(write);
  expect(describeAnswer(bench.prepare(id(2), sql("INSERT INTO note VALUES (2, 'b', 'desk')")))).toBe("yes");
});

const SLUGS = `CREATE TABLE note (id INTEGER PRIMARY KEY, slug UNIQUE ON CONFLICT IGNORE, body);
  CREATE VIRTUAL TABLE search USING fts5(body, tags); ${on("INSERT", ADD)} ${on("DELETE", "DELETE FROM search WHERE rowid = old.id;")}
  INSERT INTO note VALUES (1, 'a', 'lamp'), (2, 'b', 'desk'); UPDATE search SET tags = 'red';`;

test("a new unique value leaves the index alone, as it does in SQLite, even if a deleted row had it", () => {
  const bench = openBench(SLUGS);
  bench.run(
    id(1),
    sql("UPDATE note SET slug = 'c' WHERE id = 1", "DELETE FROM note WHERE id = 2", "UPDATE note SET slug = 'b'"),
  );
  expect(bench.rows("SELECT * FROM search")).toEqual([["lamp", "red"]]);
});

test("two indexed rows can swap their unique values", () => {
  const bench = openBench(SLUGS);
  bench.run(id(1), sql("UPDATE note SET slug = id", "UPDATE note SET slug = iif(id = 1, 'b', 'a')"));
  expect(bench.rows("SELECT slug, search.body FROM note JOIN search ON search.rowid = id ORDER BY id").join()).toBe(
    "b,lamp,a,desk",
  );
});

test("a table's own ON CONFLICT does not hide that another program has taken a unique value", () => {
  const bench = openBench(SLUGS);
  bench.beforeVote = () => bench.outside("INSERT INTO note VALUES (9, 'c', '')");
  expect(describeAnswer(bench.prepare(id(1), sql("INSERT INTO note VALUES (3, 'c', '')")))).toMatch(/^CONFLICT/);
});

test("a branch with other tables too is tried before its vote, and the trial leaves nothing behind", () => {
  const bench = openBench(TABLES + ROW + on("INSERT", ADD) + on("DELETE", REMOVE));
  const vote = (statement: string) =>
    describeAnswer(bench.prepare(id(1), sql("UPDATE author SET name = 'Bob'", statement)));
  expect(vote("DELETE FROM note")).toMatch(/^CONSTRAINT/);
  expect(vote("INSERT INTO note (body) VALUES ('desk')")).toBe("yes");
  expect(bench.rows("SELECT name, (SELECT count(*) FROM search('desk')) FROM author")).toEqual([["Ann", 0n]]);
});

const TAGGED = `CREATE TABLE note (id INTEGER PRIMARY KEY, body, size, loud AS (upper(body)));
  CREATE VIRTUAL TABLE search USING fts5(body, tags); ${on("DELETE", "DELETE FROM search WHERE rowid = old.id;")}`;
const TAG = "INSERT INTO note VALUES (1, 'lamp', 1); UPDATE search SET tags = 'red';";

test.each(["UPDATE", "UPDATE OF Body"])("a trigger after %s gets the update, and no delete and insert", (event) => {
  const follow = `CREATE TRIGGER follow AFTER ${event} ON note BEGIN UPDATE search SET body = new.body WHERE rowid = new.id; END;`;
  const bench = openBench(TAGGED + on("INSERT", ADD) + follow + TAG);
  bench.run(id(1), sql("UPDATE note SET body = 'desk'"));
  expect(bench.rows("SELECT * FROM search")).toEqual([["desk", "red"]]);
});

test("without a trigger for updates, an index of a generated column follows a row that is inserted again", () => {
  const bench = openBench(TAGGED + on("INSERT", ADD.replace("new.body", "new.loud")) + TAG);
  bench.run(id(1), sql("DELETE FROM note", "INSERT INTO note VALUES (1, 'desk', 1)"));
  expect(bench.rows("SELECT body FROM search")).toEqual([["DESK"]]);
});

const PAGES = `CREATE TABLE page (slug TEXT PRIMARY KEY, words); CREATE VIRTUAL TABLE search USING fts5(slug, words);
  CREATE TRIGGER added AFTER INSERT ON page BEGIN INSERT INTO search VALUES (new.slug, new.words); END;
  CREATE TRIGGER edited AFTER UPDATE ON page BEGIN UPDATE search SET words = new.words WHERE slug = new.slug; END;
  CREATE TRIGGER removed AFTER DELETE ON page BEGIN DELETE FROM search WHERE slug = old.slug; END;
  INSERT INTO page VALUES ('home', 'welcome'), ('draft', 'secret');`;
const DROP_DRAFT = "DELETE FROM page WHERE slug = 'draft'";
const ADD_NEWS = "INSERT INTO page VALUES ('news', 'public')";

test.each([
  ["in the same call", [[DROP_DRAFT, ADD_NEWS]], "home,welcome,news,public"],
  ["in a later call", [[DROP_DRAFT], [ADD_NEWS]], "home,welcome,news,public"],
  [
    "and is updated later",
    [[DROP_DRAFT, ADD_NEWS], ["UPDATE page SET words = 'open' WHERE slug = 'news'"]],
    "home,welcome,news,open",
  ],
  ["by an update", [[DROP_DRAFT, "UPDATE page SET rowid = 2"]], "home,welcome"],
])(
  "a row that takes a deleted row's rowid %s is another row to the index, also after a restart",
  (_, calls, entries) => {
    const bench = openBench(PAGES);
    for (const [at, call] of calls.entries()) bench.work(id(1), at, sql(...call));
    bench.restart({ [id(1)]: redoOf(bench.prepare(id(1), null)) });
    bench.commit(id(1));
    expect(bench.rows("SELECT * FROM search ORDER BY slug").join()).toBe(entries);
  },
);

test("an index of a generated column follows an update of the column's input", () => {
  const bench = openBench(
    TAGGED + on("INSERT", "INSERT INTO search (rowid, tags) VALUES (new.id, new.loud);") + ROW.replace("1, 1,", "1,"),
  );
  bench.run(id(1), sql("UPDATE note SET body = 'desk'"));
  expect(bench.rows("SELECT tags FROM search")).toEqual([["DESK"]]);
});

test("a table without triggers has no index, and a virtual table that is no search index is none either", () => {
  const words = "CREATE VIRTUAL TABLE words USING fts5vocab(search, row);";
  const named = "INSERT INTO search (rowid, body) SELECT new.id, 'words' AS words;";
  const { schema } = openMemory(TABLES + words + on("INSERT", named) + on("DELETE", REMOVE));
  expect(["author", "note"].map((table) => schema.tables.get(table)!.indexing?.triggers.length)).toEqual([
    undefined,
    2,
  ]);
});

test("a trigger that reads a virtual table of another module, or that can't be compiled, keeps no index", () => {
  const terms = "CREATE VIRTUAL TABLE terms USING fts4aux(older);";
  const noisy = on("INSERT", `${ADD} SELECT * FROM terms;`) + on("DELETE", `${REMOVE} SELECT unknown_function();`);
  expect(openMemory(TABLES + terms + noisy).schema.indexTriggers).toEqual([]);
});

test("each index needs its own trigger for deletes", () => {
  const both = on("INSERT", `${ADD} INSERT INTO older VALUES (new.body);`);
  const bench = openBench(TABLES + both + on("DELETE", `${REMOVE} SELECT 1 AS older;`));
  expect(describeAnswer(bench.prepare(id(1), sql(ROW)))).toMatch(/^STATEMENT_REFUSED: The trigger on_INSERT/);
});
