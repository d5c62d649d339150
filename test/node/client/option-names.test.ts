/** An option that the library does not have is refused by name. */

import { expect, onTestFinished, test } from "vitest";
import { connect, type Transaction } from "../../../node/client/index.ts";
import { optionNames } from "../../../node/client/option-names.ts";
import { simulatedCluster } from "../../../lab/testing/index.ts";

test.for([
  ["timeout", "Did you mean timeoutMs?"],
  ["idempotencyKey", "Did you mean key?"],
  ["constructor", "It has key, timeoutMs."],
] as const)("the refusal of %s names the option that may be meant", ([name, advice]) => {
  const check = optionNames<object>("pay", { key: true, timeoutMs: true });
  expect(() => check({ key: 1, [name]: 1 })).toThrow(`pay has no option ${name}. ${advice}`);
});

test("each call refuses another option before it does anything, and takes its own", async () => {
  const cluster = await simulatedCluster({ participants: { a: "CREATE TABLE t (id INTEGER PRIMARY KEY)" } });
  onTestFinished(() => cluster.close());
  const { client } = cluster;
  const sql = "INSERT INTO t VALUES (NULL)";
  const submit = (operation: object, branch = {}, more = {}) =>
    client.submit({ branches: [{ participant: "a", operations: [operation as never], ...branch }], ...more });
  const within = (work: (branch: ReturnType<Transaction["on"]>) => Promise<unknown>) =>
    client.transact((tx) => work(tx.on("a")));
  const stop = new AbortController();
  const calls: Record<string, (more: object) => Promise<unknown>> = {
    "A client": async (more) => connect("127.0.0.1:9", { inFlight: 1, ...more }).close(),
    submit: (more) => submit({ sql }, {}, { key: "k", ...more }),
    "A branch": (more) => submit({ sql }, more),
    "A statement": (more) => submit({ sql, ...more }),
    expect: (more) => submit({ sql, expect: { rows: 1, ...more } }),
    "A message": (more) => submit({ message: { topic: "m", body: 1, ...more } }),
    "A call": (more) => submit({ call: "none", ...more }),
    transact: (more) => client.transact(async () => undefined, more),
    sql: (more) => within((branch) => branch.sql(sql, [], { expect: { rows: 1 }, ...more })),
    send: (more) => within((branch) => branch.send("m", 2, { key: "k", ...more })),
    run: (more) => within((branch) => branch.run({ sql }, more)),
    invite: (more) => within((branch) => branch.invite(String, more)),
    begin: async (more) => (await client.begin(more)).abort(),
    query: (more) => client.query("a", "SELECT id FROM t", [], more),
    lock: (more) => client.lock("l", { at: "a", ...more }, async () => undefined),
    consume: (more) =>
      client.consume("m", { at: "a", as: "c", signal: stop.signal, ...more }, async () => stop.abort()),
  };
  const count = async () => (await cluster.until(client.query("a", "SELECT count(*) FROM t"))).rows;
  for (const [owner, call] of Object.entries(calls))
    await expect(cluster.until(call({ stray: 1 }))).rejects.toThrow(`${owner} has no option stray`);
  await expect(cluster.until(submit({ sql, expect: 1 }))).rejects.toThrow("Write expect: { rows: 1 }.");
  expect(await count()).toEqual([[0]]);
  for (const call of Object.values(calls)) await cluster.until(call({}));
  expect(await count()).toEqual([[6]]);
});

test("a key in the second argument of submit counts", async () => {
  const cluster = await simulatedCluster({ participants: { a: "CREATE TABLE t (id INTEGER PRIMARY KEY)" } });
  onTestFinished(() => cluster.close());
  const unchecked = cluster.client as { submit(...given: unknown[]): Promise<unknown> };
  const branches = [{ participant: "a", operations: [{ sql: "INSERT INTO t VALUES (NULL)" }] }];
  for (const request of [{ branches }, { branches, key: undefined }])
    await cluster.until(unchecked.submit(request, { key: "k" }));
  expect((await cluster.until(cluster.client.query("a", "SELECT count(*) FROM t"))).rows).toEqual([[1]]);
});
