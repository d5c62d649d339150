/** Today's participants on journals of 0.24.0 that lack votes which their databases have (protocols §A.20). */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { connect } from "../../../node/client/index.ts";
import { describeJournal } from "../../../runtime/journal/index.ts";
import { nemcon } from "../../cli/nemcon.ts";
import { isMissing, serverKinds, startServer, type DatabaseServer } from "../../support/database-servers.ts";
import { ReleaseCluster } from "../../released/data/cluster.ts";
import { LACKING_VOTES, unpackFixture } from "../../released/data/fixture.ts";
import { loadDatabase } from "../../released/data/server-dump.ts";
import { APPLIED } from "../../released/data/work.ts";

const servers = new Map<(typeof serverKinds)[number], DatabaseServer>();
let copies = 0;

async function unpacked() {
  const directory = mkdtempSync(join(tmpdir(), "nemcon-released-"));
  const fixture = unpackFixture(LACKING_VOTES, directory);
  const database = `bank_${(copies += 1)}`;
  const databases: Record<string, string | null> = { early: null, never: null };
  for (const [kind, server] of servers) {
    await loadDatabase(kind, server, database, fixture.servers[kind]!);
    databases[kind] = server.urlOf(database);
  }
  const cluster = await ReleaseCluster.open({ directory, coordinators: ["c"], databases });
  const client = connect(cluster.addresses, { defaultTimeoutMs: 60_000 });
  onTestFinished(async () => {
    client.close();
    await cluster.kill();
    rmSync(directory, { recursive: true });
  });
  const subjects = serverKinds.map((kind) => cluster.named(kind));
  /** For each database: its journal's format, and the accounts of the transactions with a `prepare` record there. */
  const journals = () =>
    serverKinds.map((kind) => {
      const { format, rows } = describeJournal(join(directory, kind));
      const accounts = rows
        .flatMap(({ entries }) => entries)
        .flatMap((each) => (each.kind === "record" && each.record.kind === "prepare" ? each.transaction : []))
        .map((id) => fixture.transactions.find((each) => each.id === id)?.account ?? 0);
      return { format, accounts: accounts.toSorted((a, b) => a - b) };
    });

  /** Starts all that do not run. Account 3 was decided, 4 has left only its mark, and 5 has no decision. */
  async function expectRowsAsDecided(): Promise<void> {
    await cluster.start(cluster.servers.filter(({ isAlive }) => !isAlive));
    for (const server of servers.values()) {
      await cluster.until("nothing is prepared", async () => (await server.prepared()).length === 0);
      expect((await server.sql(database, `${APPLIED.account} ORDER BY id`)).flat().map(Number)).toEqual([1, 2, 3, 4]);
    }
  }

  async function expectAllToEndAsDecided(): Promise<void> {
    await expectRowsAsDecided();
    await cluster.settled();
    expect(cluster.read("early", APPLIED.account).flat().map(Number)).toEqual([1, 2, 3, 4]);
    for (const { id, state } of fixture.transactions) {
      const hasEnded = async () => (await client.transaction(id)).endedAt !== null;
      if (state === "committed") await cluster.until(`all have acknowledged ${id}`, hasEnded);
      expect(await client.transaction(id)).toMatchObject({ state });
    }
    expect(cluster.servers.map(({ stderr }) => stderr).join("")).not.toContain("alarm");
    expect(journals()).toEqual([MIGRATED, MIGRATED]);
  }
  return { cluster, subjects, journals, expectRowsAsDecided, expectAllToEndAsDecided };
}

const LACKING = { format: 2, accounts: [1, 2] };
const MIGRATED = { format: 1, accounts: [1, 2, 3, 4, 5] };

describe.skipIf(serverKinds.some(isMissing))("a journal that may lack votes", () => {
  beforeAll(() => Promise.all(serverKinds.map(async (kind) => servers.set(kind, await startServer(kind)))));
  afterAll(() => Promise.all(servers.values().map((server) => server.close())));

  test("gets their records, and each branch ends as it was decided", async () => {
    const { journals, expectAllToEndAsDecided } = await unpacked();
    expect(journals()).toEqual([LACKING, LACKING]);
    await expectAllToEndAsDecided();
  });

  test("keeps its format until it has the records, whenever its participant is killed", async () => {
    const { subjects, journals, expectAllToEndAsDecided } = await unpacked();
    for (const [when, left] of Object.entries({ before: LACKING, after: MIGRATED })) {
      const served = await Promise.all(subjects.map((each) => each.start([`--fault-kill-${when}-write`, "1"])));
      expect([served, journals()]).toEqual([
        [false, false],
        [left, left],
      ]);
    }
    await expectAllToEndAsDecided();
  });

  test("makes its participant wait for a database that is away, and say so", async () => {
    const { cluster, subjects, journals, expectAllToEndAsDecided } = await unpacked();
    await Promise.all(servers.values().map((server) => server.kill()));
    const serving = Promise.all(subjects.map((each) => each.start()));
    const waits = /starts when it has read the prepared transactions.*The database is not available/;
    await cluster.until("both wait", () => Promise.resolve(subjects.every(({ stderr }) => waits.test(stderr))));
    expect([subjects.map(({ stdout }) => stdout), journals()]).toEqual([
      ["", ""],
      [LACKING, LACKING],
    ]);
    await Promise.all(servers.values().map((server) => server.start()));
    expect(await serving).toEqual([true, true]);
    await expectAllToEndAsDecided();
  });

  test("can be restored instead, and the branches that it lacks end as they were decided", async () => {
    const { cluster, subjects, expectRowsAsDecided } = await unpacked();
    await cluster.start(cluster.servers.filter((each) => !subjects.includes(each)));
    for (const { name } of subjects) {
      const agreed = ["--at", cluster.addresses.join(), "--reason", "a drill", "--yes"];
      const file = join(cluster.directory, name, "journal.db");
      expect(await nemcon(["operator", "restore", file, ...agreed])).toMatchObject({ code: 0 });
    }
    await expectRowsAsDecided();
  });
});
