/** What operators do to a running cluster: they stop nodes, move acceptors, and replace lost nodes. */

import type { NodeId } from "../../../protocols/index.ts";
import type { Disk } from "../world/disk.ts";
import type { Fault } from "../world/faults.ts";
import type { CoordinatorHost } from "../world/hosts.ts";
import type { SeededRandom } from "../../random.ts";
import type { Setup } from "../schedule/scheduled.ts";
import type { World } from "../world/world.ts";

/** How often an operator repeats a command that has failed, in milliseconds. */
const OPERATOR_MS = 300;

/**
 * How long after its replacement a node is started by mistake, and how long it runs if no other node refuses it. In
 * milliseconds.
 */
const [MISTAKEN_MS, NOTICED_MS] = [400, 100];

/** The name that clients use for the replaced participant; also the name of its first node. */
export const SERVICE = "R1";

/**
 * @param nodes the nodes that may be stopped
 * @param endMs the latest time at which an operator does anything
 */
export function drawUpkeep(random: SeededRandom, setup: Setup, nodes: readonly NodeId[], endMs: number): Fault[] {
  const { acceptors, coordinators, successors } = setup;
  const anyTime = (): number => 30 + random.next() * (endMs - 30);
  const stops = Array.from({ length: random.pick([0, 0, 0, 1, 2]) }, (): Fault => {
    const node = random.pick([...nodes, ...nodes.slice(0, coordinators)]);
    return {
      kind: "stop",
      atMs: anyTime(),
      node,
      graceMs: random.next() ** 2 * 300,
      downMs: random.next() ** 2 * 2_000,
    };
  });
  const moved = Array.from({ length: acceptors > 0 ? random.pick([0, 0, 1, 2]) : 0 }, (): Fault => {
    return { kind: "moved", atMs: anyTime(), node: `A${random.between(1, acceptors)}`, afterMs: random.next() * 800 };
  });
  const times = Array.from({ length: successors ?? 0 }, anyTime).toSorted((a, b) => a - b);
  const replaced = times.map((drawnMs, at): Fault => {
    // There is one operator, so no two replacements happen in the same millisecond.
    const atMs = drawnMs + at;
    return { kind: "replaced", atMs, node: `R${at + 1}`, by: `R${at + 2}` };
  });
  return [...stops, ...moved, ...replaced];
}

/**
 * A participant is lost, and a copy of its database is restored on a new node. Later somebody starts the old
 * node by mistake.
 *
 * @param copy absent: it has all the data
 */
export function replaceParticipant(
  world: World,
  { atMs, node, by }: Fault & { readonly kind: "replaced" },
  copy?: Disk,
): void {
  const before = world.host(node);
  before.lose();
  world.host(by).succeed(before, SERVICE, Math.round(atMs));
  if (copy !== undefined) world.host(by).disk.image = copy.image;
  world.host(by).start();
  world.timeline.after(MISTAKEN_MS, () => {
    before.isGone = false;
    before.start();
    world.timeline.after(NOTICED_MS, () => before.lose());
  });
}

/** An acceptor is lost for good. Each coordinator is given another one in its place. */
export function loseAcceptor(world: World, { node, by, afterMs }: Fault & { readonly kind: "lost for good" }): void {
  world.host(node).lose();
  reconfigure(world, afterMs, `${node} is lost`, (each) =>
    each.node === node ? { node: by, address: `${by}:1` } : each,
  );
}

/** An acceptor gets another address. Each coordinator is told. */
export function moveAcceptor(world: World, { node, atMs, afterMs }: Fault & { readonly kind: "moved" }): void {
  const address = `${node}:${Math.round(atMs)}`;
  reconfigure(world, afterMs, `${node} has moved`, (each) => (each.node === node ? { node, address } : each));
}

/** A participant is lost for good. Each coordinator is told, until it has that in its journal. */
export function retireParticipant(world: World, { node, afterMs }: Fault & { readonly kind: "retired" }): void {
  world.host(node).lose();
  const command = (host: CoordinatorHost): void => {
    const isRetired = host.isAlive && host.engine.services.isRetired(node);
    if (isRetired && !host.runsStaleDirectory) return;
    if (host.isAlive && !host.runsStaleDirectory && !world.isUp(host.name, node))
      host.guard(() => host.coordinator.retireParticipant(node, "its machine is scrapped"));
    // The coordinator may have crashed in the command, before or after it was written.
    world.timeline.after(OPERATOR_MS, () => command(host));
  };
  for (const [at, coordinator] of world.coordinators.entries())
    world.timeline.after(afterMs * (at + 1), () => command(coordinator));
}

interface Acceptor {
  readonly node: NodeId;
  readonly address: string;
}

/** Changes the acceptors of one coordinator after the other. */
function reconfigure(world: World, afterMs: number, reason: string, change: (acceptor: Acceptor) => Acceptor): void {
  for (const [at, coordinator] of world.coordinators.entries())
    world.timeline.after(afterMs * (at + 1), () => command(world, coordinator, reason, change));
}

/** An operator's command, repeated until the coordinator has it in its journal. */
function command(world: World, host: CoordinatorHost, reason: string, change: (acceptor: Acceptor) => Acceptor): void {
  const now = (): readonly Acceptor[] => host.coordinator.groups.entries()[0]?.acceptors ?? [];
  const isDone = (): boolean =>
    now().every((each) => change(each).node === each.node && change(each).address === each.address);
  if (host.isAlive && isDone()) return;
  const isLinked = (): boolean =>
    now().every((each) => change(each).node === each.node || world.isUp(host.name, change(each).node));
  if (host.isAlive && !host.runsStaleDirectory && isLinked())
    world.orRefused(host, () => void host.coordinator.reconfigure(now().map(change), reason));
  // The coordinator may have crashed in the command, before or after it was written.
  world.timeline.after(OPERATOR_MS, () => command(world, host, reason, change));
}
