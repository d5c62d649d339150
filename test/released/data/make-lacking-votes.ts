/**
 * `node test/released/data/make-lacking-votes.ts` wrote the fixture `lacking-votes/`, with the servers of 0.24.0. Its
 * participants of PostgreSQL and MariaDB were killed with votes that only their databases have (protocols §A.20).
 *
 * Two SQLite participants only choose the moment: `early` votes after the kill, and `never` does not vote.
 */

import assert from "node:assert/strict";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import Database from "better-sqlite3";
import { describeJournal } from "../../../runtime/journal/index.ts";
import { serverKinds, startServer, type DatabaseServer, type ServerKind } from "../../support/database-servers.ts";
import { ReleaseCluster } from "./cluster.ts";
import { fixturesFolder, LACKING_VOTES, packFixture, type FixtureTransaction } from "./fixture.ts";
import { releaseOf } from "./release.ts";
import { dumpDatabase, type ServerDump } from "./server-dump.ts";
import { keyedWork, SCHEMA, work } from "./work.ts";

assert(!existsSync(join(fixturesFolder, LACKING_VOTES)), "a fixture is made once");
const LONG_MS = 600_000;

const release = await releaseOf("58022860");
/** Its journals write unforced entries only with a forced one, so the kill surely loses them. */
const withoutFlush = join(release.command, "../../test/suites/recovery/without-flush.ts");
const directory = mkdtempSync(join(tmpdir(), "nemcon-fixture-"));
const servers = new Map<ServerKind, DatabaseServer>();
const databases: Record<string, string | null> = { early: null, never: null };
for (const kind of serverKinds) {
  const server = await startServer(kind);
  servers.set(kind, server);
  await server.create("bank", ...SCHEMA);
  databases[kind] = server.urlOf("bank");
}
const patient = ["--times-vote-ms", String(LONG_MS), "--links-ping-timeout-ms", "60000"];
const flags = { coordinator: patient, participant: patient };
const cluster = await ReleaseCluster.open({ directory, coordinators: ["c"], databases, flags });
const client = release.connect(cluster.addresses, { defaultTimeoutMs: LONG_MS });
const subjects = serverKinds.map((kind) => cluster.named(kind));
const transactions: FixtureTransaction[] = [];

function submit(voter: string, key?: string) {
  const [account, participants] = [transactions.length + 1, [...serverKinds, voter]];
  const branches = participants.map((participant) => ({
    participant,
    operations: key === undefined ? work(participant, account) : keyedWork(participant, account, key),
  }));
  const keyed = key === undefined ? {} : { key };
  const outcome = client.submit({ protocol: "2pc", branches, answerWhen: "decided", ...keyed });
  return { plan: { protocol: "2pc", account, participants, ...keyed }, outcome };
}

/** Returns when the coordinator has the votes of both databases. */
async function prepare(voter: string, key?: string) {
  const { plan, outcome } = submit(voter, key);
  let id = "";
  await cluster.until("the coordinator has both votes", async () => {
    const open = (await cluster.branches("postgres")) ?? [];
    id = open.find(({ transaction }) => transactions.every((each) => each.id !== transaction))?.transaction ?? "";
    const page = id && (await (await fetch(`http://${cluster.addresses[0]}/v1/cluster/transactions/${id}`)).text());
    return page.match(/"vote":"yes"/g)?.length === serverKinds.length;
  });
  transactions.push({ ...plan, id, was: "in doubt", state: voter === "early" ? "committed" : "aborted" });
  return { id, outcome };
}

try {
  for (const each of ["early", "never"]) new Database(cluster.fileOf(each)).exec(SCHEMA.join(";")).close();
  await cluster.start(
    cluster.servers.filter((each) => !subjects.includes(each)),
    release.command,
  );
  await cluster.start(subjects, withoutFlush);
  // A watermark has to arrive first: votes on ids from before a start are forced.
  await setTimeout(3_000);
  const { plan, outcome } = submit("early");
  const ended = await outcome;
  assert(ended.kind === "committed");
  transactions.push({ ...plan, id: ended.transaction, was: "ended", state: "committed" });
  await cluster.settled();
  await setTimeout(3_000);
  for (const each of ["early", "never"]) cluster.named(each).signal("SIGSTOP");
  const recorded = await prepare("early", "its vote is forced");
  const [decided, marked] = [await prepare("early"), await prepare("early")];
  await prepare("never");
  await Promise.all(subjects.map((each) => each.kill()));
  cluster.named("early").signal("SIGCONT");
  for (const each of [recorded, decided, marked]) assert.equal((await each.outcome).kind, "committed");
  await cluster.kill();
  const dumps: Partial<Record<ServerKind, ServerDump>> = {};
  for (const [kind, server] of servers) {
    const { format, rows } = describeJournal(join(directory, kind));
    const ids = rows.flatMap(({ entries }) =>
      entries.flatMap((each) => (each.kind === "record" ? each.transaction : [])),
    );
    assert.deepEqual([format, ids], [2, [ended.transaction, recorded.id]]);
    // The same state as after a kill between the database's commit and the outcome row.
    await server.endByHand(
      "bank",
      (await server.prepared()).find((name) => name.endsWith(marked.id))!,
      "COMMIT",
    );
    dumps[kind] = await dumpDatabase(kind, server, "bank");
  }
  const participants = cluster.participants.map(({ name }) => name);
  packFixture(LACKING_VOTES, directory, { participants, transactions, tokens: {}, servers: dumps, application: [] });
} finally {
  client.close();
  await cluster.kill();
  for (const server of servers.values()) await server.close();
  rmSync(directory, { recursive: true });
}
