/** What tests of protocols in virtual time share. */

import type { NodeId } from "../../../protocols/index.ts";
import type { World } from "../../../lab/simulate/world/world.ts";

export const transfer = { P1: ["add x -5"], P2: ["add y 5"] } as const;

/** Loses every message of a kind from one node, or to one other only, until the function that it gives is called. */
export function lose(world: World, from: NodeId, kind: string, to: NodeId | null = null): () => void {
  const { rule } = world.network;
  world.network.rule = (sending) =>
    sending.from === from && sending.envelope?.body.kind === kind && (to === null || sending.to === to)
      ? []
      : rule(sending);
  return () => {
    world.network.rule = rule;
  };
}
