/**
 * Generated handlers run many at once on one pool: without a ticket, and with one that commits or aborts. A commit
 * has the rows of the plain request, or it aborts with the cause. No row is written in another request's transaction.
 */

import { setImmediate as nextTurn } from "node:timers/promises";
import * as fc from "fast-check";
import type { PoolClient } from "pg";
import { expect, onTestFinished, test } from "vitest";
import { byTier, firstSeed } from "../../../support/counts.ts";
import { isMissing, startServer } from "../../../support/database-servers.ts";
import { until } from "../../../support/databases/cluster.ts";
import { enlistedShop, type Enlisted } from "../../../support/enlist/shop.ts";

const LEAVES = ["insert", "insert", "duplicate", "count", "tenant", "unawaited", "read", "throw", "yield"] as const;
/** `on the pool` leaves the transaction around it, as code does that forgets to pass it on. */
const NESTED = ["transaction", "transaction", "caught", "caught", "parallel", "parallel", "on the pool"] as const;
type Act = (typeof LEAVES)[number] | { readonly kind: (typeof NESTED)[number]; readonly acts: readonly Act[] };

const actsOf = (depth: number): fc.Arbitrary<Act[]> => {
  const leaf = fc.constantFrom(...LEAVES);
  const nested = depth === 0 ? [] : [fc.record({ kind: fc.constantFrom(...NESTED), acts: actsOf(depth - 1) })];
  return fc.array(fc.oneof(leaf, ...nested, ...nested), { minLength: 1, maxLength: 3 });
};

const SCHEMA = `CREATE TABLE made (request text, path text, n int, tenant text DEFAULT coalesce(current_setting('app.tenant', true), ''),
  number bigint DEFAULT txid_current(), PRIMARY KEY (request, path))`;

/** Each act writes rows of its own, so the result does not depend on the order of parallel ones. */
function handlerOf({ pool, local }: Enlisted, request: string, acts: readonly Act[]) {
  const facts = { unawaited: [] as Promise<unknown>[], leavesTransaction: false };
  const all = async (each: readonly Act[], path: string, db: PoolClient | null) => {
    for (const [index, act] of each.entries()) await run(act, `${path}${index}`, db);
  };
  const run = async (act: Act, path: string, db: PoolClient | null): Promise<unknown> => {
    const insert = (more = "") => (db ?? pool).query("INSERT INTO made VALUES ($1, $2)", [request, path + more]);
    const count =
      "UPDATE made SET n = (SELECT count(*) FROM made WHERE (request, path) = ($1, $2)) WHERE (request, path) = ($1, $2)";
    if (typeof act === "string")
      return {
        insert,
        duplicate: () => insert().then(() => insert()),
        count: () => insert().then(() => (db ?? pool).query(count, [request, path])),
        tenant: () => (db ?? pool).query("SELECT set_config('app.tenant', $1, true)", [path]),
        unawaited: () =>
          db
            ? insert()
            : void facts.unawaited.push(
                insert()
                  .then(() => insert("+"))
                  .catch(String),
              ),
        read: () => ((facts.leavesTransaction ||= db !== null && isAfterCatch), pool.query("TABLE account")),
        throw: () => Promise.reject(new Error("no")),
        yield: nextTurn,
      }[act]();
    if (act.kind === "caught") return all(act.acts, path, db).catch(() => (isAfterCatch ||= db !== null));
    if (act.kind === "on the pool") return ((facts.leavesTransaction ||= db !== null), all(act.acts, path, null));
    if (act.kind === "parallel")
      return db
        ? all(act.acts, path, db)
        : Promise.allSettled(act.acts.map((each, index) => run(each, `${path}${index}`, null)));
    if (db === null) return local((own) => all(act.acts, path, own));
    await db.query(`SAVEPOINT s${path}`);
    return all(act.acts, path, db).then(
      () => db.query(`RELEASE s${path}`),
      () => db.query(`ROLLBACK TO s${path}`),
    );
  };
  /** No read can pass a transaction that an error has aborted. */
  let isAfterCatch = false;
  return { facts, handle: () => all(acts, "", null).then(() => "ok", String) };
}

const HANDLERS = byTier({ quick: 60, ci: 60, soak: 1_500 });
const AT_ONCE = 6;

test.skipIf(isMissing("postgres"))("a joined handler writes what a plain one writes", async () => {
  const server = await startServer("postgres");
  onTestFinished(() => server.close());
  const { enlisted, sql, cluster } = await enlistedShop(server, [SCHEMA]);
  const on = enlisted({ waitMs: 400 }, { max: 70, idleTimeoutMillis: 0 });
  for (const db of await Promise.all(Array.from({ length: 70 }, () => on.pool.connect()))) db.release();
  let committed = 0;

  const check = async (acts: readonly Act[], index: number) => {
    const about = `SEED=${firstSeed}, handler ${index}: ${JSON.stringify(acts)}`;
    const plain = handlerOf(on, `plain ${index}`, acts);
    // The three resume from one promise, where contexts get mixed most easily.
    const [gate, numbers] = [Promise.withResolvers<void>(), new Map<string, unknown>()];
    const joined = (end: "commit" | "abort") =>
      on
        .joined(end, async () => {
          if (numbers.set(end, await on.value("SELECT txid_current()")).size === 2) gate.resolve();
          return gate.promise.then(handlerOf(on, `${end} ${index}`, acts).handle);
        })
        .finally(gate.resolve);
    const [answer, [kind, said]] = await Promise.all([
      gate.promise.then(plain.handle),
      joined("commit"),
      joined("abort"),
    ]);
    await Promise.all(plain.facts.unawaited);
    if (kind === "committed") committed += 1;
    return { about, index, answer, kind, said, plain, number: String(numbers.get("commit")) };
  };
  const left = (
    await fc.sample<Act[]>(actsOf(3), { seed: firstSeed, numRuns: HANDLERS, plugins: [fc.unbiased()] })
  ).entries();
  const results: Awaited<ReturnType<typeof check>>[] = [];
  await Promise.all(
    Array.from({ length: AT_ONCE }, async () => {
      for (const [index, acts] of left) results.push(await check(acts, index));
    }),
  );
  await cluster.settled();
  await until("nothing is prepared", async () => (await server.prepared()).length === 0);

  const rows = await sql("SELECT request, number, concat_ws(' ', path, n, tenant) FROM made ORDER BY path");
  const rowsWhere = (column: number, value: string) => rows.filter((row) => row[column] === value).map((row) => row[2]);
  for (const { about, index, answer, kind, said, plain, number } of results) {
    const mayAbort = kind === "aborted" && plain.facts.leavesTransaction;
    const wanted = mayAbort ? [] : rowsWhere(0, `plain ${index}`);
    expect([kind, said], about).toEqual(
      mayAbort ? [kind, expect.stringContaining("waits for an open local")] : ["committed", answer],
    );
    expect([rowsWhere(0, `commit ${index}`), rowsWhere(1, number), rowsWhere(0, `abort ${index}`)], about).toEqual([
      wanted,
      wanted,
      [],
    ]);
  }
  expect(committed).toBeGreaterThan(HANDLERS / 2);
  expect(rows.length).toBeGreaterThan(HANDLERS);
});
