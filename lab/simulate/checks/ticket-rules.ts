/**
 * Checks that tickets leave nothing behind: no part that is prepared or at work, no ticket with which a late request
 * could join, and nothing in the participant's memory. judges.ts checks what the parts have changed.
 */

import type { ParticipantHost } from "../world/hosts.ts";
import type { World } from "../world/world.ts";
import { leftIn } from "./at-rest.ts";

/** How long participants have to delete tickets, which each of their scans does, in milliseconds. */
const SWEPT_MS = 10_000;

export async function judgeTickets(world: World, report: (what: string) => void): Promise<void> {
  const hosts = world.participants.filter(({ isAlive, withTickets }) => isAlive && withTickets !== null);
  if (hosts.length === 0) return;
  await world.run(SWEPT_MS, () => hosts.every((host) => leftAt(host).length === 0));
  for (const host of hosts) for (const what of leftAt(host)) report(`all is over, and at ${host.name} ${what}`);
}

function leftAt({ database, withTickets }: ParticipantHost): string[] {
  const rows = Array.from(database?.tickets.rows ?? [], ([id, { state }]) => `the ticket of ${id} is ${state}`);
  return [...rows, ...leftIn(withTickets ?? {})];
}
