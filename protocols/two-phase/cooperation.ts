/**
 * Cooperative termination (Bernstein, Hadzilacos, Goodman 1987, ch. 7; protocols §A.8): a participant in doubt asks the
 * other participants when its coordinator is silent.
 *
 * Two things look like a proof of abort and are not:
 * - No record of the transaction. A branch that committed and was forgotten leaves none. So "never voted" is concluded
 * only for an id that is new and not closed.
 * - A branch that was opened again after a restart. Its first run may have voted read-only, which is not forced, so the
 * crash lost it; a late copy of a message may then open the branch a second time. Whatever becomes of it says nothing
 * about the transaction.
 *
 * So a branch's abort proves the transaction's abort only if the branch began after this node started, or was prepared
 * in such a run (`neverRestarted`). The tombstone of such a branch names participants; any other tombstone names none.
 */

import { resource, tombstone } from "../branch.ts";
import type { Env, Send } from "../machine.ts";
import { unreachable } from "../machine.ts";
import type { Message } from "../message.ts";
import type { AbortReason, NoStateReason, Decision, NodeId } from "../transaction.ts";
import type { ParticipantStep, State } from "./participant-state.ts";

type Answer = (Message & { kind: "decision-reply" })["answer"];

/** The participants to store in this branch's tombstone; none if its abort proves nothing about the transaction. */
export function participantsForTombstone(
  env: Env,
  { neverRestarted, participants }: Pick<State, "neverRestarted" | "participants">,
): readonly NodeId[] {
  if (!neverRestarted) return [];
  return participants.length === 0 ? [env.self] : participants;
}

/** How many peers a branch asks at a time once it has asked all of them. */
const MOST_ASKED = 8;

/**
 * The first time that its coordinator is silent, a branch asks all peers: one may have heard the decision, or may not
 * have voted. Later a decision can only come from a peer that has learned it since. So the branch asks a few at a time,
 * each in turn, and beginning with the one after itself. If each branch asked all others every time, a coordinator's
 * loss would cost the square of the number of participants in messages, again and again. A decision that one branch
 * learns reaches the others within a few rounds, since every branch that knows it passes it on.
 */
export function requestsToPeers(env: Env, { neverRestarted, participants, unanswered }: State): Send[] {
  // The branch may have voted read-only before a restart. Then a commit that the others applied is not meant for it.
  if (!neverRestarted) return [];
  const peers = participants.filter((node) => node !== env.self);
  const begin = (participants.indexOf(env.self) + (unanswered - 1) * MOST_ASKED) % Math.max(1, peers.length);
  const asksAll = unanswered <= 1 || peers.length <= MOST_ASKED;
  const asked = asksAll ? peers : [...peers, ...peers].slice(begin, begin + MOST_ASKED);
  return asked.map((to) => ({ to, body: { kind: "decision-request" } }));
}

/** Answers a participant in doubt. A branch that has not voted aborts first, forced, so that it can't vote yes. */
export function onPeerRequest(env: Env, state: State, from: NodeId): ParticipantStep {
  switch (state.phase) {
    case "active":
    case "last":
    case "preparing": {
      if (!state.neverRestarted || state.onePhase) return { state, sends: [reply(from, "unknown")] };
      const detail = `${from} was in doubt and asked before this branch had ${state.phase === "last" ? "committed" : "voted"}`;
      // PREPARE has arrived already, and the coordinator would otherwise get no answer to it.
      const vote: Send = {
        to: state.coordinator,
        body: { kind: "vote", vote: "no", reason: "CANCELLED", detail },
      };
      return {
        state: null,
        closed: { outcome: tombstone("CANCELLED", detail, participantsForTombstone(env, state)), force: true },
        sends: [reply(from, "abort"), ...(state.phase === "preparing" ? [vote] : [])],
        effects: [resource({ act: "abort" })],
      };
    }
    case "prepared":
    case "committing":
      return { state, sends: [reply(from, "uncertain")] };
    case "damaged":
      return { state, sends: [reply(from, "commit")] };
    case "heuristic":
      return { state, sends: [reply(from, state.told ?? "uncertain")] };
    default:
      return unreachable(state.phase);
  }
}

/** Answers another participant that is in doubt, where this node has no state of the transaction. */
export function absentPeerRequest(env: Env, absence: NoStateReason, from: NodeId): ParticipantStep {
  const unknown: ParticipantStep = { state: null, sends: [reply(from, "unknown")] };
  switch (absence.kind) {
    case "fresh":
      if (absence.sinceStart !== true) return unknown;
      return {
        state: null,
        closed: {
          outcome: tombstone("CANCELLED", `${from} was in doubt and asked before any work came`, [env.self]),
          force: true,
        },
        sends: [reply(from, "abort")],
      };
    case "closed": {
      const { closed } = absence;
      if (closed.outcome === "committed") return { state: null, sends: [reply(from, "commit")] };
      if (closed.outcome !== "aborted" || closed.participants.length === 0) return unknown;
      // The tombstone may not be on disk yet, and the other participant will rely on it.
      return { state: null, closed: { outcome: closed, force: true }, sends: [reply(from, "abort")] };
    }
    case "forgotten":
    case "lost":
    case "foreign":
      return unknown;
    default:
      return unreachable(absence);
  }
}

/** The decision that another participant's answer contains; null: it contains none, or this branch can't use it. */
export function onPeerReply(state: State, from: NodeId, answer: Answer): Decision | null {
  const isWaiting = state.phase === "prepared" || (state.phase === "heuristic" && state.told === null);
  if (!isWaiting || !state.neverRestarted || !state.participants.includes(from)) return null;
  return answer === "commit" || answer === "abort" ? answer : null;
}

function reply(to: NodeId, answer: Answer): Send {
  return { to, body: { kind: "decision-reply", answer } };
}

/** Aborts a branch, with a tombstone that can answer its peers. */
export function undo(env: Env, state: State, reason: AbortReason, detail: string, force: boolean): ParticipantStep {
  return {
    state: null,
    closed: { outcome: tombstone(reason, detail, participantsForTombstone(env, state)), force },
    effects: [resource({ act: "abort" })],
  };
}
