/**
 * A relay whose source is the participant that gets replaced, by older copies of its data: the successor gives positions
 * again that the stream has seen. The relay's marks are the shipped ones, and the stream is a list. Messages and the
 * relay's position are written straight into the participant's tables, since judges of transactions allow no lost commit.
 */

import { isInStream, positionsWith, type LanePositions } from "../../../sidecar/relay/positions.ts";
import type { TableChange } from "../../../participant/tables/index.ts";
import { randomFor, type SeededRandom } from "../../random.ts";
import { hashOf } from "../world/digest.ts";
import type { Fault } from "../world/faults.ts";
import type { ParticipantHost } from "../world/hosts.ts";
import type { PlannedRelay, Schedule } from "../schedule/scheduled.ts";
import { changedTables, rowIn, storedTopics } from "../world/tables.ts";
import { SERVICE } from "./upkeep.ts";
import type { World } from "../world/world.ts";

const SOURCE = { participant: SERVICE, topic: "relayed" } as const;
const CONSUMER = "relay";
/** How often the relay dies after a delivery, before it has moved its position. */
const DEATH_RATE = 0.2;

/** Schedules of the workload "messages" that replace a participant have one. Its random numbers are its own. */
export function withRelay(schedule: Schedule, chaosMs: number): Schedule {
  const { workload, setup, faults } = schedule;
  if (workload !== "messages" || setup.successors === null) return schedule;
  const random = randomFor(hashOf(`${schedule.seed} relay`));
  const relay = {
    lanes: random.pick([1, 1, 2]),
    batch: random.pick([1, 3, 100]),
    pauseMs: random.pick([20, 200, 900]),
    sentAtMs: Array.from({ length: random.between(5, 40) }, () => random.next() * chaosMs),
  };
  const fromCopy = (fault: Fault): Fault =>
    fault.kind === "replaced" ? { ...fault, copiedAtMs: random.next() * fault.atMs } : fault;
  return { ...schedule, relay, faults: faults.map(fromCopy) };
}

export class SimulatedRelay {
  private readonly world: World;
  private readonly planned: PlannedRelay;
  private readonly random: SeededRandom;
  private readonly report: (what: string) => void;
  /** By message, which is named as its transaction. */
  private readonly committedMs = new Map<string, number>();
  private readonly stream = new Set<string>();
  private marks: LanePositions = new Map();
  isStopped = false;

  constructor(world: World, planned: PlannedRelay, seed: number, report: (what: string) => void) {
    this.world = world;
    this.planned = planned;
    this.random = randomFor(hashOf(`${seed} relay's deaths`));
    this.report = report;
    for (const atMs of planned.sentAtMs) world.timeline.after(atMs, () => this.send());
    for (let lane = 0; lane < planned.lanes; lane += 1) this.later(lane);
  }

  /** The node that serves as the source now. */
  private get source(): ParticipantHost | undefined {
    return this.world.participants.find(
      ({ name, isAlive, isReplaced }) => name.startsWith("R") && isAlive && !isReplaced,
    );
  }

  private send(): void {
    const { source, committedMs } = this;
    if (source === undefined) return;
    const id = `m${committedMs.size + 1}`;
    committedMs.set(id, Math.floor(this.world.timeline.nowMs));
    const message = { topic: SOURCE.topic, key: this.random.pick(["a", "b", "c"]), body: "null", delayMs: 0 };
    commit(source, { table: "messages", message }, id);
  }

  private later(lane: number): void {
    this.world.timeline.after(this.planned.pauseMs, () => {
      if (this.isStopped) return;
      if (this.source !== undefined) this.carry(this.source, lane);
      this.later(lane);
    });
  }

  private carry(source: ParticipantHost, lane: number): void {
    const { lanes, batch } = this.planned;
    const { topic } = SOURCE;
    const key = { topic, consumer: CONSUMER, lane };
    const after = rowIn(source.tables, "cursors", key)?.position ?? 0;
    const { messages, through } = storedTopics(() => source.tables).read({ topic, lane, lanes }, after, batch);
    if (messages.length === 0) return;
    const hasArrived = this.world.planted.isInStream ?? isInStream;
    for (const { position, transaction } of messages) {
      const message = { position, committedAt: new Date(this.committedMs.get(transaction) ?? 0), wasParked: false };
      const what = `${transaction}, at ${position} of ${source.name},`;
      if (!hasArrived(this.marks, SOURCE, { lane, lanes }, message)) {
        if (this.stream.has(transaction)) this.report(`${what} gets into the stream twice`);
        this.stream.add(transaction);
        this.marks = positionsWith(this.marks, SOURCE, { lane, lanes }, message);
        if (this.random.chance(DEATH_RATE)) return;
      } else if (!this.stream.has(transaction)) this.report(`${what} is taken, and is not in the stream`);
    }
    commit(source, { table: "cursors", key, values: { position: through, failures: 0 } }, "");
  }
}

function commit({ disk }: ParticipantHost, change: TableChange, transaction: string): void {
  const { tables } = disk.image;
  disk.image = { ...disk.image, tables: changedTables(tables, [change], transaction, tables.ageMs) };
}
