/** `nemcon participant`: runs one participant in this process. */

import type { Command } from "commander";
import { withoutPassword } from "../../runtime/base/values/index.ts";
import { serve, withConfigOptions, type ServedRole } from "../serve.ts";
import { withExamples, type Shell } from "../shell.ts";

const service: ServedRole<"participant"> = {
  role: "participant",
  // Loaded after the configuration was checked, so that a mistake in it is reported at once.
  serve: async (config, context) => (await import("../../participant/index.ts")).serveParticipant(config, context),
  describe: ({ database, coordinators }) => ({ database: withoutPassword(database), coordinators }),
};

export function define(command: Command, shell: Shell): void {
  command.description(
    "Runs a participant: it executes the part of each transaction that belongs to its database (SQLite, PostgreSQL, MariaDB, or an application), and votes on it.",
  );
  withConfigOptions(command, "participant").action(() => serve(service, command, shell));
  withExamples(command, [
    ["nemcon participant --config bank-a.yaml", "with a configuration file"],
    ["nemcon participant --node bank-a --database bank-a.db --coordinators 127.0.0.1:7410", "without a file"],
    [
      "nemcon participant --node orders --database postgres://app@127.0.0.1/shop --coordinators 127.0.0.1:7410",
      "on PostgreSQL",
    ],
    ["NEMCON_LOG_LEVEL=debug nemcon participant --config bank-a.yaml", "with a more detailed log"],
  ]);
}
