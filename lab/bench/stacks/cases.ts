/** The cases of a stack: orders begin in its code or at the proxy, beside the same application without nemcon or with a peer. */

import { databaseNeeds } from "../databases/servers.ts";
import { inBothSizes, loadOf, warmUpOf, type BenchCase, type Way } from "../harness/case.ts";
import { TEN_ROWS } from "../shop/order.ts";
import { startStack } from "./set-up.ts";
import type { Stack, StackWay } from "./stack.ts";

const IN_FLIGHT = 16;
/** The 99th percentile needs some hundred orders. */
const PACED_TURN_MS = 5_000;
const USUAL = { title: `${IN_FLIGHT} in flight`, load: loadOf(IN_FLIGHT) };

export function stackCases(stack: Stack): BenchCase[] {
  const wayOf = (way: StackWay, title: string, isKeyed = false): Way => ({
    name: isKeyed ? `${way}-keyed` : way,
    title: `${stack.title} ${title}${isKeyed ? " with a key" : ""}`,
    needs: [...databaseNeeds.postgres, ...stack.needs, ...(way === "peer" ? (stack.peer?.needs ?? []) : [])],
    warmUp: warmUpOf(IN_FLIGHT, isKeyed ? 2_000 : 4_000),
    start: (stage) => startStack(stage, stack, way, isKeyed),
  });
  const baseline = wayOf("plain", "without nemcon, not atomic");
  const [code, proxy] = [wayOf("code", "in code"), wayOf("proxy", "behind the proxy")];
  const keyed = [wayOf("code", "in code", true), wayOf("proxy", "behind the proxy", true)];
  const { peer } = stack;
  const besidePeer = peer && {
    baseline: wayOf("peer", `on ${peer.title}`),
    ...(peer.target && { target: peer.target }),
  };
  return [
    ...[code, proxy].flatMap((subject) => atAllLoads(`${stack.name}-${subject.name}`, { subject, baseline })),
    ...keyed.flatMap((subject) =>
      inBothSizes({ name: `${stack.name}-${subject.name}`, ...USUAL, subject, baseline }, TEN_ROWS),
    ),
    ...(besidePeer ? atAllLoads(`${stack.name}-${peer.name}`, { subject: code, ...besidePeer }) : []),
    ...besideManual(stack, { subject: code, baseline: wayOf("manual", "with manual two-phase commit") }),
  ];
}

function besideManual({ name, manual }: Stack, ways: Pick<BenchCase, "subject" | "baseline">): BenchCase[] {
  if (manual === undefined) return [];
  const paced = {
    name: `${name}-manual-paced`,
    title: `${manual.perSecond} arrivals a second`,
    load: { ...USUAL.load, ...manual },
    turnMs: PACED_TURN_MS,
    compares: "p99",
  } as const;
  return [...atAllLoads(`${name}-manual`, ways), ...inBothSizes({ ...paced, ...ways }, TEN_ROWS)];
}

function atAllLoads(name: string, ways: Pick<BenchCase, "subject" | "baseline" | "target">): BenchCase[] {
  return [
    { name, ...USUAL, ...ways },
    { name: `${name}-alone`, title: "one order at a time", load: loadOf(1), ...ways },
    { name: `${name}-hot`, title: `${IN_FLIGHT} in flight on one hot row`, load: loadOf(IN_FLIGHT, true), ...ways },
  ].flatMap((each) => inBothSizes(each, TEN_ROWS));
}
