/** `nemcon operator restore`: shows what a restore will do, and asks the operator. */

import { exit, usage } from "../../runtime/base/errors/index.ts";
import { counted } from "../output.ts";
import type { Shell } from "../shell.ts";
import { agreed } from "./agree.ts";
import {
  carryOut,
  planRestore,
  restoresOf,
  waitingOf,
  type RestorePlan,
  type RestoreRequest,
} from "../recovery/index.ts";
import { reportText, restoredText } from "./report.ts";
import { waitingLines } from "./waiting-messages.ts";

export interface Restore extends RestoreRequest {
  /** null: the operator is asked for it on a terminal. */
  readonly reason: string | null;
  readonly waitingMessages?: "park" | "deliver" | undefined;
  readonly yes: boolean;
}

/** Needs a reason, and a confirmation after it was shown what the copy lacks. */
export async function restore(shell: Shell, asked: Restore): Promise<void> {
  const { output } = shell;
  const plan = await output.progress("asking other nodes", planRestore(asked, shell.signal));
  const { role, report } = plan;
  const { service: node, external: isExternal = false } = report;
  const waiting = waitingOf(plan, asked.waitingMessages);
  const warnings = waitingLines({ service: node, ...waiting }, false);
  if (asked.isDryRun) {
    if (output.json) output.document({ ...report, ...waiting, dryRun: true });
    else output.answer([reportText(report), ...warnings, "Nothing was changed."].join("\n"));
    shell.exitCode = exit.done;
    return;
  }
  checkDecided(plan);
  const reason = await agreed(shell, {
    word: "restore",
    text: [reportText(report), ...warnings, ABOUT[role](node)].join("\n"),
    unasked: `This gives up ${isExternal ? `the keys, messages and locks that ${node} committed` : `everything that ${node} committed or voted`} after the copy was made; --dry-run shows it.${warnings.map((line) => ` ${line}`).join("")}`,
    reason: asked.reason,
    yes: asked.yes,
  });
  if (reason === null) {
    output.note("Nothing was done.");
    shell.exitCode = exit.failed;
    return;
  }
  const done = carryOut(plan, reason, asked.waitingMessages);
  if (output.json) output.document(done);
  else
    output.answer(
      `${restoredText(done)}\nStart ${node} on these files. To see this list again: nemcon operator restore ${asked.target} --list`,
    );
  shell.exitCode = exit.done;
}

/** Prints again what was reported at each restore of this database, the latest first. */
export function listRestores(shell: Shell, target: string): void {
  const { output } = shell;
  const restores = restoresOf(target);
  if (output.json) output.document({ restores });
  else if (restores.length === 0) output.answer(`${target} was never restored with nemcon operator restore.`);
  else output.answer(restores.map(restoredText).join("\n\n"));
  shell.exitCode = exit.done;
}

const ABOUT = {
  participant: (node: string) =>
    `Clients go on using the name ${node}, and its configuration stays. Other nodes know it under a new name; they refuse the lost node if it comes back, and no longer wait for it.`,
  coordinator: (node: string) =>
    `The coordinator's configuration stays, and its transaction ids begin with a new name. It will answer for the transactions listed here, too. If neither the copy nor another node knows a decision of ${node}, the branches in doubt wait for an operator: see nemcon operator in-doubt. If the newest files may still be found, wait for them.`,
} as const;

/** @throws NemconError USAGE where no node knows the decision on a branch and --decision is not given */
export function checkDecided({ compared: { prepared, forced }, decision, report }: RestorePlan): void {
  const unknown = [...prepared, ...forced].filter(([, known]) => known === null).map(([transaction]) => transaction);
  if (unknown.length > 0 && decision === null)
    throw usage(
      `The copy holds ${counted(unknown.length, "branch", "branches")} in doubt whose decision no node knows: ${unknown.join(", ")}. ` +
        "If --at names all coordinators already, say how they end with --decision commit or abort (docs/operate/recovery.md#in-doubt)." +
        (report.external === true
          ? " That ends only their keys, messages and locks, not their part in the database (docs/operate/recovery.md#a-lost-journal)."
          : ""),
    );
}
