/** `nemcon lock --list`: which locks are held at a participant, and by whom. */

import { exit } from "../../runtime/base/errors/index.ts";
import { branchesAndLocks } from "../branch-pages.ts";
import { table } from "../output.ts";
import type { Shell } from "../shell.ts";

export async function listLocks(shell: Shell, coordinators: string, participant: string): Promise<void> {
  const { output, signal } = shell;
  const [address = ""] = coordinators.split(",");
  const asked = branchesAndLocks({ address, signal, option: "--coordinator" }, participant);
  const { leases } = await output.waitingFor(participant, asked);
  const locks = leases.map(({ lock, holder, token, leftMs }) => ({
    lock,
    holder,
    token: Number(token),
    leftMs: Number(leftMs),
  }));
  if (output.json) output.document({ locks });
  else if (locks.length === 0) output.answer(`Nobody holds a lock at ${participant}.`);
  else
    output.answer(
      table(
        ["LOCK", "HOLDER", "TOKEN", "ENDS IN, IF NOT RENEWED"],
        locks.map(({ lock, holder, token, leftMs }) => [
          lock,
          holder,
          String(token),
          `${(leftMs / 1_000).toFixed(1)} s`,
        ]),
      ),
    );
  shell.exitCode = exit.done;
}
