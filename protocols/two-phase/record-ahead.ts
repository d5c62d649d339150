/**
 * A branch with parts forces its record while its participant looks whether they are prepared (protocols §A.23). So the
 * record proves nothing. It is that of a found branch, which after a restart is in doubt and votes no, in every release.
 */

import { resource } from "../branch.ts";
import type { Env, ResourceResult } from "../machine.ts";
import { undo } from "./cooperation.ts";
import { recordsOfFound } from "./found-branch.ts";
import { whileInDoubt, type ParticipantStep, type State } from "./participant-state.ts";
import type { Presumption } from "./presumption.ts";

export function recordAhead(
  env: Env,
  state: State,
  { redo, result }: ResourceResult & { kind: "prepared"; vote: "yes" },
): ParticipantStep {
  return {
    state: { ...state, result },
    records: recordsOfFound(env.self, state.transaction, redo).map((record) => ({ record, force: true })),
    effects: [resource({ act: "look" })],
  };
}

/**
 * The vote leaves after the record, as every message follows the forced writes of earlier steps. If the NO is lost, the
 * tombstone may acknowledge an ABORT, and the record must not outlive that.
 */
export function onLooked(
  rules: Presumption,
  env: Env,
  state: State,
  { failure }: ResourceResult & { kind: "looked" },
): ParticipantStep {
  const { coordinator: to, result } = state;
  if (failure !== null) {
    const { reason, detail } = failure;
    return {
      ...undo(env, state, reason, detail, rules.acknowledged.abort),
      sends: [{ to, body: { kind: "vote", vote: "no", reason, detail } }],
    };
  }
  return {
    state: { ...state, phase: "prepared", lastAnswer: null },
    sends: [{ to, body: { kind: "vote", vote: "yes", result } }],
    timers: whileInDoubt(env.times),
  };
}
