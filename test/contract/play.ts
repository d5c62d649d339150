/** Plays the steps of a case in their order. A step begins when every earlier one has finished, or waits for a lock. */

import { setTimeout as delay } from "node:timers/promises";
import type { Client, Transaction } from "../../node/client/index.ts";
import type { Service } from "../../node/enlist/index.ts";
import type { ContractCase } from "./cases.ts";
import { callPuppet, type Answer, type Puppet } from "./puppet.ts";

export interface Stage {
  readonly puppet: Puppet;
  readonly client: Client;
  readonly participant: string;
  /** Whether transactions begin with the option `shared`. */
  readonly isShared: boolean;
  /** Begins the transactions with their first ticket, and lets the callee answer early. Default: the client begins them. */
  readonly caller?: Pick<Service, "transact"> | undefined;
  /** How many sessions wait for a lock. @param quietMs for how long the latest step has been allowed */
  countWaiters(quietMs: number): Promise<number>;
}

export interface Played {
  /** `committed`, `aborted as planned`, or the reason and the detail of an abort. */
  outcome: string;
  runs: number;
  /** Of the last run. */
  answers: Answer[];
}

export interface Step {
  readonly at: number;
  readonly request: number;
  /** Empty: the step ends the request or its transaction. */
  readonly connection: string;
  readonly text: string;
}

export const PLANNED_ABORT = "aborted as planned";

export function stepsOf({ steps }: ContractCase): Step[] {
  return steps.map((step, at) => {
    const [, request, connection = "", text = ""] = /^(\d*)([a-z]?) (.*)$/s.exec(step) ?? [];
    return { at, request: Number(request || 1), connection, text };
  });
}

export function requestsOf(given: ContractCase): number[] {
  return [...new Set(stepsOf(given).map(({ request }) => request))];
}

/** @param joined the requests that have tickets @returns how each transaction or plain request has ended */
export async function play(stage: Stage, given: ContractCase, joined: readonly number[]): Promise<Played[]> {
  const steps = stepsOf(given);
  const turns = new Turns();
  const groups = given.calls === undefined ? requestsOf(given).map((request) => [request]) : [requestsOf(given)];
  const ends = groups.map((requests) => {
    const actor = new Actor(
      stage,
      turns,
      steps.filter(({ request }) => requests.includes(request)),
    );
    return turns.running(() => (joined.includes(requests[0]!) ? actor.withTicket(given.calls) : actor.plain()));
  });
  const all = Promise.all(ends);
  all.catch(String);
  for (const { at } of steps) {
    turns.allow(at);
    const startMs = performance.now();
    while (turns.busy > 0) {
      // On a busy machine a step is often only slow, and frequent questions would slow it further.
      await Promise.race([turns.changed.promise, delay(Math.min(50, 8 + (performance.now() - startMs) / 2))]);
      const { busy, changed } = turns;
      if (busy > 0 && (await stage.countWaiters(performance.now() - startMs)) >= busy && changed === turns.changed)
        break;
    }
  }
  turns.allow(Number.POSITIVE_INFINITY);
  return all;
}

class Turns {
  /** The actors that have not ended, and do not wait for their turn. */
  busy = 0;
  changed = Promise.withResolvers<void>();
  private allowed = -1;
  private readonly waiting = new Set<{ at: number; resolve: () => void }>();

  running<T>(act: () => Promise<T>): Promise<T> {
    this.add(1);
    return act().finally(() => this.add(-1));
  }

  async until(at = Number.POSITIVE_INFINITY): Promise<void> {
    if (at <= this.allowed) return;
    this.add(-1);
    await new Promise<void>((resolve) => void this.waiting.add({ at, resolve }));
  }

  allow(at: number): void {
    this.allowed = at;
    for (const waiter of this.waiting) {
      if (waiter.at > at) continue;
      this.waiting.delete(waiter);
      this.add(1);
      waiter.resolve();
    }
  }

  private add(actors: number): void {
    this.busy += actors;
    this.changed.resolve();
    this.changed = Promise.withResolvers();
  }
}

/** One transaction, or the same requests without tickets. */
class Actor {
  private readonly stage: Stage;
  private readonly turns: Turns;
  private readonly steps: readonly Step[];
  private readonly requests: number[];
  private readonly played: Played = { outcome: "committed", runs: 0, answers: [] };
  /** What a callee has reported to a call that carried its ticket manually. */
  private failure: string | null = null;

  constructor(stage: Stage, turns: Turns, steps: readonly Step[]) {
    this.stage = stage;
    this.turns = turns;
    this.steps = steps;
    this.requests = [...new Set(steps.map(({ request }) => request))];
  }

  /** Its client repeats a request that has lost a deadlock. */
  async plain(): Promise<Played> {
    await this.turns.until(this.steps[0]!.at);
    this.played.runs = 1;
    for (const request of this.requests)
      while (!(await this.call(request, fetch)).ok) {
        if (!isConflict(this.played.answers.at(-1))) return { ...this.played, outcome: "failed" };
        this.played.runs += 1;
      }
    return this.played;
  }

  async withTicket(calls: readonly number[] | undefined): Promise<Played> {
    await this.turns.until(this.steps[0]!.at);
    const { client, caller, participant, isShared } = this.stage;
    const decision = this.steps.find(({ text }) => text === "commits" || text === "aborts");
    const work = async (tx: Transaction) => {
      this.played.runs += 1;
      this.played.answers = [];
      const branch = tx.on(this.stage.participant);
      if (caller !== undefined && (calls ?? []).every((ticket, at) => ticket === at + 1))
        await this.callInOrder(() => ({}));
      else if (calls === undefined) await this.call(this.requests[0]!, (url, init) => branch.fetch(url, init));
      else await this.callWithTicketsAhead(tx, calls, []);
      await this.turns.until(decision?.at);
      if (decision?.text === "aborts") throw new Error(PLANNED_ABORT);
    };
    const options = {
      ...(isShared && { shared: [participant] }),
      ...(caller && { attempts: Infinity, tickets: [participant] }),
    };
    const outcome = await (caller ?? client).transact(work, options).then(
      (ended) => (ended.kind === "aborted" ? `${ended.reason} ${ended.detail}` : ended.kind),
      (error: Error) => error.message,
    );
    return { ...this.played, outcome: this.failure === null ? outcome : `${this.failure} ${outcome}` };
  }

  private async callWithTicketsAhead(tx: Transaction, order: readonly number[], tickets: string[]): Promise<void> {
    if (tickets.length < order.length)
      return tx
        .on(this.stage.participant)
        .invite((ticket) => this.callWithTicketsAhead(tx, order, [...tickets, ticket]));
    return this.callInOrder((at) => ({ "nemcon-ticket": tickets[order[at]! - 1]! }));
  }

  private async callInOrder(headersOf: (at: number) => Record<string, string>): Promise<void> {
    this.failure = null;
    for (const [at, request] of this.requests.entries()) {
      const headers = headersOf(at);
      const response = await this.call(request, (url, init) => fetch(url, { ...init, headers }));
      this.failure = response.headers.get("nemcon-failure");
      if (!response.ok) throw new Error(`The call has answered ${response.status}.`);
    }
  }

  /** `{read}` stands for the first value that the request's last SELECT returned, or 0; `{count}` for its last count. */
  private call(request: number, post: Parameters<typeof callPuppet>[1]): Promise<Response> {
    return callPuppet(this.stage.puppet, post, async (run) => {
      const last = { read: "0", count: "0" };
      for (const { at, connection, text } of this.steps.filter((step) => step.request === request)) {
        if (connection === "" && text !== "answers") break;
        await this.turns.until(at);
        if (connection === "") break;
        const answer = await run(
          `${connection} ${text.replaceAll("{read}", last.read).replaceAll("{count}", last.count)}`,
        );
        this.played.answers.push(answer);
        if (isConflict(answer)) return run(`${connection} ROLLBACK`).then(() => 500);
        if (text.startsWith("SELECT")) last.read = answer.rows?.[0]?.[0] ?? "0";
        else last.count = String(answer.count ?? 0);
      }
      return 200;
    });
  }
}

/** A SQLSTATE of class 40, or the message of a guard on SQLite. */
function isConflict(answer: Answer | undefined): boolean {
  return /^40|Refused by nemcon/.test(answer?.error ?? "");
}
