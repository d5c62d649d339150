/** `nemcon coordinator`: runs one coordinator in this process. */

import type { Command } from "commander";
import { serve, withConfigOptions, type ServedRole } from "../serve.ts";
import { withExamples, type Shell } from "../shell.ts";

const service: ServedRole<"coordinator"> = {
  role: "coordinator",
  // Loaded after the configuration was checked, so that a mistake in it is reported at once.
  serve: async (config, context) => (await import("../../coordinator/index.ts")).serveCoordinator(config, context),
  describe: ({ directory }) => ({ directory }),
};

export function define(command: Command, shell: Shell): void {
  command.description(
    "Runs a coordinator: it accepts transactions from clients, collects the participants' votes, decides, and keeps the outcomes.",
  );
  withConfigOptions(command, "coordinator").action(() => serve(service, command, shell));
  withExamples(command, [
    ["nemcon coordinator --config coordinator.yaml", "with a configuration file"],
    ["nemcon coordinator --node coordinator-1 --directory data/coordinator-1", "without a file"],
    [
      "nemcon coordinator --config coordinator.yaml --listen 127.0.0.1:0 --json",
      "on any free port, which the first line of output names",
    ],
  ]);
}
