/** `nemcon members`: who belongs to the cluster, and which replica holds which journal. */

import type { Command } from "commander";
import { coordinatorOption, milliseconds } from "../arguments.ts";
import type { MembersOptions } from "../members/list.ts";
import { withExamples, type Shell } from "../shell.ts";

export function define(command: Command, shell: Shell): void {
  command
    .description("Lists the nodes of the cluster with their health, and the replica that holds each shared journal.")
    .addOption(coordinatorOption())
    .option("--after <version>", "wait until the list's version differs from this version")
    .option("--wait-ms <number>", "how long --after waits at most", milliseconds(0, 60_000), 30_000)
    .action(async (options: MembersOptions) => (await import("../members/list.ts")).listMembers(shell, options));
  withExamples(command, [
    ["nemcon members", "all nodes, with their addresses and health"],
    ["nemcon members --json", "with the version that --after takes"],
  ]);
}
