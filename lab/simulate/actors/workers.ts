/**
 * Workers of a simulated cluster: processes that consume messages, and others that work under a lock. They go on until
 * they are told to stop; those that consume, until no message is left.
 */

import { slotOf } from "../../../participant/tables/index.ts";
import type { Answer, NodeId, TransactionId } from "../../../protocols/index.ts";
import { NemconError } from "../../../runtime/base/errors/index.ts";
import type { MessageBatch } from "../../../runtime/base/values/index.ts";
import type { SimulatedWork } from "../schedule/plan.ts";
import type { Probe } from "../world/probe.ts";
import type { Consuming, Locking, PlannedWorker } from "../schedule/scheduled.ts";
import { rowIn } from "../world/tables.ts";
import { text } from "../world/work.ts";
import type { World } from "../world/world.ts";

/** How long a worker waits for messages, for an answer, and before it tries again. In milliseconds. */
const [WAITS_MS, ANSWERED_MS, PAUSE_MS] = [500, 3_000, 40];
/** A message with this key can't be handled at every so-many-th position. */
const ODD = { key: "c", every: 5 } as const;

/** The row that the effect of a message is counted in, at any participant. */
export function effectOf({ topic, consumer }: Pick<Consuming, "topic" | "consumer">, position: number): string {
  return `${topic}/${consumer}/${position}`;
}

function keyOf({ topic, consumer }: Consuming): Pick<Consuming, "topic" | "consumer"> {
  return { topic, consumer };
}

export function isOdd({ key, position }: { readonly key: string; readonly position: number }): boolean {
  return key === ODD.key && position % ODD.every === 0;
}

export class Workers implements Probe {
  private readonly world: World;
  private readonly planned: readonly PlannedWorker[];
  private readonly answers = new Map<TransactionId, (answer: Answer | null) => void>();
  /** Answers that came before the transaction's id was known. */
  private readonly early = new Map<TransactionId, Answer>();
  /** Lock holders stop. */
  isOver = false;
  /** All stop. */
  isStopped = false;

  constructor(world: World, planned: readonly PlannedWorker[]) {
    this.world = world;
    this.planned = planned;
    world.probes.push(this);
    for (const [at, worker] of planned.entries())
      world.timeline.after(worker.atMs, () => {
        if (worker.does.kind === "consume") this.consume(worker, worker.does, `w${at}`);
        else this.lock(worker, worker.does, `w${at}`);
      });
  }

  /** Whether every message is taken. */
  get isIdle(): boolean {
    return this.planned.every(({ home, does }) => {
      if (does.kind === "lock") return true;
      const { tables } = this.world.participant(home);
      const messages = tables.topics.get(does.topic)?.messages.values().toArray() ?? [];
      return messages.every(({ key, position }) => {
        const lane = slotOf(key, position) % does.lanes;
        return position <= (rowIn(tables, "cursors", { ...keyOf(does), lane })?.position ?? 0);
      });
    });
  }

  answered(id: TransactionId, answer: Answer): void {
    if (answer.outcome !== "committed" && answer.outcome !== "aborted") return;
    const told = this.answers.get(id);
    if (told === undefined) this.early.set(id, answer);
    else told(answer);
  }

  /** @param name what the worker calls itself: a process that takes the place of another one has another name */
  private consume(worker: PlannedWorker, does: Consuming, name: string): void {
    if (this.isStopped) return;
    const again = (afterMs = 0, isNew = false): void =>
      void this.world.timeline.after(afterMs, () => this.consume(worker, does, isNew ? `${name}'` : name));
    this.request(worker, does, name, (batch) => {
      if (batch === "unknown") {
        const { topic, consumer, lanes } = does;
        this.submit(worker, { [worker.home]: [`take ${topic} ${consumer} 0 ${lanes} 0 0`] }, () => again(PAUSE_MS));
      } else if (batch === null || batch.messages.length === 0) again(PAUSE_MS);
      else this.world.timeline.after(worker.thinkMs, () => this.handle(worker, batch, (isLost) => again(0, isLost)));
    });
  }

  /**
   * Moves the consumer past messages, in the transaction of their effects.
   *
   * @param done called once. `isLost`: it had no answer, and its process ends
   */
  private handle(worker: PlannedWorker, batch: MessageBatch, done: (isLost: boolean) => void): void {
    const { topic, consumer, lane, lanes, after, messages } = batch;
    const [first] = messages;
    const finish = (answer: Answer | null): void => done(answer === null);
    if (first === undefined) return done(false);
    const at = `${topic} ${consumer} ${lane} ${lanes} ${after}`;
    if (isOdd(first)) return this.submit(worker, { [worker.home]: [`park ${at} ${first.position}`] }, finish);
    const odd = messages.findIndex(isOdd);
    const some = odd < 0 ? messages : messages.slice(0, odd);
    const through = odd < 0 ? batch.through : (some.at(-1)?.position ?? after);
    // The common row keeps the effects of a lane in order.
    const effects = [
      `add ${topic}/${consumer}/lane${lane} 1`,
      ...some.map(({ position }) => `add ${effectOf(batch, position)} 1`),
    ];
    const take = `take ${at} ${through}`;
    const { home, effectAt } = worker;
    const work = home === effectAt ? { [home]: [take, ...effects] } : { [home]: [take], [effectAt]: effects };
    this.submit(worker, work, finish);
  }

  /** @param done called once; "unknown": nobody has registered the consumer; null: the participant gave no answer */
  private request(
    { home }: PlannedWorker,
    { topic, consumer, lanes, batch: limit, holdMs }: Consuming,
    worker: string,
    done: (batch: MessageBatch | "unknown" | null) => void,
  ): void {
    const { timeline } = this.world;
    const participant = this.world.participant(home);
    const { deliveries } = participant;
    if (deliveries === null || participant.runsStaleDirectory) return done(null);
    let isAnswered = false;
    // Promises have to run before time goes on.
    timeline.promises += 1;
    const finish = (batch: MessageBatch | "unknown" | null): void => {
      if (isAnswered) return;
      isAnswered = true;
      timeline.promises -= 1;
      if (typeof batch === "object" && batch !== null && batch.messages.length > 0) this.judge(batch, home);
      done(batch);
    };
    const request = { participant: home, topic, consumer, lanes, after: 0, limit, waitMs: WAITS_MS, holdMs, busy: [] };
    timeline.after(WAITS_MS + ANSWERED_MS, () => finish(null));
    const reading = async (): Promise<void> => {
      try {
        finish(await deliveries.read({ ...request, worker }, worker));
      } catch (thrown) {
        if (!NemconError.is(thrown)) throw thrown;
        finish("unknown");
      }
    };
    void reading();
  }

  /** Nobody is given messages again that the consumer has taken. */
  private judge({ topic, consumer, lane, after }: MessageBatch, home: NodeId): void {
    const { tables } = this.world.participant(home);
    const { position } = rowIn(tables, "cursors", { topic, consumer, lane }) ?? { position: 0 };
    if (position === after) return;
    const what = `${home} gives messages of lane ${lane} of ${topic} after ${after} to ${consumer}, which has taken it up to ${position}`;
    for (const probe of this.world.probes) probe.violated?.("taken once", what);
  }

  private lock(worker: PlannedWorker, does: Locking, name: string): void {
    if (this.isOver) return;
    const { home, thinkMs } = worker;
    const again = (): void => void this.world.timeline.after(PAUSE_MS, () => this.lock(worker, does, name));
    this.submit(worker, { [home]: [`lease ${does.lock} ${name} ${does.keepMs}`] }, (answer) => {
      const result = answer?.outcome === "committed" ? text(answer.results.get(home) ?? new Uint8Array(0)) : "";
      const [, token] = /=(\d+)/u.exec(result) ?? [];
      if (token === undefined) again();
      else this.world.timeline.after(thinkMs, () => this.workUnder(worker, does, token, again));
    });
  }

  /** Works under the lock until another worker has it, whatever time has passed. */
  private workUnder(worker: PlannedWorker, { lock }: Locking, token: string, done: () => void): void {
    const { effectAt, thinkMs } = worker;
    const work = { [effectAt]: [`fence ${lock} ${worker.home} ${token}`, `add ${lock}/work 1`] };
    this.submit(worker, work, (answer) => {
      const isLost = answer?.outcome === "aborted" && answer.reason === "LOCK_LOST";
      if (isLost || this.isOver) done();
      else
        this.world.timeline.after(thinkMs, () =>
          this.workUnder(worker, { kind: "lock", lock, keepMs: 0 }, token, done),
        );
    });
  }

  /** Submits at a coordinator that is up. @param done called once; null: there was no answer in time */
  private submit(
    { coordinator, protocol }: PlannedWorker,
    work: SimulatedWork,
    done: (answer: Answer | null) => void,
  ): void {
    const { world } = this;
    const { coordinators, timeline } = world;
    const host = [...coordinators.slice(coordinator), ...coordinators].find(
      ({ isAlive, isPaused, runsStaleDirectory }) => isAlive && !isPaused && !runsStaleDirectory,
    );
    const id = host === undefined ? null : world.submit(work, 0, null, host, protocol);
    if (id === null) {
      timeline.after(PAUSE_MS, () => done(null));
      return;
    }
    const finish = (answer: Answer | null): void => {
      if (!this.answers.delete(id)) return;
      // Such as a node that is down, which the next transaction would meet at once.
      if (answer?.outcome === "committed") done(answer);
      else timeline.after(PAUSE_MS, () => done(answer));
    };
    this.answers.set(id, finish);
    timeline.after(ANSWERED_MS, () => finish(null));
    const early = this.early.get(id);
    if (early !== undefined) finish(early);
  }
}
