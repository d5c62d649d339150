/** What all client processes share: a measurement begins, adds up the turns that it is given, and finishes. */

import assert from "node:assert/strict";
import { connect, type ConnectOptions } from "../../../client/index.ts";
import { latencyOf, Samples } from "../../index.ts";
import type { Methods } from "../processes/calls.ts";
import { machineCpuMs, processCpuMs } from "../processes/usage.ts";
import { untilCommitted } from "../ways/library.ts";
import type { Way, WayAnswer } from "../ways/way.ts";
import { drive, type Driven, type Loop, type LoopEvents } from "./drive.ts";

export interface TurnTaker<Result> {
  readonly takeTurn: (loop: Loop) => Promise<void>;
  readonly finish: () => Result | Promise<Result>;
}

export interface ReachRequest {
  readonly address: string;
  readonly options: ConnectOptions;
  readonly participants: readonly string[];
}

export function reach({ address, options, participants }: ReachRequest): Promise<void> {
  return untilCommitted(connect(address, options), participants);
}

/** The methods of a client process. */
export function loadMethods(begin: (request: never) => TurnTaker<unknown> | Promise<TurnTaker<unknown>>): Methods {
  const open = new Map<number, TurnTaker<unknown>>();
  const takerOf = (id: number): TurnTaker<unknown> => open.get(id) ?? assert.fail(`no measurement ${id}`);
  let lastId = 0;
  return {
    reach,
    begin: async (request) => {
      const taker = await begin(request);
      open.set((lastId += 1), taker);
      return lastId;
    },
    takeTurn: ({ id, loop }: { readonly id: number; readonly loop: Loop }) => takerOf(id).takeTurn(loop),
    finish: (id: number) => {
      const taker = takerOf(id);
      open.delete(id);
      return taker.finish();
    },
  };
}

const ways = new Map<string, Way>();

/** Opens each way only once, so that connections and streams stay open as in a real service. */
export function keptWay(name: string, open: () => Way): Way {
  const known = ways.get(name);
  const way = known === undefined || known.isLost?.() === true ? open() : known;
  ways.set(name, way);
  return way;
}

export type AnswerCounts = Record<WayAnswer, number>;

export interface TurnAnswers extends AnswerCounts {
  /** The commits that were answered before every participant had confirmed them. */
  unconfirmed: number;
}

export interface TurnTotals extends Driven {
  /** CPU time during the measurement in milliseconds: by process, and of the whole machine. */
  readonly cpuMs: Readonly<Record<string, number>>;
  readonly machineCpuMs: number;
  /** How many transactions did not commit, by reason; including the warm-up and the time after the measurement. */
  readonly reasons: Readonly<Record<string, number>>;
}

/** Adds up the turns of one measurement. */
export class TurnSums {
  private readonly pids: readonly (readonly [string, number])[];
  private readonly samples = new Samples();
  private readonly sums = { windowMs: 0, committed: 0, aborted: 0, unknown: 0, machineCpuMs: 0 };
  private readonly cpuMs: Record<string, number> = {};
  private readonly reasons: Record<string, number> = {};

  /** @param servers the processes whose CPU time is counted, beside this one as "client" */
  constructor(servers: readonly { readonly name: string; readonly pid: number }[] = []) {
    this.pids = [...servers.map(({ name, pid }) => [name, pid] as const), ["client", process.pid]];
  }

  /** @returns all answers of the turn, also those before and after its measured time */
  async add<Job>(way: Way<Job>, loop: Loop, next: () => Job, hear?: LoopEvents<Job>["hear"]): Promise<TurnAnswers> {
    const { pids, sums, cpuMs, reasons } = this;
    const answers = { committed: 0, aborted: 0, unknown: 0, unconfirmed: 0 };
    // What was used before the first edge is subtracted, and what was used before the second is added.
    let sign = -1;
    const events: LoopEvents<Job> = {
      next,
      hear: (job, answer, why) => {
        answers[answer] += 1;
        if (answer !== "committed") reasons[why] = (reasons[why] ?? 0) + 1;
        else if (why !== "") answers.unconfirmed += 1;
        hear?.(job, answer, why);
      },
      edge: () => {
        for (const [name, pid] of pids) cpuMs[name] = (cpuMs[name] ?? 0) + sign * processCpuMs(pid);
        sums.machineCpuMs += sign * machineCpuMs();
        sign = 1;
      },
    };
    const driven = await drive(way, loop, events, this.samples);
    for (const sum of ["windowMs", "committed", "aborted", "unknown"] as const) sums[sum] += driven[sum];
    return answers;
  }

  totals(): TurnTotals {
    return { ...this.sums, latencyMs: latencyOf(this.samples), cpuMs: this.cpuMs, reasons: this.reasons };
  }
}
