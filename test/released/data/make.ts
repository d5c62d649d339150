/**
 * `node test/released/data/make.ts NAME [COMMIT]` writes the fixture of a release with that release's own servers and
 * library; without a commit, with those of this clone. A fixture is made once and never edited.
 *
 * Three SQLite participants only choose the moment. While they are suspended, the others prepare and are suspended in
 * turn. Then `early` votes, so that its transactions are decided; `late` votes when the coordinator is suspended too, so
 * that only acceptors hear it; and `never` does not vote.
 */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import Database from "better-sqlite3";
import { Client as PgClient } from "pg";
import type { Client, Outcome } from "../../../node/client/index.ts";
import { describeJournal } from "../../../runtime/journal/index.ts";
import { Application } from "../../support/databases/application.ts";
import { serverKinds, startServer, type DatabaseServer, type ServerKind } from "../../support/database-servers.ts";
import { ReleaseCluster } from "./cluster.ts";
import { fixturesFolder, packFixture, type FixtureTransaction } from "./fixture.ts";
import { releaseOf } from "./release.ts";
import { dumpDatabase, type ServerDump } from "./server-dump.ts";
import { keyedWork, READING, SCHEMA, SQLITE_SCHEMA, work } from "./work.ts";

const [name = "", commit = null] = process.argv.slice(2);
assert(name !== "" && !existsSync(join(fixturesFolder, name)), "name a fixture that does not exist yet");
/** The first release has only SQLite, and no keys, messages or locks. */
const isFirst = name === "55c67ae";
/** From 0.2.0 on, the library of the first release works again, and its ids leave rows of format 3. */
const earliest = isFirst || name === "c4ef35d" ? null : await releaseOf("55c67ae");
const keyEnding = earliest === null || name === "0.2.0" ? "" : READING;
const hasTickets = !/^(55c67ae|c4ef35d|0\.[2-5]\.)/.test(name);
const hasPaxosConvoys = !/^(55c67ae|c4ef35d|0\.\d\.)/.test(name);
const PROTOCOLS = ["2pc", "2pc-presumed-nothing", "2pc-presumed-commit", "3pc", "paxos-commit", "paxos-commit-fast"];
const LONG_MS = 600_000;
const DAY_MS = 86_400_000;

const release = await releaseOf(commit);
const directory = mkdtempSync(join(tmpdir(), "nemcon-fixture-"));
const application = new Application();
const servers = new Map<ServerKind, DatabaseServer>();
const databases: Record<string, string | null> = { sqlite: null };
for (const kind of isFirst ? [] : serverKinds) {
  const server = await startServer(kind);
  servers.set(kind, server);
  await server.create("bank", ...SCHEMA);
  databases[kind] = server.urlOf("bank");
}
if (!isFirst) databases["application"] = await application.listen();
const subjects = Object.keys(databases);
/** Presumed commit runs over SQLite only. */
const subjectsOf = (protocol: string) => (protocol === "2pc-presumed-commit" ? ["sqlite"] : subjects);
const patient = ["--times-vote-ms", String(LONG_MS)];
const cluster = await ReleaseCluster.open({
  directory,
  coordinators: ["c"],
  databases: { ...databases, early: null, late: null, never: null },
  flags: {
    coordinator: [...patient, "--outcomes-max-bytes", "1048576", ...(isFirst ? [] : ["--convoy-after", "1"])],
    participant: [...patient, "--times-decision-ms", String(LONG_MS)],
  },
});
const client: Client = release.connect(cluster.addresses, { defaultTimeoutMs: LONG_MS });
const earliestClient: Client = earliest?.connect(cluster.addresses, { defaultTimeoutMs: LONG_MS }) ?? client;
const transactions: FixtureTransaction[] = [];
let accounts = 0;
const killed = Promise.withResolvers<void>();

const signal = (kind: "SIGSTOP" | "SIGCONT", ...names: string[]) => {
  for (const each of names) cluster.named(each).signal(kind);
};
const preparedAt = async (participant: string) =>
  ((await cluster.branches(participant)) ?? []).filter(({ state }) => /prepared|doubt/.test(state));

function submit(protocol: string, participants: readonly string[], key?: string, by = client) {
  const account = (accounts += 1);
  const branches = participants.map((participant) => ({
    participant,
    operations: key === undefined ? work(participant, account) : keyedWork(participant, account, key),
  }));
  const keyed = key === undefined ? {} : { key };
  const send = (): Promise<Outcome> => by.submit({ protocol, branches, answerWhen: "decided", ...keyed });
  return { plan: { protocol, account, participants, ...keyed }, send };
}

async function addWith(ticket: string, account: number): Promise<void> {
  const db = new PgClient(databases["postgres"]!);
  await db.connect();
  await db.query("BEGIN");
  const { rows } = await db.query<{ last: string }>("SELECT nemcon.join($1) AS last", [ticket]);
  await db.query(`UPDATE account SET balance = balance + 1 WHERE id = ${account}; ${rows[0]!.last}; COMMIT`);
  await db.end();
}

/** Runs the statements now, and leaves the commit to `send`. */
async function interactive(protocol: string, participants: readonly string[]): Promise<ReturnType<typeof submit>> {
  const account = (accounts += 1);
  const transaction = await client.begin({ protocol });
  for (const participant of participants)
    for (const each of work(participant, account)) {
      if (hasTickets && participant === "postgres" && /^(2pc|3pc|paxos-commit)$/.test(protocol))
        await transaction.on(participant).invite((ticket) => addWith(ticket, account));
      else if ("sql" in each) await transaction.on(participant).sql(each.sql, each.parameters);
      if ("call" in each) await transaction.on(participant).call(each.call, each.arguments);
    }
  return { plan: { protocol, account, participants }, send: () => transaction.commit() };
}

async function end({ plan, send }: ReturnType<typeof submit>): Promise<void> {
  const outcome = await send();
  assert.equal(outcome.kind, "committed", JSON.stringify(outcome));
  transactions.push({ ...plan, id: outcome.transaction, was: "ended", state: "committed", isApplied: true });
}

async function outcomes(): Promise<void> {
  for (const protocol of PROTOCOLS) await end(submit(protocol, [...subjectsOf(protocol), "early"]));
  // Long details fill the coordinator's journal, so that it drops its first rows.
  const operations = [{ sql: `SELECT * FROM ${"no_such_table_".repeat(60)}` }];
  const aborted = () => client.submit({ protocol: "2pc", branches: [{ participant: "never", operations }] });
  while (describeJournal(join(directory, "c")).firstSequence! < 40)
    await Promise.all(Array.from({ length: 100 }, aborted));
  const id = (await aborted()).transaction!;
  transactions.push({ id, protocol: "2pc", account: 0, participants: [], was: "ended", state: "aborted" });
  for (const protocol of PROTOCOLS) await end(submit(protocol, [...subjectsOf(protocol), "early"]));
  for (const protocol of hasTickets ? ["2pc", "paxos-commit"] : []) {
    const unjoined = await client.transact(
      async (tx) => {
        for (const participant of ["postgres", "early"]) await tx.on(participant).sql("SELECT 1");
        await tx.on("postgres").invite(() => undefined);
      },
      { protocol },
    );
    assert(unjoined.kind === "aborted" && unjoined.reason === "NOT_JOINED");
    transactions.push({
      id: unjoined.transaction,
      protocol,
      account: 0,
      participants: [],
      was: "ended",
      state: "aborted",
    });
  }
  if (!isFirst) await Promise.all(Array.from({ length: 6 }, () => end(submit("2pc", serverKinds))));
  if (hasPaxosConvoys) await Promise.all(Array.from({ length: 6 }, () => end(submit("paxos-commit", serverKinds))));
}

/** An operator aborts a branch whose transaction then commits. */
async function heuristic(): Promise<void> {
  await cluster.settled();
  signal("SIGSTOP", "early");
  const { plan, send } = submit("2pc", ["sqlite", "early"]);
  const outcome = send();
  await cluster.until("sqlite has prepared", async () => (await preparedAt("sqlite")).length === 1);
  const id = (await preparedAt("sqlite"))[0]!.transaction;
  const words = ["--at", cluster.named("sqlite").address, "--decision", "abort", "--reason", "a drill", "--yes"];
  execFileSync(process.execPath, [release.command, "operator", "resolve", id, ...words]);
  signal("SIGCONT", "early");
  await outcome;
  await cluster.until("it is heuristic", async () => (await client.transaction(id)).state === "heuristic");
  transactions.push({ ...plan, participants: ["sqlite"], id, was: "ended", state: "heuristic", isApplied: false });
}

/** Leaves a message that was handled, a parked one, one that was not read, a delayed one, and a lock. @returns its token */
async function messagesAndLock(at: string): Promise<number> {
  const send = (body: string, delayMs = 0) =>
    client.submit({
      branches: [{ participant: at, operations: [{ message: { topic: "events", body, key: "one lane", delayMs } }] }],
    });
  const stop = new AbortController();
  for (const body of ["parked", "handled"]) await send(body);
  const options = { at, as: "reader", most: 1, attempts: 1, signal: stop.signal, onFailure: () => undefined };
  await client.consume("events", options, ([message]) => {
    if (message?.body === "parked") throw new Error("it can't be handled");
    return Promise.resolve(stop.abort());
  });
  await send("unread");
  await send("delayed", DAY_MS);
  return new Promise((resolve) => {
    const hold = ({ token }: { token: number }) => (resolve(token), killed.promise);
    void client.lock("held", { at, keepMs: LONG_MS }, hold).catch(() => undefined);
  });
}

async function leaveInDoubt(): Promise<void> {
  const voters = ["early", "late", "never"];
  const all: ({ voter: string } & ReturnType<typeof submit>)[] = [];
  for (const voter of voters) {
    const participants = [...subjects, voter];
    for (const protocol of PROTOCOLS)
      all.push({ voter, ...(await interactive(protocol, [...subjectsOf(protocol), voter])) });
    all.push({ voter, ...submit("paxos-commit", participants) });
    if (earliest !== null) all.push({ voter, ...submit("paxos-commit", ["sqlite", voter], undefined, earliestClient) });
    all.push({ voter, ...submit("2pc", participants, isFirst ? undefined : `in doubt with ${voter}${keyEnding}`) });
  }
  signal("SIGSTOP", ...voters);
  const told = all.map(({ send }) => send());
  for (const subject of subjects) {
    const { length } = all.filter(({ plan }) => plan.participants.includes(subject));
    await cluster.until(`${subject} has prepared`, async () => (await preparedAt(subject)).length === length);
  }
  signal("SIGSTOP", ...subjects);
  // Coordinator and acceptors store the members of this convoy, and no participant hears of it.
  const members = Array.from({ length: hasPaxosConvoys ? 6 : 0 }, () => submit("paxos-commit", serverKinds));
  const toldMembers = members.map(({ send }) => send());
  signal("SIGCONT", "early");
  // Three-phase commit has no quorum for its second phase.
  await Promise.all(told.filter((_, at) => all[at]?.voter === "early" && all[at].plan.protocol !== "3pc"));
  signal("SIGSTOP", "c");
  signal("SIGCONT", "late");
  // Under the fast protocol `late` may hear the acceptors, and commit at once.
  const waiting = async () => (await preparedAt("late")).filter(({ protocol }) => protocol !== "paxos-commit-fast");
  await cluster.until("late has prepared", async () => (await waiting()).length === all.length / 3 - 1);
  // Nobody here is told that the acceptors have the votes. The test of the fixture shows that they had.
  await setTimeout(1_000);
  await cluster.kill();
  client.close();
  earliestClient.close();
  for (const [at, { voter, plan }] of all.entries()) {
    const { kind, transaction } = await told[at]!;
    const isChosen = voter === "late" && plan.protocol.startsWith("paxos");
    const state = kind === "committed" || isChosen ? "committed" : voter === "early" ? null : "aborted";
    transactions.push({ ...plan, id: transaction!, was: "in doubt", state });
  }
  for (const [at, { plan }] of members.entries())
    transactions.push({ ...plan, id: (await toldMembers[at]!).transaction!, was: "in doubt", state: "aborted" });
}

try {
  for (const each of ["sqlite", "early", "late", "never"])
    new Database(cluster.fileOf(each)).exec([...SCHEMA, ...(each === "sqlite" ? SQLITE_SCHEMA : [])].join(";")).close();
  await cluster.start(cluster.servers, release.command);
  const coordinator = join(directory, "c");
  const peers = () =>
    describeJournal(coordinator).rows.flatMap(({ entries }) => entries.filter(({ kind }) => kind === "peer"));
  await cluster.until("all have linked", () => Promise.resolve(peers().length >= cluster.servers.length - 1));
  await outcomes();
  const tokens: Record<string, number> = {};
  for (const at of isFirst ? [] : subjects) tokens[at] = await messagesAndLock(at);
  if (!isFirst) await end(submit("2pc", [...subjects, "early"], `ended${keyEnding}`));
  await heuristic();
  // What the release itself says of them is what later ones have to say.
  for (const [at, each] of transactions.entries())
    transactions[at] = { ...each, state: (await client.transaction(each.id)).state };
  await leaveInDoubt();
  const dumps: Partial<Record<ServerKind, ServerDump>> = {};
  for (const [kind, server] of servers) dumps[kind] = await dumpDatabase(kind, server, "bank");
  const participants = cluster.participants.map((each) => each.name);
  const prepared = [...application.prepared.values()];
  packFixture(name, directory, { participants, transactions, tokens, servers: dumps, application: prepared });
} finally {
  client.close();
  earliestClient.close();
  killed.resolve();
  await cluster.kill();
  application.close();
  for (const server of servers.values()) await server.close();
  rmSync(directory, { recursive: true });
}
