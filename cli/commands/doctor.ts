/** `nemcon doctor`: checks an installation, a configuration, a data directory or a journal. */

import { Option, type Command } from "commander";
import { exit, usage } from "../../runtime/base/errors/index.ts";
import { roles, type Role } from "../../runtime/host/config/index.ts";
import { isUrl } from "../../runtime/base/values/index.ts";
import { verdictOf, type Check } from "../doctor/check.ts";
import { checkConfig, checkDatabase, checkDirectory, checkMachine, damageExit } from "../doctor/data.ts";
import { checkOutbox, checkParticipant, configFor } from "../doctor/database.ts";
import { checkDatabaseModule, checkNode, checkPorts } from "../doctor/installation.ts";
import { checkServed } from "../doctor/served.ts";
import type { Json } from "../../runtime/api/index.ts";
import type { Output } from "../output.ts";
import { withExamples, type Shell } from "../shell.ts";

interface Options {
  readonly config?: string;
  readonly role?: Role;
  readonly machine?: string;
  readonly directory?: string;
  readonly database?: string;
  readonly journal?: string;
  readonly connections?: string;
  readonly recursiveTriggers?: "on" | "off";
  readonly foreignKeys?: "on" | "off";
  readonly parts?: "allowed" | "refused";
  readonly outbox?: string;
  readonly accept?: boolean;
}

const styles = { ok: "green", warning: "yellow", failed: "red" } as const;

function print(checks: readonly Check[], output: Output): void {
  if (output.json) {
    const passed = checks.every(({ verdict }) => verdict !== "failed");
    output.document({ ok: passed, checks: checks.map(({ name, verdict, detail }) => ({ name, verdict, detail })) });
    return;
  }
  const width = Math.max(...checks.map(({ name }) => name.length));
  for (const { name, verdict, detail } of checks)
    output.answer(`${output.style(styles[verdict], verdict.padEnd(7))}  ${name.padEnd(width)}  ${detail}`);
  for (const line of new Set(checks.flatMap(({ conclusion }) => conclusion ?? []))) output.answer(line);
}

async function examine(options: Options, shell: Shell): Promise<void> {
  const { config, role, machine, directory, database } = options;
  if (config !== undefined && (role === undefined) === (machine === undefined))
    throw usage(`--config needs --role: ${roles.join(" or ")}; or --machine, for the file of a cluster.`);
  const module = checkDatabaseModule();
  const checks = [checkNode(process.version), module];
  if ([config, directory, database].every((each) => each === undefined)) checks.push(...(await checkPorts()));
  // A database module that doesn't work may end this process, so no journal is opened with it.
  if (module.verdict !== "failed") {
    if (config !== undefined && role !== undefined) checks.push(...(await checkConfig(role, config)));
    if (config !== undefined && machine !== undefined) checks.push(...(await checkMachine(config, machine)));
    if (directory !== undefined) checks.push(...(await checkDirectory(directory)));
    if (database !== undefined) checks.push(...(await checkGivenDatabase(database, options)));
  }
  print(checks, shell.output);
  shell.exitCode = verdictOf(checks);
}

async function checkGivenDatabase(database: string, options: Options): Promise<readonly Check[]> {
  const { outbox = process.env["NEMCON_OUTBOX"], parts } = options;
  if (isUrl(database))
    return checkParticipant(configFor(database, { ...(outbox && { outbox }), ...(parts && { parts }) }));
  return [
    ...(await checkDatabase(database, options)),
    ...(outbox ? await checkOutbox(configFor(database, { outbox })) : []),
  ];
}

async function examineServed(databases: readonly string[], options: Options, shell: Shell): Promise<void> {
  const { journal, connections, recursiveTriggers, foreignKeys, parts, outbox } = options;
  const other = (["config", "role", "machine", "directory", "database", "accept"] as const).find(
    (name) => name in options,
  );
  if (other !== undefined) throw usage(`--${other} can't be used with NAME=DATABASE.`);
  if (journal === "") throw usage("--journal is empty. Is it a variable without a value?");
  const checks = await checkServed(databases, {
    ...(journal && { journal }),
    ...(connections && { connections }),
    ...(recursiveTriggers && { recursiveTriggers }),
    ...(foreignKeys && { foreignKeys }),
    ...(parts && { parts }),
    ...(outbox && { outbox }),
  });
  print(checks, shell.output);
  shell.exitCode = verdictOf(checks);
}

async function showJournal(target: string, shell: Shell): Promise<void> {
  const { describeJournal, journalText } = await import("../../runtime/journal/index.ts");
  const journal = describeJournal(target);
  if (shell.output.json) shell.output.document(journal as unknown as Json);
  else shell.output.answer(journalText(journal).trimEnd());
  shell.exitCode = damageExit(journal);
}

async function accept(target: string, shell: Shell): Promise<void> {
  const { acceptJournal } = await import("../../runtime/journal/index.ts");
  const { log, incarnation, startSequence } = acceptJournal(target);
  if (shell.output.json) shell.output.document({ accepted: true, log, incarnation, startSequence });
  else
    shell.output.answer(
      `Accepted: the journal ${log} counts as complete; its next row is ${startSequence}.\n` +
        `Its incarnation was raised to ${incarnation}, so that transaction ids from any lost rows are not reused.`,
    );
  shell.exitCode = exit.done;
}

export function define(command: Command, shell: Shell): void {
  command
    .description("Finds problems in this installation, a configuration, a database, a data directory or a journal.")
    .argument(
      "[databases...]",
      "NAME=DATABASE as for nemcon serve; --journal is then the address of the journal database",
    )
    .option("--connections <number>", "with NAME=DATABASE: as for nemcon serve")
    .addOption(
      new Option("--recursive-triggers <setting>", "for SQLite files: as for nemcon serve").choices(["on", "off"]),
    )
    .addOption(new Option("--foreign-keys <setting>", "for SQLite files: as for nemcon serve").choices(["on", "off"]))
    .addOption(
      new Option("--parts <setting>", "for SQLite files and MySQL: as for nemcon serve").choices([
        "refused",
        "allowed",
      ]),
    )
    .option("--outbox <table>", "with --database or NAME=DATABASE: check this outbox table")
    .option("--config <file>", "check a configuration file and the files that it names; needs --role, or --machine")
    .addOption(new Option("--role <role>", "the role of the server that --config belongs to").choices(roles))
    .option("--machine <name>", "the machine to check, where --config is the file of a cluster (nemcon serve)")
    .option("--directory <directory>", "check a data directory")
    .option("--database <address>", "connect to a database, and check its version, settings and rights")
    .option("--journal <directory>", "print and verify the journal in a data directory or in a participant's database")
    .option(
      "--accept",
      "with --journal: accept the journal as complete although its witness file is missing or disagrees",
    )
    .action(async (databases: string[], options: Options) => {
      if (databases.length > 0) return examineServed(databases, options, shell);
      if (options.connections !== undefined) throw usage("--connections needs NAME=DATABASE.");
      if (
        (options.recursiveTriggers ?? options.foreignKeys ?? options.parts) !== undefined &&
        options.database === undefined
      )
        throw usage("--parts, --recursive-triggers and --foreign-keys need NAME=DATABASE or --database.");
      if (options.outbox !== undefined && options.database === undefined)
        throw usage("--outbox needs NAME=DATABASE or --database.");
      if (isUrl(options.journal ?? ""))
        throw usage("The address of a journal database needs NAME=DATABASE, as for nemcon serve.");
      if (options.accept === true && options.journal === undefined) throw usage("--accept needs --journal.");
      if (options.journal === undefined) await examine(options, shell);
      else if (options.accept === true) await accept(options.journal, shell);
      else await showJournal(options.journal, shell);
    });
  withExamples(command, [
    ["nemcon doctor", "check Node, the database module and the default ports"],
    ["nemcon doctor --config bank-a.yaml --role participant", "check a configuration, and the database that it names"],
    [
      "nemcon doctor --database postgres://app@127.0.0.1/shop",
      "list what the database lacks for a participant, and how to fix it",
    ],
    [
      "nemcon doctor orders=postgres://orders@db/orders --journal postgres://nemcon@db/journal",
      "check the databases of nemcon serve, and the connections that it may take",
    ],
    ["nemcon doctor --config cluster.yaml --machine m1", "check every node that this machine will run"],
    ["nemcon doctor --journal data/coordinator-1", "print every row of a journal; exit code 70 if it is damaged"],
    ["nemcon doctor --journal bank-a.db --json", "print a participant's journal as JSON"],
    [
      "nemcon doctor --journal data/coordinator-1 --accept",
      "declare that nothing is missing; read docs/operate/recovery.md#accepting-a-journal first",
    ],
  ]);
}
