/** `nemcon serve`: runs all nodes of one machine in this process, on one port. */

import { Option, type Command } from "commander";
import { commonKeys, loadDatabases, readDatabases } from "../../runtime/host/config/index.ts";
import { usage } from "../../runtime/base/errors/index.ts";
import { freePorts } from "../../runtime/host/process/index.ts";
import type { RestoreOptions } from "../machine/restore.ts";
import { waitingMessagesOption } from "../operator/waiting-messages.ts";
import { sourcesOf, withKeyOptions } from "../serve.ts";
import { withExamples, type Shell } from "../shell.ts";

interface ServeCommandOptions extends RestoreOptions {
  readonly config?: string;
  readonly machine?: string;
  readonly tls?: string;
  readonly restore?: boolean;
  readonly coordinator?: string;
  readonly stopWithStdin?: boolean;
  readonly test?: boolean;
  readonly stubs?: string;
  readonly listen?: string;
  readonly parts?: string;
}

const WITH_FILE = ["--config", "--machine", "--json", "--stop-with-stdin"];
const WITH_TEST = ["--test", "--stubs", "--listen", "--parts", "--json"];
const WITH_RESTORE = ["--dry-run", "--reason", "--yes", "--decision", "--waiting-messages", "--coordinator"];

export function define(command: Command, shell: Shell): void {
  command
    .description(
      "Runs a coordinator, and a participant for each database, in one process and on one port. With --journal, the same command on a second machine makes them highly available. With --config, it runs one machine of a cluster file instead.",
    )
    .argument(
      "[databases...]",
      "NAME=DATABASE for each database. A password can come from PGPASSWORD, ~/.pgpass, or a ${VARIABLE} in single quotes",
    )
    .option("--tls <folder>", "the folder that `nemcon certificates --serve` has written")
    .option("--config <file>", "the file that describes the cluster (docs/reference/configuration.md#cluster)")
    .option("--machine <name>", "with --config: this machine's name in the cluster file")
    .option("--test", "for an application's tests: keep nothing, and end with the standard input (docs/use/testing.md)")
    .option("--stubs <a,b>", "with --test: the participants of stubbed callees, which need not join")
    .option("--restore", "restore the journals after files were lost or a backup was put in their place, and exit")
    .option("--dry-run", "with --restore: show which journals would be restored and what they lack, and change nothing")
    .option("--coordinator <name>", "with --restore: the coordinator's name, for the directory of embed")
    .option("--reason <text>", "with --restore: the reason, which the journals record")
    .option("--yes", "with --restore: don't ask for confirmation")
    .addOption(
      new Option(
        "--decision <what>",
        "with --restore: how prepared branches end if no journal has the decision",
      ).choices(["commit", "abort"]),
    )
    .addOption(waitingMessagesOption());
  withKeyOptions(command, commonKeys()).action((databases: string[]) => run(command, shell, databases));
  withExamples(command, [
    ["nemcon serve orders=postgres://app@127.0.0.1/orders stock=postgres://app@127.0.0.1/stock", "two databases"],
    [
      "nemcon serve 'orders=${ORDERS_URL}' 'stock=${STOCK_URL}' --journal postgres://nemcon@db/journal --tls certs --listen 10.0.0.1:7410",
      "highly available: on each of two machines, with its own address",
    ],
    ["nemcon serve --config cluster.yaml --machine m1", "on each machine, with its own name in the file"],
  ]);
}

async function run(command: Command, shell: Shell, databases: readonly string[]): Promise<void> {
  const options = command.opts<ServeCommandOptions>();
  const { config, machine, tls: certificates = null, restore = false, stopWithStdin = false } = options;
  const given = command.options
    .filter((option) => command.getOptionValueSource(option.attributeName()) === "cli")
    .map(({ long = "" }) => long);
  if (options.test === true) return runForTests(shell, databases, options, given);
  if (options.stubs !== undefined) throw usage("--stubs needs --test, since a stub's work is not atomic.");
  if (config !== undefined || machine !== undefined) {
    const extra = databases.length > 0 ? "NAME=DATABASE" : given.find((flag) => !WITH_FILE.includes(flag));
    if (config === undefined || machine === undefined) throw usage("--config and --machine need each other.");
    if (extra !== undefined) throw usage(`${extra} can't be used with --config, whose file has all settings.`);
    return (await import("../machine/serve.ts")).serveMachine(shell, { config, machine, stopWithStdin });
  }
  if (databases.length === 0)
    throw usage("Name the databases, such as orders=postgres://app@127.0.0.1/orders, or give --config and --machine.");
  const stray = given.find((flag) => WITH_RESTORE.includes(flag));
  if (!restore && stray !== undefined) throw usage(`${stray} needs --restore.`);
  const named = { databases, certificates, coordinatorName: options.coordinator };
  const served = await loadDatabases({ ...sourcesOf(command, commonKeys()), ...named, freePort });
  if (restore) return (await import("../machine/restore.ts")).restoreJournals(shell, served, options);
  return (await import("../machine/databases.ts")).serveDatabases(shell, served, stopWithStdin);
}

async function runForTests(
  shell: Shell,
  databases: readonly string[],
  options: ServeCommandOptions,
  given: readonly string[],
): Promise<void> {
  const extra = given.find((flag) => !WITH_TEST.includes(flag));
  if (extra !== undefined) throw usage(`${extra} can't be used with --test.`);
  const participants = Object.fromEntries(readDatabases(databases, process.env));
  const stubs = options.stubs?.split(",").filter((name) => name !== "") ?? [];
  if (databases.length + stubs.length === 0)
    throw usage("Name the test databases, such as orders=postgres://app@127.0.0.1/orders_test, or give --stubs.");
  const { listen, parts } = options;
  return (await import("../machine/test-cluster.ts")).serveTests(shell, { participants, stubs }, { listen, parts });
}

async function freePort(host: string): Promise<number> {
  const [port = 0] = await freePorts(1, host);
  return port;
}
