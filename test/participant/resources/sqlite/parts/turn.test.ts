/** Parts beside other branches, other writers, migrations and restarts. */

import { realpathSync } from "node:fs";
import { expect, onTestFinished, test, vi } from "vitest";
import { removeGuards } from "../../../../../participant/index.ts";
import { dropOwnSchema } from "../../../../../runtime/journal/index.ts";
import type { ResourceCall, ResourceHost } from "../../../../../runtime/engine/index.ts";
import { packWork } from "../../../../../runtime/base/values/index.ts";
import { WriteClaim } from "../../../../../runtime/databases/write-turns/index.ts";
import { type Bench, id, redoOf, resultsOf, sql, voteOf } from "../bench.ts";
import { application } from "./application.ts";

const SCHEMA = `CREATE TABLE p (id INTEGER PRIMARY KEY); CREATE TABLE other (v);
  CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT, p REFERENCES p, u UNIQUE); CREATE TABLE c (t REFERENCES t)`;
const INSERT = "INSERT INTO t DEFAULT VALUES";
const PLAIN = "INSERT INTO other VALUES (1)";
const CONFLICT = expect.stringMatching(/^CONFLICT/);
const ofParts = (bench: Bench) => bench.rows("SELECT name FROM sqlite_schema WHERE name GLOB 'nemcon*_part_*'");

test("a part excludes other parts and all writing branches until its decision, and no reader of other rows", () => {
  const { bench, open, request, commit } = application(SCHEMA);
  request(1, INSERT);
  expect(bench.resource.locks(id(1))).toContain("exclusive: the whole file, for parts");
  const others = [
    open(2, true),
    ...[PLAIN, "SELECT * FROM t", "SELECT * FROM other"].map((each, at) =>
      voteOf(bench.prepare(id(3 + at), sql(each), true)),
    ),
  ];
  expect(others).toEqual(["blocked", "blocked", "blocked", "read-only"]);
  commit(1);
  expect(open(2)).toBe("ok");
});

test("a younger part gives way only when the older one may wait no longer", () => {
  const { open, handle, close, request } = application(SCHEMA);
  open(2);
  const rows = handle(2, INSERT);
  expect([open(1, true), request(1, INSERT), close(2, rows)]).toEqual(["blocked", "ok", CONFLICT]);
});

test("a part does not change what an older branch has read", () => {
  const { bench, request } = application(SCHEMA);
  bench.work(id(1), 1, sql("SELECT count(*) FROM t"));
  expect(request(2, INSERT)).toEqual(CONFLICT);
});

test("a second request of one transaction gets no script, and no vote is given, while the first one runs", () => {
  const { open, scripts, vote, close } = application(SCHEMA);
  open(1);
  expect([open(1), scripts.has(1), vote(1)]).toEqual(["ok", false, "NOT_JOINED"]);
  expect(close(1, "")).toContain("No part");
});

test("statements and parts of one branch see each other's rows, unless they run at once", () => {
  const { bench, open, handle, close, request, commit } = application(SCHEMA);
  bench.work(id(1), 1, sql(INSERT));
  request(1, "INSERT INTO t (u) SELECT count(*) FROM t");
  expect(resultsOf(bench.work(id(1), 2, sql(`${INSERT} RETURNING id`)))[0]?.rows).toEqual([[3n]]);
  commit(1);
  expect(bench.rows("SELECT u FROM t ORDER BY id").flat()).toEqual([null, 1n, null]);
  open(2);
  const rows = handle(2, INSERT);
  bench.work(id(2), 1, sql(PLAIN));
  expect(close(2, rows)).toContain("one after the other");
});

test("a message may be sent while the request has the write lock", () => {
  const { bench, request, commit } = application(SCHEMA);
  const message = { kind: "message", topic: "t", key: "", body: "1", delayMs: 0 } as const;
  bench.run(id(9), sql(PLAIN));
  for (const _ of [1, 2]) {
    const sending = () => expect(voteOf(bench.work(id(1), 1, [message]))).toBe("ok");
    expect([request(1, sending), request(1, INSERT)]).toEqual(["ok", "ok"]);
  }
  commit(1);
  expect(bench.rows("SELECT count(*) FROM nemcon_messages")).toEqual([[2n]]);
});

test.each([PLAIN, "CREATE TABLE later (v)"])("%s is a conflict at any time from the request to the vote", (write) => {
  const moments: Record<string, (app: ReturnType<typeof application>) => string> = {
    "before the rows arrive": ({ bench, open, handle, close }) => {
      open(1);
      const rows = handle(1, "SELECT 1");
      bench.outside(write);
      return close(1, rows);
    },
    "between two calls": ({ bench, request }) => (request(1, INSERT), bench.outside(write), request(1, INSERT)),
    "before a read-only vote": ({ bench, request, vote }) => (request(1, "SELECT 1"), bench.outside(write), vote(1)),
    "before the vote is written": ({ bench, request, vote }) => {
      request(1, INSERT);
      bench.beforeVote = () => bench.outside(write);
      return vote(1);
    },
  };
  for (const [name, run] of Object.entries(moments)) expect(run(application(SCHEMA)), name).toEqual(CONFLICT);
});

test("a plain write before the request has begun is no conflict", () => {
  const { bench, open, handle, close, commit } = application(SCHEMA);
  open(1);
  bench.outside(INSERT);
  expect(close(1, handle(1, INSERT))).toBe("ok");
  commit(1);
  expect(bench.rows("SELECT id FROM t ORDER BY id").flat()).toEqual([1n, 2n]);
});

test.each(["is open", "has committed"])("an id is not given again that a branch has drawn which %s", (state) => {
  const { bench, open, handle, close } = application(SCHEMA);
  const drawing = `${INSERT}; DELETE FROM t WHERE id = 1`;
  bench.prepare(id(1), sql(...drawing.split(";")));
  open(2);
  const rows = handle(2, drawing);
  if (state === "has committed") bench.commit(id(1));
  expect(close(2, rows)).toEqual(CONFLICT);
});

test.each(["allowed", "refused"] as const)(
  "a prepared part is guarded and commits after a restart with parts %s",
  (parts) => {
    const { bench, request } = application(SCHEMA);
    request(1, INSERT);
    const redo = redoOf(bench.prepare(id(1), null));
    const refuses = (table: string) =>
      (bench.outsideRun(`INSERT INTO ${table} DEFAULT VALUES`, []) ?? "").startsWith("Refused by nemcon");
    expect(["t", "p", "c", "other"].map(refuses)).toEqual([true, false, false, false]);
    bench.settings = { parts };
    bench.restart({ [id(1)]: redo });
    expect([refuses("t"), ofParts(bench).length > 0]).toEqual([true, parts === "allowed"]);
    bench.commit(id(1));
    expect([refuses("t"), bench.rows("SELECT count(*) FROM t"), bench.alarms]).toEqual([false, [[2n]], []]);
  },
);

const ORDERS = `CREATE TABLE users (id INTEGER PRIMARY KEY, email UNIQUE, seen); CREATE TABLE orders (user REFERENCES users);
  INSERT INTO users VALUES (1, 'a', 0), (2, 'b', 0);`;
const ORDER = "INSERT INTO orders VALUES (1)";

test.each([
  [ORDER, "UPDATE users SET seen = 1", false, ""],
  [ORDER, "DELETE FROM users WHERE id = 2; INSERT INTO users (email) VALUES ('c')", false, ""],
  [ORDER, "DELETE FROM users WHERE id = 1", true, ""],
  [ORDER, "UPDATE users SET id = 9 WHERE id = 1", true, ""],
  [ORDER, "UPDATE OR REPLACE users SET email = 'a' WHERE id = 2", true, ""],
  [ORDER, "REPLACE INTO users VALUES (3, 'A', 0)", true, "CREATE UNIQUE INDEX i ON users (lower(email))"],
  ["UPDATE users SET seen = 1", ORDER, false, ""],
  ["DELETE FROM users WHERE id = 1", ORDER, true, ""],
])("while a part with %s is prepared, %s is refused: %s", (part, write, isRefused, index) => {
  for (const restarts of [false, true]) {
    const { bench, own, request } = application(ORDERS + index);
    request(1, part);
    const redo = redoOf(bench.prepare(id(1), null));
    if (restarts) bench.restart({ [id(1)]: redo });
    const refusals = write.split(";").flatMap((each) => bench.outsideRun(each, []) ?? []);
    expect(refusals).toEqual(isRefused ? [expect.stringContaining("Refused by nemcon")] : []);
    expect([bench.commit(id(1)), own.pragma("foreign_key_check")]).toEqual([[{ kind: "applied", outcome: "ok" }], []]);
  }
});

test("a part passes the guards that an aborted branch has left in the file", () => {
  const { bench, request } = application(SCHEMA);
  bench.prepare(id(1), sql(INSERT));
  bench.resource.apply([{ transaction: id(1), request: { act: "abort" }, mayWait: false, began: 0 }]);
  bench.resource.applied();
  expect([bench.outsideRun(INSERT, []), request(2, INSERT)]).toEqual([expect.stringContaining("Refused"), "ok"]);
});

test("a handler that has got its COMMIT through is refused, and plain writes count again afterwards", () => {
  const { bench, request, vote } = application(SCHEMA);
  expect(request(1, "UPDATE nemcon_part_open SET broken = 1; COMMIT")).toContain("committed alone");
  bench.abort(id(1));
  expect(request(2, INSERT)).toBe("ok");
  bench.outside(PLAIN);
  expect(vote(2)).toBe("CONFLICT");
});

test("tables may be altered beside the triggers, and a restart changes no schema", () => {
  const { bench, request, commit } = application("CREATE TABLE t (a, b); CREATE UNIQUE INDEX i ON t (b)");
  bench.outside(`DROP INDEX i; ALTER TABLE t DROP COLUMN b; ALTER TABLE t RENAME TO u; INSERT INTO u VALUES (1);
    CREATE TABLE w (a, b, PRIMARY KEY (a, b)) WITHOUT ROWID`);
  expect(request(1, "INSERT INTO w SELECT a, 2 FROM u")).toBe("ok");
  commit(1);
  const version = bench.rows("PRAGMA schema_version");
  bench.restart();
  expect([bench.rows("SELECT * FROM w"), bench.rows("PRAGMA schema_version")]).toEqual([[[1n, 2n]], version]);
});

test("unguard and reset leave nothing of parts, and no query reads the secret", () => {
  const [unguarded, reset] = [application(SCHEMA), application(SCHEMA)];
  expect(() => reset.bench.resource.query(sql("SELECT * FROM nemcon_part_sql")[0]!)).toThrow("nemcon");
  removeGuards(unguarded.bench.file, 0);
  dropOwnSchema(reset.own);
  for (const { bench } of [unguarded, reset])
    expect([ofParts(bench), bench.outsideRun(INSERT, [])]).toEqual([[], null]);
});

test("a file without the setting takes no part", () => {
  const { bench, open } = application(SCHEMA);
  bench.settings = {};
  bench.restart();
  expect([open(1), ofParts(bench)]).toEqual([expect.stringContaining("takes no parts"), []]);
});

test("a hidden rowid that a request may have read does not move", () => {
  const { bench, open } = application("CREATE TABLE t (k TEXT PRIMARY KEY)");
  bench.work(id(1), 1, sql("INSERT INTO t VALUES ('a')"));
  open(1);
  bench.outside("INSERT INTO t VALUES ('b')");
  expect(open(1)).toEqual(CONFLICT);
});

test("a part draws the first id of a table, and one beside a branch that has only read", () => {
  const { bench, request, commit } = application(SCHEMA);
  bench.work(id(1), 1, sql("SELECT * FROM other"));
  for (const transaction of [2, 3]) {
    expect(request(transaction, INSERT)).toBe("ok");
    commit(transaction);
  }
  expect(bench.rows("SELECT id FROM t ORDER BY id").flat()).toEqual([1n, 2n]);
});

test("a write after a request is a conflict, even if it makes the request's rows look wrong", () => {
  const { bench, request, open, handle, close } = application(`${SCHEMA}; INSERT INTO other VALUES (1)`);
  request(1, "DELETE FROM other");
  open(1);
  const rows = handle(1, "SELECT 1");
  bench.outside("DELETE FROM other");
  expect(close(1, rows)).toEqual(CONFLICT);
});

test.each([
  ["off", true, true],
  ["off", false, false],
  ["on", true, false],
] as const)(
  "with foreignKeys %s and a blocked COMMIT %s, a connection may lack foreign keys: %s",
  (foreignKeys, blocksCommit, mayLack) => {
    const { own, open, handle } = application(SCHEMA, { foreignKeys });
    own.pragma("foreign_keys = OFF");
    open(1, false, blocksCommit);
    const outcome = Promise.try(() => handle(1, INSERT)).then(
      () => true,
      () => false,
    );
    return expect(outcome).resolves.toBe(mayLack);
  },
);

test.each(["INSERT INTO t (u) VALUES (1)", "ALTER TABLE t ADD COLUMN v CHECK (u <> 1)"])(
  "%s is a conflict, and no broken constraint, if it commits while the participant reads a part's rows",
  (write) => {
    const { bench, act, open, handle } = application(SCHEMA);
    open(1);
    const rows = handle(1, "INSERT INTO t (id, u) VALUES (7, 1)");
    const closing = {
      kind: "close",
      get rows() {
        bench.outside(write);
        return rows;
      },
    } as const;
    expect(act(1, closing)).toEqual(CONFLICT);
  },
);

test("a part that writes no row is not tried out, so it needs no write lock", () => {
  const { own, open, handle, close } = application(SCHEMA);
  open(1);
  const rows = handle(1, "SELECT * FROM t");
  own.exec("BEGIN IMMEDIATE");
  expect(close(1, rows)).toBe("ok");
});

test("a writer that has claimed its turn comes before a new part, and not between the requests of one", () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const { bench, scripts, request, commit } = application(SCHEMA);
  bench.resource.attach({ ready: (_transaction) => undefined } as ResourceHost);
  request(1, INSERT);
  new WriteClaim(realpathSync(bench.file), "application").extend(100);
  expect(request(1, "SELECT 1")).toBe("ok");
  bench.abort(id(1));
  new WriteClaim(realpathSync(bench.file), "application").extend(100);
  const call = { transaction: id(2), began: 2, mayWait: true, request: { act: "work", item: 1, work: packWork([]) } };
  bench.resolve = (work) => ({ ...work, part: { kind: "open", onOpened: (script) => void scripts.set(2, script) } });
  expect([bench.resource.execute([call as ResourceCall]), scripts.has(2)]).toEqual([[expect.anything()], false]);
  vi.advanceTimersByTime(1_000);
  expect(request(2, INSERT)).toBe("ok");
  commit(2);
});

test("a part that draws no id commits beside a branch that has drawn one", () => {
  const { bench, request, commit } = application(`${SCHEMA}; ${INSERT}`);
  bench.prepare(id(1), sql(INSERT, "DELETE FROM t WHERE id = 2"));
  expect(request(2, PLAIN)).toBe("ok");
  commit(2);
});

test("unless its library blocks a COMMIT, a connection needs foreign keys", () => {
  const { own, scripts, act, handle } = application(SCHEMA, { foreignKeys: "off" });
  own.pragma("foreign_keys = OFF");
  act(1, { kind: "open", onOpened: (script) => void scripts.set(1, script) });
  expect(() => handle(1, INSERT)).toThrow("foreign_keys");
});
