/** The handshake of two nodes: each accepts the other, or refuses it because of its journal. */

import type { Host } from "./host.ts";
import type { Probe } from "./probe.ts";

/** What a handshake needs of the simulated cluster. */
interface Scene {
  readonly probes: readonly Probe[];
  note(text: string): void;
}

export function introduce(world: Scene, who: Host, to: Host): void {
  const isKnown = to.engine.services.isRetired(who.name);
  if (!to.admit(who.hello())) {
    if (who.isReplaced) {
      world.note(`${who.name} is refused by ${to.name}: it was replaced`);
      who.lose();
    } else refuse(world, to, who);
    return;
  }
  if (isKnown)
    for (const probe of world.probes)
      probe.violated?.("admission", `${who.name} was replaced, which ${to.name} knows, and is taken up`);
  who.admitted(to.name);
}

/**
 * Refuses a node. A node whose directory lacks rows stops then. A node with its latest directory is refused only by one
 * that had accepted a copy of it.
 */
function refuse(world: Scene, by: Host, who: Host): void {
  if (who.isCopy || by.isCopy) {
    world.note(`${who.name} is refused by ${by.name}: one of them is an older copy`);
    (who.isCopy ? who : by).wasRefused = true;
    return;
  }
  if (!who.runsStaleDirectory && by.disk.believesCopyOf(who.name, who.disk)) {
    world.note(`${who.name} is refused by ${by.name}, which believed its copy: a person accepts its latest files`);
    who.crash("kept");
    who.accept();
    who.start();
    return;
  }
  if (!who.runsStaleDirectory && !by.runsStaleDirectory)
    for (const probe of world.probes)
      probe.violated?.("admission", `${who.name} was taken for one that lost its memory`);
  const stale = by.runsStaleDirectory ? by : who;
  world.note(`${stale.name} is refused: it lost its memory`);
  stale.wasRefused = true;
  stale.crash("kept");
}
