/** `nemcon messages` and `nemcon tx submit --send` against a coordinator and a participant as processes. */

import { join } from "node:path";
import Database from "better-sqlite3";
import { afterAll, beforeAll, expect, test } from "vitest";
import { connect, type Client } from "../../node/client/index.ts";
import { NemconError } from "../../runtime/base/errors/index.ts";
import { freePorts } from "../../runtime/host/process/ports.ts";
import { freshDirectory, logged, nemcon, serving, start } from "./nemcon.ts";

const done: (() => void | Promise<void>)[] = [];
let address: string;
let client: Client;

beforeAll(async () => {
  const cleanUp = (work: () => void | Promise<void>): void => void done.unshift(work);
  const directory = freshDirectory(cleanUp);
  const coordinator = await serving(["coordinator", "--node", "c1", "--directory", join(directory, "c1")], cleanUp);
  ({ address } = coordinator);
  const linked = logged(coordinator, "Linked with participant", 1);
  const file = join(directory, "shop.db");
  const database = new Database(file);
  database.exec("CREATE TABLE orders (id INTEGER PRIMARY KEY)");
  database.close();
  await serving(["participant", "--node", "shop", "--database", file, "--coordinators", address], cleanUp);
  await linked;
  client = connect(address);
  cleanUp(() => client.close());
});

afterAll(async () => {
  for (const work of done) await work();
});

async function run(...args: readonly string[]): Promise<{ readonly code: number | null; readonly answer: unknown }> {
  const environment = { NEMCON_COORDINATOR: address, NEMCON_AT: address };
  const { code, stdout } = await nemcon([...args, "--json"], { environment });
  const lines = stdout.trim().split("\n");
  const answers = lines.map((line): unknown => (line === "" ? null : JSON.parse(line)));
  return { code, answer: answers.length === 1 ? answers[0] : answers };
}

const send = (body: string, ...more: readonly string[]) =>
  run("tx", "submit", "--on", "shop", "INSERT INTO orders DEFAULT VALUES", "--send", "shop", "orders", body, ...more);

test("a topic is sent to, listed, read and followed", async () => {
  expect(await run("messages", "--at", "shop")).toEqual({ code: 0, answer: { participant: "shop", topics: [] } });
  expect(await send('{"order":1}', "--message-key", "Ada")).toMatchObject({
    code: 0,
    answer: { outcome: "committed" },
  });
  expect(await run("messages", "--at", "shop")).toMatchObject({
    answer: { topics: [{ topic: "orders", last: 1, messages: 1, consumers: [] }] },
  });
  const first = { position: 1, key: "Ada", body: { order: 1 } };
  expect(await run("messages", "orders", "--at", "shop")).toMatchObject({ code: 0, answer: first });
  const following = start(["messages", "orders", "--at", "shop", "--follow", "--json"], {
    NEMCON_COORDINATOR: address,
  });
  expect(JSON.parse(await following.line())).toMatchObject(first);
  await send("[2]");
  expect(JSON.parse(await following.line())).toMatchObject({ position: 2, key: "", body: [2] });
  following.child.kill("SIGINT");
  expect(await following.finished).toMatchObject({ code: 0 });
});

test("a consumer skips what is there, and a mistyped one is not created", async () => {
  const skip = (...more: readonly string[]) =>
    run("messages", "orders", "--at", "shop", "--as", "archive", "--skip", ...more);
  expect(await skip()).toMatchObject({ code: 1, answer: { error: { reason: "UNKNOWN_CONSUMER" } } });
  expect(await skip("--new")).toEqual({ code: 0, answer: { skipped: 2 } });
  expect(await skip()).toEqual({ code: 0, answer: { skipped: 0 } });
});

test("a parked message is shown, tried again and dropped; a consumer without workers is forgotten", async () => {
  await send('"bad"');
  const stop = new AbortController();
  let isMended = false;
  const seen: unknown[] = [];
  const consuming = client.consume(
    "orders",
    { at: "shop", as: "shipping", attempts: 1, signal: stop.signal },
    (messages) => {
      seen.push(...messages.map(({ body }) => body));
      return isMended || !messages.some(({ body }) => body === "bad")
        ? Promise.resolve()
        : Promise.reject(new Error("no"));
    },
  );
  const parked = () => run("messages", "orders", "--at", "shop", "--parked");
  await expect.poll(parked).toMatchObject({
    answer: { parked: [{ position: 3, consumer: "shipping", body: "bad", reason: "Error: no", again: false }] },
  });
  isMended = true;
  seen.length = 0;
  const settle = (...what: readonly string[]) => run("messages", "orders", "--at", "shop", "--as", "shipping", ...what);
  expect(await settle("--retry", "3")).toMatchObject({ code: 0, answer: { outcome: "committed" } });
  await expect.poll(parked).toMatchObject({ answer: { parked: [] } });
  expect(seen).toEqual(["bad"]);
  expect(await settle("--drop", "3")).toMatchObject({ code: 64, answer: { error: { reason: "USAGE" } } });
  const forget = () => run("operator", "forget-consumer", "shop", "orders", "shipping");
  expect(await forget()).toMatchObject({ code: 1, answer: { error: { reason: "CONSUMER_ACTIVE" } } });
  stop.abort();
  await consuming;
  await expect.poll(forget).toMatchObject({ code: 0, answer: { outcome: "committed" } });
  expect(await forget()).toMatchObject({ code: 1, answer: { error: { reason: "UNKNOWN_CONSUMER" } } });
});

test("a consumer that has taken everything gets another number of lanes", async () => {
  const change = () => run("messages", "orders", "--at", "shop", "--as", "archive", "--lanes", "4");
  await send('"one more"');
  expect(await change()).toMatchObject({ code: 1, answer: { error: { reason: "CONSUMER_ACTIVE" } } });
  await run("messages", "orders", "--at", "shop", "--as", "archive", "--skip");
  expect(await change()).toMatchObject({ code: 0, answer: { outcome: "committed" } });
  await send('"after it"');
  const { answer } = await run("messages", "--at", "shop");
  const archive = { consumer: "archive", lanes: 4, behind: 1 };
  expect(answer).toMatchObject({ topics: [{ consumers: expect.arrayContaining([expect.objectContaining(archive)]) }] });
});

test("a rewind says first what comes again, from a position or from a time", async () => {
  const rewind = (...more: string[]) =>
    nemcon(["messages", "orders", "--at", "shop", "--coordinator", address, "--as", "archive", "--rewind", ...more]);
  const behind = async () =>
    JSON.stringify((await run("messages", "--at", "shop")).answer).match(/"archive".*?"behind":(\d+)/)![1];
  expect(await rewind("4")).toMatchObject({
    code: 64,
    stderr: expect.stringMatching(/position 4,[^]*up to 2 messages/),
  });
  expect([(await rewind("now", "--yes")).code, await behind()]).toEqual([0, "1"]);
  expect(await rewind("4", "--yes")).toMatchObject({
    code: 0,
    stderr: expect.stringContaining("from the position 4,"),
  });
  await expect.poll(behind).toBe("2");
  const { answer } = await run("messages", "orders", "--at", "shop", "--after", "1", "--limit", "1");
  expect(await rewind((answer as { at: string }).at, "--yes")).toMatchObject({ code: 0 });
  await expect.poll(behind).toBe("4");
  for (const mistyped of ["2027-01-31 14:30", "2021-02-30T00:00:00Z", "2100-01-01T00:00:00Z", "99"])
    expect(await rewind(mistyped, "--yes")).toMatchObject({ code: 64, stderr: expect.stringContaining("now") });
});

test("more topics than a page has are all listed, the largest first", async () => {
  const names = Array.from({ length: 1_001 }, (_, at) => `many ${at}`);
  for (const some of [names.slice(0, 500), names.slice(500)]) {
    const operations = some.map((topic) => ({
      message: { topic, body: topic === "many 999" ? "x".repeat(9_000) : 1 },
    }));
    expect(await client.submit({ branches: [{ participant: "shop", operations }] })).toMatchObject({
      kind: "committed",
    });
  }
  const namesIn = (list: unknown) => (list as { topics: { topic: string }[] }).topics.map(({ topic }) => topic);
  const { answer } = await run("messages", "--at", "shop");
  const listed = namesIn(answer).filter((topic) => topic.startsWith("many"));
  expect([listed[0], listed.toSorted()]).toEqual(["many 999", names.toSorted()]);
  expect(namesIn((await run("messages", "--at", "shop", "--limit", "1")).answer)).toEqual(["many 999"]);
  const page = async (query: string) => (await fetch(`http://${address}/v1/messages?at=shop&${query}`)).json();
  expect(namesIn(await page("pageSize=2&after=many 0"))).toEqual(["many 1", "many 10"]);
  expect(await page("after=many 0")).toMatchObject({ reason: "INVALID_REQUEST" });
});

test.each([
  [["tx", "submit", "--send", "shop", "orders"], "--send takes a participant, a topic and a JSON value."],
  [["tx", "submit", "--delay-ms", "5"], "--delay-ms must come after --send"],
  [["messages", "--at", "shop", "--follow"], "Name the topic"],
  [["messages", "orders", "--at", "shop", "--retry", "1"], "need --as CONSUMER"],
])("%j says what is missing", async (args, message) => {
  const { code, stderr } = await nemcon(args);
  expect({ code, stderr }).toEqual({ code: 64, stderr: expect.stringContaining(message) });
});

test("a message in the middle of a running worker's batch is parked, and the others are handled once", async () => {
  const operations = [1, 2, 3].map((body) => ({ message: { topic: "held", body } }));
  await client.submit({ branches: [{ participant: "shop", operations }] });
  const stop = new AbortController();
  const [handled, tried] = [[] as number[], Promise.withResolvers<void>()];
  const options = { at: "shop", as: "mail", signal: stop.signal, onNotice: () => undefined };
  const worker = client.consume("held", options, async (messages) => {
    const positions = messages.map(({ position }) => position);
    tried.resolve();
    if (positions.includes(2)) throw new NemconError("PEER_UNREACHABLE", "This costs no attempt.");
    handled.push(...positions);
  });
  await tried.promise;
  const act = (...more: string[]) => run("messages", "held", "--at", "shop", "--as", "mail", ...more);
  expect(await act("--park", "9")).toMatchObject({
    answer: { error: { message: expect.stringContaining("next message is 1") } },
  });
  expect(await act("--park", "2")).toMatchObject({ code: 0, answer: { outcome: "committed" } });
  await expect.poll(() => handled).toEqual([1, 3]);
  stop.abort();
  await worker;
  await expect.poll(async () => JSON.stringify(await act("--lanes", "2"))).toContain("1 parked message of held");
  expect(await act("--parked")).toMatchObject({ answer: { parked: [{ position: 2 }] } });
});

test("the list names a relay's failing message, which is skipped while the relay runs", async () => {
  await client.submit({ branches: [{ participant: "shop", operations: [{ message: { topic: "down", body: 1 } }] }] });
  const about = ["down", "--at", "shop", "--as", "hook", "--coordinator", address];
  const relay = start(["relay", ...about, "--to", `http://127.0.0.1:${(await freePorts(1))[0]}/`, "--at-once", "2"]);
  const list = async () => (await nemcon(["messages", "--at", "shop", "--coordinator", address])).stdout;
  await expect.poll(list).toMatch(/hook +1 +\d+ \(message 1\)/);
  expect(await run("messages", ...about, "--skip")).toEqual({ code: 0, answer: { skipped: 1 } });
  expect(await list()).toMatch(/hook +0 +0 /);
  relay.child.kill("SIGINT");
  expect(await relay.finished).toMatchObject({ code: 0, stderr: expect.stringContaining("--as hook --park 1") });
});
