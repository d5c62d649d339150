/** Ending a transaction in doubt the same way at all its participants, by one action. */

import { NemconError } from "../../runtime/base/errors/index.ts";
import { risksOf } from "../../runtime/base/text/index.ts";
import type { TransactionView } from "../../runtime/api/http/index.ts";
import { actsOf, DECIDED, decisionIn, inDoubtOf, silentParticipants, type Findings } from "./advice.ts";
import type { Described } from "./nodes.ts";
import { listed } from "./words.ts";

type Offer = TransactionView["resolveAll"][number];
type Decision = Offer["decision"];

const DONE = { commit: "committed", abort: "rolled back" } as const;

/** A single branch has its own buttons. */
export function resolveAllOffers(findings: Findings): Offer[] {
  const branches = inDoubtOf(findings.sightings);
  if (branches.length < 2) return [];
  const nodes = branches.map(({ at }) => at.node);
  const offer = (decision: Decision): Offer => {
    const acts = actsOf(findings).filter((act) => act.decision === decision && nodes.includes(act.node));
    // Each branch's first risk says that it ends alone, which does not hold here.
    const alone = branches.map(({ at, waiting }) => waiting && risksOf(decision, at, waiting)[0]);
    const basis =
      decisionIn(findings.sightings)?.proof ??
      `No node that answers knows the decision, so this breaks the guarantee of ${findings.summary.protocol}: the client may have been told the opposite`;
    return {
      decision,
      nodes,
      label: `${decision === "commit" ? "Commit" : "Roll back"} at all participants`,
      risks: [
        `The transaction will be ${DONE[decision]} at ${listed(nodes)}. ${basis}.`,
        ...new Set(acts.flatMap(({ risks }) => risks).filter((risk) => !alone.includes(risk))),
      ],
      command: acts.map(({ command }) => command).join(" && "),
    };
  };
  return (["abort", "commit"] as const).filter((decision) => obstacleTo(decision, findings) === null).map(offer);
}

/** Why the participants might not all end this way; null: they would. */
function obstacleTo(decision: Decision, findings: Findings): string | null {
  const { sightings, summary } = findings;
  const branches = sightings.filter(({ at }) => at.role === "participant");
  const inDoubt = inDoubtOf(sightings);
  if (inDoubt.length === 0) return "No branch is in doubt";
  const known = decisionIn(sightings);
  if (known !== null && known.decision !== decision) return known.proof;
  const silent = silentParticipants(findings);
  if (silent.length > 0) return `${listed(silent)} gave no answer`;
  const opposite = branches.find(({ did, state }) => (did || (DECIDED[state] ?? decision)) !== decision);
  if (opposite !== undefined) return `${opposite.at.service} has ended its branch the opposite way`;
  const unread = branches.find(({ at, state }) => at.database?.outage || state === "orphaned");
  if (unread !== undefined) return `${unread.at.service} can't end its branch in its database now`;
  const prepared = branches.filter(({ state, did }) => state === "in-doubt" || did !== "");
  const others = summary.participants.filter((name) => !prepared.some(({ at }) => at.service === name));
  // A participant without a prepared branch may have only read, but it may as well never have voted.
  if (known === null && decision === "commit" && others.length > 0) return `No branch is prepared at ${listed(others)}`;
  const acts = actsOf(findings).filter((act) => act.decision === decision);
  const refusing = inDoubt.find(({ at }) => !acts.some(({ node }) => node === at.node));
  return refusing === undefined ? null : `The branch at ${refusing.at.service} can't be ${DONE[decision]} manually now`;
}

/**
 * Stops at the first failure, since that participant may just have heard the real decision.
 *
 * @returns what was done, for people @throws NemconError NOT_IN_DOUBT; a participant's error
 */
export async function resolveAll(
  findings: Findings,
  decision: Decision,
  resolveAt: (at: Described) => Promise<unknown>,
): Promise<string> {
  const obstacle = obstacleTo(decision, findings);
  if (obstacle !== null) throw new NemconError("NOT_IN_DOUBT", `Nothing was done. ${obstacle}.`);
  const ended: string[] = [];
  const report = (): string => `${findings.summary.transaction} was ${DONE[decision]} at ${listed(ended)}, manually.`;
  for (const { at } of inDoubtOf(findings.sightings)) {
    await resolveAt(at).catch((cause: unknown) => {
      const { reason, message } = NemconError.from(cause);
      const before = ended.length === 0 ? "" : `${report()} `;
      throw new NemconError(reason, `${before}The action has stopped at ${at.node}: ${message}`, { cause });
    });
    ended.push(at.node);
  }
  return report();
}
