/** A copy is taken into service after more than one thing went wrong: clients and operators are still told what is true. */

import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { afterEach, expect, test } from "vitest";
import type * as proto from "../../../proto/gen/index.ts";
import { describeJournal, type JournalDescription } from "../../../runtime/journal/inspect.ts";
import { nemcon } from "../../cli/nemcon.ts";
import { Cluster, eventually, type ClusterOptions, type Server } from "../../support/processes/processes.ts";
import { backUp, follow, lose, refusal, type Restored } from "./restores.ts";
import { settingFor } from "../../support/processes/settings.ts";
import { Stubs } from "../../support/processes/stubs.ts";
import { inCi, inSoak } from "../../support/counts.ts";

/** A computer whose clock is an hour ahead. */
const AHEAD = {
  NODE_OPTIONS: `--import data:text/javascript,${encodeURIComponent("const now = Date.now; Date.now = () => now() + 3_600_000;")}`,
};

type WrittenEntry = JournalDescription["rows"][number]["entries"][number];

let cluster: Cluster;
afterEach(() => cluster.close());

async function open(options: ClusterOptions = {}): Promise<{ a: Server; b: Server; file: string }> {
  cluster = await Cluster.open(options);
  await cluster.start();
  await cluster.meshed();
  const [[a, b], [books]] = [cluster.participants, cluster.banks];
  if (a === undefined || b === undefined || books === undefined) throw new Error("a bank is missing");
  return { a, b, file: books.file };
}

const add = (participant: string, by: number) => ({
  participant,
  operations: [{ sql: "UPDATE checking SET balance = balance + ? WHERE customer = 1", parameters: [by] }],
});

const transfer = () => cluster.client.submit({ branches: [add("bank-a", -1), add("bank-b", 1)] });

/** @returns its id */
async function commit(): Promise<string> {
  let id = "";
  await eventually("a transaction commits", async () => {
    const outcome = await transfer();
    if (outcome.kind === "committed") id = outcome.transaction;
    return id !== "";
  });
  return id;
}

/** The copy takes the place of files that are lost, and what the node then says is followed. */
async function restored(bank: Server, file: string, copy: string, environment = {}): Promise<Restored> {
  await bank.kill();
  lose(file);
  cpSync(copy, file);
  return follow(await refusal(bank), environment);
}

async function inDoubt({ address }: Server): Promise<readonly proto.InDoubt__Output[]> {
  const stubs = new Stubs(address);
  try {
    return await stubs.inDoubt();
  } finally {
    stubs.close();
  }
}

test("lost twice, and the clock was ahead the first time: the later copy serves, and not the one before", async () => {
  const { a, file } = await open();
  const copy = await backUp(file);
  await restored(a, file, copy, AHEAD);
  await cluster.start();
  await commit();
  await cluster.settled();
  const { node } = await restored(a, file, copy);
  await cluster.start();
  await commit();
  expect(cluster.knownTo(cluster.coordinator)).toContain(node);
});

test("the coordinator crashed with the participant, and can't know yet what the copy lacks: the list says so", async () => {
  const { a, file } = await open(settingFor("paxos-commit"));
  const copy = await backUp(file);
  await commit();
  await Promise.all([cluster.coordinator.kill(), a.kill()]);
  await cluster.coordinator.start();
  expect(await restored(a, file, copy)).toMatchObject({
    complete: false,
    gaps: ["c does not know yet how its last transactions ended"],
  });
});

/** Waits until an entry is in the journal of bank-b. */
async function written(what: string, isMeant: (entry: WrittenEntry) => boolean): Promise<void> {
  const file = cluster.banks[1]?.file ?? "";
  await eventually(`bank-b has written ${what}`, () =>
    Promise.resolve(describeJournal(file).rows.some(({ entries }) => entries.some(isMeant))),
  );
}

const idsOf = ({ missing }: Restored): string[] => missing.map(({ transaction }) => transaction).toSorted();

test.each(inSoak ? (["2pc", "paxos-commit"] as const) : (["2pc"] as const))(
  "the coordinator is lost, too: another participant tells what the copy lacks, also of ids that are closed (%s)",
  async (protocol) => {
    const { a, b, file } = await open(settingFor(protocol));
    await commit();
    await cluster.settled();
    const copy = await backUp(file);
    const first = await commit();
    await written("that the id is closed", (entry) => entry.kind === "watermark" && entry.below > first);
    const last = await commit();
    await written("that the last one has committed", (entry) => entry.kind === "closed" && entry.transaction === last);
    await cluster.coordinator.kill();
    await a.kill();
    lose(file);
    cpSync(copy, file);
    const restored = await follow(`nemcon operator restore ${file} --at ${b.address}`);
    expect(idsOf(restored)).toEqual([first, last].toSorted());
    const coordinators = [cluster.coordinator, ...cluster.standbys].map(({ name }) => `${name} was not asked`);
    expect(restored.complete).toBe(false);
    expect(restored.gaps.toSorted()).toEqual(coordinators.toSorted());
  },
);

test.runIf(inCi)(
  "the coordinator is lost, too: another participant tells how a branch ends that the copy holds prepared",
  async () => {
    const { a, b, file } = await open();
    await cluster.settled();
    await a.kill();
    await a.start(["--fault-kill-before-write", "2"]);
    await cluster.linked();
    const id = await commit();
    await a.ended;
    await written("that it has committed", (entry) => entry.kind === "closed" && entry.transaction === id);
    await cluster.coordinator.kill();
    const restored = await follow(`nemcon operator restore ${file} --at ${b.address}`);
    expect(restored).toMatchObject({ missing: [], prepared: [{ transaction: id, decision: "commit" }] });
  },
);

test("a coordinator that comes from a copy itself names the participants, which know more; who is down is named, too", async () => {
  const { a, file } = await open({ banks: 3 });
  const { coordinator } = cluster;
  const [directory, before] = [join(cluster.directory, "c"), join(cluster.directory, "copy")];
  await coordinator.kill();
  cpSync(directory, before, { recursive: true });
  await cluster.start();
  await commit();
  await cluster.settled();
  const copy = await backUp(file);
  const committed = [await commit(), await commit()];
  await cluster.settled();
  await coordinator.kill();
  rmSync(directory, { recursive: true });
  cpSync(before, directory, { recursive: true });
  await follow(await refusal(coordinator));
  await Promise.all([a.kill(), cluster.participants[2]?.kill()]);
  await coordinator.start();
  await eventually("bank-b has linked", () => cluster.caller.reaches("bank-b"));
  lose(file);
  cpSync(copy, file);
  const restored = await follow(await refusal(a));
  expect(idsOf(restored)).toEqual(committed.toSorted());
  expect(restored.gaps).toEqual(["only a restored copy of c was asked", "bank-c could not be asked"]);
});

test("a branch was ended by hand against the decision, and only the copy knows: the damage is still told, until it is looked after", async () => {
  const { a, b, file } = await open();
  // bank-b votes and dies, then the coordinator: nobody can tell bank-a how it ends.
  await b.kill();
  await b.start(["--fault-kill-after-write", "1"]);
  await cluster.linked();
  void transfer().catch(() => undefined);
  await b.ended;
  await cluster.coordinator.kill();
  let id = "";
  await eventually("bank-a is in doubt", async () => {
    id = (await inDoubt(a)).find(({ state }) => state === "in-doubt")?.transaction ?? "";
    return id !== "";
  });
  const words = ["--reason", "c burned", "--yes"];
  const act = ["operator", "resolve", id, "--at", a.address, "--decision", "commit", ...words];
  expect(await nemcon(act)).toEqual(expect.objectContaining({ code: 0 }));
  const copy = await backUp(file);
  await a.kill();
  await cluster.coordinator.start();
  // Nobody is there who could confirm the coordinator's journal, so that it can't say what was decided: a person does.
  await expect(restored(a, file, copy)).rejects.toThrow(/1 branch in doubt.*--decision/);
  await follow(await refusal(a), {}, ["--decision", "abort"]);
  await cluster.start();
  await eventually("the coordinator knows of the damage", async () =>
    (await inDoubt(cluster.coordinator)).some(
      ({ transaction, detail }) =>
        transaction === id && /abort was decided.*bank-a-\w+ committed: c burned/.test(detail),
    ),
  );
  const forget = ["operator", "forget", id, "--at", cluster.coordinator.address, "--reason", "booked by hand", "--yes"];
  expect((await nemcon(forget)).code).toBe(0);
  await cluster.settled();
});
