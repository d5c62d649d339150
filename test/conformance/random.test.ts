/**
 * Every protocol of the registry, and the safe ones side by side, unchanged real engine and core, random schedules
 * with every fault of protocols §0.1 W1–W3: the rules of §D.1 hold on every prefix, and after the faults stop everything
 * ends.
 */
import { expect, test } from "vitest";
import { names, type Protocols } from "../../lab/simulate/capabilities.ts";
import { Trace } from "../../lab/simulate/world/trace.ts";
import { runSchedule } from "../../lab/simulate/run.ts";
import { drawSchedule } from "../../lab/simulate/schedule/schedule.ts";
import type { WorkloadKind } from "../../lab/simulate/schedule/scheduled.ts";
import type { StorageKind } from "../../lab/simulate/setting.ts";
import { byTier, inSoak } from "../support/counts.ts";

const { SEED, SEEDS } = process.env;
const first = Number(SEED ?? 1);
/** A seed that is named, outside the soak, is one that somebody replays. */
const count = Number(SEEDS ?? (SEED === undefined || inSoak ? byTier({ quick: 20, ci: 20, soak: 300 }) : 1));

test.each([...names, "mixed"] as const)(
  `%s: the rules hold on seeds ${first} to ${first + count - 1}`,
  async (protocol) => expect(await broken(protocol, count)).toBe(""),
);

// Of mixed runs every other one moves money as it is.
const transfers = Math.ceil(count / 5);
test.each(names)(`%s, money: the rules hold on seeds ${first} to ${first + transfers - 1}`, async (protocol) =>
  expect(await broken(protocol, transfers, { workload: "money" })).toBe(""),
);

const later = Math.ceil(count / 20);
test.each(
  (["2pc", "3pc", "paxos-commit", "mixed"] as const).flatMap((protocol) =>
    (["external-databases", "later-journals", "shared-journals"] as const).map(
      (storage) => [protocol, storage] as const,
    ),
  ),
)(`%s, %s: the rules hold on seeds ${first} to ${first + later - 1}`, async (protocol, storage) =>
  expect(await broken(protocol, later, { storage })).toBe(""),
);

/** @returns the first schedule that breaks a rule, in words and as a trace; "": none does */
async function broken(
  protocol: Protocols,
  schedules: number,
  kind: { readonly workload?: WorkloadKind; readonly storage?: StorageKind } = {},
): Promise<string> {
  const draw = (seed: number) => drawSchedule(protocol, seed, kind);
  for (let seed = first; seed < first + schedules; seed += 1) {
    const { violations } = await runSchedule(draw(seed));
    if (violations.length === 0) continue;
    const trace = new Trace();
    await runSchedule(draw(seed), { probes: [trace] });
    const name = `"${[protocol, ...Object.values(kind)].join(", ")}"`;
    const again = `SEED=${seed} npx vitest run test/conformance/random.test.ts -t ${name}`;
    return `${violations.map(({ rule, what }) => `${rule}: ${what}`).join("\n")}\n\nAgain: ${again}\n\n${trace.text}`;
  }
  return "";
}
