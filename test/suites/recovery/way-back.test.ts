/**
 * The way back from every refusal of a node: what its message says is done to the letter, and then it serves again, while
 * clients go on using its name.
 */

import { cpSync, existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import Database from "better-sqlite3";
import { afterEach, expect, test } from "vitest";
import { endOfIds } from "../../../protocols/index.ts";
import { describeJournal } from "../../../runtime/journal/inspect.ts";
import { nemcon } from "../../cli/nemcon.ts";
import { Cluster, eventually, type ClusterOptions, type Server } from "../../support/processes/processes.ts";
import { backUp, follow, lose, refusal, SUFFIXES } from "./restores.ts";
import { settingFor } from "../../support/processes/settings.ts";
import { inSoak } from "../../support/counts.ts";

let cluster: Cluster;
afterEach(() => cluster.close());

async function open(options: ClusterOptions = {}): Promise<{ bank: Server; file: string }> {
  cluster = await Cluster.open(options);
  await cluster.start();
  await cluster.meshed();
  const [[bank], [books]] = [cluster.participants, cluster.banks];
  if (bank === undefined || books === undefined) throw new Error("no bank");
  return { bank, file: books.file };
}

/** Waits for the decision of a transaction whose answer did not come: another try could be a second transfer. */
async function hasCommitted(id: string): Promise<boolean> {
  let state = "";
  await eventually(`${id} is decided`, async () => {
    ({ state } = await cluster.client.transaction(id));
    return /^(commit|abort)/.test(state);
  });
  return state.startsWith("commit");
}

/** A transfer over both banks. @returns its id */
async function commit(by = 1): Promise<string> {
  const add = (participant: string, amount: number) => ({
    participant,
    operations: [{ sql: "UPDATE checking SET balance = balance + ? WHERE customer = 1", parameters: [amount] }],
  });
  let id = "";
  let answer: unknown;
  await eventually(
    () => `a transaction commits, and this is what became of the last one: ${JSON.stringify(answer)}`,
    async () => {
      const outcome = await cluster.client.submit({ branches: [add("bank-a", -by), add("bank-b", by)] });
      answer = outcome;
      if (outcome.kind === "committed") id = outcome.transaction;
      if (outcome.kind === "unknown" && outcome.transaction !== null && (await hasCommitted(outcome.transaction)))
        id = outcome.transaction;
      return id !== "";
    },
  );
  return id;
}

function balances(): number[] {
  return cluster.banks.map(({ file }) => {
    const database = new Database(file, { readonly: true });
    try {
      return database.prepare<[], number>("SELECT balance FROM checking WHERE customer = 1").pluck().get() ?? 0;
    } finally {
      database.close();
    }
  });
}

test("last night's backup in place of a lost database: one command, and clients go on with the same name", async () => {
  const { bank, file } = await open();
  await commit();
  await cluster.settled();
  const backup = await backUp(file);
  const missing = [await commit(), await commit()];
  await bank.kill();
  cpSync(file, join(cluster.directory, "lost.db"));
  lose(file, ["", "-wal", "-shm"]);
  cpSync(backup, file);
  const said = await refusal(bank);
  expect(said).toMatch(/JOURNAL_(SHORTENED|RESTORED)/);
  const restored = await follow(said);
  expect(restored).toMatchObject({ service: "bank-a", complete: true, gaps: [], prepared: [] });
  expect(restored.missing.map(({ transaction }) => transaction).toSorted()).toEqual(missing.toSorted());
  await cluster.start();
  await commit();
  await cluster.settled();

  // While it serves, no other copy takes its place: what commits from here on would be lost.
  const lost = join(cluster.directory, "lost.db");
  const other = ["operator", "restore", lost, "--at", cluster.coordinator.address, "--reason", "found again", "--yes"];
  expect(JSON.stringify(await nemcon(other))).toMatch(/NOT_AVAILABLE.*serves as bank-a now/);

  // The disk is found again, and what is on it is not wanted any more.
  await bank.kill();
  const serving = join(cluster.directory, "serving.db");
  for (const suffix of SUFFIXES) if (existsSync(`${file}${suffix}`)) cpSync(`${file}${suffix}`, `${serving}${suffix}`);
  lose(file);
  cpSync(join(cluster.directory, "lost.db"), file);
  const accept = await refusal(bank);
  expect(accept).toContain("doctor --journal");
  expect((await nemcon(["doctor", "--journal", file, "--accept"])).code).toBe(0);
  expect(await refusal(bank)).toMatch(/NODE_REPLACED.*bank-a was replaced/);
  lose(file);
  for (const suffix of SUFFIXES)
    if (existsSync(`${serving}${suffix}`)) cpSync(`${serving}${suffix}`, `${file}${suffix}`);
  await cluster.start();
  await commit();
});

/** What is found in place of the newest files, and why that is refused. */
const found: readonly [what: string, says: RegExp, put: (file: string, backup: string) => void][] = [
  [
    "the users' tables alone",
    /IDENTITY_MISMATCH.*another journal/,
    (file) => {
      withoutJournal(file);
      rmSync(`${file}-witness`);
    },
  ],
  [
    "a copy without a witness",
    /JOURNAL_SHORTENED.*-witness is missing/,
    (file, backup) => {
      lose(file);
      cpSync(backup, file);
    },
  ],
  [
    "a copy beside the witness of the newest files",
    /JOURNAL_(SHORTENED|RESTORED)/,
    (file, backup) => {
      lose(file, ["", "-wal", "-shm"]);
      cpSync(backup, file);
    },
  ],
  [
    "the users' tables alone, beside the witness",
    /JOURNAL_SHORTENED.*the journal is gone/,
    (file) => withoutJournal(file),
  ],
  [
    "the database of another node",
    /JOURNAL_FOREIGN.*belongs to the participant bank-b/,
    (file) => {
      lose(file);
      const other = new Database(join(cluster.directory, "bank-b.db"));
      other.exec(`VACUUM INTO '${file}'`);
      other.close();
    },
  ],
  [
    "a damaged journal",
    /JOURNAL_DAMAGED/,
    (file) => {
      const database = new Database(file);
      database.exec("UPDATE nemcon_journal SET body = zeroblob(9)");
      database.close();
    },
  ],
];

function withoutJournal(file: string): void {
  const database = new Database(file);
  database.exec("DROP TABLE nemcon_journal; DROP TABLE nemcon_meta; DROP TABLE nemcon_outcomes");
  database.close();
}

test.each([found.slice(0, 3), found.slice(3)])(
  "whatever is found in place of the newest files, the message names the command that takes it into service: %s; %s; %s",
  async (...these) => {
    const { bank, file } = await open();
    const nodes = new Set<string>();
    for (const [what, says, put] of these) {
      await commit();
      await cluster.settled();
      const backup = await backUp(file);
      await commit();
      await bank.kill();
      put(file, backup);
      const said = await refusal(bank);
      expect(said, what).toMatch(says);
      const { node } = await follow(said);
      nodes.add(node);
      await cluster.start();
    }
    await commit();
    expect(nodes.size).toBe(these.length);
  },
);

test("where nothing but the witness is missing the node stays what it is, by the other command that the message names", async () => {
  const { bank, file } = await open();
  await commit();
  await cluster.settled();
  await bank.kill();
  rmSync(`${file}-witness`);
  const accept = /nemcon (doctor --journal \S+ --accept)/.exec(await refusal(bank))?.[1];
  expect((await nemcon((accept ?? "").split(" "))).code).toBe(0);
  await cluster.start();
  await commit();
});

/** bank-a's vote is in its journal, and it dies before it applies what was decided. */
async function diesUndecided(bank: Server): Promise<void> {
  await cluster.settled();
  await bank.kill();
  await bank.start(["--fault-kill-before-write", "2"]);
  await cluster.linked();
  await commit();
  await bank.ended;
}

test("a branch that the copy holds prepared becomes what was decided since", async () => {
  const { bank, file } = await open();
  await diesUndecided(bank);
  const copy = join(cluster.directory, "copy.db");
  for (const suffix of ["", "-wal"]) cpSync(`${file}${suffix}`, `${copy}${suffix}`);
  await cluster.start();
  const last = await commit();
  await cluster.settled();
  await bank.kill();
  lose(file);
  for (const suffix of ["", "-wal"]) cpSync(`${copy}${suffix}`, `${file}${suffix}`);
  const restored = await follow(await refusal(bank));
  expect(restored.prepared.map(({ decision }) => decision)).toEqual(["commit"]);
  expect(restored.missing.map(({ transaction }) => transaction)).toEqual([last]);
  expect(balances()).toEqual([99_999, 100_002]);
});

test.each(inSoak ? (["2pc", "3pc", "paxos-commit"] as const) : (["2pc"] as const))(
  "%s: nobody waits for the node that was replaced, and a record of what it may lack stays",
  async (protocol) => {
    const { bank, file } = await open(settingFor(protocol));
    await cluster.settled();
    const backup = await backUp(file);
    await diesUndecided(bank);
    lose(file);
    cpSync(backup, file);
    const { missing } = await follow(await refusal(bank));
    expect(missing).toHaveLength(1);
    const id = missing[0]?.transaction ?? "";
    await cluster.start();
    await eventually("the transaction has ended, with a record", async () => {
      const { state, detail } = await cluster.client.transaction(id);
      return state === "heuristic" && /bank-a unknown: replaced by the restored copy/.test(detail);
    });
    await cluster.settled();
    await commit();
  },
);

test("a coordinator whose newest files are lost comes back from a copy of its directory", async () => {
  await open();
  await commit();
  const { coordinator } = cluster;
  const directory = join(cluster.directory, coordinator.name);
  await coordinator.kill();
  cpSync(directory, join(cluster.directory, "copy"), { recursive: true });
  await cluster.start();
  const known = await commit();
  await coordinator.kill();
  rmSync(directory, { recursive: true });
  cpSync(join(cluster.directory, "copy"), directory, { recursive: true });
  const said = await refusal(coordinator);
  expect(said).toMatch(/JOURNAL_RESTORED/);
  const restored = await follow(said);
  expect(restored).toMatchObject({ service: coordinator.name, complete: true });
  expect(restored.missing.map(({ transaction }) => transaction)).toContain(known);
  await cluster.start();
  const id = await commit();
  expect([known.split(".")[0], id.split(".")[0]]).toEqual(["c", expect.stringMatching(/^c-/)]);
  await cluster.settled();
  await eventually("no participant keeps anything of the coordinator before", () =>
    Promise.resolve(
      cluster.banks.every(({ file }) => {
        const entries = describeJournal(file).rows.flatMap((row) => row.entries);
        return entries.some((entry) => entry.kind === "watermark" && entry.below === endOfIds("c"));
      }),
    ),
  );
});

test("a coordinator without any copy comes back from its new directory, and branches in doubt name the successor", async () => {
  await open();
  const known = await commit();
  await cluster.settled();
  const { coordinator } = cluster;
  await coordinator.kill();
  // It dies at the decision, which nobody else knows.
  await coordinator.start(["--fault-kill-before-write", "1"]);
  await cluster.linked();
  void commit().catch(() => undefined);
  await coordinator.ended;
  rmSync(join(cluster.directory, coordinator.name), { recursive: true });
  const said = await refusal(coordinator);
  expect(said).toContain("leave the new files if there is no copy");
  const restored = await follow(said);
  expect(restored.missing.map(({ transaction }) => transaction)).toContain(known);
  await cluster.start();
  expect(await cluster.client.transaction(known)).toMatchObject({ state: "committed" });
  const { stdout } = await nemcon(["operator", "in-doubt", "--at", coordinator.address]);
  expect(stdout).toContain(`c (replaced by ${restored.node}, linked)`);
});

test("the newest files, after a copy of them had been served by mistake", async () => {
  const { bank, file } = await open();
  await commit();
  await cluster.settled();
  await bank.kill();
  const put = (to: string, from: string): void => {
    for (const suffix of ["", "-wal", "-witness"])
      if (existsSync(`${from}${suffix}`)) cpSync(`${from}${suffix}`, `${to}${suffix}`);
  };
  const [copy, newest] = [join(cluster.directory, "copy.db"), join(cluster.directory, "newest.db")];
  put(copy, file);
  put(newest, file);
  lose(file);
  put(file, copy);
  await cluster.start();
  const missing = [await commit(), await commit()];
  await cluster.settled();
  await bank.kill();
  lose(file);
  put(file, newest);
  const restored = await follow(await refusal(bank));
  expect(restored.missing.map(({ transaction }) => transaction).toSorted(), JSON.stringify(restored)).toEqual(
    missing.toSorted(),
  );
  await cluster.start();
  await commit();
});
