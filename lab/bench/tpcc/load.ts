/** The client process of one way, with its terminals. */

import assert from "node:assert/strict";
import { connect, NemconError, type Client } from "../../../client/index.ts";
import { loadMethods, TurnSums, type TurnTaker, type TurnTotals } from "../load/turns.ts";
import type { Methods } from "../processes/calls.ts";
import type { Tell, Way } from "../ways/way.ts";
import { noteCommit, nothingTold, type TpccTold } from "./consistency.ts";
import type { TpccWay } from "./parts.ts";
import { SITES, TpccScale, upTo } from "./scale.ts";
import { TpccTerminal } from "./terminal.ts";
import { INVALID_ITEM, type TpccVisit } from "./transactions.ts";
import { nemconRunner, plainRunner, type TpccRunner } from "./ways.ts";

export interface TpccTarget {
  readonly way: TpccWay;
  /** By site: a file, or a URL. */
  readonly databases: Readonly<Record<string, string>>;
  /** null: the way runs without nemcon. */
  readonly coordinator: string | null;
  readonly servers: readonly { readonly name: string; readonly pid: number }[];
}

export interface TpccRequest extends TpccTarget {
  readonly terminals: number;
  readonly items: number;
  readonly seed: number;
}

export interface TpccTotals extends TurnTotals {
  /** The transactions and their reruns, including those before and after the measured time. */
  readonly compared: number;
  readonly reruns: number;
  readonly told: TpccTold;
}

const told = nothingTold();
const allTerminals: TpccTerminal[] = [];
let client: Client | undefined;
let runner: TpccRunner | undefined;

function begin({ way, databases, coordinator, servers, terminals, items, seed }: TpccRequest): TurnTaker<TpccTotals> {
  if (coordinator !== null) client ??= connect(coordinator);
  const run = (runner ??= client === undefined ? plainRunner(databases) : nemconRunner(client, way));
  const scale = new TpccScale(items);
  const idle = upTo(terminals).map((number) => (allTerminals[number] ??= new TpccTerminal(number, scale, seed)));
  const sums = new TurnSums(servers);
  const counts = { compared: 0, reruns: 0 };
  const onRerun = (): void => void (counts.reruns += 1);
  const sender: Way<TpccTerminal> = {
    submit: (terminal, tell) => void answerOf(run, terminal.next(), onRerun).then((answer) => tell(...answer)),
  };
  const next = (): TpccTerminal => idle.shift() ?? assert.fail("all terminals are busy");
  return {
    takeTurn: async (loop) => {
      await sums.add(sender, way === "plain" ? { ...loop, concurrency: 1 } : loop, next, (terminal) => {
        counts.compared += 1;
        idle.push(terminal);
      });
    },
    finish: async () => {
      // A query waits until the commits that were answered are in the database.
      for (const site of SITES) await client?.query(site, "SELECT 1");
      return { ...sums.totals(), ...counts, told };
    },
  };
}

/** As in TPC-C, a New-Order that rolls back for its invalid item counts as completed. */
async function answerOf(run: TpccRunner, visits: readonly TpccVisit[], onRerun: () => void): Promise<Parameters<Tell>> {
  const failed = (reason: string, detail: string): Parameters<Tell> =>
    detail.includes(INVALID_ITEM) ? ["committed", ""] : ["aborted", reason];
  try {
    const outcome = await run(visits, onRerun);
    if (outcome.kind === "aborted") return failed(outcome.reason, outcome.detail);
    if (outcome.kind === "committed") {
      noteCommit(told, visits, outcome.value);
      return ["committed", ""];
    }
    told.unknown += 1;
    return ["unknown", outcome.kind];
  } catch (thrown) {
    return failed(NemconError.from(thrown).reason, String(thrown));
  }
}

export const methods: Methods = loadMethods(begin);
