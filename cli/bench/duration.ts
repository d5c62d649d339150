/** A rough guess at a benchmark's length on two cores. After the first round its progress has a measured one. */

/** Seconds for each part: to start and warm it up, and in each round beside and for each measured second. */
const costs = {
  sqlite: { warmUp: 8, round: 2, second: 2 },
  postgres: { warmUp: 10, round: 3, second: 3.5 },
  replicas: { warmUp: 60, round: 4, second: 4 },
  shop: { warmUp: 12, round: 3, second: 2.5 },
  events: { warmUp: 12, round: 2, second: 1.5 },
  tpcc: { warmUp: 7, round: 2.5, second: 1 },
} as const;

const START_SECONDS = 20;
/** How many transactions the part `log` runs in a second. */
const LOG_RATE = 1_700;

/** The part `databases` fills twenty journals, and rests. */
const MANY_DATABASES_SECONDS = 500;

export interface BenchSize {
  readonly kind: keyof typeof costs;
  readonly only: ReadonlySet<string>;
  readonly rounds: number;
  readonly seconds: number;
  readonly warmUpSeconds: number;
  readonly profile: boolean;
  readonly overloadSeconds: number;
  readonly transactions: number;
}

export function expectedMs(size: BenchSize): number {
  const { kind, only, rounds, seconds, warmUpSeconds, profile, overloadSeconds, transactions } = size;
  const { warmUp, round, second } = costs[kind];
  const overloads = kind === "shop" ? ["overload", "gateway"].filter((part) => only.has(part)).length : 0;
  const all = [
    START_SECONDS,
    (only.size + 1) * warmUp * Math.min(1, warmUpSeconds),
    rounds * (only.size * (round + second * seconds) + 2 * overloads * overloadSeconds),
    only.has("log") ? transactions / LOG_RATE : 0,
    only.has("databases") && warmUpSeconds > 0 ? MANY_DATABASES_SECONDS : 0,
    profile ? START_SECONDS + 4 * seconds : 0,
  ];
  return 1_000 * all.reduce((sum, each) => sum + each);
}
