/** What the page of `nemcon dev` says of a transaction. Each sentence follows from what the servers have done, and can do now. */

import { protocols as machines, type ProtocolName } from "../../protocols/index.ts";
import type { BranchView, ProtocolView, ServerView } from "../../runtime/api/http/index.ts";
import { isOpen, type Course, type Decided } from "./followed.ts";

export function stateOf({ branches }: Course): ProtocolView["state"] {
  if (branches.some(isOpen)) return "open";
  const committed = branches.filter(({ state }) => state === "committed");
  if (committed.length === 0) return "aborted";
  return committed.length === branches.length ? "committed" : "split";
}

export function storyOf(course: Course, servers: readonly ServerView[]): string {
  const { branches } = course;
  const lost = inState(branches, "lost");
  return [
    lost.length > 0 && `${listed(lost)} lost the work in a crash before the vote, so its rows are free.`,
    ...manualActs(branches),
    branches.some(isOpen) ? whyOpen(course, servers) : whyEnded(course),
  ]
    .filter(Boolean)
    .join(" ");
}

/** @returns null if the protocol has the acceptors that it needs */
export function whyNoMajority(protocol: ProtocolName, servers: readonly ServerView[]): string | null {
  const acceptors = servers.filter(({ role }) => role === "acceptor");
  const left = acceptors.filter(isUsable);
  if (machines[protocol].acceptor === null || left.length * 2 > acceptors.length) return null;
  return `${left.length} of ${acceptors.length} acceptors can be reached, and a decision needs more than half of them.`;
}

function manualActs(branches: readonly BranchView[]): string[] {
  const manual = branches.filter(({ isManual }) => isManual);
  return (["committed", "aborted"] as const).flatMap((state) => {
    const at = inState(manual, state);
    return at.length === 0 ? [] : `An operator has ${state} it manually at ${listed(at)}.`;
  });
}

function whyOpen({ protocol, coordinator, branches, decided }: Course, servers: readonly ServerView[]): string {
  const open = branches.filter(isOpen).map(({ participant }) => participant);
  if (decided !== null)
    return `${decided.by} has decided to ${decided.decision}, and ${have(open)} not heard of it yet.`;
  const isThere = servers.some((server) => server.name === coordinator && isUsable(server));
  const waiting = inState(branches, "prepared");
  if (waiting.length === 0)
    return isThere
      ? `${coordinator} asks the participants to prepare.`
      : `${coordinator} is gone, and ${have(open)} not voted.`;
  const voted = `${have(waiting)} voted yes`;
  if (branches.some(({ state, isManual }) => state !== "prepared" && !isManual))
    return `${voted}, and not all others have.`;
  const noMajority = whyNoMajority(protocol, servers);
  if (noMajority !== null) return `${voted}. ${noMajority}`;
  if (isThere) return `${voted}, and ${waiting.length === 1 ? "waits" : "wait"} for ${coordinator} to decide.`;
  return `${voted}, and ${coordinator} is gone. ${withoutCoordinator(protocol, branches, servers)}`;
}

function withoutCoordinator(
  protocol: ProtocolName,
  branches: readonly BranchView[],
  servers: readonly ServerView[],
): string {
  const { electsParticipants, acceptor } = machines[protocol];
  const usable = servers.filter(isUsable);
  if (electsParticipants) {
    const voters = inState(branches, "prepared").filter((each) => usable.some(({ name }) => name === each));
    // The coordinator counts among the servers of a transaction.
    return voters.length * 2 > branches.length + 1
      ? "The participants elect one of them, who decides."
      : "Too few participants can take part in an election, so the rows stay locked.";
  }
  if (acceptor === null) return "Nobody else may decide: their rows stay locked until it is back.";
  return usable.some(({ role }) => role === "coordinator")
    ? "The acceptors have the votes: another coordinator reads them and decides."
    : "The acceptors have the votes, but no coordinator is there to read them: the rows stay locked until one is back.";
}

function whyEnded(course: Course): string {
  const { branches, decided } = course;
  const manual = branches.filter(({ isManual }) => isManual);
  if (decided === null) {
    if (manual.length > 0) return "No server has told a decision.";
    const [aborted, committed] = [inState(branches, "aborted"), inState(branches, "committed")];
    if (committed.length > 0) return `${have(committed)} committed.`;
    return aborted.length === 0 ? "" : `${have(aborted)} aborted without a coordinator's decision.`;
  }
  const isAgainst = manual.some(({ state }) => (state === "committed") !== (decided.decision === "commit"));
  const against = " That contradicts the operator: the outcome is heuristic, and the data may need repair.";
  return `${whyDecided(course, decided)}${isAgainst ? against : ""}`;
}

function whyDecided({ protocol, coordinator, branches }: Course, { by, decision, isAfterKill }: Decided): string {
  const { acceptor, electsParticipants } = machines[protocol];
  const isCommit = decision === "commit";
  if (by === coordinator) {
    if (isCommit) return `All have voted yes, so ${coordinator} has decided to commit.`;
    if (isAfterKill) return `${coordinator} had not decided when it was killed. After its restart it aborts.`;
    return `${coordinator} did not get a yes from all in time, and has decided to abort.`;
  }
  const isParticipant = branches.some(({ participant }) => participant === by);
  if (acceptor !== null && !isParticipant)
    return `${by} has read the votes from the acceptors, and ${isCommit ? "all were yes: it commits" : "one was missing: it aborts"}.`;
  if (!electsParticipants) return `${by} knew that the outcome is ${decision}, and has told the others.`;
  if (isCommit) return `The participants have elected ${by}. One of them knew that all had voted yes, so it commits.`;
  return `The participants have elected ${by}. None of them had been told that all voted yes, so it aborts.`;
}

function isUsable({ state, isCut }: ServerView): boolean {
  return state === "running" && !isCut;
}

function inState(branches: readonly BranchView[], wanted: BranchView["state"]): string[] {
  return branches.filter(({ state }) => state === wanted).map(({ participant }) => participant);
}

function listed(names: readonly string[]): string {
  return names.join(" and ");
}

function have(names: readonly string[]): string {
  return `${listed(names)} ${names.length === 1 ? "has" : "have"}`;
}
