/** Votes are confirmed, and commits applied, inside the journal's transaction. */

import { expect, onTestFinished, test, vi } from "vitest";
import { FileWatch } from "../../../../../participant/resources/sqlite/branches/file-watch.ts";
import { Guards } from "../../../../../participant/resources/sqlite/outside/guards.ts";
import { SqliteTables } from "../../../../../participant/tables/sqlite/tables.ts";
import { type Bench, describeAnswer, id, redoOf, sql, voteOf } from "../bench.ts";
import { add, callOf, keyed, openIn, openShop, prepare, read, send, work } from "./shop.ts";

const messages = (bench: Bench): string[] =>
  bench.resource.tables.topics.read({ topic: "t", lane: 0, lanes: 1 }, 0, 9).messages.map(({ body }) => body);

test("a branch is prepared only once its vote is confirmed, and can't commit before", () => {
  const bench = openShop();
  bench.resource.execute([callOf("prepare", 2, add(1)), callOf("prepare", 1, add(1, "checked"))]);
  work(bench, 3, add(2));
  expect(openIn(bench)).toEqual(["1 voting 1", "2 voting 1", "3 active 1"]);
  expect(() => bench.resource.confirm([id(3)])).toThrow("only a branch that has voted");
  expect(() => bench.resource.confirm([id(4)])).toThrow("only a branch that has voted");
  expect(() => bench.commit(id(1))).toThrow("only a branch that has voted");
});

test.each([add(1), add(1, "checked")])("a prepared row is guarded until its end: $statement", (operation) => {
  const bench = openShop();
  const write = () => bench.outsideRun(operation.statement, []);
  for (const [number, end] of [
    [1, "commit"],
    [2, "abort"],
  ] as const) {
    prepare(bench, number, [operation]);
    expect([openIn(bench), write()]).toEqual([[`${number} prepared 1`], expect.stringMatching(/^Refused by nemcon/)]);
    bench[end](id(number));
    expect([openIn(bench), write(), bench.resource.locks(id(number))]).toEqual([[], null, []]);
  }
});

test("a single update whose row is changed just before its vote says no", () => {
  const bench = openShop();
  bench.beforeVote = () => bench.outside("UPDATE stock SET n = 5 WHERE id = 1");
  const votes = bench.vote([callOf("prepare", 1, add(1)), callOf("prepare", 2, add(2))]);
  expect(votes.map(describeAnswer)).toEqual([expect.stringMatching(/^CONFLICT: Someone outside/), "yes"]);
  expect(openIn(bench)).toEqual(["2 prepared 1"]);
});

test("after an outside write, a single update still locks only its row", () => {
  const bench = openShop();
  prepare(bench, 1, add(1));
  expect(bench.resource.locks(id(1))).toHaveLength(2);
  expect(bench.resource.keyOf(id(1))).toBeNull();
  bench.outside("INSERT INTO checked (n) VALUES (1)");
  const search = (n: number) => voteOf(prepare(bench, 2, sql(`SELECT id FROM stock WHERE n = ${n}`)));
  expect([search(7), search(1)]).toEqual(["read-only", "CONFLICT"]);
  expect(bench.resource.locks(id(1))).toEqual(["exclusive: the row 1 of stock", "row exclusive: the table stock"]);
});

test("a transaction whose vote has lost to another program runs again under the write lock", () => {
  const bench = openShop();
  bench.beforeVote = () => bench.outside("UPDATE stock SET n = n + 5 WHERE id = 1");
  prepare(bench, 1, add(1));
  bench.vote([{ ...callOf("prepare", 2, add(2)), began: 1 }]);
  expect(bench.resource.ways).toMatchObject({ planned: 1, alone: 1 });
});

test("messages follow the order of the votes, and no vote that is taken back holds them up", () => {
  const bench = openShop();
  bench.beforeVote = () => bench.outside("UPDATE stock SET n = 5 WHERE id = 1");
  expect(voteOf(prepare(bench, 1, [...read(1), ...send(1)]))).toBe("CONFLICT");
  const redos = Object.fromEntries(
    [2, 3, 4].map((number) => [id(number), redoOf(prepare(bench, number, send(number)))]),
  );
  bench.commit(id(2));
  expect(messages(bench)).toEqual(["2"]);
  bench.restart({ [id(4)]: redos[id(4)]!, [id(3)]: redos[id(3)]! });
  bench.commit(id(4));
  expect(messages(bench)).toEqual(["2"]);
  bench.abort(id(3));
  bench.run(id(5), send(5));
  expect(messages(bench)).toEqual(["2", "4", "5"]);
});

test("changes of nemcon's own tables are reported once, after their write", () => {
  const bench = openShop();
  bench.run(id(1), add(1));
  expect(bench.tableChanges).toEqual([]);
  prepare(bench, 2, send(1));
  prepare(bench, 3, add(1), { heading: keyed("a") });
  bench.isFull = true;
  bench.commit(id(2), id(3));
  bench.run(id(4), add(1));
  const stored = bench.tableChanges.map((changes) =>
    changes.map((change) => (change.table === "messages" ? change.message.body : change.table)).filter(Boolean),
  );
  expect(stored).toEqual([["1", "keys"]]);
});

test("an abort that frees a waiting message is reported", () => {
  const bench = openShop();
  for (const number of [1, 2]) prepare(bench, number, send(number));
  bench.commit(id(2));
  const { length } = bench.tableChanges;
  bench.abort(id(1));
  expect(bench.tableChanges).toHaveLength(length + 1);
});

test("one write answers its commits and aborts in their order, and ends each branch once", () => {
  const bench = openShop();
  for (const number of [1, 2, 3]) prepare(bench, number, [...add(number), ...send(number)]);
  expect(bench.end([id(1), "abort"], [id(2), "commit"], [id(3), "abort"])).toEqual([
    null,
    { kind: "applied", outcome: "ok" },
    null,
  ]);
  expect([bench.rows("SELECT n FROM stock").join(), messages(bench)]).toEqual(["0,1,0", ["2"]]);
  work(bench, 1, add(1));
  bench.abort(id(9));
  expect(openIn(bench)).toEqual(["1 active 1"]);
});

test("a write that the full disk repeats guards the same rows", () => {
  const bench = openShop();
  bench.isFull = true;
  prepare(bench, 1, add(1, "checked"));
  expect(bench.outsideRun("DELETE FROM checked", [])).toMatch(/^Refused by nemcon/);
});

test.each(["stock", "checked"])(
  "a row of %s that another program has changed is not overwritten, without guards",
  (table) => {
    const bench = openShop();
    bench.outsideWrites = "detected";
    bench.restart();
    bench.isFull = true;
    prepare(bench, 1, add(1, table));
    prepare(bench, 2, add(2, table));
    bench.outside(`UPDATE ${table} SET n = 50 WHERE id = 1`);
    expect(bench.commit(id(1), id(2))).toMatchObject([{ outcome: "damaged" }, { outcome: "ok" }]);
    expect([bench.rows(`SELECT n FROM ${table} WHERE id < 3`).join(), openIn(bench)]).toEqual([
      "50,1",
      ["1 prepared 1"],
    ]);
    expect(bench.alarms).toHaveLength(1);
  },
);

test("a single update commits into a table that has got a column since its vote", () => {
  const bench = openShop();
  prepare(bench, 1, add(1));
  bench.outside("ALTER TABLE stock ADD COLUMN note DEFAULT 'new'");
  bench.commit(id(1));
  expect(bench.rows("SELECT n, note FROM stock WHERE id = 1").join()).toBe("1,new");
});

test("a key stays known over a restart", () => {
  const bench = openShop();
  bench.restart({ [id(1)]: redoOf(prepare(bench, 1, add(1, "checked"), { heading: keyed("a") })) });
  expect(bench.resource.keyOf(id(1))).toMatchObject({ key: "a" });
});

test("two redos that lock one row are no state to serve from, and two that search one table are", () => {
  const bench = openShop();
  const redoWith = (statement: string): Uint8Array => {
    const redo = redoOf(prepare(bench, 1, sql(statement)));
    bench.abort(id(1));
    return redo;
  };
  const [first, second] = ["< 2", "> 1"].map((range) => redoWith(`UPDATE checked SET n = 1 WHERE id ${range}`));
  bench.restart({ [id(1)]: first!, [id(2)]: second! });
  expect(openIn(bench)).toEqual(["1 prepared 1", "2 prepared 1"]);
  expect(() => bench.restart({ [id(1)]: first!, [id(2)]: first! })).toThrow("two prepared branches hold one lock");
});

test.each([
  ["has only read a row", [...read(1), ...send(1)], {}, 1n],
  ["has read a row and holds a key", read(1), { heading: keyed("a") }, 1n],
  ["holds only a key", send(1), { heading: keyed("a") }, 0n],
  ["changes a row", [...read(2), ...add(1)], {}, 1n],
])(
  "writers that take turns find what they need of a branch that %s, also after a restart",
  (_, operations, options, held) => {
    const bench = openShop();
    const redo = redoOf(prepare(bench, 1, operations, options));
    const count = () => bench.rows("SELECT count(*) FROM nemcon_held")[0]![0];
    expect(count()).toBe(held);
    bench.restart({ [id(1)]: redo });
    expect(count()).toBe(held);
    bench.outside("CREATE TABLE more (n)");
    bench.commit(id(1));
    expect(count()).toBe(0n);
  },
);

test("a branch commits although a migration has dropped a table that it has read", () => {
  const bench = openShop();
  prepare(bench, 1, [...read(1, "checked"), ...add(1)], { heading: keyed("a") });
  bench.outside("DROP TABLE checked");
  expect(bench.commit(id(1))).toMatchObject([{ outcome: "ok" }]);
});

test("without outside writes, a vote and a commit try nothing out, and leave nemcon's own tables alone", () => {
  const bench = openShop();
  const spies = [vi.spyOn(FileWatch.prototype, "renumber"), vi.spyOn(SqliteTables.prototype, "apply")];
  onTestFinished(() => spies.forEach((spy) => spy.mockRestore()));
  const scripts = vi.spyOn(bench.journal, "exec");
  bench.vote([callOf("prepare", 1, add(1)), callOf("prepare", 2, add(1, "checked"))]);
  bench.commit(id(1), id(2));
  expect(spies.map(({ mock }) => mock.calls.length)).toEqual([0, 0]);
  expect(scripts.mock.calls.flat().filter((script) => script.includes("SAVEPOINT"))).toEqual([]);
  expect(bench.rows("SELECT stock.n, checked.n FROM stock JOIN checked USING (id) WHERE id = 1").join()).toBe("1,1");
});

test("an abort reads no schema, which a migration may be changing", () => {
  const bench = openShop();
  prepare(bench, 1, add(1, "checked"));
  bench.outside("CREATE TABLE more (n)");
  const looks = vi.spyOn(FileWatch.prototype, "refreshSchema");
  onTestFinished(() => looks.mockRestore());
  expect(bench.resource.apply([{ ...callOf("prepare", 1, null), request: { act: "abort" } }])).toEqual([null]);
  expect(looks).not.toHaveBeenCalled();
});

test("a commit that the full disk repeats frees its rows, and its message follows the earlier ones", () => {
  const bench = openShop();
  for (const number of [1, 2]) prepare(bench, number, [...add(number, "checked"), ...send(number)]);
  bench.commit(id(1));
  bench.isFull = true;
  bench.commit(id(2));
  expect([bench.outsideRun("DELETE FROM checked", []), messages(bench)]).toEqual([null, ["1", "2"]]);
});

test("a new statement on tables that have their guards installs none", () => {
  const bench = openShop();
  bench.run(id(9), add(1));
  const installs = vi.spyOn(Guards.prototype, "install");
  onTestFinished(() => installs.mockRestore());
  bench.run(id(1), add(1, "checked"));
  expect(installs).not.toHaveBeenCalled();
});

test("a flush frees the rows of an abort after a change of the schema, and survives a missing table", () => {
  const bench = openShop();
  const abortAndFlush = (number: number, script: string): void => {
    prepare(bench, number, add(1, "checked"));
    bench.outside(script);
    bench.resource.apply([{ ...callOf("prepare", number, null), request: { act: "abort" } }]);
    bench.resource.applied();
    bench.journal.transaction(() => bench.resource.guard.beforeCommit())();
  };
  abortAndFlush(1, "CREATE TABLE more (n)");
  expect(bench.rows("SELECT * FROM nemcon_held")).toEqual([]);
  expect(() => abortAndFlush(2, "DROP TABLE nemcon_held")).not.toThrow();
});
