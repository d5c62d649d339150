/** A participant whose crash has taken the record of its vote, in a simulated cluster (protocols §A.20). */

import { beforeEach, expect, test } from "vitest";
import { Judges } from "../../lab/simulate/checks/judges.ts";
import type { ParticipantHost } from "../../lab/simulate/world/hosts.ts";
import { World } from "../../lab/simulate/world/world.ts";
import { UNLINKED_MS } from "../../participant/participant.ts";
import type { Message, TransactionId } from "../../protocols/index.ts";

let world: World;
let judges: Judges;
let host: ParticipantHost;
let id: TransactionId;
/** What P1 has sent since its crash. */
let sent: Message[];
let alarms: string[];

/** P1 has voted yes and crashed. From now on no message arrives: the test speaks for the coordinator. */
beforeEach(async () => {
  [sent, alarms] = [[], []];
  judges = new Judges();
  world = new World({ storage: "external-databases" }, [
    judges,
    {
      sent: (from, _to, { body }) => void (from === "P1" && sent.push(body)),
      alarm: (_node, _id, alarm) => void alarms.push(alarm),
    },
  ]);
  host = world.participant("P1");
  judges.watch(world);
  world.startAll();
  await world.run(2_000);
  world.network.rule = ({ envelope }) => (envelope === null || envelope.body.kind === "prepare" ? [1] : []);
  id = world.submit({ P1: ["add x 5"], P2: ["add y 5"] }, 60_000) ?? "";
  await world.run(100, () => sent.length > 0);
  expect(sent).toMatchObject([{ kind: "vote", vote: "yes" }]);
  world.network.rule = ({ envelope }) => (envelope === null ? [1] : []);
  crash();
});

function crash(): void {
  host.crash("lost");
  sent = [];
}

async function start(isDatabaseAway = false): Promise<void> {
  world.losesDatabase = () => isDatabaseAway;
  host.start();
  await world.run(100);
}

async function say(body: Message): Promise<void> {
  host.participant.onEnvelopes("C", [{ transaction: id, protocol: "2pc", body }]);
  await world.run(100);
}

const COMMIT: Message = { kind: "decision", decision: "commit" };
const ABORT: Message = { kind: "decision", decision: "abort" };
const PREPARE: Message = { kind: "prepare", participants: ["P1", "P2"], token: null, workCount: 0, work: null };
const state = () => host.engine.live(id)?.view.state ?? host.engine.outcomes.get(id)?.closed.outcome;
const votes = () => sent.flatMap((body) => (body.kind === "vote" ? body.vote : []));
const x = () => host.image.values.get("x") ?? 0;

test.each([
  ["commit", "committed", 5],
  ["abort", "aborted", 0],
] as const)(
  "a branch that only the database has is in doubt, and follows the decision to %s",
  async (decision, outcome, value) => {
    host.start();
    expect(state()).toBeUndefined();
    await world.run(3_000);
    expect(state()).toBe("in-doubt");
    await say({ kind: "decision", decision });
    expect([state(), x(), alarms]).toEqual([outcome, value, []]);
  },
);

test("its abort is forced, since its real protocol may acknowledge a copy of the decision", async () => {
  await start();
  const abort = {
    transaction: id,
    protocol: "2pc-presumed-nothing",
    body: { kind: "decision", decision: "abort" },
  } as const;
  const hasAcknowledged = () => sent.some(({ kind }) => kind === "ack");
  host.participant.onEnvelopes("C", [abort, abort]);
  await world.run(100, hasAcknowledged);
  expect(hasAcknowledged()).toBe(true);
  crash();
  await start();
  expect(state()).toBe("aborted");
});

test.each(["before", "torn", "failed", "after"] as const)(
  "it outlives a crash at the write of its records: %s",
  async (when) => {
    host.start();
    host.planned = { when, tail: "lost", skip: 0 };
    await world.run(100);
    expect(host.isAlive).toBe(false);
    await start();
    await say(COMMIT);
    expect([state(), x(), alarms]).toEqual(["committed", 5, []]);
  },
);

test.each([1, 2])("it votes no and stays in doubt, after %i restarts", async (restarts) => {
  for (let count = 0; count < restarts; count += 1) {
    crash();
    await start();
  }
  await say(PREPARE);
  expect([votes(), state()]).toEqual([["no"], "in-doubt"]);
});

test("one that the database has committed is found by its mark, so that an abort can't pass for its outcome", async () => {
  await start(true);
  world.losesDatabase = () => false;
  void host.database?.connect({ after: (_, run) => (run(), { cancel: () => undefined }) }).end(id, "commit");
  await world.run(3_000);
  expect([state(), x()]).toEqual(["in-doubt", 5]);
  await say(COMMIT);
  expect([state(), x(), alarms]).toEqual(["committed", 5, []]);
});

test.each([
  [COMMIT, "committed", 5],
  [ABORT, "aborted", 0],
] as const)(
  "while the marks can't be read it follows %j, and is not found again later",
  async (decision, outcome, value) => {
    const database = host.database!;
    const connect = database.connect.bind(database);
    let areMarksLocked = true;
    database.connect = (scheduler) => {
      const connection = connect(scheduler);
      const committed = () => (areMarksLocked ? Promise.reject(new Error("lock timeout")) : connection.committed!());
      return { ...connection, committed };
    };
    await start(true);
    await say(decision);
    world.losesDatabase = () => false;
    await world.run(3_000);
    expect([state(), x(), host.participant.votes?.areMissing]).toEqual([outcome, value, true]);
    areMarksLocked = false;
    await world.run(3_000);
    expect([state(), x(), host.participant.votes?.areMissing, alarms]).toEqual([outcome, value, false, []]);
  },
);

test("while the database is away, a PREPARE is refused without a record, and a COMMIT waits", async () => {
  await start(true);
  await say(PREPARE);
  await say(COMMIT);
  expect([sent, state()]).toMatchObject([[{ kind: "vote", vote: "no", reason: "RESOURCE_FAILED" }], "preparing"]);
  world.losesDatabase = () => false;
  await world.run(3_000);
  expect([state(), x(), alarms]).toEqual(["committed", 5, []]);
});

/** Makes `id` a transaction from before P1's start whose PREPARE has not arrived. @returns that PREPARE, with its work */
async function delayedPrepare(): Promise<Message> {
  await start();
  await world.run(3_000);
  host.participant.votes?.allow();
  let prepare = PREPARE;
  world.network.rule = ({ to, envelope }) => {
    if (to === "P1" && envelope?.transaction === id && envelope.body.kind === "prepare") prepare = envelope.body;
    return envelope === null ? [1] : [];
  };
  id = world.submit({ P1: ["add z 5"], P2: ["add z 5"] }, 60_000) ?? "";
  await world.run(100, () => prepare !== PREPARE);
  expect(prepare).not.toBe(PREPARE);
  crash();
  return prepare;
}

test.each([
  ["runs when the database is back", 0, ["yes"], "in-doubt"],
  ["never runs once a copy of it was refused", 1, ["no"], "aborted"],
])("a PREPARE that came before the database failed %s", async (_, copies, voted, end) => {
  const prepare = await delayedPrepare();
  world.losesDatabase = () => true;
  host.start();
  await say(prepare);
  expect(votes()).toEqual([]);
  if (copies > 0) await say(prepare);
  world.losesDatabase = () => false;
  await world.run(3_000);
  expect([[...new Set(votes())], state()]).toEqual([voted, end]);
});

test.each([
  ["is dropped", 0, undefined],
  ["still leaves its tombstone if it was refused", 1, "aborted"],
])("when its coordinator is gone, a PREPARE that waits for the database %s", async (_, copies, end) => {
  const prepare = await delayedPrepare();
  world.losesDatabase = () => true;
  host.start();
  await say(prepare);
  if (copies > 0) await say(prepare);
  world.host("C").crash("lost");
  await world.run(5 * UNLINKED_MS);
  world.losesDatabase = () => false;
  await world.run(3_000, () => state() !== undefined && state() !== "preparing");
  expect([state(), host.database?.lists(id), votes().includes("yes")]).toEqual([end, false, false]);
});

test.each([
  ["runs when the database is back", 0, ["worked"], "active"],
  ["never runs once a copy of it was refused", 1, ["work-failed"], "aborted"],
])("a WORK that came before the database failed %s", async (_, copies, answers, end) => {
  const { work } = (await delayedPrepare()) as Message & { kind: "work" };
  world.losesDatabase = () => true;
  host.start();
  for (let count = 0; count <= copies; count += 1) await say({ kind: "work", token: null, item: 1, work });
  world.losesDatabase = () => false;
  await world.run(3_000);
  const kinds = new Set(sent.map(({ kind }) => kind).filter((kind) => kind.startsWith("work")));
  expect([[...kinds], state()]).toEqual([answers, end]);
});

test("a PREPARE keeps waiting when another id is refused, or a message asks for no work", async () => {
  const prepare = await delayedPrepare();
  world.losesDatabase = () => true;
  host.start();
  await say(prepare);
  await say({ kind: "pending" });
  host.participant.onEnvelopes("C", [{ transaction: `${id.slice(0, -1)}z`, protocol: "2pc", body: prepare }]);
  await world.run(100);
  expect(votes()).toEqual(["no"]);
  world.losesDatabase = () => false;
  await world.run(3_000);
  expect(state()).toBe("in-doubt");
});

test("a decision that waits for the database outlives a refusal and its coordinator", async () => {
  await start(true);
  await say(COMMIT);
  await say(PREPARE);
  world.host("C").crash("lost");
  await world.run(5 * UNLINKED_MS);
  world.losesDatabase = () => false;
  await world.run(10_000);
  expect(x()).toBe(5);
});

test.each([
  ["no while unread", 0],
  ["abort while unread", 0],
  ["no once read", 1],
  ["abort once read", 1],
  ["no at first, no while unread", 1],
  ["no while unread, no once read", 1],
])("the simulator lets a crash take only what could not be recorded: %s", async (events, count) => {
  const prepare = await delayedPrepare();
  const about = { transaction: id, protocol: "2pc" } as const;
  const no = { kind: "vote", vote: "no", reason: "RESOURCE_FAILED", detail: "" } as const;
  for (const phase of ["at first", "while unread", "once read"]) {
    if (phase === "once read") world.losesDatabase = () => false;
    else await start(phase === "while unread");
    await world.run(3_000);
    judges.delivered("C", "P1", { ...about, body: { kind: "pending" } });
    if (events.includes(`no ${phase}`)) judges.sent("P1", "C", { ...about, body: no });
    if (events.includes(`abort ${phase}`)) judges.delivered("C", "P1", { ...about, body: ABORT });
    await world.run(100);
    if (phase === "while unread") continue;
    host.participant.votes?.allow();
    crash();
  }
  await start();
  await say(prepare);
  expect(votes()).toEqual(["yes"]);
  expect(judges.violations.filter(({ rule }) => rule === "refinement")).toHaveLength(count);
});

test("if a second crash takes the refusal, a late copy is prepared and follows the decision", async () => {
  const prepare = await delayedPrepare();
  await start(true);
  await say(prepare);
  expect(votes()).toEqual(["no"]);
  crash();
  await start();
  await say(prepare);
  expect(state()).toBe("in-doubt");
  await say({ kind: "decision", decision: "abort" });
  expect([state(), host.database?.lists(id), host.image.values.get("z"), alarms]).toEqual([
    "aborted",
    false,
    undefined,
    [],
  ]);
});

test("a clean stop before the database was read leaves the reading to the next process", async () => {
  await start(true);
  host.stop();
  crash();
  await start();
  expect(state()).toBe("in-doubt");
});

test("a clean stop after it does not, so that earlier releases can open the journal", async () => {
  await start();
  expect(host.participant.votes?.allow()).toBe(true);
  host.stop();
  crash();
  await start(true);
  expect([host.participant.votes?.areMissing, state()]).toEqual([false, "in-doubt"]);
});
