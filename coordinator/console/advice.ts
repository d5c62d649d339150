/** What to do next about one transaction, and which acts its page offers. */

import { aborts } from "../../runtime/base/errors/index.ts";
import { protocolNamed, ownerOf } from "../../protocols/index.ts";
import { command, risksOf } from "../../runtime/base/text/index.ts";
import type { ActView, ListedView, Step } from "../../runtime/api/http/index.ts";
import { isSilent, type Described, type Unanswered } from "./nodes.ts";
import { atCoordinator, type Sighting } from "./transactions.ts";
import { databaseName, listed, placeOf, sentence, step } from "./words.ts";

type Decision = "commit" | "abort";

export interface Findings {
  readonly summary: ListedView;
  readonly sightings: readonly Sighting[];
  readonly answered: readonly Described[];
  readonly unanswered: readonly Unanswered[];
  /** The address of the coordinator that has asked. */
  readonly asking: string;
}

export const DECIDED: Readonly<Record<string, Decision>> = {
  committing: "commit",
  committed: "commit",
  aborting: "abort",
  aborted: "abort",
};

/** A participant's abort may be older than the work that others have voted on, so only its commit proves the decision. */
export function decisionIn(
  sightings: readonly Sighting[],
): { readonly decision: Decision; readonly proof: string } | null {
  const found = sightings.find(
    ({ state, at }) => DECIDED[state] === "commit" || (state in DECIDED && at.role === "coordinator"),
  );
  const decision = DECIDED[found?.state ?? ""];
  if (found !== undefined && decision !== undefined)
    return { decision, proof: `${found.at.node} knows that the decision is ${decision}` };
  const committed = sightings.find(({ wasCommitted }) => wasCommitted);
  return committed === undefined
    ? null
    : { decision: "commit", proof: `The database of ${committed.at.service} has committed it` };
}

/** Whether a participant would end its branch this way. It commits no convoy whose members may run again. */
function accepts(branch: Sighting, decision: Decision): boolean {
  if (branch.wasCommitted) return decision === "commit";
  return decision === "abort" || !branch.isConvoy || branch.hasOutlivedCoordinator;
}

export function inDoubtOf(sightings: readonly Sighting[]): Sighting[] {
  return sightings.filter(({ state, at }) => state === "in-doubt" && at.role === "participant");
}

/**
 * Where a heuristic outcome has to be forgotten. A coordinator that lists it tells its participants. While a branch is in
 * doubt, the record is needed to end that one the same way.
 */
function toForget(sightings: readonly Sighting[]): Sighting[] {
  if (inDoubtOf(sightings).length > 0) return [];
  const all = sightings.filter(({ waiting, convoy }) => waiting?.state === "heuristic" && convoy === "");
  const coordinators = all.filter(({ at }) => at.role === "coordinator");
  return coordinators.length > 0 ? coordinators : all;
}

/** A participant that has crashed learns only from its database whether it had committed its branch. */
function unreadDatabases(sightings: readonly Sighting[]): string[] {
  return sightings
    .filter(({ at, state }) => at.database?.outage && (state === "in-doubt" || state === "heuristic"))
    .map(
      ({ at }) =>
        `The database of ${at.service} can't be read, and may have committed its branch: bring it back first.`,
    );
}

/** A branch knows only its own participant before its vote, after its end, and if it was found in its database. */
function areParticipantsKnown(sightings: readonly Sighting[]): boolean {
  return sightings.some(({ at, participants }) => participants.length > (at.role === "coordinator" ? 0 : 1));
}

/** The participants that gave no answer, and have or may have a branch. */
export function silentParticipants({ summary, sightings, unanswered }: Findings): string[] {
  const mayBeAny = !areParticipantsKnown(sightings);
  return unanswered
    .filter(({ node, role }) => summary.participants.includes(node) || (mayBeAny && role === "participant"))
    .map(({ node }) => node);
}

function resolveCommand({ transaction, at }: Sighting, decision: string): string[] {
  return ["operator", "resolve", transaction, "--at", placeOf(at), "--decision", decision];
}

export function actsOf(findings: Findings): ActView[] {
  const { sightings } = findings;
  const own = atCoordinator(sightings);
  const known = decisionIn(sightings);
  const silent = silentParticipants(findings);
  const resolves = (each: Sighting, waiting: NonNullable<Sighting["waiting"]>): ActView[] =>
    (known === null ? (["abort", "commit"] as const) : [known.decision])
      .filter((decision) => accepts(each, decision))
      .map((decision) => ({
        act: "resolve",
        node: each.at.node,
        decision,
        label: `${decision === "commit" ? "Commit" : "Roll back"} at ${each.at.node}`,
        risks: [
          ...risksOf(decision, each.at, waiting),
          ...sightings
            .filter(({ did }) => did !== "" && did !== decision)
            .map(
              ({ at, did }) =>
                `${at.service} has ${did === "commit" ? "committed" : "rolled back"} its branch: the data will disagree.`,
            ),
          ...(each.at.database?.outage
            ? [
                `The ${databaseName(each.at.database.kind)} of ${each.at.service} ${each.at.database.outageCause === "" ? "is down" : "can't be used"}. The branch ends there when it is back.`,
              ]
            : []),
          ...(known === null && decision === "abort" ? unreadDatabases(sightings) : []),
          ...(known === null && silent.length > 0
            ? [`${listed(silent)} gave no answer, and may have heard the opposite decision.`]
            : []),
        ],
        command: command(...resolveCommand(each, decision)),
      }));
  const manual = sightings.flatMap((each): ActView[] => {
    const { waiting, at, transaction } = each;
    if (waiting?.state === "in-doubt") return resolves(each, waiting);
    if (waiting === null || !toForget(sightings).includes(each)) return [];
    const words = ["operator", "forget", transaction, "--at", placeOf(at)];
    const risks = risksOf("forget", at, waiting);
    return [
      { act: "forget", node: at.node, decision: "", label: `Forget at ${at.node}`, risks, command: command(...words) },
    ];
  });
  if (own === undefined || known?.decision === "commit" || !["active", "preparing"].includes(own.state)) return manual;
  const abort: ActView = {
    act: "abort",
    node: own.at.node,
    decision: "",
    label: "Abort",
    risks: [
      "The transaction is rolled back everywhere, and its client is told CANCELLED. That breaks no guarantee. If it is decided meanwhile, nothing is changed.",
    ],
    command: command("tx", "abort", own.transaction, "--coordinator", own.at.address),
  };
  // While the coordinator can still abort it, no branch needs to be ended against the protocol.
  return isDecidedByCoordinator(own.protocol) ? [abort] : [abort, ...manual];
}

/** Whether neither acceptors nor participants can decide in the coordinator's place. */
function isDecidedByCoordinator(name: string): boolean {
  const protocol = protocolNamed(name);
  return protocol?.acceptor === null && !protocol.electsParticipants;
}

export function nextStepsOf(findings: Findings): Step[] {
  const { summary, sightings, unanswered, asking } = findings;
  const { transaction, state, reason } = summary;
  const own = atCoordinator(sightings);
  const inDoubt = inDoubtOf(sightings);
  const heuristic = toForget(sightings);
  const coordinator = inDoubt[0]?.waiting?.replacedBy || ownerOf(transaction);
  const isDead = own === undefined && unanswered.some((each) => each.node === coordinator && isSilent(each));
  if (state === "orphaned") return forOrphans(sightings);
  if ((own === undefined || own.state === "forgotten") && inDoubt.length > 0)
    return withoutCoordinator(findings, inDoubt, coordinator, isDead);
  if (heuristic.length > 0) return repair(findings, heuristic, isDead ? coordinator : null);
  if (own?.convoy && own.waiting?.state === "heuristic") {
    const text = `The transaction ran in the convoy ${own.convoy}, which has a heuristic outcome. Compare the data of ${listed(summary.participants)} for each member, and repair what disagrees. Then forget the outcome on the convoy's page. This shows the convoy:`;
    return [step(text, "tx", "show", own.convoy, "--coordinator", own.at.address)];
  }
  if (own?.convoy && own.endedAtMs === 0)
    return [step(`The transaction runs in the convoy ${own.convoy}, and ends with the convoy.`)];
  const missing = missingFor(findings);
  if (own?.state === "active") {
    const text = "The client has not committed yet. If the client hangs, abort the transaction: that frees its locks.";
    return [step(text, "tx", "abort", transaction, "--coordinator", own.at.address)];
  }
  const show = ["tx", "show", transaction, "--coordinator", own?.at.address ?? asking];
  if (own?.state === "preparing" || own?.state === "in-doubt") {
    const proof = decisionIn(sightings)?.proof;
    const open =
      proof === undefined
        ? `${own.at.node} knows no decision yet.`
        : `${proof}, which ${own.at.node} has not learned yet.`;
    return [
      step(
        `${open} ${missing ?? (own.state === "preparing" ? "The transaction ends automatically. If a vote does not arrive, it ends at its timeout." : "The transaction waits for the answers of other nodes.")}`,
        ...show,
      ),
    ];
  }
  if (own === undefined && state in DECIDED) return [step(fromBranchesAlone(findings), ...show)];
  if (state === "committing" || state === "aborting" || inDoubt.length > 0 || isEndingSomewhere(findings)) {
    const known = decisionIn(sightings)?.decision;
    const ended =
      known === undefined ? "Not every branch has ended." : `The decision is ${known}, and not every branch has ended.`;
    return [step(`${ended} ${missing ?? "The remaining branches end automatically."}`, ...show)];
  }
  const unheard = state === "aborted" ? mayHavePrepared(findings) : [];
  if (unheard.length > 0) {
    const text = `The decision is abort, and rows may still be locked at a participant that gives no answer. Bring back ${listed(unheard)}: a branch that is prepared there is then rolled back automatically.`;
    return [step(text, ...show)];
  }
  if (state === "aborted") {
    const { meaning = "", remedy = "" } = aborts[reason] ?? {};
    return [
      step(
        `Nothing is left to do for an operator: the transaction has changed nothing. ${meaning} ${remedy}`.trim(),
        ...show,
      ),
    ];
  }
  if (state === "committed") return [step("Nothing is left to do.")];
  if (state === "heuristic")
    return [
      step(
        "No node that answers lists the transaction for repair, as after an operator has forgotten it. nemcon does not know whether its data was repaired.",
      ),
    ];
  if (state === "forgotten")
    return [
      step(
        "The transaction's outcome is no longer kept. Only the data of its participants shows whether it has committed.",
      ),
    ];
  if (state === "unknown")
    return [
      step(
        `No node that answers knows the transaction. Bring back ${listed(unanswered.map(({ node }) => node))}, and look again. This command also asks the transaction's acceptors, if it has any:`,
        ...show,
      ),
    ];
  return [
    step(
      "No coordinator that answers knows the transaction. A branch that has not voted yes ends by itself, at its timeout.",
      ...show,
    ),
  ];
}

/** A coordinator reports an outcome that needs no acknowledgement before the branches have ended. */
function isEndingSomewhere({ summary, sightings }: Findings): boolean {
  return (
    summary.state in DECIDED &&
    sightings.some(({ state, waiting }) => ["committing", "aborting"].includes(waiting?.state ?? state))
  );
}

/** A vote that has not arrived may be a yes. */
function mayHavePrepared(findings: Findings): string[] {
  const votes = atCoordinator(findings.sightings)?.votes ?? [];
  return silentParticipants(findings).filter(
    (node) => !votes.some(({ participant, vote }) => participant === node && vote !== "yes"),
  );
}

/** No coordinator knows it, and the branches that are known have ended or are ending. */
function fromBranchesAlone(findings: Findings): string {
  const silent = silentParticipants(findings);
  const proof = decisionIn(findings.sightings)?.proof ?? "A branch was rolled back, which does not prove the decision";
  const others = silent.length === 0 ? "" : ` A branch may still wait at ${listed(silent)}, which gave no answer.`;
  return `No coordinator that answers knows the transaction. ${proof}.${others}`;
}

/** Only a commit counts as proof: the coordinator's journal may be new, too, and then presumes an abort. */
function forOrphans(sightings: readonly Sighting[]): Step[] {
  const where = listed(sightings.filter(({ state }) => state === "orphaned").map(({ at }) => at.service));
  const known = decisionIn(sightings);
  const decision =
    known?.decision === "commit"
      ? `${known.proof}.`
      : "Find the decision first: other participants may have committed, and a coordinator with a new journal does not know it.";
  return [
    step(
      `The branch was prepared with another journal of ${where}. If the participant was restored, bring the coordinator back. Otherwise start the participant with that journal.`,
    ),
    step(`If that is impossible, end the branch in the database (docs/operate/recovery.md). ${decision}`),
  ];
}

/** What it needs and can't have, as sentences with what to do; null: nothing is known to be missing. */
function missingFor({ summary, sightings, answered, unanswered }: Findings): string | null {
  const needs = (name: string): boolean => summary.participants.includes(name);
  const hasAcceptors = (protocolNamed(summary.protocol)?.acceptor ?? null) !== null;
  const missing = [
    ...unanswered
      .filter(({ node, role }) => needs(node) || (hasAcceptors && role === "acceptor"))
      .map(({ node }) => node),
    ...answered.flatMap(({ service, database }) =>
      needs(service) && database?.outage ? `the ${databaseName(database.kind)} of ${service}` : [],
    ),
  ];
  if (missing.length > 0) return `Bring back ${listed(missing)}: the transaction then ends automatically.`;
  const detail = atCoordinator(sightings)?.waiting?.detail ?? "";
  return detail === "" ? null : `${sentence(detail)} Fix this problem: the transaction then ends automatically.`;
}

function withoutCoordinator(
  findings: Findings,
  inDoubt: readonly Sighting[],
  coordinator: string,
  isDead: boolean,
): Step[] {
  const { sightings, answered } = findings;
  const [first] = inDoubt as [Sighting];
  const silent = silentParticipants(findings);
  const isRestored = (first.waiting?.replacedBy ?? "") !== "" && answered.some(({ node }) => node === coordinator);
  const start = isDead
    ? `Start ${coordinator}: it ends the transaction when it reaches the nodes that it needs. If its files are lost, restore it (docs/operate/recovery.md).`
    : isRestored
      ? `${coordinator} was restored from a copy that does not know the decision.`
      : `${coordinator} has not reported its decision.`;
  const others =
    !isDecidedByCoordinator(first.protocol) || !(isDead || isRestored)
      ? (missingFor(findings) ?? "")
      : silent.length > 0
        ? `Bring back ${listed(silent)}, which may have committed, and then knows the decision.`
        : "";
  const unread = decisionIn(sightings) === null ? unreadDatabases(sightings) : [];
  const unknown = areParticipantsKnown(sightings) ? "" : "The transaction's other participants are not known.";
  const waits = [start, unknown, others, ...unread, "This command shows whether the transaction still waits:"]
    .filter((text) => text !== "")
    .join(" ");
  const [last, decision] = manualEnd(sightings, inDoubt);
  return [
    step(waits, "operator", "in-doubt", "--at", placeOf(first.at)),
    ...inDoubt.map((each, at) =>
      step(at === 0 ? last : `Then at ${each.at.service}:`, ...resolveCommand(each, decision)),
    ),
  ];
}

/** @returns how to end the branches manually, and the decision for the command. A guess could be pasted, so there is none. */
function manualEnd(sightings: readonly Sighting[], inDoubt: readonly Sighting[]): [text: string, decision: string] {
  const where = listed(inDoubt.map(({ at }) => at.service));
  const known = decisionIn(sightings);
  const manual = sightings.find(({ did }) => did !== "");
  const way = known?.decision ?? (manual?.did === "abort" ? "abort" : "commit");
  const convoy = inDoubt.every((each) => accepts(each, way) || !each.isConvoy)
    ? ""
    : " It is a convoy of several transactions, which nemcon operator resolve commits only after its coordinator was restarted or restored.";
  if (known !== null)
    return [`${known.proof}. If the locks at ${where} can't wait, end the branch that way.${convoy}`, known.decision];
  if (manual !== undefined)
    return [
      `${manual.at.service} was ended manually as ${manual.did}. Unless the coordinator comes back, end ${where} the same way.${convoy}`,
      manual.did,
    ];
  return [
    `Only if nobody can know the decision, end the transaction manually and the same way at ${where}. DECISION is commit if its client was told committed or any participant has its changes, and abort only if you have ruled out both.${convoy}`,
    "DECISION",
  ];
}

/** @param dead the coordinator, if it does not answer */
function repair({ summary, sightings }: Findings, heuristic: readonly Sighting[], dead: string | null): Step[] {
  const [{ at, transaction }] = heuristic as [Sighting];
  const where = listed(heuristic.map((each) => each.at.node));
  const all = [...summary.participants, ...(areParticipantsKnown(sightings) ? [] : ["any other participants"])];
  const text = `Compare the data of ${listed(all)}, and repair what disagrees. Then forget the outcome at ${where}.`;
  const forget = ["operator", "forget", transaction, "--at", placeOf(at)];
  if (dead === null) return [step(text, ...forget)];
  return [
    step(`Start ${dead} if you can: a branch that was ended as decided then needs nothing more.`),
    step(`If ${dead} is permanently lost: ${text.charAt(0).toLowerCase()}${text.slice(1)}`, ...forget),
  ];
}
