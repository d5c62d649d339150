/** How long a node waits for peers to confirm its journal, and which messages wait with it. */
import { expect, test } from "vitest";
import {
  JournalConfirmation,
  reliesOnMissingRecords,
} from "../../../../runtime/engine/cluster/journal-confirmation.ts";
import { Timeline } from "../../../../lab/simulate/world/timeline.ts";

function waitingFor(...known: string[]) {
  const timeline = new Timeline();
  const confirmedAtMs: number[] = [];
  const confirmation = new JournalConfirmation(known, {
    after: (ms, run) => void timeline.after(ms, run),
    confirmed: () => void confirmedAtMs.push(timeline.nowMs),
  });
  return { timeline, confirmation, confirmedAtMs };
}

test("the others are waited for five seconds after the first known peer has linked", async () => {
  const { timeline, confirmation, confirmedAtMs } = waitingFor("P1", "P2", "P3");
  for (const node of ["stranger", "P1", "P2"]) {
    confirmation.notePeer(node);
    await timeline.run(timeline.nowMs + 1_000);
  }
  await timeline.run(60_000);
  confirmation.notePeer("P3");
  expect(confirmedAtMs).toEqual([6_000]);
});

test("the last peer confirms the journal at once, and only once", async () => {
  const { timeline, confirmation, confirmedAtMs } = waitingFor("P1", "P2");
  for (const node of ["P1", "P2"]) confirmation.notePeer(node);
  await timeline.run(60_000);
  expect(confirmedAtMs).toEqual([0]);
});

test("each refusal counts for ten seconds, also if all peers have linked", async () => {
  const { timeline, confirmation, confirmedAtMs } = waitingFor("P1");
  confirmation.dispute();
  confirmation.notePeer("P1");
  await timeline.run(1_000);
  confirmation.dispute();
  expect(confirmation.isConfirmed).toBe(false);
  await timeline.run(60_000);
  expect([confirmedAtMs, confirmation.isConfirmed]).toEqual([[11_000], true]);
});

test("presumptions, reports, ballots and elections wait; work, votes, acknowledgements and questions do not", () => {
  const presumptions = ["decision", "decision-reply", "one-phase-result", "close"];
  const ballots = ["phase-1a", "phase-1b", "phase-2b", "convoy-noted", "convoy-promise"];
  const elections = ["precommit", "preabort", "attempt-ack", "state-request", "state-report"];
  const waiting = Object.entries(reliesOnMissingRecords).flatMap(([kind, waits]) => (waits ? [kind] : []));
  expect(new Set(waiting)).toEqual(new Set([...presumptions, ...ballots, ...elections]));
});
