/** The client process of one way, with its terminals. */

import assert from "node:assert/strict";
import { connect, NemconError, type Client } from "../../../node/client/index.ts";
import type { TurnDemand } from "../harness/case.ts";
import { drive, type BenchAnswer } from "../harness/tally.ts";
import { noteCommit, nothingTold, type TpccTold } from "./consistency.ts";
import { SITES, TpccScale, upTo } from "./scale.ts";
import { TpccTerminal } from "./terminal.ts";
import { INVALID_ITEM, type TpccVisit } from "./transactions.ts";
import { nemconRunner, plainRunner, type TpccRunner, type TpccWay } from "./ways.ts";

export interface TpccTarget {
  readonly way: TpccWay;
  /** By site: a file, or a URL. */
  readonly databases: Readonly<Record<string, string>>;
  /** null: the way runs without nemcon. */
  readonly coordinator: string | null;
  readonly items: number;
  readonly seed: number;
}

const told = nothingTold();
const terminals: TpccTerminal[] = [];
let target: TpccTarget;
let client: Client | null;
let run: TpccRunner;

/** As in TPC-C, a New-Order that rolls back for its invalid item counts as completed. */
async function transact(visits: readonly TpccVisit[]): Promise<BenchAnswer> {
  let runs = 1;
  const failed = (reason: string, detail: string): BenchAnswer =>
    detail.includes(INVALID_ITEM) ? { kind: "committed", runs } : { kind: "aborted", reason, runs };
  try {
    const outcome = await run(visits, () => (runs += 1));
    if (outcome.kind === "aborted") return failed(outcome.reason, outcome.detail);
    if (outcome.kind === "committed") noteCommit(told, visits, outcome.value);
    else told.unknown += 1;
    return { kind: outcome.kind === "committed" ? "committed" : "unknown", runs };
  } catch (thrown) {
    return failed(NemconError.from(thrown).reason, String(thrown));
  }
}

export const methods = {
  open: (given: TpccTarget): void => {
    target = given;
    client = target.coordinator === null ? null : connect(target.coordinator);
    run = client === null ? plainRunner(target.databases) : nemconRunner(client, target.way);
  },

  turn: ({ inFlight, durationMs }: TurnDemand) => {
    const scale = new TpccScale(target.items);
    const idle = upTo(inFlight).map((number) => (terminals[number] ??= new TpccTerminal(number, scale, target.seed)));
    const useTerminal = (): Promise<BenchAnswer> => {
      const terminal = idle.shift() ?? assert.fail("all terminals are busy");
      return transact(terminal.next()).finally(() => idle.push(terminal));
    };
    // A synchronous driver runs one transaction at a time, for whichever terminal.
    return drive({ inFlight: client === null ? 1 : inFlight, durationMs }, useTerminal, "steady");
  },

  /** A query waits until the commits that were answered are in the database. */
  told: async (): Promise<TpccTold> => {
    for (const site of SITES) await client?.query(site, "SELECT 1");
    return told;
  },
};
