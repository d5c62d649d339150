/** All commands of `nemcon`. Only the module of the command that is called is loaded. */

import { Command, CommanderError } from "commander";
import { exit, NemconError, suggestion } from "../runtime/base/errors/index.ts";
import { withoutSecrets } from "../runtime/base/text/index.ts";
import { helpLayout, listChoices } from "./help.ts";
import type { Output } from "./output.ts";
import { withExamples, withJson, type Define, type Shell } from "./shell.ts";
import { watchForSilence } from "./silent-nodes.ts";
import { version } from "../runtime/host/process/index.ts";

interface Entry {
  readonly name: string;
  readonly summary: string;
  readonly load: () => Promise<{ readonly define: Define }>;
}

/** The commands under their headings in the help. */
const groups: Readonly<Record<string, readonly Entry[]>> = {
  "Commands for running nemcon:": [
    {
      name: "serve",
      summary: "run a coordinator and the participants of your databases in one process",
      load: () => import("./commands/serve.ts"),
    },
    {
      name: "sidecar",
      summary: "run an application with a participant and the HTTP API beside it",
      load: () => import("./commands/sidecar.ts"),
    },
    {
      name: "dev",
      summary: "run a whole cluster on this machine",
      load: () => import("./commands/dev.ts"),
    },
    {
      name: "coordinator",
      summary: "run a coordinator",
      load: () => import("./commands/coordinator.ts"),
    },
    {
      name: "participant",
      summary: "run a participant on SQLite, PostgreSQL, MariaDB or an application",
      load: () => import("./commands/participant.ts"),
    },
    {
      name: "acceptor",
      summary: "run an acceptor of Paxos Commit",
      load: () => import("./commands/acceptor.ts"),
    },
  ],
  "Commands for using it:": [
    {
      name: "tx",
      summary: "run transactions and show their outcomes",
      load: () => import("./commands/tx.ts"),
    },
    {
      name: "messages",
      summary: "show topics, their messages, and the messages that consumers could not handle",
      load: () => import("./commands/messages.ts"),
    },
    {
      name: "relay",
      summary: "deliver messages to a webhook or to NATS",
      load: () => import("./commands/relay.ts"),
    },
    {
      name: "lock",
      summary: "run a command under a distributed lock",
      load: () => import("./commands/lock.ts"),
    },
    {
      name: "completion",
      summary: "print the script for Tab completion in bash, zsh or fish",
      load: () => import("./commands/completion.ts"),
    },
  ],
  "Commands for operating it:": [
    {
      name: "doctor",
      summary: "find problems in this installation, a configuration, a data directory or a journal",
      load: () => import("./commands/doctor.ts"),
    },
    {
      name: "members",
      summary: "show the nodes, and which replica holds which journal",
      load: () => import("./commands/members.ts"),
    },
    {
      name: "certificates",
      summary: "make certificates for TLS between machines",
      load: () => import("./commands/certificates.ts"),
    },
    {
      name: "operator",
      summary: "end blocked transactions manually, back up and restore nodes, replace acceptors",
      load: () => import("./commands/operator.ts"),
    },
  ],
  "Commands for studying commit protocols:": [
    {
      name: "compare",
      summary: "compare commit protocols under the same load and faults",
      load: () => import("./commands/compare.ts"),
    },
    {
      name: "bench",
      summary: "measure throughput and latency on this machine",
      load: () => import("./commands/bench.ts"),
    },
    {
      name: "simulate",
      summary: "test whole clusters in virtual time, with crashes, lost messages and other faults",
      load: () => import("./commands/simulate.ts"),
    },
    {
      name: "explore",
      summary: "check every state that a commit protocol can reach",
      load: () => import("./commands/explore.ts"),
    },
    {
      name: "check",
      summary: "check recorded traces against the rules of the protocols",
      load: () => import("./commands/check.ts"),
    },
  ],
};

const commands = Object.entries(groups).flatMap(([heading, entries]) =>
  entries.map((entry) => ({ ...entry, heading })),
);

/** Collects commander's error text, so that it can be printed in nemcon's own form. */
class Complaint {
  text = "";
}

function configure(program: Command, complaint: Complaint, output: Output): void {
  program
    .exitOverride()
    .configureOutput({
      writeOut: (text) => output.text(text),
      writeErr: (text) => void (complaint.text += text),
    })
    .configureHelp({ showGlobalOptions: false, sortSubcommands: false, ...helpLayout })
    .helpCommand(false);
}

/** Options that name the server to ask. A command has one of them, and its user may try the other. */
const serverOptions: readonly string[] = ["--coordinator", "--at"];

/** Turns commander's text, such as "error: unknown option '--x'\n(Did you mean --y?)", into one sentence. */
function usageError(thrown: CommanderError, complaint: Complaint, { command, path }: Called): NemconError {
  const [, unknown = ""] = /unknown option '(--[a-z]+)/.exec(complaint.text) ?? [];
  const other = command.options.find(({ long = "" }) => serverOptions.includes(long))?.long;
  if (serverOptions.includes(unknown) && other !== undefined)
    complaint.text = `unknown option '${unknown}'; did you mean ${other}?`;
  const text = complaint.text
    .trim()
    .replaceAll(/'(\S*[@=]\S*)'/g, (_, word: string) => `'${withoutSecrets(word)}'`)
    .replace(/^error: /, "")
    .replace(/\n\(Did you mean (.*)\?\)/, "; did you mean $1?");
  const said = `${text.charAt(0).toUpperCase()}${text.slice(1)}${/[.?]$/.test(text) ? "" : "."}`;
  return new NemconError("USAGE", `${said} See ${path} --help.`, { cause: thrown });
}

interface Called {
  readonly command: Command;
  /** Such as `nemcon operator locks`. */
  readonly path: string;
}

/** The command or subcommand that was called. */
function calledCommand(program: Command, args: readonly string[]): Called {
  let [command, path] = [program, program.name()];
  for (const arg of args.filter((each) => !each.startsWith("-"))) {
    const next = command.commands.find((each) => each.name() === arg);
    if (next === undefined) break;
    [command, path] = [next, `${path} ${arg}`];
  }
  return { command, path };
}

function unknownCommand(name: string): NemconError {
  const meant = suggestion(
    name,
    commands.map((entry) => entry.name),
  );
  const hint =
    meant === null ? `The commands are ${commands.map((entry) => entry.name).join(", ")}` : `Did you mean ${meant}?`;
  return new NemconError(
    "USAGE",
    `nemcon has no command "${name}". ${hint}${meant === null ? "." : ""} See nemcon --help.`,
  );
}

/** @param asked the command whose module is loaded; the others have only their summaries */
async function programOf(asked: string | undefined, shell: Shell, complaint: Complaint): Promise<Command> {
  const program = withJson(new Command("nemcon"));
  configure(program, complaint, shell.output);
  program
    .description("Runs transactions over several databases: they commit everywhere or nowhere.")
    .version(version(), "--version", "print the version");
  withExamples(program, [
    [
      "nemcon serve orders=postgres://app@127.0.0.1/orders stock=postgres://app@127.0.0.1/stock",
      "let the services of two databases commit together",
    ],
    ["nemcon compare --quick", "compare three commit protocols under faults, in about a minute"],
    ["nemcon dev", "run a cluster, with a web page on which you kill its servers and watch each protocol decide"],
    [
      "nemcon sidecar --database app.db -- python app.py",
      "give an application in any language the HTTP API, beside nemcon dev",
    ],
  ]);
  for (const { name, summary, heading, load } of commands) {
    const command = withJson(program.command(name).summary(summary).description(summary).helpGroup(heading));
    if (name === asked) (await load()).define(command, shell, (other) => programOf(other, shell, complaint));
  }
  return program;
}

/**
 * Runs one command line.
 *
 * @param given the arguments, without the program's name
 * @throws NemconError; CommanderError with exit code 0 after it printed the help or the version
 */
export async function run(given: readonly string[], shell: Shell): Promise<void> {
  const args = given[0] === "help" ? [...given.slice(1), "--help"] : given;
  shell.commandLine = given;
  const complaint = new Complaint();
  const asked = args.find((arg) => !arg.startsWith("-"));
  const program = await programOf(asked, shell, complaint);
  if (asked !== undefined && !commands.some(({ name }) => name === asked)) throw unknownCommand(asked);
  if (args.includes("--help") || args.includes("-h")) await listChoices(calledCommand(program, args).command);
  const ended = new AbortController();
  program.hook("preAction", (_program, command) => watchForSilence(command, shell.output, ended.signal));
  try {
    await program.parseAsync(args, { from: "user" });
  } catch (error) {
    if (!(error instanceof CommanderError) || error.exitCode === 0) throw error;
    if (error.code !== "commander.help") throw usageError(error, complaint, calledCommand(program, args));
    if (shell.output.json)
      throw new NemconError("USAGE", `A command is missing. See ${calledCommand(program, args).path} --help.`);
    shell.output.note(complaint.text.trimEnd());
    shell.exitCode = exit.usage;
  } finally {
    ended.abort();
  }
}
