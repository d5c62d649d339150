/**
 * `nemcon operator locks`: which transactions hold locks at a participant, since when and why, and which wait for them.
 */

import { exit, NemconError, usage } from "../../runtime/base/errors/index.ts";
import { LOCKS_HEAD, locksCells, shownLocks, type BranchEntry, type ShownLocks } from "../branch-locks.ts";
import { branchesAndLocks } from "../branch-pages.ts";
import type { Json } from "../../runtime/api/index.ts";
import { table } from "../output.ts";
import type { Shell } from "../shell.ts";
import { duration } from "../../runtime/base/text/index.ts";

/** Why a branch in this state holds its locks, and what releases them. */
const why: Readonly<Record<string, string>> = {
  active: "open: its client is still working, or is gone; nemcon tx abort ends it",
  "in-doubt": "in doubt: voted yes and waits for the decision; see nemcon operator in-doubt",
  committing: "decided: the branch is being ended",
  aborting: "decided: the branch is being ended",
  orphaned: "orphaned: prepared with another journal; see nemcon operator in-doubt",
  heuristic: "heuristic outcome: its data may need repair; see nemcon operator in-doubt",
};

export async function showLocks(shell: Shell, at: string, participant: string): Promise<void> {
  const { output, signal } = shell;
  try {
    const called = { address: at, signal, option: "--at" } as const;
    const asked = branchesAndLocks(called, participant, { asksDatabase: true });
    const { branches } = await output.waitingFor(participant || at, asked);
    if (output.json) output.document(locksJson(branches));
    else output.answer(locksText(branches));
    shell.exitCode = exit.done;
  } catch (thrown) {
    if (participant !== "" || !NemconError.is(thrown, "UNKNOWN_PARTICIPANT")) throw thrown;
    throw usage(
      `Missing argument 'participant': ${at} is a coordinator's address, and locks are held at participants. See nemcon operator locks --help.`,
    );
  }
}

/** Sorts branches by how many others wait for their locks, most first. */
function byWaiting(branches: readonly BranchEntry[]): ReturnType<typeof shownLocks> {
  const behind = ({ waiting, waitingSessions }: ShownLocks): number => waiting.length + waitingSessions.length;
  return shownLocks(branches).toSorted(
    (a, b) => behind(b.shown) - behind(a.shown) || Number(b.branch.sinceMs) - Number(a.branch.sinceMs),
  );
}

function locksJson(branches: readonly BranchEntry[]): Json {
  return {
    branches: byWaiting(branches).map(({ branch, shown }) => {
      const { transaction, state, protocol, coordinator, sinceMs } = branch;
      return { transaction, state, protocol, coordinator, forMs: Number(sinceMs), ...shown };
    }),
  };
}

function locksText(branches: readonly BranchEntry[]): string {
  const found = byWaiting(branches);
  if (found.length === 0) return "No transaction holds a lock here.";
  const rows = found.map(({ branch, shown }) => [
    branch.transaction,
    duration(Number(branch.sinceMs)),
    ...locksCells(shown),
    why[branch.state] ?? branch.state,
  ]);
  return table(["TRANSACTION", "FOR", ...LOCKS_HEAD, "WHY"], rows);
}
