/**
 * Clients that run a function with an idempotency key, as `transact` does: a begin, the statements one after the other, and
 * the commit with what the function has returned. Any of these may be answered with the outcome of an earlier run.
 */

import type { Coordinator } from "../../../coordinator/coordinator.ts";
import type { Answer, TransactionId } from "../../../protocols/index.ts";
import { NemconError } from "../../../runtime/base/errors/index.ts";
import { packWork } from "../../../runtime/base/values/index.ts";
import type { SentRequest } from "../schedule/plan.ts";
import type { KeyedRequest } from "../schedule/scheduled.ts";
import type { CoordinatorHost } from "../world/hosts.ts";
import { Crash } from "../world/journal.ts";
import type { Probe } from "../world/probe.ts";
import { asStatement, bytes } from "../world/work.ts";
import type { World } from "../world/world.ts";
import { senderNamed } from "./services.ts";

type Sent = Omit<KeyedRequest, "atMs" | "coordinator">;

/** What a run is told in the end. */
interface Told {
  readonly transaction: TransactionId;
  readonly answer: Answer;
  /** What the function has returned, in the run that has committed. */
  readonly value: string;
}

/** The longest chain of promises between two events. */
const TICKS = 40;
const CLIENT = senderNamed("");

export class KeyedFunctions {
  private readonly world: World;
  /** By the name of their client: the runs that may begin a transaction. */
  private readonly runs = new Map<string, Sent>();

  constructor(world: World) {
    this.world = world;
  }

  /** Lets judges hear of a run's transaction when it begins, which is before its client does. */
  watch(at: CoordinatorHost): void {
    const { interactive } = at.coordinator;
    const begin = interactive.begin.bind(interactive);
    interactive.begin = (name, call) => {
      const begun = begin(name, call);
      const sent = this.runs.get(call?.client ?? "");
      if (sent === undefined) return begun;
      const { id, protocol } = begun;
      const { key, timeoutMs, work } = sent;
      const acceptors = at.acceptorsOf(id, protocol);
      const plan = { id, protocol, acceptors, timeoutMs, since: 0, isSubmitted: false, key };
      this.tell((probe) => probe.begun?.({ ...plan, mode: "item by item", work: new Map(Object.entries(work)) }));
      return begun;
    };
  }

  async run(at: CoordinatorHost, sent: Sent): Promise<void> {
    const { world } = this;
    const { timeline } = world;
    if (!at.isAlive) return;
    // A crash leaves the promises of a run pending for good, so they are awaited until the end of the schedule.
    timeline.promises += 1;
    timeline.ticks = Math.max(timeline.ticks, TICKS);
    const { coordinator } = at;
    const isServed = (): boolean => at.isAlive && at.coordinator === coordinator;
    const request: SentRequest = { key: sent.key, work: sent.work, at: at.name, sentMs: timeline.nowMs };
    const isAnswered = world.clients.send(at, () => `function with the key ${sent.key} at ${at.name}`);
    try {
      const told = await this.transact(coordinator, sent, isServed);
      // After a conflict a client runs its function again, and is told the earlier outcome then.
      if (told === null || (told.answer.outcome === "aborted" && told.answer.reason === "CONFLICT")) return;
      const results = new Map([["the function", bytes(told.value)]]);
      const answer = told.answer.outcome === "committed" ? { ...told.answer, results } : told.answer;
      this.tell((probe) => probe.answeredKeyed?.(request, answer, told.transaction));
    } catch (thrown) {
      if (thrown instanceof NemconError) world.note(`refused: ${thrown.reason}`);
      else if (!(thrown instanceof Crash)) throw thrown;
      else if (isServed()) at.crash(thrown.tail);
    } finally {
      isAnswered();
    }
  }

  /** @returns null: the coordinator's process has ended */
  private async transact(coordinator: Coordinator, sent: Sent, isServed: () => boolean): Promise<Told | null> {
    const { interactiveCalls: calls } = coordinator;
    const { key, keyAt = "", protocol, timeoutMs } = sent;
    // An enlisted service keeps its keys where it works.
    const isDefaultHome = keyAt in sent.work;
    const client = `run ${this.runs.size}`;
    this.runs.set(client, sent);
    const opened = await calls.begin(CLIENT, protocol, {
      key: { caller: "", key },
      keyAt,
      isDefaultHome,
      timeoutMs,
      client,
    });
    if (!isServed()) return null;
    if (opened.kind === "key") return opened;
    const { id: transaction } = opened;
    for (const [participant, items] of Object.entries(sent.work))
      for (const item of items) {
        const work = { transaction, participant, operations: [asStatement(item)], timeoutMs, last: false };
        const done = await calls.execute(CLIENT, { ...work, pack: packWork });
        if (done === null || !isServed()) return null;
        if (done.kind === "key") return done;
        if (done.kind !== "aborted") continue;
        const { reason, detail } = done;
        return { transaction, answer: { outcome: "aborted", reason, detail, participant: null }, value: "" };
      }
    const value = JSON.stringify(transaction);
    const ending = await calls.commit(CLIENT, { transaction, timeoutMs, value });
    if (ending === null || !isServed()) return null;
    if (ending.kind === "key") return ending;
    this.world.answered(transaction, ending.answer, "begin");
    return { ...ending, value };
  }

  private tell(each: (probe: Probe) => void): void {
    for (const probe of this.world.probes) each(probe);
  }
}
