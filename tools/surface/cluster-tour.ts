/**
 * Calls every command and route that needs a cluster, in states that fill their lists. A step keeps its title and its
 * arguments once a snapshot has it; a new command or route gets a new step.
 */

import { once } from "node:events";
import { copyFileSync } from "node:fs";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import Database from "better-sqlite3";
import type { Document, Recorder } from "./recorder.ts";

const READ = "SELECT id, balance FROM account";
const PAY = "UPDATE account SET balance = balance + 1 WHERE id = 1";
const OVERDRAW = "UPDATE account SET balance = -1 WHERE id = 1";
const ANY_PORT = ["--listen", "127.0.0.1:0"];
const AGREED = ["--reason", "to see the answer", "--yes"];
/** None of these may end a transaction or a link between two steps, however slow the machine is. */
const TIMEOUTS = ["--times-idle-ms", "--times-vote-ms", "--links-ping-timeout-ms"];
/** A program that prints the variables that nemcon has set for it. */
const PRINT_VARIABLES = [
  "--",
  process.execPath,
  "--print",
  "JSON.stringify(Object.fromEntries(Object.entries(process.env).filter(([name]) => name.startsWith('NEMCON_'))))",
];

type Server = Awaited<ReturnType<Recorder["serve"]>>;

interface Cluster {
  readonly acceptor: Server;
  readonly coordinator: Server;
  readonly bankA: Server;
  readonly bankB: Server;
  /** The flags that name the coordinator, for `nemcon tx` and for `nemcon operator`. */
  readonly via: readonly string[];
  readonly at: readonly string[];
}

export async function tourCluster(nemcon: Recorder, hasHttp: boolean): Promise<void> {
  const cluster = await start(nemcon);
  await transactions(nemcon, cluster);
  if (nemcon.has("messages")) await messagesAndLocks(nemcon, cluster);
  if (hasHttp) await routes(nemcon, cluster);
  await failures(nemcon, cluster, hasHttp);
}

function createBank(nemcon: Recorder, file: string): void {
  new Database(join(nemcon.directory, file))
    .exec("CREATE TABLE account (id INTEGER PRIMARY KEY, balance INTEGER CHECK (balance >= 0))")
    .exec("INSERT INTO account VALUES (1, 100), (2, 100)")
    .close();
}

async function until(ask: () => Promise<Document>, isThere: (answer: Document) => boolean): Promise<void> {
  const giveUpMs = Date.now() + 90_000;
  for (let answer = await ask(); !isThere(answer); answer = await ask()) {
    if (Date.now() > giveUpMs) throw new Error(`The tour can't go on: the answer is still ${JSON.stringify(answer)}.`);
    await sleep(50);
  }
}

async function start(nemcon: Recorder): Promise<Cluster> {
  const patient = TIMEOUTS.filter((flag) => nemcon.has("coordinator", flag)).flatMap((flag) => [flag, "600000"]);
  const acceptor = await nemcon.serve("acceptor", "--node", "acceptor-1", "--directory", "acceptor-1", ...ANY_PORT);
  const named = ["--node", "coordinator-1", "--directory", "coordinator-1"];
  const protocols = ["--acceptors", `acceptor-1@${acceptor.address}`, "--protocol-default", "2pc"];
  const coordinator = await nemcon.serve("coordinator", ...named, ...ANY_PORT, ...patient, ...protocols);
  const bank = (node: string): Promise<Server> => {
    createBank(nemcon, `${node}.db`);
    const own = ["--node", node, "--database", `${node}.db`, "--coordinators", coordinator.address];
    return nemcon.serve("participant", ...own, ...ANY_PORT, ...patient);
  };
  const [bankA, bankB] = await Promise.all([bank("bank-a"), bank("bank-b")]);
  const [via, at] = [
    ["--coordinator", coordinator.address],
    ["--at", coordinator.address],
  ];
  await until(
    () => nemcon.run("tx submit, committed", ...via, "--on", "bank-a", PAY, "--on", "bank-b", READ),
    (answer) => !("error" in answer),
  );
  return { acceptor, coordinator, bankA, bankB, via, at };
}

async function begin(nemcon: Recorder, { via }: Cluster, ...flags: readonly string[]): Promise<string> {
  return String((await nemcon.run("tx begin", ...via, ...flags))["transaction"]);
}

async function transactions(nemcon: Recorder, cluster: Cluster): Promise<void> {
  const { via, at, acceptor } = cluster;
  const [id, given, initiated] = await Promise.all([
    begin(nemcon, cluster),
    begin(nemcon, cluster),
    begin(nemcon, cluster, "--initiator", "bank-a", "--protocol", "paxos-commit"),
    nemcon.run("tx submit, aborted", ...via, "--on", "bank-a", OVERDRAW, "--on", "bank-b", READ),
    nemcon.run("tx submit, refused", ...via, "--on", "nobody", READ),
    nemcon.run("tx submit, with a wrong flag", "--no-such-flag"),
  ]);
  await nemcon.run("tx exec", id, ...via, "--on", "bank-a", READ, "--on", "bank-b", PAY);
  await Promise.all([
    nemcon.run("tx show, open", id, ...via),
    nemcon.run("operator locks", "bank-b", ...at),
    nemcon.run("tx abort", given, ...via),
  ]);
  await nemcon.run("tx commit", id, ...via);
  await nemcon.run("tx exec, last", initiated, ...via, "--last", "--on", "bank-a", PAY);
  await Promise.all([
    nemcon.run("tx watch", id, ...via),
    nemcon.run("tx show, aborted", given, ...via),
    nemcon.run("tx list", ...via),
    nemcon.run("operator reconfigure, to list", ...at),
    nemcon.run("operator reconfigure", `acceptor-1@${acceptor.address}`, ...at, ...AGREED),
  ]);
}

async function messagesAndLocks(nemcon: Recorder, { via, at, coordinator }: Cluster): Promise<void> {
  const there = [...via, "--at", "bank-a"];
  const send = ["refused", "taken"].flatMap((order) => ["--send", "bank-a", "orders", JSON.stringify({ order })]);
  await nemcon.run("tx submit, with messages", ...via, ...send);
  createBank(nemcon, "shop.db");
  const beside = ["--node", "shop", "--database", "shop.db", "--coordinators", coordinator.address];
  await Promise.all([
    relay(nemcon, there),
    nemcon.run("messages, of a topic", "orders", ...there),
    nemcon.run("lock, its command's variables", "nightly", ...there, ...PRINT_VARIABLES),
    nemcon.run("sidecar, its application's variables", ...beside, ...PRINT_VARIABLES),
  ]);
  const lease = { lease: { lock: "weekly", holder: "tour", keepMs: 600_000 } };
  const submit = nemcon.start("tx submit", [...via, "-"]);
  submit.child.stdin.end(JSON.stringify({ branches: [{ participant: "bank-a", operations: [lease] }] }));
  nemcon.note("tx submit, from stdin", await submit.finished);
  await Promise.all([
    nemcon.run("lock, to list", "--list", ...there),
    nemcon.run("members", ...via),
    nemcon.run("messages, topics", ...there),
    nemcon.run("messages, parked", "orders", "--parked", ...there),
    nemcon.run("messages, to skip", "orders", "--skip", "--new", "--as", "billing", ...there),
  ]);
  await Promise.all([
    nemcon.run("messages, to drop", "orders", "--drop", "1", "--as", "shipping", ...there),
    nemcon.run("operator forget-consumer", "bank-a", "orders", "billing", ...at),
  ]);
}

/** The webhook refuses the first message, which is parked then, and takes the second. */
async function relay(nemcon: Recorder, there: readonly string[]): Promise<void> {
  const second = Promise.withResolvers<void>();
  const answer = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    const isTaken = (await text(request)).includes("taken");
    response.writeHead(isTaken ? 204 : 400).end();
    if (isTaken) second.resolve();
  };
  const webhook = createServer((request, response) => void answer(request, response));
  await once(webhook.listen(0, "127.0.0.1"), "listening");
  const to = `http://127.0.0.1:${(webhook.address() as AddressInfo).port}/`;
  const { child, finished } = nemcon.start("relay", [
    "orders",
    ...there,
    "--to",
    to,
    "--as",
    "shipping",
    "--attempts",
    "1",
  ]);
  await Promise.race([second.promise, finished]);
  child.kill("SIGTERM");
  nemcon.note("relay", await finished);
  webhook.close();
}

async function routes(nemcon: Recorder, { coordinator }: Cluster): Promise<void> {
  const url = `http://${coordinator.address}/v1`;
  const submit = (title: string, participant: string, sql: string): Promise<Document> =>
    nemcon.http(`POST /v1/transactions, ${title}`, `${url}/transactions`, {
      branches: [{ participant, operations: [{ sql }] }],
    });
  const open = async (): Promise<string> => {
    const { transaction } = await nemcon.http("POST /v1/transactions/begin", `${url}/transactions/begin`, {});
    return `${url}/transactions/${String(transaction)}`;
  };
  await nemcon.http("GET /v1/members", `${url}/members`);
  await nemcon.http("GET /v1/locks/{lock}", `${url}/locks/weekly?at=bank-a`);
  await submit("committed", "bank-a", READ);
  await submit("aborted", "bank-a", OVERDRAW);
  await submit("refused", "nobody", READ);
  const [kept, given] = [await open(), await open()];
  await nemcon.http("POST /v1/transactions/{id}/branches/{participant}", `${kept}/branches/bank-a`, {
    operations: [{ sql: READ }],
  });
  await nemcon.http("POST /v1/transactions/{id}/commit", `${kept}/commit`, {});
  await nemcon.http("POST /v1/transactions/{id}/abort", `${given}/abort`, {});
  await nemcon.http("GET /v1/transactions/{id}", given);
  await nemcon.http("GET /v1/transactions", `${url}/transactions?limit=5`);
  await nemcon.http("GET /v1/messages", `${url}/messages?at=bank-a`);
  await nemcon.http("GET /v1/messages/{topic}", `${url}/messages/orders?at=bank-a&consumer=audit`);
  const described = await (await fetch(`http://${coordinator.address}/openapi.json`)).text();
  if (described.includes("/v1/transactions/join")) await tickets(nemcon, url, await open());
  // No file of the tour takes parts, so only their refusals are recorded.
  if (described.includes("/v1/parts")) {
    await nemcon.http("POST /v1/parts", `${url}/parts`, {});
    await nemcon.http("POST /v1/parts/{id}/{participant}", `${url}/parts/none/bank-a`, { rows: "" });
  }
  // Only a sidecar takes it, so its refusal is recorded.
  if (described.includes("/v1/pending-work")) await nemcon.http("POST /v1/pending-work", `${url}/pending-work`, {});
  if (described.includes("/v1/cluster")) await consoleRoutes(nemcon, `${url}/cluster`, await open());
}

/** Nothing is in doubt yet, so the acts that need that are refused. */
async function consoleRoutes(nemcon: Recorder, url: string, transaction: string): Promise<void> {
  const id = transaction.slice(transaction.lastIndexOf("/") + 1);
  const [own, reason] = [`${url}/transactions/${id}`, "a tour"];
  const { node } = await nemcon.http("GET /v1/cluster", url);
  await nemcon.http("GET /v1/cluster/transactions", `${url}/transactions`);
  await nemcon.http("GET /v1/cluster/transactions/{id}", own);
  await nemcon.http("POST /v1/cluster/transactions/{id}/abort", `${own}/abort`, { node, reason });
  const atBank = { node: "bank-a", reason };
  await nemcon.http("POST /v1/cluster/transactions/{id}/resolve", `${own}/resolve`, { ...atBank, decision: "abort" });
  await nemcon.http("POST /v1/cluster/transactions/{id}/resolve-all", `${own}/resolve-all`, {
    reason: atBank.reason,
    decision: "abort",
  });
  await nemcon.http("POST /v1/cluster/transactions/{id}/forget", `${own}/forget`, atBank);
  await nemcon.http("GET /v1/cluster/parked", `${url}/parked?at=bank-a&topic=orders&consumer=shipping`);
  const none = { participant: "bank-a", topic: "orders", consumer: "shipping", position: 99, reason };
  for (const act of ["retry", "drop"])
    await nemcon.http(`POST /v1/cluster/parked/${act}`, `${url}/parked/${act}`, none);
}

async function tickets(nemcon: Recorder, url: string, transaction: string): Promise<void> {
  const title = "POST /v1/transactions/{id}/branches/{participant}, for a ticket";
  const given = await nemcon.http(title, `${transaction}/branches/bank-a`, { operations: [{ ticket: {} }] });
  const header = { "Nemcon-Ticket": /[\w.-]+~[\w-]+/.exec(JSON.stringify(given))?.[0] ?? "" };
  await nemcon.http("POST /v1/transactions/join", `${url}/transactions/join`, {}, header);
  await nemcon.http("POST /v1/transactions/leave", `${url}/transactions/leave`, {}, header);
  await nemcon.http("POST /v1/transactions/leave, failed", `${url}/transactions/leave`, { failed: "no stock" }, header);
}

/** Leaves a branch in doubt at bank-a: bank-b never votes, and the coordinator dies. */
async function failures(nemcon: Recorder, cluster: Cluster, hasHttp: boolean): Promise<void> {
  const { via, at, acceptor, coordinator, bankA, bankB } = cluster;
  const [id, other] = await Promise.all([begin(nemcon, cluster), begin(nemcon, cluster)]);
  await Promise.all([
    nemcon.start("tx exec", [id, ...via, "--on", "bank-a", PAY, "--on", "bank-b", PAY]).finished,
    nemcon.run("operator retire", "shop", ...at, ...AGREED),
  ]);
  if (hasHttp)
    for (const [role, { address }] of Object.entries({ acceptor, coordinator, participant: bankA }))
      await nemcon.metrics(role, address);
  bankB.child.kill("SIGSTOP");
  nemcon.start("tx commit", [id, ...via]);
  await until(
    () => nemcon.start("tx show", [id, ...via]).first(),
    ({ state }) => state === "preparing",
  );
  // A link keeps its order, so bank-a has been asked to prepare when it answers this.
  await nemcon.start("tx exec", [other, ...via, "--on", "bank-a", "SELECT 1"]).finished;
  for (const { child } of [coordinator, bankB]) child.kill("SIGKILL");
  await Promise.all([coordinator.finished, bankB.finished]);
  const here = ["--at", bankA.address];
  await until(
    () => nemcon.run("operator in-doubt", ...here),
    ({ transactions: found }) => !Array.isArray(found) || found.length > 0,
  );
  if (hasHttp) await nemcon.http("GET /v1/in-doubt", `http://${bankA.address}/v1/in-doubt`);
  await nemcon.run("operator resolve", id, "--decision", "abort", ...here, ...AGREED);
  for (const end of ["", "-wal"])
    copyFileSync(join(nemcon.directory, `bank-b.db${end}`), join(nemcon.directory, `copy.db${end}`));
  await Promise.all([
    nemcon.run("operator backup", "bank-a.db", "backup.db"),
    nemcon.run("operator forget", id, ...here, ...AGREED),
    nemcon.run("tx list, without a coordinator", ...via),
    journal(nemcon),
    nemcon.run("operator unguard", "copy.db"),
    nemcon.run("operator migrate, without a directory", "nowhere/orders.db", "true"),
    nemcon.run("operator reset, without a journal", "nowhere", "--yes"),
    nemcon.run(
      "operator move-out, without a store",
      "moved",
      "--node",
      "bank-a",
      "--journal",
      "postgres://127.0.0.1:1/none",
    ),
    restore(nemcon, here),
  ]);
}

/** The entries of its rows are left out: they follow the journal's format, which has a version of its own. */
async function journal(nemcon: Recorder): Promise<void> {
  const finished = await nemcon.start("doctor", ["--journal", "coordinator-1"]).finished;
  const text = JSON.stringify(finished.documents, (name, value: unknown) => (name === "entries" ? [] : value));
  nemcon.note("doctor, of a journal", { ...finished, documents: JSON.parse(text) as Document[] });
}

async function restore(nemcon: Recorder, at: readonly string[]): Promise<void> {
  await nemcon.run("operator restore, as a dry run", "bank-b.db", "--dry-run", ...at);
  await nemcon.run("operator restore", "bank-b.db", "--decision", "abort", ...at, ...AGREED);
  await nemcon.run("operator restore, to list", "bank-b.db", "--list");
}
