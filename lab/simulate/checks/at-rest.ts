/**
 * Checks nodes for leaks. When all transactions have ended, a node's memory may hold no counts, queued messages, timers
 * or list entries except those that are named here. The check follows every field from the node's core, so that a new
 * field is checked without any change here: it must be empty at rest, or be listed here with the reason.
 */

import { protocols, type TransactionId } from "../../../protocols/index.ts";
import { SequenceMap } from "../../../runtime/base/packing/index.ts";
import type { Host } from "../world/host.ts";
import type { World } from "../world/world.ts";

/** How long nodes have to come to rest, in milliseconds. */
const REST_MS = 25_000;
/**
 * How often it is checked whether they are at rest, in milliseconds: from time to time they tell each other which ids
 * are closed.
 */
const LOOKS_MS = 130;
const SERVICE_MS = 250;
/**
 * How many timers are armed in a process at rest: one of its engine, and at a coordinator one to tell others which ids
 * are closed.
 */
const TIMERS = { coordinator: 2, participant: 1, acceptor: 1 } as const;

/** Fields that the core was given from outside: ports, options and configuration. They are not checked. */
const given: ReadonlySet<string> = new Set([
  "options",
  "ports",
  "clock",
  "scheduler",
  "journal",
  "archive",
  "env",
  "times",
  "most",
  "mostPeers",
]);

/** Fields that keep their contents at rest by design. Nothing below them is checked. */
const kept: ReadonlySet<string> = new Set([
  // Also in the journal.
  "engine.outcomes",
  "engine.cluster.peers.all",
  "engine.cluster.groups",
  "engine.cluster.services",
  "engine.services",
  "engine.retention",
  // Positions of other nodes' journals, which wait for the next row.
  "engine.cluster.peers.unwritten",
  // The positions that the last row holds; they stay until a row holds newer ones.
  "engine.cluster.peers.lastWritten",
  // Both together, as frames carry them.
  "engine.cluster.peers.forFrames",
  // Facts about this run of the process.
  "engine.startSequence",
  "engine.confirmation",
  "engine.startClock",
  "engine.serving",
  "engine.nextReply",
  "ids.nextSequence",
  "ids.incarnation",
  "ids.first",
  // Clients may keep ids for as long as they like.
  "ids.blocks",
  "closed.age",
  "closed.earlier.settled",
  "up",
  // One entry for each node that has linked.
  "resources",
  // Participants that are down or unreachable, some of them for good.
  "downNodes.absent",
  // Participants that left their last question for a key unanswered: at most one entry for each.
  "interactiveCalls.keys.search.silent.size",
  // Ticks whose timers were cancelled stay until their time has come; `armedCount` counts the armed timers.
  "engine.wheel.buckets",
  "engine.wheel.ticks",
  "engine.wheel.alarmTick",
  // How fast each participant has answered lately. Only the number of its running transactions must be 0.
  "admission.refused",
  "admission.refusedBefore",
  // For GET /metrics: one count for each protocol and reason, and a few for each engine.
  "runner.counts",
  "runner.convoys.counts",
  "engine.counts",
  "engine.waits.durations",
  // For the console: at most one entry for each participant, until its next commit.
  "runner.streaks",
  // How large convoys over the same databases may be. Their number is bounded.
  ...[".size", "[].participants", "[].size", "[].skipped", "[].lastSkipped"].map(
    (name) => `runner.convoys.routes${name}`,
  ),
  "admission.limits.size",
  ...[
    "mostUnderway",
    "peak",
    "firstAnswers",
    "answerMs",
    "shortestMs",
    "before",
    "round",
    "answers",
    "strain",
    "asked",
    "askedBefore",
    "answered",
    "answeredBefore",
    "rejected",
    "rejectedBefore",
    "periodMs",
  ].map((name) => `admission.limits[].${name}`),
]);

/** How many there are at rest. Everything that is not listed must be 0. */
const expected: Readonly<Record<string, number>> = {
  // The timer that looks for outcomes which are old enough to be dropped.
  "engine.wheel.armedCount": 1,
};

/** @returns what is left in a node's memory, as texts; empty: the node is at rest */
export function leftIn(core: object): string[] {
  const left: string[] = [];
  const seen = new Set<object>();
  const count = (path: string, number: number): void => {
    if (number !== (expected[path] ?? 0) && !kept.has(path)) left.push(`${path} is ${number}`);
  };
  const look = (value: unknown, path: string): void => {
    if (typeof value === "number" || typeof value === "boolean") count(path, Number(value));
    if (typeof value !== "object" || value === null || kept.has(path) || seen.has(value)) return;
    seen.add(value);
    if (value instanceof Map || value instanceof SequenceMap || value instanceof Set || Array.isArray(value)) {
      count(`${path}.size`, Array.isArray(value) ? value.length : value.size);
      for (const part of value.values()) look(part, `${path}[]`);
    } else
      for (const [name, part] of Object.entries(value))
        if (!given.has(name)) look(part, path === "" ? name : `${path}.${name}`);
  };
  look(core, "");
  return left;
}

/** Checks that each node comes to rest after everything has ended. */
export async function judgeRest(world: World, report: (what: string) => void): Promise<void> {
  let restless = world.all().filter(({ isAlive }) => isAlive);
  const untilMs = world.timeline.nowMs + REST_MS;
  // A participant can't know that an acceptor is lost for good, and keeps a bounded number of no votes for it.
  const isLost = world.acceptors.some(({ isGone }) => isGone);
  const leftAt = (host: Host): string[] => allLeftAt(host).filter((what) => !isLost || !what.startsWith("refusals."));
  for (;;) {
    restless = restless.filter((host) => leftAt(host).length > 0);
    if (restless.length === 0 || world.timeline.nowMs > untilMs) break;
    await world.run(LOOKS_MS);
  }
  for (const host of restless) report(`all is over, and at ${host.name} ${leftAt(host).join(", ")}`);
}

/**
 * Checks that the cluster still works afterwards: each coordinator in turn commits a transaction of all participants
 * without delay.
 */
export async function judgeService(world: World, report: (what: string) => void): Promise<void> {
  // Without the participants that replace each other, which no transaction needs, and without a retired one.
  const serving = world.participants.slice(0, world.options.participants).filter(({ isGone }) => !isGone);
  // A transaction may include one database that can't prepare, and only under two-phase commit.
  const refused = world.options.withoutPrepare?.slice(protocols[world.options.protocol].lastResource ? 1 : 0) ?? [];
  const participants = serving.filter(({ name }) => !refused.includes(name));
  if (participants.length === 0) return;
  let committed: TransactionId | null = null;
  world.probes.push({
    answered: (id, { outcome }) => {
      if (outcome === "committed") committed = id;
    },
  });
  for (const [at, coordinator] of world.coordinators.entries()) {
    const work = Object.fromEntries(participants.map(({ name }) => [name, ["add last 1"]]));
    const id = at === 0 ? world.submit(work, 0, null, coordinator) : world.interact(work, 0, null, coordinator);
    const isCommitted = await world.run(SERVICE_MS, () => id === null || committed === id);
    if (id === null) report(`all is over, and ${coordinator.name} refuses a transaction`);
    else if (!isCommitted)
      report(`all is over, and ${coordinator.name} has not committed ${id} after ${SERVICE_MS} ms`);
    // The next transaction needs the locks of this one, which are released shortly after the client has its answer.
    await world.run(LOOKS_MS);
  }
}

function allLeftAt({ core, role, timerCount, engine }: Host): string[] {
  const left = leftIn(core);
  // An outcome that is kept to answer late copies of messages may stay until the id is closed.
  if (role !== "coordinator")
    for (const [id, { closed }] of engine.outcomes.entries())
      if (closed.until === "closed") left.push(`${id} is not known to be closed`);
  return timerCount === TIMERS[role] ? left : [...left, `${timerCount} timers are armed`];
}
