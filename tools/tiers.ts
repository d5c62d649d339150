/** The three tiers of tests, and the files of each. How much a file runs in a tier is in test/support/counts.ts. */

const tiers = ["quick", "ci", "soak"] as const;
export type Tier = (typeof tiers)[number];

/** TIER names the tier; without it, CI=true means `ci`. @throws if TIER names none */
export function tierOf({ TIER, CI }: Readonly<Record<string, string | undefined>>): Tier {
  if (TIER === undefined || TIER === "") return CI === "true" ? "ci" : "quick";
  const tier = tiers.find((each) => each === TIER);
  if (tier === undefined) throw new Error(`TIER is "${TIER}", and must be one of ${tiers.join(", ")}.`);
  return tier;
}

/** Files that only the soak runs. */
export const soakOnly = "test/soak/**/*.test.ts";

/** Files that `npm test` leaves to CI, since they start many processes, wait for database servers, or search long. */
const fromCiOn = [
  "test/system/**/!(transactions).test.ts",
  "test/released/system/**/*.test.ts",
  "test/released/surface.test.ts",
  "test/cli/{compare,compile-cache,completion,explore,launcher,lock,messages,serve,simulate,tx}.test.ts",
  "test/conformance/{crash-points,machines}.test.ts",
  "test/integration/{claims,embedded,client/join,client/submit,client/transact}.test.ts",
  "test/integration/http/{browser,console,dashboard,metrics,stop}.test.ts",
  "test/integration/databases/**/*.test.ts",
  "test/lab/{bugs,explore/external,explore/planted,explore/two-phase,key-value}.test.ts",
  "test/lab/testing/{consume,crashes,keys}.test.ts",
  "test/lab/simulate/{any-coordinator,convoys,databases-messages,databases-money,replacement,run}.test.ts",
  "test/participant/differential.test.ts",
  "test/participant/resources/sqlite/schemas/{foreign-keys,migrations}.test.ts",
  "test/participant/resources/sqlite/{conflicts,planned,promise,serializable,ways}.test.ts",
  "test/protocols/paxos-commit/ballots.test.ts",
  "test/runtime/journal/{crash,damage,full-disk}.test.ts",
  "test/runtime/{link/processes,logs/lines,process/child}.test.ts",
  "test/tools/{soak,spec,tiers}.test.ts",
];

/** Files that CI leaves to the soak: bounds on memory, power cuts, long series of faults, and benchmarks. */
const fromSoakOn = [
  "test/system/{protocols/kill-at-random,load/million,recovery/old-copies,messaging/pipeline}.test.ts",
  "test/system/kill-at-write/{2pc-*,3pc,paxos-commit*}.test.ts",
  "test/system/{replicas/faults,replicas/handovers,messaging/messages-everywhere,messaging/lock-holders}.test.ts",
  "test/system/{replicas/moving,replicas/rewinds,recovery/second-loss,recovery/way-back,messaging/lock-owners}.test.ts",
  "test/system/{neighbours/chores,neighbours/same-process,console/lost,console/protocols,lab/dev-supervisor}.test.ts",
  "test/system/lab/{bench-replicas,bench-shop,dev-page}.test.ts",
];

/** Long files for which one machine has no time within CI's half hour. CI's shards run them, and so does the soak. */
const inShards = [
  "test/{lab/bugs,lab/simulate/run,cli/simulate}.test.ts",
  "test/participant/resources/sqlite/{planned,promise,ways}.test.ts",
  "test/system/lab/{bench,compare,dev}.test.ts",
  "test/system/load/{disk,flood,full-disk,overload}.test.ts",
  "test/system/manual/{lab,sagas,shop}.test.ts",
  "test/system/protocols/{counts,retention}.test.ts",
  "test/system/recovery/{by-hand,lost-memory,reconfigure}.test.ts",
  "test/system/{clients/migrations,console/on-call,deployment/alerts}.test.ts",
];

/**
 * The files that a run leaves out, as patterns.
 *
 * @param named the files or folders on the command line; they run in any tier
 */
export function leftOut(tier: Tier, named: readonly string[], isShard = false): string[] {
  const namesSoak = named.some((name) => /(^|[\\/])test[\\/]soak([\\/]|$)/.test(name));
  const later = { quick: fromCiOn, ci: [...fromSoakOn, ...(isShard ? [] : inShards)], soak: [] }[tier];
  return [...(named.length === 0 ? later : []), ...(namesSoak ? [] : [soakOnly])];
}
