/** Parts over HTTP, with real processes: two files of `nemcon serve`, whose applications also write plainly. */

import { fork } from "node:child_process";
import { once } from "node:events";
import { renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import Database from "better-sqlite3";
import { expect, onTestFinished, test } from "vitest";
import { connect, type Transaction } from "../../../../node/client/index.ts";
import { freePorts } from "../../../../runtime/host/process/ports.ts";
import { FailedCall } from "../../../../runtime/base/values/index.ts";
import { nemcon } from "../../../cli/nemcon.ts";
import { byTier } from "../../../support/counts.ts";
import { replicas } from "../../../support/replicas/replicas.ts";

async function hotels(parts = "allowed", ...flags: string[]) {
  const group = replicas();
  const fileOf = (name: string) => join(group.directory, `${name}.db`);
  for (const name of ["a", "b"]) new Database(fileOf(name)).exec("CREATE TABLE booking (room, guest)").close();
  const node = await group.add("one", "serve", `a=${fileOf("a")}`, `b=${fileOf("b")}`, "--parts", parts, ...flags);
  await node.start();
  const client = connect(node.address, { defaultTimeoutMs: 60_000, retryBudget: { ratio: 1, reserve: 10_000 } });
  onTestFinished(() => client.close());
  const worker = async (name: string) => {
    const [port] = await freePorts(1);
    const child = fork(new URL("parts-hotel.ts", import.meta.url), [
      fileOf(name),
      String(port),
      `http://${node.address}`,
    ]);
    onTestFinished(() => void child.kill("SIGKILL"));
    await once(child, "message");
    const plain = (body: string, headers = {}) => fetch(`http://127.0.0.1:${port}`, { method: "POST", body, headers });
    const joined = (transaction: Transaction, sql: string) =>
      transaction.on(name).invite(async (ticket) => {
        const { ok, status, headers } = await plain(sql, { "Nemcon-Ticket": ticket });
        if (!ok) throw FailedCall.answered(name, status, headers.get("Nemcon-Failure"));
      });
    return { plain, joined };
  };
  const values = (name: string, sql: string) => {
    const database = new Database(fileOf(name), { readonly: true });
    const all = database.prepare(sql).pluck().all();
    database.close();
    return all;
  };
  return { group, node, client, worker, values, fileOf };
}

/** Reads the next free room, and takes it. No constraint would notice a second guest. */
const book = (guest: string) => `INSERT INTO booking SELECT count(*), '${guest}' FROM booking`;

test("no room is booked twice, and each trip is at both hotels or at none, beside plain writers and a kill", async () => {
  const { group, node, client, worker, values } = await hotels();
  const [a, b, desk] = await Promise.all([worker("a"), worker("b"), worker("a")]);
  const [committed, cancelled, walkIns] = [[], [], []] as [string[], string[], string[]];
  const stop = new AbortController();
  onTestFinished(() => stop.abort());
  let guests = 0;
  const travel = async (order: (typeof a)[]) => {
    while (!stop.signal.aborted) {
      const guest = `trip ${(guests += 1)}`;
      const cancels = guests % 4 === 0;
      const outcome = await client
        .transact(async (transaction) => {
          for (const hotel of order) await hotel.joined(transaction, book(guest));
          if (cancels) throw new Error("cancelled");
        })
        .catch(() => null);
      if (cancels) cancelled.push(guest);
      if (outcome?.kind === "committed") committed.push(guest);
    }
  };
  const walkIn = async () => {
    while (!stop.signal.aborted) {
      const guest = `walk-in ${(guests += 1)}`;
      if ((await desk.plain(book(guest))).ok) walkIns.push(guest);
      await sleep(50);
    }
  };
  const users = [travel([a, b]), travel([a, b]), travel([b, a]), walkIn()];
  const progress = () => {
    const [trips, plain] = [committed.length + 8, walkIns.length + 8];
    return group.until("both kinds of guests book", () => committed.length >= trips && walkIns.length >= plain);
  };
  await progress();
  for (let left = byTier({ quick: 1, ci: 1, soak: 10 }); left > 0; left -= 1) {
    await node.kill();
    await node.start();
    await progress();
  }
  stop.abort();
  await Promise.all(users);

  const trips = (name: string) => values(name, "SELECT guest FROM booking WHERE guest LIKE 'trip%' ORDER BY room");
  await expect
    .poll(() => committed.filter((guest) => !trips("a").includes(guest) || !trips("b").includes(guest)))
    .toEqual([]);
  expect(trips("a")).toEqual(trips("b"));
  expect(trips("a").filter((guest) => cancelled.includes(String(guest)))).toEqual([]);
  expect(values("a", "SELECT guest FROM booking WHERE guest LIKE 'walk%' ORDER BY room")).toEqual(walkIns);
  expect(values("a", "SELECT room FROM booking GROUP BY room HAVING count(*) > 1")).toEqual([]);
});

test("calls at once take turns, rows may exceed a message, and a refusal reaches the caller", async () => {
  const { client, worker, values } = await hotels();
  const a = await worker("a");
  const run = (...requests: string[]) =>
    client.transact((transaction) => Promise.all(requests.map((sql) => a.joined(transaction, sql))));
  expect(await run(book("x"), book("y"), book("z"))).toMatchObject({ kind: "committed" });
  expect(await run("INSERT INTO booking VALUES (3, zeroblob(6e6))")).toMatchObject({ kind: "committed" });
  expect(await run("INSERT INTO booking VALUES (4, zeroblob(17e6))")).toMatchObject({ reason: "LIMIT_EXCEEDED" });
  expect(values("a", "SELECT room FROM booking")).toEqual([0, 1, 2, 3]);
  const stranger = await a.plain(book("s"), { "Nemcon-Ticket": "made-up" });
  expect(stranger.headers.get("Nemcon-Failure")).toMatch(/^TICKET_REFUSED /);
});

test("a file without the setting says how to allow parts", async () => {
  const { client, worker } = await hotels("refused");
  const a = await worker("a");
  const outcome = await client.transact((transaction) => a.joined(transaction, book("x")));
  expect(outcome).toMatchObject({ kind: "aborted", detail: expect.stringContaining("--parts allowed") });
});

test("a restore commits a part that its backup has prepared, lists a later one as lost, and the file takes parts again", async () => {
  const { group, node, client, worker, values, fileOf } = await hotels("allowed", "--times-vote-ms", "60000");
  const [file, backup, before] = [fileOf("a"), fileOf("backup"), await worker("a")];
  const transaction = await client.begin();
  await before.joined(transaction, book("prepared"));
  await transaction.on("b").sql(book("prepared"));
  // The other hotel can't vote while this connection has its write lock.
  const blocker = new Database(fileOf("b"), { timeout: 60_000 }).exec("BEGIN IMMEDIATE");
  const committing = transaction.commit();
  await group.until("the part is prepared", () => values("a", "SELECT 1 FROM nemcon_held").length > 0);
  new Database(file).exec(`VACUUM INTO '${backup}'`).close();
  blocker.close();
  expect(await committing).toMatchObject({ kind: "committed" });
  const lost = await client.transact((each) =>
    Promise.all([before.joined(each, book("lost")), each.on("b").sql(book("lost"))]),
  );
  await node.kill("SIGTERM");
  for (const ending of ["-wal", "-shm"]) rmSync(file + ending, { force: true });
  renameSync(backup, file);

  const serve = ["serve", `a=${file}`, `b=${fileOf("b")}`, "--parts", "allowed", "--directory", node.directory];
  const { stdout, stderr } = await nemcon([
    ...serve,
    "--listen",
    node.address,
    "--restore",
    "--reason",
    "a test",
    "--yes",
    "--json",
  ]);
  expect(JSON.parse(stdout).restores, stderr).toMatchObject([
    { service: "a", missing: [{ transaction: lost.transaction }] },
  ]);
  await node.start();
  const after = await worker("a");
  await group.until(
    "a part commits",
    async () => (await client.transact((each) => after.joined(each, book("next")))).kind === "committed",
  );
  expect(values("a", "SELECT guest FROM booking ORDER BY room")).toEqual(["prepared", "next"]);
});
