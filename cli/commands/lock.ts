/** `nemcon lock`: runs a command while it holds a lock, and shows who holds which. */

import type { Command } from "commander";
import { coordinatorOption, milliseconds, timeoutMs } from "../arguments.ts";
import { usage } from "../../runtime/base/errors/index.ts";
import { withExamples, type Shell } from "../shell.ts";

interface LockCommandOptions {
  readonly at: string;
  readonly coordinator: string;
  readonly timeoutMs: number;
  readonly keepMs: number;
  readonly list?: true;
}

export function define(command: Command, shell: Shell): void {
  command
    .description(
      "Runs a command under a distributed lock, which only one process on any machine can hold at a time. Exits with the command's exit code, or with 75 if another process holds the lock.",
    )
    .argument("[name]", "name of the lock")
    .argument("[command...]", "the command, after --")
    .requiredOption("--at <participant>", "the participant that keeps the lock")
    .addOption(coordinatorOption("address of a coordinator, or of several, separated by commas"))
    .option("--timeout-ms <number>", "how long to wait while somebody else holds the lock", timeoutMs, 0)
    .option(
      "--keep-ms <number>",
      "the lease: how long the lock stays held if this machine dies",
      milliseconds(1, 1_000_000),
      10_000,
    )
    .option("--list", "show which locks are held, and by whom")
    .action(async (name: string | undefined, words: string[], options: LockCommandOptions) => {
      const { at, coordinator } = options;
      if (options.list === true) {
        if (name !== undefined) throw usage("--list shows all locks of the participant, and takes no name.");
        await (await import("../lock/list.ts")).listLocks(shell, coordinator, at);
        return;
      }
      const [program, ...args] = words;
      if (name === undefined || program === undefined)
        throw usage("Give a lock and a command, such as nemcon lock nightly --at bank-a -- ./job.sh.");
      const { runLocked } = await import("../lock/run.ts");
      await runLocked(shell, { ...options, name, program, args });
    });
  withExamples(command, [
    ["nemcon lock nightly --at bank-a -- echo 'only here'", "run the command, unless another process holds the lock"],
    [
      "nemcon lock nightly --at bank-a --timeout-ms 60000 -- echo 'one after the other'",
      "wait up to a minute for the lock",
    ],
    [
      `nemcon lock nightly --at bank-a -- nemcon tx submit --fence --on bank-b "DELETE FROM ledger WHERE delta = 0"`,
      "a transaction that aborts if the lock was lost before it",
    ],
    ["nemcon lock --list --at bank-a", "who holds which lock"],
  ]);
}
