/**
 * The workload "tickets": some items of a schedule's transactions become calls to services, which join with a ticket
 * (actors/services.ts). The random numbers come from a source of their own, so that all other schedules stay the same.
 */

import type { NodeId } from "../../../protocols/index.ts";
import { randomFor, type SeededRandom } from "../../random.ts";
import { lettered } from "../setting.ts";
import { hashOf } from "../world/digest.ts";
import { invitationText, type Invitation } from "../world/work.ts";
import type { PlannedTransaction, Schedule, Setup } from "./scheduled.ts";

/** The longest delay of a service, in milliseconds: longer than a vote may take, and than the pause between two scans. */
const LONGEST_MS = 2_500;

export function withInvitations(schedule: Schedule): Schedule {
  const random = randomFor(hashOf(`${schedule.seed} tickets`));
  const faultRate = random.pick([0, 0.2, 0.5]);
  const withoutJoin = lettered("P", schedule.setup.participants).filter(() => random.chance(0.2));
  const ofServers = randomFor(hashOf(`${schedule.seed} handovers`));
  const withHandover = lettered("P", schedule.setup.participants).filter(() => ofServers.chance(0.4));
  const setup = { ...schedule.setup, hasTickets: true, withoutJoin, withHandover };
  const ofBegins = randomFor(hashOf(`${schedule.seed} tickets ahead`));
  const aheadRate = ofBegins.pick([0, 0.7]);
  const ahead = (): Pick<Invitation, "aheadMs"> =>
    ofBegins.chance(aheadRate) ? { aheadMs: Math.round(ofBegins.next() ** 4 * 1_000) } : {};
  const transactions = schedule.transactions.map((planned) =>
    random.chance(0.8) ? inviting(planned, setup, random, faultRate, ahead) : planned,
  );
  return { ...schedule, setup, transactions };
}

function inviting(
  planned: PlannedTransaction,
  { withoutPrepare = [], withoutJoin = [] }: Setup,
  random: SeededRandom,
  faultRate: number,
  ahead: () => Pick<Invitation, "aheadMs">,
): PlannedTransaction {
  const itemsOf = (node: NodeId, own: readonly string[]): readonly string[] => {
    // A database that can't prepare refuses tickets, and is seldom asked for one.
    if (random.chance(withoutPrepare.includes(node) ? 0.9 : 0.2)) return own;
    const items = random.chance(0.5) ? [...own] : [];
    // Most calls change rows of their own. One that needs a row of an earlier call waits for it, until it aborts.
    for (const key of random.some(["t", "u", "v", "x"], random.pick([1, 1, 2, 3]))) {
      const invitation: Invitation = {
        joinsAt: random.chance(0.85) && !withoutJoin.includes(node) ? "database" : "coordinator",
        fault: random.chance(faultRate) ? random.pick(["late", "dies", "repeated"] as const) : "none",
        delayMs: Math.round(random.next() ** 4 * LONGEST_MS),
        isNoticed: random.chance(0.5),
        key: random.chance(0.05) ? "t" : key,
        by: random.between(1, 9),
        ...ahead(),
      };
      items.splice(random.between(0, items.length), 0, invitationText(invitation));
    }
    return items;
  };
  const work = Object.fromEntries(Object.entries(planned.work).map(([node, items]) => [node, itemsOf(node, items)]));
  return { ...planned, how: "item by item", id: null, work };
}
