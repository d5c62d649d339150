/**
 * Transfers between two applications over gRPC, while each process is killed in turn. Every transfer is applied once at
 * both or at neither, as its caller was told.
 *
 * A program keeps one account, which begins with 100. `move {id, amount}` adds to it, and votes no if a debit is not
 * covered. `audit` is read-only, and returns `balance`, `reserved`, and the ids of the `applied` moves.
 */

import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { connect } from "../../../../node/client/index.ts";
import { SeededRandom } from "../../../../lab/index.ts";
import { GrpcConnection } from "../../../../participant/resources/application/grpc.ts";
import {
  branchesAnswer,
  endAnswer,
  voteAnswer,
  type JsonCall,
} from "../../../../participant/resources/application/statements.ts";
import { freePorts } from "../../../../runtime/host/process/ports.ts";
import { freshDirectory } from "../../../cli/nemcon.ts";
import { ReleaseCluster } from "../../../released/data/cluster.ts";
import type { CommandLine } from "../../../support/orms.ts";
import { service } from "../../../support/processes/services.ts";
import { programs } from "./programs.ts";
import { coveredWith, inSoak } from "../../../support/counts.ts";
import * as manual from "../../../support/manual/sections.ts";

const KILLS = Number(process.env["KILLS"] ?? (inSoak ? 36 : 2));
/** After a failure. Quicker repeats would take the processors from the process that starts. */
const PAUSE_MS = inSoak ? 50 : 200;
const PROTOCOLS = ["2pc", "3pc", "paxos-commit"];
const page = readFileSync(new URL(`../../../../${manual.protosRecipe}`, import.meta.url), "utf8");
const random = new SeededRandom(Number(process.env["SEED"] ?? 1));

const move = (id: number, amount: number) => ({ call: "move", arguments: { id, amount } });

/** Starts the program. Its state is read from the program itself, and not through a participant. */
async function startAccount(program: CommandLine) {
  const [port] = await freePorts(1);
  const running = service([...program, String(port), freshDirectory()], {});
  await running.start();
  const url = `grpc://127.0.0.1:${port}`;
  const ask: GrpcConnection["request"] = (...request) => {
    const connection = new GrpcConnection(url);
    return connection.request(...request).finally(() => connection.close());
  };
  const { signal } = new AbortController();
  const prepare = (transaction: string, operation: JsonCall) =>
    ask("prepare", { transaction, branch: "judge", operations: [operation] }, voteAnswer, signal);
  return {
    ...running,
    url,
    prepare,
    end: (decision: "commit" | "abort", transaction: string, ...operations: JsonCall[]) =>
      ask(decision, { transaction, branch: "judge", operations }, endAnswer, signal),
    prepared: () => ask("branches", null, branchesAnswer, signal),
    audit: async () => {
      const row = (await prepare("audit", { call: "audit", arguments: {} })).results?.[0];
      const ids = String(row?.["applied"]).match(/\d+/g) ?? [];
      return { ...row, applied: ids.map(Number).toSorted((a, b) => a - b) };
    },
  };
}

describe.each(Object.entries(programs))("an application in %s", (language, build) => {
  const folder = freshDirectory(afterAll);
  let program: CommandLine;
  beforeAll(async () => {
    program = await build(folder, page);
  });

  test("keeps its votes and endings over a kill, and takes repeated and late requests", async () => {
    const account = await startAccount(program);
    await account.prepare("first", move(1, -70));
    await account.end("abort", "late");
    await account.kill();
    await account.start();
    expect(await account.prepared()).toEqual([{ transaction: "first", branch: "judge" }]);
    expect(await account.prepare("first", move(1, -70))).toMatchObject({ vote: "yes" });
    expect(await account.prepare("uncovered", move(2, -70))).toMatchObject({ vote: "no" });
    expect(await account.prepare("late", move(3, 1))).toMatchObject({ vote: "no" });
    for (const decision of ["commit", "commit", "abort"] as const)
      expect(await account.end(decision, "first", move(1, -70))).toEqual({ outcome: "committed" });
    expect(await account.audit()).toEqual({ balance: 30, reserved: 0, applied: [1] });
  });

  const protocols = coveredWith(language, Object.keys(programs), PROTOCOLS);
  test.each(protocols)("loses and invents nothing under %s", async (protocol) => {
    const left = await startAccount(program);
    const right = await startAccount(program);
    const databases = { left: left.url, right: right.url };
    const cluster = await ReleaseCluster.open({
      directory: freshDirectory(),
      coordinators: ["c"],
      databases,
      hasAcceptors: protocol === "paxos-commit",
    });
    onTestFinished(() => cluster.kill());
    await cluster.start();
    const client = connect(cluster.addresses[0]);
    onTestFinished(() => client.close());

    const transfers: { readonly id: number; readonly amount: number; told: string }[] = [];
    const countOf = (answer: string) => transfers.filter(({ told }) => told === answer).length;
    const stop = new AbortController();
    onTestFinished(() => stop.abort());
    const load = Array.from({ length: 6 }, async () => {
      while (!stop.signal.aborted) {
        const transfer = { id: transfers.length, amount: random.between(0, 80) - 40, told: "unknown" };
        transfers.push(transfer);
        const branches = [
          { participant: "left", operations: [move(transfer.id, -transfer.amount)] },
          { participant: "right", operations: [move(transfer.id, transfer.amount)] },
        ];
        const outcome = await client.submit({ branches, protocol }).catch(() => null);
        if (outcome !== null) transfer.told = outcome.kind === "aborted" ? outcome.reason : outcome.kind;
        if (transfer.told !== "committed") await sleep(PAUSE_MS);
      }
    });
    const furtherCommits = (): Promise<void> => {
      const goal = countOf("committed") + random.between(10, 30);
      return cluster.until("transfers commit again", async () => countOf("committed") >= goal);
    };
    const victims = [
      [left],
      [cluster.named("left")],
      [cluster.named("c")],
      [right, cluster.named("right")],
      [left, right, ...cluster.acceptors.slice(0, 1)],
      [right, cluster.named("c")],
    ];
    for (let round = 0; round < KILLS; round += 1) {
      await furtherCommits();
      const together = victims[(KILLS * PROTOCOLS.indexOf(protocol) + round) % victims.length]!;
      await Promise.all(together.map((victim) => victim.kill()));
      for (const victim of together) await victim.start();
    }
    await furtherCommits();
    await cluster.until("an uncovered transfer is refused", async () => countOf("VOTED_NO") > 0);
    stop.abort();
    await Promise.all(load);

    for (const name of ["left", "right"])
      await cluster.until(`${name} has no branch`, async () => (await cluster.branches(name))?.length === 0);
    for (const account of [left, right])
      await cluster.until("nothing is prepared", async () => (await account.prepared()).length === 0);
    const found = await left.audit();
    const done = transfers.filter(
      ({ id, told }) => told === "committed" || (told === "unknown" && found.applied.includes(id)),
    );
    const applied = done.map(({ id }) => id);
    const moved = done.reduce((sum, { amount }) => sum + amount, 0);
    expect(found).toEqual({ applied, reserved: 0, balance: 100 - moved });
    expect(await right.audit()).toEqual({ applied, reserved: 0, balance: 100 + moved });
    expect(Math.abs(moved)).toBeLessThanOrEqual(100);
    expect(cluster.servers.flatMap(({ stderr }) => stderr.match(/.*alarm.*/g) ?? [])).toEqual([]);
    const counts = [...new Set(transfers.map(({ told }) => told))].map((told) => `${countOf(told)} ${told}`);
    process.stdout.write(`${language}, ${protocol}, ${KILLS} rounds of kills: ${counts.join(", ")}\n`);
  });
});
