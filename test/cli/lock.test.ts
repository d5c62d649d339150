/** `nemcon lock` on real processes: exit codes, signals, and what happens when the lock is lost. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import Database from "better-sqlite3";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { connect } from "../../node/client/index.ts";
import { ParticipantStub } from "../../runtime/net/grpc/index.ts";
import { freshDirectory, logged, nemcon, nemconAlone, serving, start, type Finished, type Running } from "./nemcon.ts";
import { main as command } from "../support/command.ts";

const done: (() => void | Promise<void>)[] = [];
let directory: string;
let coordinator: Running & { readonly address: string };
let environment: Readonly<Record<string, string>>;

beforeAll(async () => {
  const cleanUp = (work: () => void | Promise<void>): void => void done.unshift(work);
  directory = freshDirectory(cleanUp);
  coordinator = await serving(["coordinator", "--node", "c1", "--directory", join(directory, "c1")], cleanUp);
  environment = { NEMCON_COORDINATOR: coordinator.address };
  const linked = logged(coordinator, "Linked with participant", 1);
  const file = join(directory, "shop.db");
  const database = new Database(file);
  database.exec("CREATE TABLE runs (token INTEGER)");
  database.close();
  await serving(["participant", "--node", "shop", "--database", file, "--coordinators", coordinator.address], cleanUp);
  await linked;
});

afterAll(async () => {
  for (const work of done) await work();
});

const held = (name: string, ...more: string[]): string[] => ["lock", name, "--at", "shop", ...more];
const run = (...args: string[]): Promise<Finished> => nemconAlone(args, { environment });

test("the command has the lock's token, and its exit code is nemcon's", async () => {
  const finished = await run(...held("codes"), "--", "sh", "-c", "echo token $NEMCON_TOKEN; exit 7");
  expect(finished).toMatchObject({ code: 7, stdout: "token 1\n", stderr: "" });
  const next = await run(...held("codes"), "--", "sh", "-c", "echo token $NEMCON_TOKEN; kill -9 $$");
  expect(next).toMatchObject({ code: 137, stdout: "token 2\n" });
  expect(await run(...held("codes"), "--", "./missing")).toMatchObject({
    code: 64,
    stderr: expect.stringMatching(/missing can't be started/),
  });
});

test("who finds the lock taken is told by whom, and exits with 75", async () => {
  const holder = start([...held("taken"), "--", "sh", "-c", "echo held; read line"], environment);
  expect(await holder.line()).toBe("held");
  expect(await run(...held("taken"), "--", "echo", "never")).toMatchObject({
    code: 75,
    stdout: "",
    stderr: expect.stringMatching(/LOCK_HELD: The lock taken is held by .* process \d+/),
  });
  const { stdout } = await nemcon(["lock", "--list", "--at", "shop", "--json"], { environment });
  expect(JSON.parse(stdout)).toEqual({
    locks: [
      {
        lock: "taken",
        holder: expect.stringContaining(String(holder.child.pid)),
        token: 1,
        leftMs: expect.any(Number),
      },
    ],
  });
  const waiting = run(...held("taken", "--timeout-ms", "20000"), "--", "echo", "after it");
  holder.child.stdin.end("go on\n");
  expect((await holder.finished).code).toBe(0);
  expect(await waiting).toMatchObject({ code: 0, stdout: "after it\n" });
});

test("signals reach the command and what it has started; while it waits for the lock they end the wait", async () => {
  const script = "trap 'echo told; exit 3' TERM; echo ready; (sleep 60; echo left) & wait";
  const holder = start([...held("signals"), "--", "sh", "-c", script], environment);
  expect(await holder.line()).toBe("ready");
  const waiting = start([...held("signals", "--timeout-ms", "60000"), "--", "echo", "never"], environment);
  const refused = async (): Promise<string> =>
    (await nemcon(["tx", "list", "--state", "aborted", "--json"], { environment })).stdout;
  await expect.poll(refused, { interval: 500 }).toContain("The lock signals is held");
  waiting.child.kill("SIGINT");
  expect(await waiting.finished).toMatchObject({ code: 130, stdout: "", stderr: "" });
  holder.child.kill("SIGTERM");
  // The output ends only when no process has it open any more.
  expect(await holder.finished).toMatchObject({ code: 3, stdout: "ready\ntold\n" });
});

test("a transaction of the command aborts if the lock was lost before it", async () => {
  const insert = ["tx", "submit", "--fence", "--on", "shop", "INSERT INTO runs VALUES (1)"];
  const main = [process.execPath, command, ...insert];
  expect(await run(...held("fenced"), "--", ...main)).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(/^committed .*\n  shop  1 row changed\n$/),
  });
  expect(await run(...insert)).toMatchObject({ code: 64, stderr: expect.stringMatching(/nemcon lock/) });
  const late = { ...environment, NEMCON_LOCK: "fenced", NEMCON_LOCK_AT: "shop", NEMCON_TOKEN: "1" };
  await run(...held("fenced"), "--", "true");
  expect(await nemconAlone(insert, { environment: late })).toMatchObject({
    code: 1,
    stdout: expect.stringMatching(/LOCK_LOST at shop/),
  });
});

test("more locks and branches than a page has are all listed", async () => {
  const client = connect(coordinator.address);
  onTestFinished(() => client.close());
  const names = Array.from({ length: 1_001 }, (_, at) => `many ${at}`);
  for (const some of [names.slice(0, 500), names.slice(500)]) {
    const operations = some.map((lock) => ({ lease: { lock, holder: "me", keepMs: 3_600_000 } }));
    const outcome = await client.submit({ branches: [{ participant: "shop", operations }] });
    expect(outcome).toMatchObject({ kind: "committed" });
  }
  const { stdout } = await nemcon(["lock", "--list", "--at", "shop", "--json"], { environment });
  const listed = (JSON.parse(stdout) as { locks: { lock: string }[] }).locks.map(({ lock }) => lock);
  expect(listed.filter((lock) => lock.startsWith("many"))).toEqual(names.toSorted());

  const open = [await client.begin(), await client.begin()];
  for (const each of open) await each.on("shop").sql("SELECT 1");
  const stub = new ParticipantStub(coordinator.address);
  onTestFinished(() => stub.close());
  const pageAfter = (afterTransaction: string) =>
    new Promise((resolve, reject) => {
      const request = { participant: "shop", pageSize: 1, afterTransaction, afterLock: "z" };
      stub.ListBranches(request, (error, page) => (error === null ? resolve(page) : reject(error)));
    });
  const [first = "", second] = open.map(({ id }) => id);
  expect([await pageAfter(""), await pageAfter(first)]).toMatchObject([
    { branches: [{ transaction: first }], hasMore: true },
    { branches: [{ transaction: second }], hasMore: false },
  ]);
  for (const each of open) await each.abort();
});

test("a command whose lock can't be renewed is ended, with what it has started, also if it ignores SIGTERM", async () => {
  const script = join(directory, "deaf.sh");
  writeFileSync(script, "trap '' TERM; (sleep 60; echo left) & echo running; wait; echo over\n");
  const holder = start([...held("lost", "--keep-ms", "1500"), "--", "sh", script], environment);
  expect(await holder.line()).toBe("running");
  coordinator.child.kill("SIGSTOP");
  try {
    expect(await holder.finished).toMatchObject({
      code: 1,
      stdout: "running\n",
      stderr: expect.stringMatching(/LOCK_LOST/),
    });
  } finally {
    coordinator.child.kill("SIGCONT");
  }
});
