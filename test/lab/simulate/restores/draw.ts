/** Draws a run in which two services send each other messages, and are restored from backups. */

import { randomFor } from "../../../../lab/random.ts";
import { namesIn, type Protocols } from "../../../../lab/simulate/capabilities.ts";
import { CHAOS_MS, drawSchedule } from "../../../../lab/simulate/schedule/schedule.ts";
import type { Schedule } from "../../../../lab/simulate/schedule/scheduled.ts";
import { hashOf } from "../../../../lab/simulate/world/digest.ts";
import type { Fault } from "../../../../lab/simulate/world/faults.ts";
import type { ProtocolName } from "../../../../protocols/index.ts";

export const services = ["P1", "P2"] as const;
export type Service = (typeof services)[number];
export type Restore = Fault & { readonly kind: "replaced" };

export interface PlannedConsumer {
  readonly name: string;
  readonly sender: Service;
  readonly topic: "orders" | "replies";
  /** Where each message has an effect. */
  readonly homes: readonly Service[];
  /** inbox: its application commits effects itself, as behind a subscription. replies: it also answers each message. */
  readonly does: "work" | "inbox" | "replies";
  readonly lanes: number;
  readonly most: number;
  readonly workers: number;
  readonly protocol: ProtocolName;
}

export interface RestoresPlan {
  readonly schedule: Schedule;
  /** By node that a restore starts: the service that it serves. */
  readonly successors: ReadonlyMap<string, Service>;
  readonly orders: readonly { readonly atMs: number; readonly at: Service; readonly key: string }[];
  readonly consumers: readonly PlannedConsumer[];
  /** How long handled messages are kept; undefined: longer than the run lasts. */
  readonly messageKeepMs: number | undefined;
}

const otherThan = (service: Service): Service => (service === "P1" ? "P2" : "P1");

/** The cluster and its faults are those that `nemcon simulate` draws, except the faults that no store can have. */
export function drawRestores(protocol: Protocols, seed: number): RestoresPlan {
  const drawn = drawSchedule(protocol, seed, { workload: "operations" });
  const random = randomFor(hashOf(`${seed} restores`));
  const times = Array.from({ length: random.pick([1, 1, 2, 3]) }, () => random.between(500, CHAOS_MS - 100));
  const successors = new Map<string, Service>();
  const restores: Restore[] = [];
  const nodeOf = (service: Service, atMs: number): string =>
    restores.findLast((each) => each.atMs <= atMs && successors.get(each.by) === service)?.by ?? service;
  for (const [at, atMs] of times.toSorted((a, b) => a - b).entries()) {
    const [service, by] = [random.pick(services), `R${at + 2}`];
    restores.push({ kind: "replaced", atMs, node: nodeOf(service, atMs), by, copiedAtMs: random.between(0, atMs - 1) });
    successors.set(by, service);
  }
  // A fault of any participant strikes the node that serves one of the two services at that time.
  const faults = drawn.faults.flatMap((fault): Fault[] => {
    if (["directory", "retired", "replaced"].includes(fault.kind) || !("atMs" in fault)) return [];
    const serving = (name: string): string => nodeOf(/[13]/.test(name) ? "P1" : "P2", fault.atMs);
    return [JSON.parse(JSON.stringify(fault).replaceAll(/P\d/g, serving)) as Fault];
  });
  const consumer = (sender: Service, topic: PlannedConsumer["topic"], does: PlannedConsumer["does"]) => ({
    sender,
    topic,
    does,
    homes: does === "work" && random.chance(0.4) ? random.pick([[sender], services]) : [otherThan(sender)],
    lanes: random.pick([1, 3]),
    most: random.pick([1, 3, 100]),
    workers: random.pick([1, 1, 2]),
    protocol: random.pick(namesIn(protocol)),
  });
  const isKeptBriefly = random.chance(0.2);
  const consumers = services.flatMap((sender) => {
    // A second consumer may begin too late for messages that are kept briefly.
    const kinds = random.some(["work", "inbox", "replies"] as const, isKeptBriefly ? 1 : random.pick([1, 2]));
    const answered = kinds.includes("replies") ? [consumer(otherThan(sender), "replies", "inbox")] : [];
    return [...kinds.map((does) => consumer(sender, "orders", does)), ...answered];
  });
  const setup = { ...drawn.setup, participants: 2, successors: restores.length, keepMs: 86_400_000 };
  const idle = { transactions: [], clientRetries: [], keyed: [], workers: [], acts: [], relay: undefined };
  return {
    schedule: { ...drawn, ...idle, setup, faults: [...faults, ...restores] },
    successors,
    orders: Array.from({ length: random.between(10, 30) }, () => ({
      atMs: random.between(50, CHAOS_MS + 2_000),
      at: random.pick(services),
      key: random.pick(["a", "b", "c", "d"]),
    })),
    consumers: consumers.map((each, at) => ({ ...each, name: `c${at + 1}` })),
    messageKeepMs: isKeptBriefly ? 1_000 : undefined,
  };
}
