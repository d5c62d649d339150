/** `nemcon serve`: runs all nodes of one machine in this process, on one port. */

import { Option, type Command } from "commander";
import type { ServeMachineOptions } from "../machine/serve.ts";
import { withExamples, type Shell } from "../shell.ts";

export function define(command: Command, shell: Shell): void {
  command
    .description(
      "Runs all servers of one machine in one process, on one port and with one certificate: a coordinator, an acceptor of Paxos Commit, and the participants. All machines have the same file.",
    )
    .requiredOption("--config <file>", "the file that describes the cluster (docs/reference/configuration.md#cluster)")
    .requiredOption("--machine <name>", "this machine's name in the cluster file")
    .addOption(new Option("--stop-with-stdin").hideHelp())
    .action(async (options: ServeMachineOptions) => {
      const { serveMachine } = await import("../machine/serve.ts");
      await serveMachine(shell, options);
    });
  withExamples(command, [
    ["nemcon serve --config cluster.yaml --machine m1", "on each machine, with its own name in the file"],
    ["nemcon certificates --config cluster.yaml", "before the first start: a certificate for each machine"],
    ["nemcon tx list --coordinator 10.0.0.1:7410", "each machine answers clients at its address"],
  ]);
}
