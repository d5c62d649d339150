/** An engine whose machine does what a test tells it, on ports that note what they are asked. */

import { vi } from "vitest";
import {
  transactionId,
  type Input,
  type LogRecord,
  type Message,
  type NodeId,
  type NoStateReason,
  type OutcomeRow,
  type ProtocolName,
  type PublicState,
  type ResourceRequest,
  type Step,
  type TransactionId,
  type View,
} from "../../../protocols/index.ts";
import {
  Engine,
  otherIdKnowledge,
  type AnyMachine,
  type EngineOptions,
  type Entry,
  type Envelope,
  type Journal,
  type KnownPeer,
  type LaterJournal,
  type Observer,
  type Resource,
  type ResourceCall,
  type ResourceHost,
  type TurnWrite,
} from "../../../runtime/engine/index.ts";
import { envOf } from "../../../lab/simulate/setting.ts";
import { bytesOf, Disk } from "../../../lab/simulate/world/disk.ts";
import { Timeline } from "../../../lab/simulate/world/timeline.ts";

export const NO_BYTES = new Uint8Array(0);
export const CALENDAR_MS = 1_000_000;
export const [A, B, D] = [transactionId("C", 1, 1), transactionId("C", 1, 2), transactionId("C", 1, 3)];
export const record = { kind: "prepared-after-restart" } as const satisfies LogRecord;
export const committed: OutcomeRow = {
  outcome: "committed",
  reason: null,
  detail: "",
  result: null,
  participants: [],
  until: "retention",
};

export function viewOf(state: PublicState, more: Partial<View> = {}): View {
  return { state, coordinator: "C", participants: ["P1"], ...more };
}

export function peerOf(role: KnownPeer["role"], incarnation = 1): Omit<KnownPeer, "row"> {
  return { role, log: "log", incarnation, boot: 7, sequence: 5 };
}

export function asking(request: ResourceRequest, state: PublicState = "active"): ScriptedStep {
  return { state: viewOf(state), effects: [{ kind: "resource", request }] };
}

export function notingObserver() {
  return {
    alarm: vi.fn<Observer["alarm"]>(),
    ignored: vi.fn<Required<Observer>["ignored"]>(),
    stepped: vi.fn<Required<Observer>["stepped"]>(),
    changed: vi.fn<Required<Observer>["changed"]>(),
  };
}

/** The state is given as its view; absent: it stays as it is. */
export type ScriptedStep = Partial<Step<View, LogRecord>>;

interface State {
  readonly id: TransactionId;
  readonly view: View;
}

/** Writes become durable when the test says so. */
export class SlowStore implements LaterJournal {
  writtenCount = 0;
  durableCount = 0;
  durableSequence = 0;
  private readonly listeners: (() => void)[] = [];

  onDurable(listener: () => void): void {
    this.listeners.push(listener);
  }

  confirm(): void {
    this.writtenCount += 1;
  }

  reach(count = this.writtenCount): void {
    this.durableCount = count;
    for (const listener of this.listeners) listener();
  }
}

export class NotingJournal implements Journal {
  readonly disk = new Disk("log");
  readonly archive = this.disk.archived;
  readonly writes: TurnWrite[] = [];
  /** Unforced entries that are not written yet. */
  waiting: Entry[] = [];
  flushCount = 0;
  shortage: Journal["shortage"] = null;
  later: SlowStore | undefined;

  get size(): Journal["size"] {
    const { rows, nextSequence, bytes } = this.disk;
    return { firstSequence: rows[0]?.sequence ?? nextSequence, nextSequence, bytes };
  }

  get durable(): Entry[] {
    return [...this.disk.durable()];
  }

  transact(inside: () => TurnWrite): number {
    const write = inside();
    this.writes.push(write);
    this.append(write.entries);
    this.writeRow();
    if (write.dropBelow !== undefined) this.disk.drop(write.dropBelow);
    if (write.archive !== undefined) this.disk.archive(write.archive);
    return this.disk.nextSequence - 1;
  }

  append(entries: readonly Entry[]): number {
    this.waiting.push(...entries);
    return this.disk.nextSequence;
  }

  flush(): void {
    this.flushCount += 1;
    this.writeRow();
  }

  sequenceForBytes(bytes: number): number {
    let sum = 0;
    return this.disk.rows.findLast((row) => (sum += bytesOf(row)) > bytes)?.sequence ?? this.size.firstSequence;
  }

  private writeRow(): void {
    if (this.waiting.length > 0) this.disk.add(this.waiting.splice(0), null);
    if (this.later !== undefined) this.later.writtenCount += 1;
  }
}

export class NotingResource implements Resource {
  readonly sharesLog: boolean;
  readonly calls: ResourceCall[] = [];
  /** The answers to the next calls. After them, every call gets null. */
  readonly answers: ReturnType<Resource["execute"]>[number][] = [];
  readonly results: ReturnType<Resource["apply"]>[number][] = [];
  appliedCount = 0;
  restoredCount = 0;
  isReleased = false;
  host!: ResourceHost;
  commitsLater?: () => boolean;

  constructor(sharesLog: boolean) {
    this.sharesLog = sharesLog;
  }

  get acts(): string[] {
    return this.calls.map(({ request }) => request.act);
  }

  attach(host: ResourceHost): void {
    this.host = host;
  }

  execute(calls: readonly ResourceCall[]): ReturnType<Resource["execute"]> {
    this.calls.push(...calls);
    return calls.map(() => this.answers.shift() ?? null);
  }

  apply(calls: readonly ResourceCall[]): ReturnType<Resource["apply"]> {
    this.calls.push(...calls);
    return calls.map(() => this.results.shift() ?? null);
  }

  applied(): void {
    this.appliedCount += 1;
  }

  hasReleased(): boolean {
    const { isReleased } = this;
    this.isReleased = false;
    return isReleased;
  }

  restored(): void {
    this.restoredCount += 1;
  }
}

/** What every node has around it, in virtual time. */
export class Surroundings {
  readonly timeline = new Timeline();
  readonly journal = new NotingJournal();
  readonly frames: { to: NodeId; envelopes: readonly Envelope[] }[] = [];
  turnCount = 0;
  readonly ports = {
    clock: { nowMs: () => this.timeline.nowMs, calendarMs: () => CALENDAR_MS + this.timeline.nowMs },
    scheduler: {
      soon: (turn: () => void) => {
        this.turnCount += 1;
        if (this.turnCount > 1_000) throw new Error("the turns never end");
        this.timeline.after(0, turn);
      },
      after: (delayMs: number, fire: () => void) => this.timeline.after(delayMs, fire),
    },
    random: { next: () => 0.25 },
    journal: this.journal,
    network: { send: (to: NodeId, envelopes: readonly Envelope[]) => void this.frames.push({ to, envelopes }) },
    observer: { alarm: () => undefined },
    retention: { keepMs: 1e9, maxBytes: 1e9, sweepMs: 1e6 },
  };

  /** The receiver and the kind of each message that has left. */
  get sent(): string[] {
    return this.frames.flatMap(({ to, envelopes }) => envelopes.map(({ body }) => `${to} ${body.kind}`));
  }

  async pass(ms = 0): Promise<void> {
    await this.timeline.run(this.timeline.nowMs + ms);
  }
}

export class ScriptedNode extends Surroundings {
  readonly engine: Engine;
  /** The machine's next steps, also those of a restart. After them it ignores its inputs. */
  readonly steps: ScriptedStep[] = [];
  readonly inputs: { id: TransactionId; input: Input; absence?: NoStateReason }[] = [];
  readonly restored: { id: TransactionId; records: readonly LogRecord[] }[] = [];

  constructor(options: Partial<EngineOptions> = {}, later?: SlowStore) {
    super();
    this.journal.later = later;
    const machine: AnyMachine = {
      init: () => null,
      step: (_env, state: State, input) => {
        this.inputs.push({ id: state.id, input });
        return this.nextStep(state.id, state);
      },
      stepWithoutState: (_env, id, absence, input) => {
        this.inputs.push({ id, input, absence });
        return this.nextStep(id, null);
      },
      restore: (_env, id, records) => {
        this.restored.push({ id, records });
        return this.nextStep(id, null);
      },
      view: (state: State) => state.view,
    };
    this.engine = new Engine({
      ...this.ports,
      env: envOf("P1"),
      machines: () => machine,
      identity: otherIdKnowledge,
      resource: null,
      lockWaitMs: 0,
      flushMs: 96,
      ...options,
    });
  }

  /** Starts on a journal that has one row for each of these entries. */
  open(...entries: Entry[]): this {
    for (const entry of entries) this.journal.disk.add([entry], null);
    this.engine.restore(this.journal.disk.rows);
    return this;
  }

  /** Queues a message. */
  receive(id: TransactionId, body: Message = { kind: "pending" }, from = "C", protocol: ProtocolName = "2pc"): void {
    this.engine.deliver(from, [{ transaction: id, protocol, body }]);
  }

  /** Runs a turn in which the machine takes this step. The input that causes it is not noted. */
  async take(id: TransactionId, step: ScriptedStep, ...following: ScriptedStep[]): Promise<void> {
    const at = this.inputs.length;
    this.steps.push(step, ...following);
    this.receive(id);
    await this.pass();
    this.inputs.splice(at, 1);
  }

  /** The kinds of the inputs that the machine has got. */
  get kinds(): string[] {
    return this.inputs.map(({ input }) => input.kind);
  }

  private nextStep(id: TransactionId, state: State | null): Step<unknown, LogRecord> {
    const { state: view, ...step } = this.steps.shift() ?? { ignored: "nothing-to-do" };
    return { ...step, state: view === undefined ? state : view && { id, view } };
  }
}
