/** `nemcon operator restore` says what a copy lacks: before the restore, at the restore, and whenever it is asked later. */

import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { nemcon } from "../../cli/nemcon.ts";
import { Cluster, type Server } from "../../support/processes/processes.ts";
import { backUp, follow, lose, refusal, type Restored } from "./restores.ts";

let cluster: Cluster;
beforeAll(async () => {
  cluster = await Cluster.open({ acceptors: 1 });
  await cluster.start();
  await cluster.meshed();
});
afterAll(() => cluster.close());

async function pay(protocol: "2pc" | "paxos-commit", rows = 1): Promise<string> {
  const add = (participant: string, amount: number) => ({
    participant,
    operations: [
      {
        sql: "UPDATE checking SET balance = balance + ? WHERE customer = 1",
        parameters: [amount],
        expect: { rows },
      },
    ],
  });
  const outcome = await cluster.client.submit({ protocol, branches: [add("bank-a", -1), add("bank-b", 1)] });
  expect(outcome.kind).toBe(rows === 1 ? "committed" : "aborted");
  return outcome.transaction ?? "";
}

async function json(...args: readonly string[]): Promise<{ readonly code: number | null; readonly answer: unknown }> {
  const { code, stdout } = await nemcon([...args, "--json"]);
  return { code, answer: JSON.parse(stdout) };
}

const idsOf = ({ missing }: Restored): string[] => missing.map(({ transaction }) => transaction);

/** Asks for the list before the restore, at it, and once the node serves again. */
async function restoreThrice(server: Server, target: string, journal: string): Promise<Restored> {
  const said = await refusal(server);
  const bytes = readFileSync(journal);
  const seen = await follow(said, {}, ["--dry-run"]);
  expect(readFileSync(journal).equals(bytes), "a dry run changes nothing").toBe(true);
  const restored = await follow(said);
  expect(restored).toMatchObject({ missing: seen.missing, complete: true, gaps: [] });
  await cluster.start();
  expect(await json("operator", "restore", target, "--list")).toEqual({ code: 0, answer: { restores: [restored] } });
  return restored;
}

test("a participant's copy: the list can be read again after the restore", async () => {
  const [[bank], [books]] = [cluster.participants, cluster.banks];
  if (bank === undefined || books === undefined) throw new Error("no bank");
  const backup = await backUp(books.file);
  const missing = await pay("2pc");
  await cluster.settled();
  await bank.kill();
  lose(books.file);
  cpSync(backup, books.file);
  expect(idsOf(await restoreThrice(bank, books.file, books.file))).toEqual([missing]);
});

test("a coordinator's copy: what the other nodes know is listed, and the coordinator answers for it", async () => {
  const { coordinator } = cluster;
  const directory = join(cluster.directory, coordinator.name);
  await pay("2pc");
  await cluster.settled();
  await coordinator.kill("SIGTERM");
  const copy = join(cluster.directory, "copy");
  cpSync(directory, copy, { recursive: true });
  await cluster.start();
  const beganMs = Date.now();
  const committed = [await pay("paxos-commit"), await pay("2pc")];
  const aborted = await pay("2pc", 2);
  await cluster.settled();
  const endedMs = Date.now();
  await coordinator.kill();
  lose(join(directory, "journal.db"));
  cpSync(copy, directory, { recursive: true });

  const restored = await restoreThrice(coordinator, directory, join(directory, "journal.db"));
  expect(idsOf(restored).toSorted()).toEqual(committed.toSorted());
  for (const id of committed) {
    const { code, answer } = await json("tx", "show", id, "--coordinator", coordinator.address);
    expect({ code, answer }).toMatchObject({ code: 0, answer: { state: "committed" } });
    const endedAtMs = Date.parse((answer as { readonly endedAt: string }).endedAt);
    expect(endedAtMs).toBeGreaterThanOrEqual(beganMs);
    expect(endedAtMs).toBeLessThanOrEqual(endedMs);
  }
  // It can be asked again while the coordinator serves, as when a participant was away at the restore.
  const again = ["operator", "restore", directory, "--dry-run", "--at", cluster.participants[0]?.address ?? ""];
  expect(await json(...again)).toMatchObject({ code: 0, answer: { missing: [], dryRun: true } });
  const lost = await nemcon(["tx", "show", aborted, "--coordinator", coordinator.address]);
  expect(lost).toMatchObject({
    code: 2,
    stderr: expect.stringMatching(/RECORD_LOST[^]*serves in its place/) as string,
  });
});
