/** The stand-in for a client of node-postgres: what its loan gets for each way to call it. */

import { Client, Query, type PoolClient } from "pg";
import { expect, test, vi } from "vitest";
import { classesOf } from "../../../node/enlist/packages/pg.ts";
import { within } from "../../../node/enlist/core/context.ts";
import { pgDriver, type PgStatement } from "../../../node/enlist/routes/postgres/driver.ts";
import { pipelined } from "../../../node/enlist/routes/postgres/pipeline.ts";
import { stateOf, turns } from "./globals.ts";
import { refuse } from "./recording.ts";

function standIn(scope?: object) {
  const [statements, releases, connection] = [[] as PgStatement[], [] as boolean[], new Client().on("drain", String)];
  const run = async (statement: PgStatement) => (
    statements.push(statement),
    statement.meaning.kind === "refused" ? refuse() : statement.resultOf("BEGIN")
  );
  const loan = { connection, run, release: (isDestroyed: boolean) => releases.push(isDestroyed) };
  const db = within((scope && { kind: "scope", ...scope }) as never, () => pgDriver.standIn(loan)) as PoolClient &
    Client;
  return { db, statements, releases, query: db.query.bind(db) as (...given: unknown[]) => Promise<unknown> };
}

test("it has the client's helpers, and listeners of its own", () => {
  const { db } = standIn();
  expect([db.escapeLiteral("a'"), db.listenerCount("drain")]).toEqual(["'a'''", 0]);
});

test("a client without a wire of its own, as pg-native's, gets single statements, or a refusal by name", async () => {
  const native = (parse: (text: string) => unknown, pipeline = false) =>
    ({ pipeline, query: async ({ text }: { text: string }) => ({ rows: [[parse(text), null]] }) }) as never;
  expect(await pipelined(native(String), [["a"], ["b"]])).toEqual(["a", null, "b", null]);
  await expect(pipelined(native(Array.of), [["a"]])).rejects.toThrow("pg-native, a parser for the type text");
  await expect(pipelined(native(String, true), [["a"]])).rejects.toThrow("pg-native, the option pipeline");
  expect(() => classesOf(native(String))).toThrow("pg-native is refused on the branch route");
});

test("text, values and callback are found in each place, and the real client gets no callback", async () => {
  const { query, statements } = standIn();
  const [callback, values, config] = [vi.fn<() => void>(), [1], { text: "d" }];
  expect([query("a", callback), query("b", values, callback), query({ text: "c", values: [2], callback })]).toEqual([
    undefined,
    undefined,
    undefined,
  ]);
  values.fill(0);
  const result = await query(config);
  expect(result).toEqual({ command: "BEGIN", rowCount: null, oid: null, rows: [], fields: [] });
  expect(callback.mock.calls).toEqual(Array.from({ length: 3 }, () => [null, result]));
  expect(statements.map((each) => [each.text, each.values])).toEqual([
    ["a", []],
    ["b", [1]],
    ["c", [2]],
    ["d", []],
  ]);
  expect(statements[2]?.config).toEqual({ text: "c", values: [2] });
  expect(statements[3]?.config).toBe(config);
});

test("a query that submits itself is refused, and hears of that", async () => {
  const onError = vi.fn<() => void>();
  standIn().db.query(new Query("TABLE a")).on("error", onError);
  await turns();
  expect(onError).toHaveBeenCalledOnce();
});

test("it is released once, and destroyed by an error or by end", async () => {
  const [plain, broken, ended, onEnded] = [standIn(), standIn(), standIn(), vi.fn<() => void>()];
  plain.db.release();
  await plain.db.end();
  broken.db.release(new Error());
  ended.db.end(onEnded);
  expect([plain.releases, broken.releases, ended.releases, onEnded.mock.calls]).toEqual([
    [false],
    [true],
    [true],
    [[]],
  ]);
});

test("Prisma's statements are refused in an open request unless they have passed the extension", async () => {
  const open = { isClosed: false, prismaOperations: 0 };
  const shaped = (source: string, text = "SELECT 1") => ({
    text,
    values: [],
    rowMode: "array",
    types: { getTypeParser: { toString: () => source } },
  });
  const isRefused = async (config: object, scope = open) =>
    (await stateOf(standIn(scope).query(config))) === "Error: no";
  const usual = 'format === "text" && parsers[oid]';
  // A bundler may have rewritten the adapter.
  for (const source of [usual, "t==='text'&&p", '"text"==format&&p', "`text` === t && p"])
    expect(await isRefused(shaped(source)), source).toBe(true);
  expect(await isRefused({ name: "a", ...shaped(usual, "DELETE a") })).toBe(true);
  for (const config of [
    shaped(usual, "BEGIN"),
    shaped("own"),
    { own: 1, ...shaped(usual) },
    { ...shaped(usual), own: 1 },
  ])
    expect(await isRefused(config)).toBe(false);
  for (const other of [{ isClosed: true }, { prismaOperations: 1 }])
    expect(await isRefused(shaped(usual), { ...open, ...other })).toBe(false);
});
