/** The cases `production-…`: the README's code on the production set-up, beside the fair limit. */

import { databaseNeeds } from "../databases/servers.ts";
import { inBothSizes, loadOf, warmUpOf, type BenchCase, type Way } from "../harness/case.ts";
import { TEN_ROWS } from "../shop/order.ts";
import { startProduction } from "./set-up.ts";

function waysOf(hasNetwork: boolean): Pick<BenchCase, "subject" | "baseline"> {
  const wayOf = (name: "fair" | "readme", title: string): Way => ({
    name,
    title,
    needs: databaseNeeds.postgres,
    // A server handles orders in groups, so its code is compiled only after some thousand of them.
    warmUp: warmUpOf(32, 4_500),
    start: (stage) =>
      startProduction(stage, { name: hasNetwork ? `${name}-network` : name, isManual: name === "fair", hasNetwork }),
  });
  return { subject: wayOf("readme", "the README's code"), baseline: wayOf("fair", "the fair limit") };
}

const [direct, delayed] = [waysOf(false), waysOf(true)];

const usual: BenchCase[] = [
  { name: "production-random", title: "on random rows", load: loadOf(32), ...direct, target: 0.5 },
  {
    name: "production-hot",
    title: "on one hot row at the callee, with the network",
    load: loadOf(32, true),
    ...delayed,
    target: 0.75,
  },
  {
    name: "production-latency",
    title: "on one order at a time, with the network",
    load: loadOf(1),
    ...delayed,
    compares: "p50",
    target: 1.2,
  },
];

export const productionCases = usual.flatMap((each) => inBothSizes(each, TEN_ROWS));
