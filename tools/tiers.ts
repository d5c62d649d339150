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

/** Ends a test or a hook that hangs. It is no bound: on a busy machine a slow test is no failure. */
export const limitMsOf = (tier: Tier): number => (tier === "soak" ? 3_600_000 : 300_000);

/** The only files that CI leaves out, each with its reason. */
export const soakOnly: Readonly<Record<string, string>> = {
  "test/soak/brokers.test.ts": "It downloads and starts Kafka and RabbitMQ, which takes minutes at any size.",
  "test/soak/compare-figures.test.ts": "Its statistics need 45 runs on a machine that does nothing else.",
  "test/soak/compare-situations.test.ts": "Its verdicts need a machine that keeps up a fixed rate of transactions.",
  "test/soak/image.test.ts": "It builds the container image, which needs root and buildah.",
  "test/soak/install.test.ts": "It installs the package in eight ways, of which four build it first.",
  "test/soak/simulated-files.test.ts": "It runs a thousand schedules under V8's coverage, and only checks a list.",
  "test/soak/spring-kafka.test.ts": "It downloads and starts Kafka, and waits for the timeout of each dead listener.",
  "test/soak/upgrade.test.ts":
    "It installs and runs the release before from git's history, which a shallow clone lacks.",
};

/** Files of the core that `npm test` leaves to CI, since they start many processes or database servers, or search long. */
const fromCiOn = [
  "test/system/{all-stacks,enlisted-calls,telemetry}.test.ts",
  "test/contract/{postgres,sqlite}.test.ts",
  "test/released/system/**/*.test.ts",
  "test/cli/{compare,compile-cache,completion,explore,launcher,lock,messages,serve,tx}.test.ts",
  "test/node/client/tickets-ahead.test.ts",
  "test/integration/{caller-certificates,claims,embedded,client/join,client/last,client/submit,client/transact}.test.ts",
  "test/integration/http/{console,metrics,stop}.test.ts",
  "test/lab/key-value.test.ts",
  "test/lab/testing/{consume,crashes,default-key-home,key-home,keys,locks}.test.ts",
  "test/participant/resources/sqlite/schemas/{foreign-keys,migrations}.test.ts",
  "test/sidecar/relay/at-once{,-requests,-shares}.test.ts",
  "test/runtime/journal/{crash,damage,full-disk}.test.ts",
  "test/runtime/{net/link/processes,base/telemetry/logs/lines,host/process/child,journal/shared/takeovers}.test.ts",
  "test/tools/{ci-run,reporters,soak,spec,tiers}.test.ts",
];

/**
 * The files that a run leaves out, as patterns.
 *
 * @param named the files or folders on the command line; they run in any tier
 */
export function leftOut(tier: Tier, named: readonly string[]): string[] {
  const namesSoak = named.some((name) => /(^|[\\/])test[\\/]soak([\\/]|$)/.test(name));
  return [...(tier === "quick" && named.length === 0 ? fromCiOn : []), ...(namesSoak ? [] : Object.keys(soakOnly))];
}
