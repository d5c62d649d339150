/**
 * Where acceptors decide, any coordinator tells what became of a transaction: also of those whose own coordinator is gone
 * for good with its answers. As long as that one is there, nobody else touches what it has under way.
 */

import { afterEach, expect, test } from "vitest";
import type * as proto from "../../../proto/gen/index.ts";
import { streamMetadata } from "../../../node/client/connection/connection.ts";
import { connect, type Client, type Outcome } from "../../../node/client/index.ts";
import { CoordinatorStub } from "../../../runtime/net/grpc/index.ts";
import { idInBlock } from "../../../runtime/api/grpc/index.ts";
import { contradictions, readBooks } from "../../support/processes/books.ts";
import { Cluster, eventually, progresses } from "../../support/processes/processes.ts";
import { settingFor } from "../../support/processes/settings.ts";
import { call, Stubs } from "../../support/processes/stubs.ts";
import { transfer, type Transfer } from "../../support/processes/transfers.ts";
import { Ids } from "../../../coordinator/ids/ids.ts";
import { parseTransactionId } from "../../../protocols/index.ts";

const TRANSFERS = 400;
const AT_ONCE = 40;
/** So many are answered before the coordinator dies, and so many branches wait for its decision then. */
const ANSWERED = 120;
const IN_DOUBT = 10;

let cluster: Cluster;
const clients: Client[] = [];
afterEach(async () => {
  for (const client of clients.splice(0)) client.close();
  await cluster.close();
});

function client(addresses: readonly string[]): Client {
  const opened = connect(addresses, { defaultTimeoutMs: 15_000, retryBudget: { ratio: 1, reserve: 10_000 } });
  clients.push(opened);
  return opened;
}

async function open(): Promise<{ own: string; other: string }> {
  cluster = await Cluster.open({ banks: 2, ...settingFor("paxos-commit") });
  await cluster.start();
  await cluster.meshed();
  return { own: cluster.coordinator.address, other: cluster.standbys[0]?.address ?? "" };
}

/** As the library takes it. */
function branchesOf({ branches }: Transfer): Parameters<Client["submit"]>[0]["branches"] {
  return branches.map(({ participant, operations }) => ({
    participant,
    operations: operations.map(({ sql: { statement, parameters = [], expect: wanted } }) => ({
      sql: statement,
      parameters: parameters.map(({ integer }) => integer),
      ...(wanted === undefined ? {} : { expect: wanted }),
    })),
  }));
}

/** The answer once the acceptors have answered. If they take longer than a ballot's time, a question gets `preparing`. */
async function answerAbout(asking: Client, id: string) {
  let status = await asking.transaction(id);
  await eventually(`the acceptors answer about ${id}`, async () => {
    if (status.state === "preparing") status = await asking.transaction(id);
    return status.state !== "preparing";
  });
  return status;
}

/** What a stream gets to begin with; it stays open until its coordinator dies. */
function idsOf(address: string): Promise<NonNullable<proto.SubmitStreamResponse__Output["ids"]>> {
  const stream = new CoordinatorStub(address).SubmitStream(streamMetadata());
  return new Promise((resolve, reject) => {
    stream.once("data", ({ ids }: proto.SubmitStreamResponse__Output) =>
      ids ? resolve(ids) : reject(new Error("no ids")),
    );
    stream.on("error", reject);
  });
}

const between = (number: number): Transfer =>
  transfer(number, {
    what: "two banks",
    changes: [
      ["bank-a", -1],
      ["bank-b", 1],
    ],
    customers: [(number % AT_ONCE) + 1, (number % AT_ONCE) + 1 + AT_ONCE],
  });

const kinds: Readonly<Record<Outcome["kind"], string | null>> = {
  committed: "OUTCOME_KIND_COMMITTED",
  aborted: "OUTCOME_KIND_ABORTED",
  forgotten: "OUTCOME_KIND_FORGOTTEN",
  unknown: null,
};

test("killed for good under load: every client that waits gets its verdict, and so does who asks by the id", async () => {
  const { own, other } = await open();
  const before = readBooks(cluster.banks);
  const all = Array.from({ length: TRANSFERS }, (_, at) => between(at + 1));
  const both = client([own, other]);
  const late: Transfer[] = [];
  let answered = 0;
  let isGone = false;
  const run = async (next: Iterator<Transfer>): Promise<void> => {
    for (let each = next.next(); each.done !== true; each = next.next()) {
      const { value } = each;
      const outcome = await both.submit({ branches: branchesOf(value) });
      value.transaction = outcome.transaction ?? "";
      value.told = kinds[outcome.kind];
      answered += 1;
      if (isGone && value.transaction.startsWith("c.")) late.push(value);
    }
  };
  const queue = all.values();
  const load = Promise.all(Array.from({ length: AT_ONCE }, () => run(queue)));
  await progresses("transfers are answered", () => answered, ANSWERED);
  // Votes wait in front of the acceptors, and clients for their answers, when the coordinator dies.
  const held = cluster.acceptors.slice(0, 2);
  for (const acceptor of held) acceptor.signal("SIGSTOP");
  await eventually("branches of many are in doubt", async () => {
    const open = (await cluster.caller.branchesOrNull()) ?? [];
    return (
      open.filter(({ state, transaction }) => state === "in-doubt" && transaction.startsWith("c.")).length >= IN_DOUBT
    );
  });
  await cluster.coordinator.kill();
  isGone = true;
  for (const acceptor of held) acceptor.signal("SIGCONT");
  await load;
  await cluster.settled();
  const wrong = contradictions(before, readBooks(cluster.banks), all);
  expect(wrong, wrong.join("\n")).toEqual([]);
  // Clients were told by the other coordinator, and whoever asks there again hears the same.
  expect(late.length).toBeGreaterThan(0);
  const asking = client([other]);
  const states = await Promise.all(late.map(async ({ transaction }) => (await asking.transaction(transaction)).state));
  expect(states.map((state) => `OUTCOME_KIND_${state.toUpperCase()}`)).toEqual(late.map(({ told }) => told));
});

test("an id that was never begun is aborted by the other one, and stays so when its own comes back", async () => {
  const { own, other } = await open();
  const ids = await idsOf(own);
  const [held, alone] = [idInBlock(ids, Number(ids.first), ""), idInBlock(ids, Number(ids.first) + ids.step, "2pc")];
  const asking = client([other]);
  await expect(answerAbout(asking, held)).rejects.toMatchObject({ reason: "NOT_MINE" });
  await cluster.coordinator.kill();
  expect(await answerAbout(asking, held)).toMatchObject({ state: "aborted", reason: "COORDINATOR_RESTARTED" });
  // Only its own coordinator's journal says what became of what it decides alone.
  await expect(asking.transaction(alone)).rejects.toMatchObject({ reason: "NOT_MINE" });
  await cluster.start();
  const before = readBooks(cluster.banks);
  const stubs = new Stubs(own);
  const { outcome } = await call<{ outcome: proto.Outcome__Output | null }>((options, done) =>
    stubs.coordinator.Submit({ transaction: held, branches: [...between(1).branches] }, options, done),
  );
  stubs.close();
  expect(outcome?.kind).toBe("OUTCOME_KIND_ABORTED");
  expect(readBooks(cluster.banks)).toEqual(before);
});

test("a name that no acceptor has met begins no ballot, although its id passes the check", async () => {
  const { own, other } = await open();
  const { transaction } = await client([own]).submit({ branches: branchesOf(between(1)) });
  await cluster.coordinator.kill();
  const answer = await fetch(`http://${other}/v1/transactions/aa${transaction}`);
  expect(await answer.text()).toContain("No acceptor has met a coordinator aac");
});

test("an id of another cluster with the same names begins no ballot", async () => {
  const { own, other } = await open();
  const transaction = (await client([own]).submit({ branches: branchesOf(between(1)) })).transaction!;
  const { coordinator, incarnation, sequence, group } = parseTransactionId(transaction)!;
  for (const { address } of cluster.acceptors) {
    const stubs = new Stubs(address);
    const report = () =>
      call<proto.ListInDoubtResponse__Output>((options, done) => stubs.operator.ListInDoubt({}, options, done));
    await expect.poll(async () => (await report()).servers.some(({ idsEnd }) => idsEnd > transaction)).toBe(true);
    stubs.close();
  }
  await cluster.coordinator.kill();
  for (const [ofIncarnation, from] of [
    [incarnation, sequence + 2 ** 31],
    [incarnation + 1, sequence],
  ] as const) {
    const foreign = new Ids(coordinator, ofIncarnation, from).next(group);
    const answer = await fetch(`http://${other}/v1/transactions/${foreign}`);
    expect(await answer.text()).toContain(`No acceptor has met a coordinator ${coordinator} that has given out`);
  }
});

test("what a coordinator that lives has open is ended by nobody's question elsewhere", async () => {
  const { own, other } = await open();
  const { kind } = await client([own]).transact(async (tx) => {
    await tx.on("bank-a").sql("UPDATE checking SET balance = balance + 0 WHERE customer = 1");
    const asking = client([other]);
    for (const acceptor of cluster.acceptors) acceptor.signal("SIGSTOP");
    const unheard = await asking.transaction(tx.id);
    for (const acceptor of cluster.acceptors) acceptor.signal("SIGCONT");
    expect(unheard).toMatchObject({ state: "preparing", detail: expect.stringContaining("acceptors are needed") });
    await expect(answerAbout(asking, tx.id)).rejects.toMatchObject({ reason: "NOT_MINE" });
  });
  expect(kind).toBe("committed");
});
