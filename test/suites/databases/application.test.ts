/** An application as a resource; and what is the same for every external database, where an application shows it best. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { nemcon } from "../../cli/nemcon.ts";
import { MOST_REQUEST_BYTES, type Transport } from "../../support/databases/application-transports.ts";
import { ExternalCluster, until } from "../../support/databases/cluster.ts";

const reserve = { call: "reserve", arguments: { seat: "12a", price: 2n ** 60n } };
const sent = { call: "reserve", arguments: { seat: "12a", price: { integer: String(2n ** 60n) } } };
const branch = { participant: "app", operations: [reserve] };
const withMessage = (body: number) => ({
  participant: "app",
  operations: [reserve, { message: { topic: "seats", key: "12a", body } }],
});

async function start(transport?: Transport) {
  const cluster = await ExternalCluster.start();
  return { cluster, client: cluster.client, application: await cluster.application("app", transport) };
}

const atBoth = ["app", "other"].map((participant) => ({ participant, operations: [{ call: "reserve" }] }));

describe.each(["http", "grpc"] as const)("over %s", (transport) => {
  test("the application's vote decides, and its results and reasons reach the caller", async () => {
    const { client, application } = await start(transport);
    const submit = (answer: { vote: string } & Record<string, unknown>) => {
      application.vote = () => answer;
      return client.submit({ branches: [branch] });
    };
    expect(await submit({ vote: "yes", results: [{ ticket: 7 }] })).toMatchObject({
      kind: "committed",
      results: { app: [{ columns: ["ticket"], rows: [[7]] }] },
    });
    expect(await submit({ vote: "read-only" })).toMatchObject({ kind: "committed" });
    expect([...application.ended.values()]).toMatchObject([{ did: "commit", operations: [sent] }]);
    expect(await submit({ vote: "no", detail: "12a is taken" })).toMatchObject({
      reason: "VOTED_NO",
      detail: "12a is taken",
    });
    expect(await submit({ vote: "maybe" })).toMatchObject({
      reason: "RESOURCE_FAILED",
      detail: expect.stringContaining("app gave no valid vote"),
    });
    expect(
      await client.submit({ branches: [{ participant: "app", operations: [{ sql: "SELECT 1" }] }] }),
    ).toMatchObject({
      reason: "STATEMENT_REFUSED",
    });
  });

  test("every request is repeated until it is answered; calls of an interactive transaction come with the prepare", async () => {
    const { client, application } = await start(transport);
    const paths: string[] = [];
    application.loses = (path) => path !== "branches" && paths.push(path) % 2 === 1;
    const outcome = await client.transact(async (tx) => {
      await tx.on("app").call("reserve", reserve.arguments);
      await tx.on("app").call("reserve", reserve.arguments);
    });
    expect(outcome.kind).toBe("committed");
    expect(paths).toEqual(["prepare", "prepare", "commit", "commit"]);
    expect([...application.ended.values()]).toMatchObject([{ did: "commit", operations: [sent, sent] }]);
  });

  test("a one-phase commit that the participant never heard the end of is told as committed", async () => {
    const { cluster, client, application } = await start(transport);
    application.loses = (path) => path === "commit";
    const outcome = client.submit({ branches: [withMessage(1)] });
    await until("it is committed", () => application.ended.size === 1);
    await cluster.stop("app");
    application.loses = () => false;
    await cluster.serve("app");
    expect(await outcome).toMatchObject({ kind: "committed", transaction: [...application.ended.keys()][0] });
    expect(await cluster.messages("app", "seats")).toEqual([1]);
  });

  test("after a restart a key stays locked, and the commit has the branch's operations", async () => {
    const { cluster, client, application } = await start(transport);
    const { id, decide } = await cluster.inDoubt([branch], "seat");
    await cluster.stop("app");
    await cluster.serve("app");
    expect((await client.submit({ key: "seat", branches: [branch], timeoutMs: 1_500 })).kind).not.toBe("committed");
    await decide("yes");
    await cluster.settled();
    expect([...application.ended.values()]).toMatchObject([{ transaction: id, did: "commit", operations: [sent] }]);
  });

  test("an operator's commit is carried out over restarts, and its message is sent once", async () => {
    const { cluster, application } = await start(transport);
    const { id, decide } = await cluster.inDoubt([withMessage(1)]);
    application.loses = (path) => path === "commit";
    cluster.running.get("app")?.participant.engine.operate(id, "2pc", "force-commit", "by hand", null);
    await until("the application has committed", () => application.ended.has(id));
    for (const _ of [1, 2]) {
      await cluster.stop("app");
      application.loses = () => false;
      await cluster.serve("app");
      await until("the message is there", async () => (await cluster.messages("app", "seats")).length > 0);
    }
    await decide("yes");
    await cluster.settled();
    expect(await cluster.messages("app", "seats")).toEqual([1]);
  });

  test("a message waits for an undecided one with its key, also over a restart, and others do not", async () => {
    const cluster = await ExternalCluster.start();
    await cluster.application("a", transport);
    const sending = (key: string, body: number) => ({
      participant: "a",
      operations: [{ message: { topic: "t", key, body } }],
    });
    const { decide } = await cluster.inDoubt([sending("k", 1)]);
    await cluster.client.submit({ branches: [sending("k", 2)] });
    await cluster.stop("a");
    await cluster.serve("a");
    for (const branch of [sending("k", 3), sending("other", 4)]) await cluster.client.submit({ branches: [branch] });
    expect(await cluster.messages("a", "t")).toEqual([4]);
    await decide("yes");
    await cluster.settled();
    expect(await cluster.messages("a", "t")).toEqual([4, 1, 2, 3]);
  });

  test("messages are in the order of the database's commits, also if the first answer comes last", async () => {
    const { cluster, client, application } = await start(transport);
    let repeats = 0;
    application.loses = (path, request) => {
      const isFirst = path === "commit" && request?.transaction === [...application.ended.keys()][0];
      if (isFirst && application.ended.size === 2) repeats += 1;
      return isFirst && repeats < 2;
    };
    const first = client.submit({ branches: [withMessage(1)] });
    await until("the first is committed", () => application.ended.size === 1);
    await Promise.all([first, client.submit({ branches: [withMessage(2)] })]);
    expect(await cluster.messages("app", "seats")).toEqual([1, 2]);
  });

  test("an application that has aborted a branch by itself says so, and the transaction is heuristic", async () => {
    const { cluster, client, application } = await start(transport);
    const { id, decide } = await cluster.inDoubt([branch]);
    application.ended.set(id, { transaction: id, branch: "", operations: [], did: "abort" });
    application.prepared.clear();
    await decide("yes");
    await until("the coordinator knows", async () => (await client.transaction(id)).state === "heuristic");
    expect(cluster.said).toContain("the database no longer has it");
  });

  test("applications are in no convoy: they are told of each transaction by its own id", async () => {
    const { cluster, client, application } = await start(transport);
    await cluster.application("other");
    await client.submit({ branches: atBoth });
    application.ended.clear();
    const outcomes = await Promise.all(Array.from({ length: 8 }, () => client.submit({ branches: atBoth })));
    await cluster.settled();
    expect(new Set(application.ended.keys())).toEqual(new Set(outcomes.map(({ transaction }) => transaction)));
  });

  test("a branch that is too large for the application's server aborts, and its abort arrives", async () => {
    const { client, application } = await start(transport);
    const operations = [{ call: "reserve", arguments: { seat: "x".repeat(MOST_REQUEST_BYTES) } }];
    const outcome = await client.submit({ branches: [{ participant: "app", operations }] });
    expect(outcome).toMatchObject({ reason: "RESOURCE_FAILED" });
    await until("the abort has arrived", () => application.ended.get(outcome.transaction!)?.did === "abort");
  });

  test("a branch in doubt commits after a change to the other transport", async () => {
    const { cluster, application } = await start(transport);
    const { id, decide } = await cluster.inDoubt([branch]);
    await cluster.stop("app");
    await cluster.serve("app", { database: await application.listen(transport === "http" ? "grpc" : "http") });
    await decide("yes");
    await cluster.settled();
    expect(application.ended.get(id)).toMatchObject({ did: "commit", operations: [sent] });
  });
});

/** Two applications, of which one never confirms a commit. An answer that has waited for it says so. */
async function startUnconfirming() {
  const { cluster, client, application } = await start();
  await cluster.application("other");
  application.loses = (path) => path === "commit";
  return { cluster, client };
}
const UNCONFIRMED = "has not confirmed";

test.each([
  ["without a key", () => ({})],
  ["with a key", (key: string) => ({ key })],
])("a submit %s can ask for its answer at the decision", async (_, keyed) => {
  const { client } = await startUnconfirming();
  const usual = await client.submit({ branches: atBoth, ...keyed("usual") });
  expect(usual).toMatchObject({ kind: "committed", detail: expect.stringContaining(UNCONFIRMED) });
  const early = await client.submit({ branches: atBoth, answerWhen: "decided", ...keyed("early") });
  expect(early.kind).toBe("committed");
  expect(early).not.toMatchObject({ detail: expect.stringContaining(UNCONFIRMED) });
});

test("a submit that is repeated with its key says so, too, while the participant is down", async () => {
  const { cluster, client } = await startUnconfirming();
  const request = { branches: atBoth, key: "order-1" };
  const { transaction } = await client.submit(request);
  await cluster.stop("app");
  expect(await client.submit(request)).toMatchObject({
    kind: "committed",
    transaction,
    detail: expect.stringContaining(UNCONFIRMED),
  });
});

test("an interactive transaction that is repeated with its key says so, too", async () => {
  const { client } = await startUnconfirming();
  const run = () =>
    client.transact(
      async (tx) => {
        for (const { participant } of atBoth) await tx.on(participant).run(reserve);
        return 7;
      },
      { key: "order-1", keyAt: "other" },
    );
  const { transaction } = await run();
  expect(await run()).toMatchObject({ transaction, value: 7, detail: expect.stringContaining(UNCONFIRMED) });
});

test.each([
  ["its document", "decided", [], false],
  ["--answer-when decided, whatever its document says", "applied", ["--answer-when", "decided"], false],
  ["--answer-when applied, whatever its document says", "decided", ["--answer-when", "applied"], true],
])("nemcon tx submit follows %s", async (_, answerWhen, flags, waits) => {
  const { cluster } = await startUnconfirming();
  const file = join(cluster.directory, "transaction.json");
  writeFileSync(file, JSON.stringify({ answerWhen, branches: atBoth }));
  const { code, stdout } = await nemcon([
    "tx",
    "submit",
    file,
    ...flags,
    "--coordinator",
    cluster.coordinator.address,
    "--json",
  ]);
  expect(code).toBe(0);
  expect(stdout.includes(UNCONFIRMED)).toBe(waits);
});
