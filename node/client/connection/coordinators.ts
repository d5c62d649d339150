/**
 * The coordinators of a client: chooses one for each new transaction, knows which one an id belongs to, and retries
 * calls that may safely run twice.
 */

import { NemconError, type Reason } from "../../../runtime/base/errors/index.ts";
import { pauseMs } from "../../../runtime/base/timers/index.ts";
import { timeForServer } from "../../../runtime/api/grpc/index.ts";
import type { KnownOutcome, TransactionService } from "../../../runtime/api/index.ts";
import type { RetryBudget } from "./budget.ts";
import type { Dial } from "./connection.ts";
import { Deadline } from "../deadline.ts";
import { Endpoint } from "./endpoint.ts";
import { coordinatorOf } from "../submit/ids.ts";
import { Pipeline } from "../submit/pipeline.ts";
import type { Time } from "../time.ts";

export interface KnownCoordinator {
  readonly endpoint: Endpoint;
  readonly pipeline: Pipeline;
}

export interface CoordinatorsOptions {
  readonly budget: RetryBudget;
  /** The most submits that wait for an answer of one coordinator. */
  readonly inFlight: number;
  readonly dial: Dial;
  readonly time: Time;
}

/** Only a begin prefers a coordinator. Submits need few round trips, and one process could limit their rate. */
export type RequestPurpose = "begin" | "other";

/** Makes one call to one coordinator. */
type Call<Answer> = (transactions: TransactionService) => Promise<Answer>;

interface Answered<Answer> {
  readonly answer: Answer;
  readonly from: KnownCoordinator;
}

/** The timeout for aborting a transaction whose caller has left, in milliseconds. */
const GIVE_UP_MS = 5_000;

export class Coordinators {
  readonly all: readonly [KnownCoordinator, ...KnownCoordinator[]];
  private readonly budget: RetryBudget;
  private readonly time: Time;
  /** The coordinators that gave out ids, by the coordinator name in the id. */
  private readonly owners = new Map<string, KnownCoordinator>();
  /** The place in `all` of the coordinator that was chosen last. */
  private readonly last = { begin: 0, other: 0 };

  /** @throws NemconError INVALID_REQUEST, ADDRESS_INVALID, ADDRESS_NOT_LOOPBACK */
  constructor(addresses: readonly string[], { budget, inFlight, dial, time }: CoordinatorsOptions) {
    this.budget = budget;
    this.time = time;
    const [first, ...others] = addresses.map((address): KnownCoordinator => {
      const endpoint = new Endpoint(address, dial, time);
      const cancel = (transaction: string): void => this.giveUp(endpoint, transaction);
      const askOthers = (transaction: string, deadline: Deadline): Promise<KnownOutcome | null> =>
        this.askOthers(endpoint, transaction, deadline);
      return { endpoint, pipeline: new Pipeline(endpoint, { inFlight, time, cancel, askOthers }) };
    });
    if (first === undefined)
      throw new NemconError("INVALID_REQUEST", "connect needs the address of at least one coordinator.");
    this.all = [first, ...others];
  }

  /** The coordinator for the next request: each in turn, without those that are down unless all are. */
  next(purpose: RequestPurpose = "other"): KnownCoordinator {
    const [first] = this.all;
    if (this.all.length === 1) return first;
    const up = this.all.filter(({ endpoint }) => !endpoint.isDown);
    // A dead host refuses nothing, so a request that waited for the reconnect would lose seconds.
    const steady = up.filter(({ endpoint }) => !endpoint.isDisconnected);
    const usable = steady.length > 0 ? steady : up;
    const preferred = purpose === "begin" ? usable.filter(({ endpoint }) => endpoint.preference.isPreferred) : [];
    const from = [preferred, usable].find(({ length }) => length > 0) ?? this.all;
    if (usable.length > 0) for (const each of this.all) if (!usable.includes(each)) each.endpoint.probe();
    // The turn goes on from the last choice, so that a retry never begins with the coordinator that has just refused.
    const last = this.last[purpose];
    const chosen = from.find((each) => this.all.indexOf(each) > last) ?? from[0] ?? first;
    this.last[purpose] = this.all.indexOf(chosen);
    return chosen;
  }

  /** Remembers which coordinator gave out an id. */
  learn(id: string, coordinator: KnownCoordinator): void {
    this.owners.set(coordinatorOf(id), coordinator);
  }

  /** The coordinator that gave out the id; all of them if that is not known. */
  mayKnow(id: string): readonly KnownCoordinator[] {
    const owner = this.owners.get(coordinatorOf(id));
    return owner === undefined ? this.all : [owner];
  }

  /**
   * Asks about one transaction, its own coordinator first. If that can't be reached or is unknown, others are asked: if
   * acceptors decide, any coordinator can find the outcome.
   *
   * @throws NemconError NOT_MINE or RECORD_LOST if all can be reached and none knows the transaction
   */
  async about<Answer>(id: string, call: Call<Answer>, deadline: Deadline): Promise<Answer> {
    return (await this.aboutWhere(id, call, deadline)).answer;
  }

  /** As `about`, and says who has answered. */
  async aboutWhere<Answer>(id: string, call: Call<Answer>, deadline: Deadline): Promise<Answered<Answer>> {
    this.budget.deposit();
    return this.retrying(deadline, async () => {
      let trouble: NemconError | null = null;
      for (const from of this.ownFirst(id)) {
        try {
          return await callAt(from, call, deadline);
        } catch (thrown) {
          if (!NemconError.is(thrown) || !(thrown.retryable || isAnsweredElsewhere(thrown))) throw thrown;
          // An unreachable coordinator is the better error: it might have known the transaction.
          if ((trouble === null || isAnsweredElsewhere(trouble)) && thrown.reason !== "NOT_MINE") trouble = thrown;
        }
      }
      throw trouble ?? new NemconError("NOT_MINE", `No coordinator of this client knows ${id}.`);
    });
  }

  /** The transaction's own coordinator first, coordinators that are down last. */
  private ownFirst(id: string): readonly KnownCoordinator[] {
    const owner = this.owners.get(coordinatorOf(id));
    const rank = (each: KnownCoordinator): number => (each.endpoint.isDown ? 2 : each === owner ? 0 : 1);
    return this.all.toSorted((a, b) => rank(a) - rank(b));
  }

  /** Asks the other coordinators for the outcome if its own can't be reached. null: none knows it now. */
  async askOthers(own: Endpoint, transaction: string, deadline: Deadline): Promise<KnownOutcome | null> {
    for (const { endpoint } of this.all) {
      if (endpoint === own || endpoint.isDown) continue;
      try {
        const transactions = await deadline.race(endpoint.connected(), endpoint.address);
        const outcome = await transactions.commit(deadline, {
          transaction,
          timeoutMs: timeForServer(deadline.leftMs),
          value: "",
        });
        if (outcome.kind !== "unknown") return outcome;
      } catch (thrown) {
        // Ignored: the transaction's own coordinator is still being asked.
        if (!NemconError.is(thrown)) throw thrown;
      }
    }
    return null;
  }

  /**
   * Makes a call that may safely run twice, and retries it if the error is retryable.
   *
   * @param at the coordinator to call; null: any, a different one for each try
   * @param awaitsParticipant whether it is also retried while a participant is down, as transactions are
   */
  async call<Answer>(
    call: Call<Answer>,
    deadline: Deadline,
    at: KnownCoordinator | null,
    {
      awaitsParticipant = false,
      purpose,
    }: { readonly awaitsParticipant?: boolean; readonly purpose?: RequestPurpose } = {},
  ): Promise<Answered<Answer>> {
    this.budget.deposit();
    const ask = (from: KnownCoordinator): Promise<Answered<Answer>> => callAt(from, call, deadline);
    let trouble: NemconError | null = null;
    const isRetried = (error: NemconError): boolean => {
      // The timeout of a retry tells less than the error before it.
      if (trouble !== null && error.reason === "DEADLINE_EXCEEDED") throw trouble;
      trouble = error;
      // The coordinator itself has already waited for the participant's link.
      return awaitsParticipant || error.reason !== "PARTICIPANT_UNREACHABLE";
    };
    return this.retrying(deadline, () => (at === null ? this.anywhere(ask, purpose) : ask(at)), isRetried);
  }

  /** Asks the next coordinator, and at once another one if that has begun nothing. */
  async anywhere<Answer>(ask: (at: KnownCoordinator) => Promise<Answer>, purpose?: RequestPurpose): Promise<Answer> {
    for (let moves = 0; ; moves += 1) {
      const at = this.next(purpose);
      try {
        return await ask(at);
      } catch (thrown) {
        if (!NemconError.is(thrown) || !this.goesElsewhere(at, thrown.reason, moves)) throw thrown;
      }
    }
  }

  /** Repeats an attempt after a pause, while its error is retryable and the budget and the deadline allow it. */
  async retrying<Answer>(
    deadline: Deadline,
    attempt: () => Promise<Answer>,
    isRetried: (error: NemconError) => boolean = () => true,
  ): Promise<Answer> {
    for (let failures = 1; ; failures += 1) {
      try {
        return await attempt();
      } catch (thrown) {
        if (!NemconError.is(thrown) || !isRetried(thrown) || !(await this.mayRetry(thrown, failures, deadline)))
          throw thrown;
      }
    }
  }

  /**
   * Whether to try another coordinator at once, because this one is stopping, can't be reached or reaches too few acceptors, and so began nothing.
   * This does not count as a retry: it takes nothing from the budget and needs no pause.
   *
   * @param moves how often this request has already changed the coordinator since its last pause. The limit matters if
   * a proxy refuses for all coordinators.
   */
  goesElsewhere({ endpoint }: KnownCoordinator, reason: Reason, moves: number): boolean {
    if (reason === "SHUTTING_DOWN") endpoint.stops();
    else if (reason !== "COORDINATOR_UNREACHABLE" && reason !== "ACCEPTOR_UNREACHABLE") return false;
    return moves < this.all.length - 1 && this.hasOther(endpoint);
  }

  /** Whether another coordinator seems to be up. */
  hasOther(own: Endpoint): boolean {
    return this.all.some(({ endpoint }) => endpoint !== own && !endpoint.isDown);
  }

  /** Takes a retry from the budget and waits. @returns false if this error is final */
  async mayRetry(error: NemconError, failures: number, deadline: Deadline): Promise<boolean> {
    return (
      error.retryable &&
      this.budget.withdraw() &&
      deadline.sleep(pauseMs(failures, error.retryAfterMs, this.time.random()))
    );
  }

  /** Aborts a transaction whose caller has left. If that fails, the transaction's own timeout ends it. */
  giveUp(endpoint: Endpoint, transaction: string): void {
    const deadline = new Deadline(GIVE_UP_MS, null, this.time);
    const at = this.all.find((each) => each.endpoint === endpoint) ?? null;
    this.call((transactions) => transactions.abort(deadline, transaction), deadline, at).catch(() => undefined);
  }

  close(): void {
    for (const { endpoint, pipeline } of this.all) {
      pipeline.close();
      endpoint.close();
    }
  }
}

async function callAt<Answer>(
  from: KnownCoordinator,
  call: Call<Answer>,
  deadline: Deadline,
): Promise<Answered<Answer>> {
  return { answer: await call(await deadline.race(from.endpoint.connected(), from.endpoint.address)), from };
}

/** Whether another coordinator may know the transaction, where acceptors decide it. */
function isAnsweredElsewhere({ reason }: NemconError): boolean {
  return reason === "NOT_MINE" || reason === "RECORD_LOST";
}
