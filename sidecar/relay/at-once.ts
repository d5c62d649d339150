/**
 * Delivers several messages at once, one of each key. The relay reserves its whole consumer, reads ahead into a window,
 * and moves the cursors behind the first message that is not done. Nothing else is stored, so the next reservation repeats
 * the messages that were delivered ahead of that one.
 */

import { NemconError } from "../../runtime/base/errors/index.ts";
import { parseJson } from "../../runtime/base/values/index.ts";
import { Attempts, type Attempt } from "./attempts.ts";
import { stoppedBy, type CarryOptions } from "./options.ts";
import { Outages } from "./outages.ts";
import { END_OF_TOPIC, HOLD_MS, RemoteConsumer, type AllLanesPage, type RelayClient } from "./remote-consumer.ts";
import type { Answer, Target } from "./target.ts";
import { Window, type Pending } from "./window.ts";

type Options = CarryOptions & { readonly atOnce: number };

/** The longest time between two reads, and between two reports of a failing message. */
const RENEW_MS = 2_000;
/** How often pauses are looked at, and cursors are moved, while the window has messages. */
const TICK_MS = 100;
/** A relay whose receiver has been down for so long lets a waiting relay try. */
const HAND_OVER_MS = 10_000;
const ONLY_LANE = { lane: 0, lanes: 1 };

/** Works until the signal aborts. @returns how many messages the other system has accepted @throws NemconError */
export async function carryAtOnce(client: RelayClient, target: Target, options: Options): Promise<number> {
  const outages = new Outages(client.time, options.note);
  let carried = 0;
  while (!options.signal.aborted) carried += await new Reservation(client, target, options, outages).run();
  return carried;
}

/** The work from the wait for a reservation to its end. */
class Reservation {
  private readonly time: RelayClient["time"];
  private readonly target: Target;
  private readonly options: Options;
  private readonly outages: Outages;
  private readonly consumer: RemoteConsumer;
  private readonly attempts: Attempts;
  private readonly window: Window;
  private readonly underWay = new Set<Pending>();
  /** Messages that keep their keys until a transaction has parked them with this reason; null: an accepted retry. */
  private readonly unsettled = new Map<Pending, string | null>();
  /** Messages under way that an operator has skipped, parked or dropped. */
  private readonly withdrawn = new WeakSet<Pending>();
  /** Aborted when the last request has ended after the end of the work. */
  private readonly drained = new AbortController();
  private readonly sleepers = new Set<{ readonly isDue: () => boolean; readonly wake: () => void }>();
  private isEnding = false;
  private failure: { readonly thrown: unknown } | null = null;
  /** null: the consumer is not reserved yet. */
  private renewedMs: number | null = null;
  private askedForRetriesMs = 0;
  private settledCount = 0;
  /** How many messages have left the window as parked. A page that was under way then may have later ones of their keys. */
  private parkedCount = 0;
  /** Whether more retries may follow those of the last page. */
  private hadRetries = false;
  private committedPosition = 0;
  private carried = 0;
  private toldFailure = "";
  private isAwaited = false;
  private handsOver = false;

  constructor(client: RelayClient, target: Target, options: Options, outages: Outages) {
    this.time = client.time;
    this.target = target;
    this.options = options;
    this.outages = outages;
    this.consumer = new RemoteConsumer(client, options.source, options.consumer, options.inbox);
    this.attempts = new Attempts(options);
    this.window = new Window((pending) => this.attempts.failing(pending, this.time.nowMs()) !== null);
  }

  async run(): Promise<number> {
    const { window } = this;
    const hasMessages = (): boolean => window.size > 0;
    this.options.signal.addEventListener("abort", () => this.end(), { signal: this.drained.signal });
    await Promise.all([
      this.repeat(
        "read",
        () => true,
        () => this.read(),
        0,
      ),
      this.repeat(
        "reread",
        () => window.rereadAfter !== null,
        () => this.reread(),
        0,
      ),
      this.repeat(
        "store",
        () => this.unsettled.size > 0 || window.doneThrough > this.committedPosition,
        () => this.store(),
        TICK_MS,
      ),
      this.repeat(
        "report",
        () => hasMessages() || this.toldFailure !== "",
        () => this.report(),
        RENEW_MS / 2,
      ),
      this.repeat("tick", hasMessages, () => Promise.resolve(), TICK_MS),
    ]);
    await this.storeLast();
    await this.consumer.release();
    if (this.failure !== null) throw this.failure.thrown;
    // A relay that waits for the consumer asks for it again within this time.
    if (this.handsOver && !this.options.signal.aborted)
      await new Promise<void>((resolve) => this.time.after(RENEW_MS, resolve));
    return this.carried;
  }

  /** Runs a step whenever it is due, with a pause after each, until the work has drained. */
  private async repeat(name: string, isDue: () => boolean, step: () => Promise<void>, pauseMs: number): Promise<void> {
    while (await this.sleep(null, isDue))
      try {
        await step();
        this.outages.noteAnswer(name);
        this.advance();
        if (pauseMs > 0) await this.sleep(pauseMs);
      } catch (thrown) {
        if (!this.drained.signal.aborted) await this.sleep(this.pauseAfter(name, thrown));
      }
  }

  private pauseAfter(name: string, thrown: unknown): number | null {
    try {
      return this.outages.noteFailure(name, thrown);
    } catch (hopeless) {
      this.end({ thrown: hopeless });
      return null;
    }
  }

  /** @param limitMs null: none @returns false: the work has drained */
  private async sleep(limitMs: number | null, isDue: () => boolean = () => false): Promise<boolean> {
    if (!this.drained.signal.aborted && !isDue()) {
      const { promise, resolve: wake } = Promise.withResolvers<void>();
      const sleeper = { isDue, wake };
      const timer = limitMs === null ? null : this.time.after(limitMs, wake);
      this.sleepers.add(sleeper);
      await promise;
      this.sleepers.delete(sleeper);
      timer?.cancel();
    }
    return !this.drained.signal.aborted;
  }

  private end(failure: Reservation["failure"] = null): void {
    this.isEnding = true;
    this.failure ??= failure;
    this.advance();
  }

  /** Follows each change: sends what may be sent, and wakes the steps that are due. */
  private advance(): void {
    const { window, underWay, unsettled } = this;
    const nowMs = this.time.nowMs();
    // Without recent renewals, another relay may soon have the consumer.
    const isReserved = this.renewedMs !== null && nowMs - this.renewedMs < HOLD_MS / 2;
    const mayBegin = (): boolean => isReserved && !this.isEnding && underWay.size < this.options.atOnce;
    while (mayBegin()) {
      const idle = window.heads().filter((each) => !underWay.has(each) && !unsettled.has(each));
      const attempt = this.attempts.begin(idle, nowMs);
      // Messages of healthy keys may lie beyond a window that is full of the others.
      if (attempt === null || attempt.isSpare) window.makeRoom();
      if (attempt === null) break;
      void this.deliver(attempt);
    }
    if (this.isEnding && underWay.size === 0) this.drained.abort();
    for (const { isDue, wake } of this.sleepers) if (this.drained.signal.aborted || isDue()) wake();
  }

  private async deliver(attempt: Attempt): Promise<void> {
    const { pending } = attempt;
    const wasParked = pending.origin === "retry";
    const { cut = this.options.signal } = this.options;
    this.underWay.add(pending);
    const answer = await this.send(pending, cut);
    this.underWay.delete(pending);
    if (answer.kind === "final") return this.end({ thrown: stoppedBy(answer) });
    if (answer.kind === "accepted") {
      this.attempts.noteAccepted(attempt, this.time.nowMs());
      this.carried += 1;
      if (wasParked) this.unsettled.set(pending, null);
      this.window.remove(pending);
    } else if (!cut.aborted && this.attempts.noteFailed(attempt, answer, this.time.nowMs()))
      this.unsettled.set(pending, `${answer.why}.`);
    if (this.withdrawn.has(pending)) this.withdraw((each) => each === pending);
    this.window.dropBody(pending);
    this.handOverIfDown();
    this.advance();
  }

  private async send(pending: Pending, cut: AbortSignal): Promise<Answer> {
    const { position } = pending.message;
    const whole =
      pending.lacksBody === true
        ? await this.consumer.messageAt(position, cut).catch((thrown: unknown) => NemconError.from(thrown))
        : pending.message;
    // The next page withdraws a message that an operator has skipped or parked.
    if (whole === null || whole instanceof NemconError)
      return { kind: "unavailable", why: `The message at ${position} could not be read again` };
    const { body: json, atMs, ...stored } = whole;
    const message = { ...stored, json, body: parseJson(json), committedAt: new Date(atMs) };
    return this.target.deliver({ ...message, wasParked: pending.origin === "retry" }, ONLY_LANE, cut);
  }

  /** A relay for which none waits keeps its reservation, since a new one repeats messages and forgets their pauses. */
  private handOverIfDown(): void {
    const { downSinceMs } = this.attempts;
    if (!this.isAwaited || downSinceMs === null || this.time.nowMs() - downSinceMs < HAND_OVER_MS) return;
    this.handsOver = true;
    this.end();
  }

  /** Reads new messages if there is room for them, and renews the reservation in any case. */
  private async read(): Promise<void> {
    const { window, time } = this;
    const hasRoom = (): boolean => window.hasRoom && !this.isEnding;
    const waitMs = window.hasRetries || this.hadRetries ? TICK_MS : RENEW_MS;
    if (!(await this.sleep(waitMs, hasRoom))) return;
    // The participant lists retried messages only in an empty page.
    const wantsNew = this.renewedMs === null || (hasRoom() && time.nowMs() - this.askedForRetriesMs < waitMs);
    const { settledCount, parkedCount } = this;
    const after = wantsNew ? window.readThrough : END_OF_TOPIC;
    const page = await this.consumer.read(after, wantsNew ? waitMs : 0, this.drained.signal);
    if (!page.allLanes.isReserved) return this.renewedMs === null ? undefined : this.end();
    this.renewedMs = time.nowMs();
    this.isAwaited = page.allLanes.isAwaited;
    this.attempts.repeatsThrough = page.allLanes.repeatsThrough;
    if (wantsNew && parkedCount === this.parkedCount) window.addNew(page);
    this.followOperators(page);
    // An answer may list a retry that has been settled since the request.
    if (page.through === after && settledCount === this.settledCount) this.updateRetries(page);
  }

  private async reread(): Promise<void> {
    const after = this.window.rereadAfter;
    if (after === null) return;
    const { parkedCount } = this;
    const page = await this.consumer.reread(after, this.drained.signal);
    // The topic has fewer messages than were read, so its database has been replaced.
    if (page.through === after && after < this.window.readThrough) this.end();
    if (parkedCount === this.parkedCount) this.window.addReread(after, page);
  }

  /** Forgets the messages that an operator has skipped or parked. */
  private followOperators({ after, allLanes }: AllLanesPage): void {
    const parked = new Set(allLanes.parked);
    this.committedPosition = Math.max(this.committedPosition, after);
    this.withdraw(
      ({ message: { position }, origin }) => origin !== "retry" && (position <= after || parked.has(position)),
    );
  }

  private updateRetries({ allLanes: { retries } }: AllLanesPage): void {
    const due = new Set(retries.map(({ position }) => position));
    this.askedForRetriesMs = this.time.nowMs();
    this.withdraw(({ message, origin }) => origin === "retry" && !due.has(message.position));
    const accepted = new Set(this.unsettled.keys().map(({ message }) => message.position));
    for (const message of retries) if (!accepted.has(message.position)) this.window.addRetry(message);
    this.hadRetries = retries.length > 0;
  }

  /** A message that is under way keeps its key until its answer. */
  private withdraw(isGone: (pending: Pending) => boolean): void {
    for (const pending of this.window.all()) {
      if (!isGone(pending) || this.unsettled.has(pending)) continue;
      if (this.underWay.has(pending)) this.withdrawn.add(pending);
      else this.removeParked(pending);
    }
  }

  private removeParked(pending: Pending): void {
    this.window.removeParked(pending);
    this.parkedCount += 1;
  }

  private async store(): Promise<void> {
    const { consumer, window } = this;
    const { source, note } = this.options;
    const accepted = this.unsettled
      .keys()
      .filter((pending) => this.unsettled.get(pending) === null)
      .toArray();
    if (accepted.length > 0)
      await consumer.settleRetries(
        accepted.map(({ message }) => message.position),
        null,
      );
    for (const pending of accepted) this.unsettled.delete(pending);
    this.settledCount += accepted.length;
    for (const [pending, reason] of this.unsettled) {
      if (reason === null) continue;
      const { position } = pending.message;
      const isRetry = pending.origin === "retry";
      const isStored = await (isRetry ? consumer.settleRetries([position], reason) : consumer.park(position, reason));
      this.unsettled.delete(pending);
      this.settledCount += 1;
      // A message that is not parked stays in the window, so that no cursor passes it.
      if (isStored || isRetry) this.removeParked(pending);
      const list = `nemcon messages ${source.topic} --at ${source.participant} --parked`;
      if (isStored) note(`${reason} The relay has parked message ${position}. See ${list}.`);
    }
    const through = window.doneThrough;
    if (through <= this.committedPosition) return;
    if (!(await consumer.advanceCursor(this.committedPosition, through))) this.end();
    else this.committedPosition = Math.max(this.committedPosition, through);
  }

  /** A relay that goes on waits for the participant, since the next reservation would repeat what is not stored. */
  private async storeLast(): Promise<void> {
    for (;;)
      try {
        await this.store();
        return this.outages.noteAnswer("store");
      } catch (thrown) {
        const pauseMs = this.options.signal.aborted || this.failure !== null ? null : this.pauseAfter("store", thrown);
        if (pauseMs === null) return;
        await new Promise<void>((resolve) => this.time.after(pauseMs, resolve));
      }
  }

  /** Names the first failing message, to the participant and to a person. */
  private async report(): Promise<void> {
    const { note } = this.options;
    const failing = this.window.heads().flatMap((pending) => {
      const failures = this.attempts.failing(pending, this.time.nowMs());
      return failures === null || pending.origin === "retry" ? [] : { ...failures, position: pending.message.position };
    });
    const [first] = failing.toSorted((one, other) => one.position - other.position);
    const text =
      first === undefined
        ? ""
        : `${first.why}. The relay tries again, and the message's key waits. ${this.consumer.howToPark(first.position)}`;
    if (text !== this.toldFailure) note(text || `No message fails at ${this.target.address} any more.`);
    this.toldFailure = text;
    if (first !== undefined) await this.consumer.report({ position: first.position, failures: first.count });
  }
}
