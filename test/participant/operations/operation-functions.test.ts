/** Operations that an owner writes as functions: they are part of the branch like the statements of others. */

import { randomUUID } from "node:crypto";
import { afterEach, expect, expectTypeOf, test } from "vitest";
import { DefinedOperations } from "../../../participant/operations/defined-operations.ts";
import { defineOperation, type OperationFunction } from "../../../participant/index.ts";
import { limits, Result, type BranchOperation, type SqlValue } from "../../../runtime/base/values/index.ts";
import { Bench, describeAnswer, id, redoOf, resultsOf, sql, voteOf } from "../resources/sqlite/bench.ts";

let bench: Bench | null = null;
afterEach(() => {
  bench?.close();
  bench = null;
});

const schema = `
  CREATE TABLE stock(item TEXT PRIMARY KEY, count INTEGER NOT NULL CHECK (count >= 0));
  CREATE TABLE taken(id TEXT PRIMARY KEY, item, count);
  INSERT INTO stock VALUES ('pen', 5), ('ink', 2)`;

function open(functions: Readonly<Record<string, OperationFunction>>): Bench {
  bench = new Bench(schema);
  bench.define(functions);
  return bench;
}

const call = (name: string, given: Readonly<Record<string, SqlValue>> = {}): BranchOperation[] => [
  { kind: "call", name, arguments: given },
];

const take = defineOperation({
  arguments: { item: "text", count: "integer" },
  run: (branch, { item, count }) => {
    const left = Number(branch.sql("SELECT count FROM stock WHERE item = ?", [item]).rows[0]?.[0]);
    if (left < count) throw new Error(`there are only ${left} of ${item}`);
    branch.sql("UPDATE stock SET count = count - :count WHERE item = :item", { item, count }, { expect: { rows: 1 } });
    const taken = randomUUID();
    branch.sql("INSERT INTO taken VALUES (?, ?, ?)", [taken, item, count]);
    return { taken, left: left - Number(count) };
  },
});

test("a function changes what its statements change, and the caller gets what it returns", () => {
  const at = open({ take });
  const [result] = at.run(id(1), call("take", { item: "pen", count: 2n }));
  expect(result).toEqual({ rowsAffected: 1, columns: ["taken", "left"], rows: [[expect.any(String), 3n]] });
  expect(at.rows("SELECT * FROM stock, taken USING (item)")).toEqual([["pen", 3n, result?.rows[0]?.[0], 2n]]);
});

test("a function is not run again after a crash: what it chose before the vote is committed", () => {
  let runs = 0;
  const counted = { ...take, run: (...given: Parameters<typeof take.run>) => ((runs += 1), take.run(...given)) };
  const at = open({ take: counted });
  const answer = at.prepare(id(1), call("take", { item: "pen", count: 2n }));
  const chosen = resultsOf(answer)[0]?.rows[0]?.[0];
  at.restart({ [id(1)]: redoOf(answer) });
  at.commit(id(1));
  expect(at.rows("SELECT id FROM taken")).toEqual([[chosen]]);
  expect(runs).toBe(1);
});

test("a request that is sent again with its idempotency key does not run the function again", () => {
  let runs = 0;
  const count: OperationFunction = {
    run: (branch) => {
      runs += 1;
      branch.sql("UPDATE stock SET count = count + 1");
    },
  };
  const at = open({ count });
  const key = { caller: "", key: "once", payload: Buffer.from("charge") };
  const ask = (transaction: string) => at.prepareAll([{ transaction, operations: call("count"), key }]).map(voteOf);
  expect(ask(id(1))).toEqual(["yes"]);
  at.commit(id(1));
  expect(ask(id(2))).toEqual(["KEY_USED"]);
  expect(runs).toBe(1);
});

test("calls of one transaction see what those before them did", () => {
  const at = open({ take });
  expect(voteOf(at.work(id(1), 1, call("take", { item: "pen", count: 4n })))).toBe("ok");
  const refused = at.work(id(1), 2, call("take", { item: "pen", count: 4n }));
  expect(refused).toMatchObject({ ok: false, reason: "OPERATION_REFUSED", usable: true });
  expect(resultsOf(at.work(id(1), 3, call("take", { item: "pen", count: 1n })))[0]?.rows[0]?.[1]).toBe(0n);
  at.prepare(id(1), null);
  at.commit(id(1));
  expect(at.rows("SELECT count FROM stock WHERE item = 'pen'")).toEqual([[0n]]);
});

test("an error that a function throws is a no with its words, and with no effect", () => {
  const at = open({ take });
  const operations = [...call("take", { item: "pen", count: 1n }), ...call("take", { item: "ink", count: 3n })];
  expect(describeAnswer(at.prepare(id(1), operations))).toBe("OPERATION_REFUSED: shop.take: there are only 2 of ink");
  expect(at.rows("SELECT count FROM stock ORDER BY item")).toEqual([[2n], [5n]]);
});

test.each<[what: string, thrown: unknown, detail: string]>([
  ["an object whose text throws", { toString: inner }, "it threw a value that can't be converted to text"],
  ["an object without text", Object.create(null), "it threw a value that can't be converted to text"],
  ["an error whose message throws", Object.defineProperty(new TypeError(), "message", { get: inner }), ""],
  [
    "an error whose message is no text",
    Object.assign(new Error(), { message: Symbol("sold out") }),
    "Symbol(sold out)",
  ],
  ["an object that throws when it is looked at", new Proxy({}, { getPrototypeOf: inner, get: inner }), ""],
  ["nothing", undefined, "undefined"],
])("a function may throw %s", (_what, thrown, detail) => {
  const at = open({
    early: {
      run: () => {
        throw thrown;
      },
    },
    late: {
      run: (branch) => {
        try {
          branch.sql("INSERT INTO stock VALUES ('pen', 1)");
        } catch {
          throw thrown;
        }
      },
    },
  });
  expect(describeAnswer(at.prepare(id(1), call("early")))).toContain(`OPERATION_REFUSED: shop.early: ${detail}`);
  expect(describeAnswer(at.prepare(id(1), call("late")))).toContain(`CONSTRAINT: shop.late: ${detail}`);
});

test("a function may change the error of a statement that failed", () => {
  const run: OperationFunction["run"] = (branch) => {
    try {
      branch.sql("INSERT INTO stock VALUES ('pen', 1)");
    } catch (error) {
      throw Object.assign(error as Error, { code: "SOLD_OUT", message: "sold out" });
    }
  };
  expect(describeAnswer(open({ run: { run } }).prepare(id(1), call("run")))).toMatch(/^CONSTRAINT: shop\.run: /);
});

function inner(): never {
  throw new Error("inner");
}

test("an error after a read of what another branch is changing is a conflict", () => {
  const at = open({ take });
  at.prepare(id(1), sql("UPDATE stock SET count = 9 WHERE item = 'ink'"));
  expect(voteOf(at.prepare(id(2), call("take", { item: "ink", count: 3n })))).toBe("CONFLICT");
  at.commit(id(1));
  expect(voteOf(at.prepare(id(2), call("take", { item: "ink", count: 3n })))).toBe("yes");
});

test("an error after a change of what another branch is changing is a conflict, too", () => {
  const statement = "INSERT INTO stock VALUES (?, 1) ON CONFLICT(item) DO UPDATE SET count = count + 1 RETURNING count";
  const add: OperationFunction = {
    arguments: { item: "text" },
    run: (branch, { item }) => {
      if (Number(branch.sql(statement, [item ?? null]).rows[0]?.[0]) > 2) throw new Error("there is too much");
    },
  };
  const at = open({ add });
  at.prepare(id(1), sql("UPDATE stock SET count = 0"));
  expect(voteOf(at.prepare(id(2), call("add", { item: "ink" })))).toBe("CONFLICT");
  at.commit(id(1));
  expect(voteOf(at.prepare(id(2), call("add", { item: "ink" })))).toBe("yes");
  // Nobody is in the way of another row.
  at.run(id(3), sql("UPDATE stock SET count = 5 WHERE item = 'pen'"));
  expect(voteOf(at.prepare(id(4), call("add", { item: "pen" })))).toBe("OPERATION_REFUSED");
});

test("what a function reads for an update nobody else can read so", () => {
  const read = (forUpdate: boolean): OperationFunction => ({
    run: (branch) => branch.sql("SELECT count FROM stock WHERE item = 'pen'", [], { forUpdate }),
  });
  const at = open({ read: read(false), readForUpdate: read(true) });
  expect(voteOf(at.work(id(1), 1, call("readForUpdate")))).toBe("ok");
  expect(voteOf(at.work(id(2), 1, call("read")))).toBe("CONFLICT");
  at.abort(id(1), id(2));
  expect(voteOf(at.work(id(3), 1, call("read")))).toBe("ok");
  expect(voteOf(at.work(id(4), 1, call("read")))).toBe("ok");
});

test("after a statement that failed none runs, and the operation fails, with the function's words if it has any", () => {
  const insert = "INSERT INTO stock VALUES ('pen', 1)";
  let goesOn = false;
  const at = open({
    silent: {
      run: (branch) => {
        try {
          branch.sql(insert);
        } catch {
          // As if nothing had happened.
        }
      },
    },
    stubborn: {
      run: (branch) => {
        try {
          branch.sql(insert);
        } catch {
          branch.sql("DELETE FROM stock");
          goesOn = true;
        }
      },
    },
    polite: {
      run: (branch) => {
        try {
          branch.sql(insert);
        } catch (cause) {
          throw new Error("there are pens already", { cause });
        }
      },
    },
  });
  const answer = (name: string) => describeAnswer(at.prepare(id(1), call(name)));
  expect(answer("silent")).toBe("CONSTRAINT: shop.silent: UNIQUE constraint failed: stock.item");
  expect(answer("stubborn")).toBe("CONSTRAINT: shop.stubborn: UNIQUE constraint failed: stock.item");
  expect(goesOn).toBe(false);
  expect(answer("polite")).toBe("CONSTRAINT: shop.polite: there are pens already");
  // Another branch may take away what stands in the way.
  at.prepare(id(2), sql("DELETE FROM stock WHERE item = 'pen'"));
  expect(answer("polite")).toMatch(/^CONFLICT/);
});

test("a function that returns a promise is refused, and what it does later has no effect", async () => {
  let late: unknown = null;
  const at = open({
    later: {
      // What a compiler would refuse.
      run: ((branch: Parameters<OperationFunction["run"]>[0]) =>
        Promise.resolve()
          .then(() => branch.sql("DELETE FROM stock"))
          .catch((error: unknown) => {
            late = error;
            throw error;
          })) as unknown as OperationFunction["run"],
    },
  });
  expect(describeAnswer(at.prepare(id(1), call("later")))).toMatch(
    /^OPERATION_REFUSED: shop\.later: .*returned a promise/,
  );
  await new Promise((resolve) => setImmediate(resolve));
  expect(late).toMatchObject({ message: expect.stringMatching(/shop\.later is over/) });
  expect(at.rows("SELECT count(*) FROM stock")).toEqual([[2n]]);
});

test.each<[what: string, run: OperationFunction["run"], result: object]>([
  ["a statement's result, to the bit", (branch) => branch.sql("SELECT 1.0 AS a, 1 AS a"), { rows: [[1, 1n]] }],
  ["nothing", (branch) => void branch.sql("SELECT 'secret'"), { rowsAffected: 0, columns: [], rows: [] }],
  ["a row", () => ({ a: 1, b: 0.5, c: null }), { columns: ["a", "b", "c"], rows: [[1n, 0.5, null]] }],
  [
    "rows",
    () => [{ a: "x" }, { b: true }],
    {
      rowsAffected: 2,
      columns: ["a", "b"],
      rows: [
        ["x", null],
        [null, 1n],
      ],
    },
  ],
  ["no rows", () => [], { rowsAffected: 0, columns: [], rows: [] }],
  ["a result of its own", () => new Result(1, ["a"], [[1]]), { rowsAffected: 1, columns: ["a"], rows: [[1n]] }],
])("a function may return %s", (_what, run, result) => {
  expect(resultsOf(open({ run: { run } }).prepare(id(1), call("run")))).toEqual([expect.objectContaining(result)]);
});

test.each<[what: string, run: () => unknown, answer: RegExp]>([
  ["a number", () => 1, /^OPERATION_REFUSED: .*has to return the result of a statement, an object/],
  ["an empty object", () => ({}), /^OPERATION_REFUSED: shop\.run: .*a row without columns/],
  ["a map", () => new Map([["a", 1]]), /^OPERATION_REFUSED: .*a row without columns/],
  ["an empty object among rows", () => [{ a: 1 }, {}], /^OPERATION_REFUSED: .*a row without columns/],
  ["a list with holes", () => Array(2), /^OPERATION_REFUSED: .*has to return the result of a statement, an object/],
  ["a row with a value that SQL does not have", () => ({ at: new Date() }), /^OPERATION_REFUSED: .*not an SQL value/],
  ["too many rows", () => Array.from({ length: limits.rowsPerResult + 1 }, () => ({ a: 1 })), /^LIMIT_EXCEEDED/],
  ["too many bytes", () => ({ a: "x".repeat(limits.resultBytesPerBranch) }), /^LIMIT_EXCEEDED/],
])("a function may not return %s", (_what, run, answer) => {
  const at = open({ run: { run: run as OperationFunction["run"] } });
  expect(describeAnswer(at.prepare(id(1), call("run")))).toMatch(answer);
});

test("what a function returns of a statement counts once: it may be as large as for a caller's own statement", () => {
  const statement = `SELECT zeroblob(${limits.resultBytesPerBranch - 100}) AS a`;
  const at = open({ run: { run: (branch) => branch.sql(statement) } });
  expect(voteOf(at.prepare(id(1), sql(statement)))).toBe("read-only");
  expect(voteOf(at.prepare(id(1), call("run")))).toBe("read-only");
});

test("a function that changes a statement's result does not change what the caller gets", () => {
  const run: OperationFunction["run"] = (branch) => {
    const result = branch.sql("SELECT 1 AS a");
    (result.columns as string[]).push("b");
    (branch.sql("DELETE FROM taken").rows as unknown[]).push([]);
    return result;
  };
  const results = resultsOf(open({ run: { run } }).prepare(id(1), call("run")));
  expect(results).toEqual([{ rowsAffected: 1, columns: ["a"], rows: [[1n]] }]);
});

test("a function runs as many statements as a branch may have", () => {
  const at = open({
    run: {
      arguments: { times: "integer" },
      run: (branch, { times }) => {
        for (let run = 0; run < Number(times); run += 1) branch.sql("SELECT 1");
      },
    },
  });
  expect(voteOf(at.prepare(id(1), call("run", { times: 1_000n })))).toBe("read-only");
  expect(voteOf(at.prepare(id(1), call("run", { times: 1_001n })))).toBe("LIMIT_EXCEEDED");
});

test("arguments have the types that the operation names", () => {
  const seen: unknown[] = [];
  const typed = defineOperation({
    arguments: { whole: "integer", any: "number", words: "text", bytes: "blob" },
    run: (branch, given) => {
      expectTypeOf(given).toEqualTypeOf<{
        readonly whole: number | bigint;
        readonly any: number;
        readonly words: string;
        readonly bytes: Uint8Array;
      }>();
      expectTypeOf(branch.sql).returns.toEqualTypeOf<Result>();
      seen.push(given.whole, given.any, given.words, given.bytes);
    },
  });
  defineOperation({
    run: (_, given) => {
      expectTypeOf(given).toEqualTypeOf<Readonly<Record<string, never>>>();
    },
  });
  // @ts-expect-error: the transaction does not wait for a promise
  defineOperation({ run: async () => {} });
  // @ts-expect-error: there is no such type
  defineOperation({ arguments: { day: "date" }, run: () => {} });

  const at = open({ typed });
  at.prepare(id(1), call("typed", { whole: 7n, any: 7n, words: "x", bytes: new Uint8Array([1]) }));
  at.prepare(id(1), call("typed", { whole: 2n ** 60n, any: 0.5, words: "", bytes: new Uint8Array(0) }));
  expect(seen).toEqual([7, 7, "x", new Uint8Array([1]), 2n ** 60n, 0.5, "", new Uint8Array(0)]);
  expect(describeAnswer(at.prepare(id(1), call("typed", { whole: 0.5 })))).toBe(
    "STATEMENT_REFUSED: shop.typed: whole: expected integer, got a floating-point number.",
  );
});

test("the owner is told of mistakes with their place, and not of refusals", () => {
  const told: string[] = [];
  const throwing = (error: Error): OperationFunction => ({
    run: () => {
      throw error;
    },
  });
  const defined = new DefinedOperations({
    participant: "shop",
    file: "",
    functions: { mistaken: throwing(new TypeError("no such property")), refusing: throwing(new Error("sold out")) },
    onMistake: ({ stack }, name) => told.push(`${name}: ${stack}`),
    sql: "allowed",
  });
  for (const name of ["mistaken", "refusing"]) {
    const work = defined.resolve({ caller: "", heading: { kind: "none" }, operations: call(name) });
    const [operation] = "reason" in work ? [] : work.operations;
    if (operation?.kind !== "function") throw new Error("no function");
    expect(() => operation.run(() => ({ rowsAffected: 0, columns: [], rows: [] }))).toThrow(/no such|sold out/);
  }
  expect(told).toEqual([expect.stringMatching(/^shop\.mistaken: TypeError: no such property\n +at .*test\.ts/)]);
});

test.each<[what: string, functions: unknown, message: RegExp]>([
  ["an async function", { late: { run: async () => {} } }, /late\.run: expected a function that is not async/],
  ["no function", { none: {} }, /none\.run: expected a function/],
  ["an unknown type", { day: { arguments: { at: "date" }, run: () => {} } }, /day\.arguments\.at: expected integer, /],
])("%s is refused when the participant starts", (_what, functions, message) => {
  const given = functions as Readonly<Record<string, OperationFunction>>;
  expect(() => new DefinedOperations({ participant: "shop", file: "", functions: given, sql: "allowed" })).toThrow(
    message,
  );
});
