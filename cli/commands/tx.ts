/** `nemcon tx`: runs and inspects transactions. */

import { Option, type Command } from "commander";
import { coordinatorOption, positive, requestName, timeoutMs } from "../arguments.ts";
import { usage, NemconError } from "../../runtime/base/errors/index.ts";
import { readTextFile, WrongEncoding } from "../../runtime/base/text/index.ts";
import type { TransactionDocument } from "../../runtime/api/document/index.ts";
import type { FenceOperation } from "../../runtime/base/values/index.ts";
import { withExamples, withJson, type Example, type Shell } from "../shell.ts";
import { Branches } from "../tx/branches.ts";

interface Common {
  readonly coordinator: string;
}

interface Timed extends Common {
  readonly timeoutMs: number;
}

interface Starting extends Timed {
  readonly protocol?: string;
  readonly key?: string;
  readonly keyAt?: string;
  readonly answerWhen?: TransactionDocument["answerWhen"];
}

interface SubmitOptions extends Starting {
  readonly id?: string;
  readonly fence?: true;
}

const STDIN = 0;

const timeout = [
  "--timeout-ms <number>",
  "timeout in milliseconds; 0: the server's default. Without an answer, the command ends 5 s later",
] as const;

function subcommand(parent: Command, usageText: string, description: string, examples: readonly Example[]): Command {
  const command = withJson(parent.command(usageText).description(description)).addOption(coordinatorOption());
  return withExamples(command, examples);
}

const actions = () => import("../tx/actions.ts");

async function readDocument(file: string): Promise<TransactionDocument> {
  const { readTransaction } = await import("../../runtime/api/document/index.ts");
  const name = file === "-" ? "stdin" : file;
  try {
    return readTransaction(readTextFile(file === "-" ? STDIN : file), name);
  } catch (error) {
    if (error instanceof WrongEncoding) throw new NemconError("INVALID_REQUEST", `${name}: ${error.message}`);
    if (error instanceof Error && "syscall" in error) throw usage(`${name} cannot be read: ${error.message}.`);
    throw error;
  }
}

async function documentOf(
  file: string | undefined,
  branches: Branches,
  options: Starting,
): Promise<TransactionDocument> {
  const given = await branches.taken();
  if (file !== undefined && given.length > 0) throw usage("Give a file, or --on and --send, not both.");
  if (file === undefined && given.length === 0)
    throw usage(
      "There is nothing to run. Give a file, - for stdin, --on PARTICIPANT SQL, or --send PARTICIPANT TOPIC JSON.",
    );
  const none = { key: "", keyAt: undefined, protocol: null, timeoutMs: null, answerWhen: undefined };
  const document = file === undefined ? { ...none, branches: given } : await readDocument(file);
  return {
    key: options.key ?? document.key,
    keyAt: options.keyAt ?? document.keyAt,
    branches: document.branches,
    answerWhen: options.answerWhen ?? document.answerWhen,
    protocol: options.protocol ?? document.protocol,
    timeoutMs: options.timeoutMs === 0 ? document.timeoutMs : options.timeoutMs,
  };
}

/** The lock under which this command runs (cli/lock/run.ts). */
function fenceIn(environment: NodeJS.ProcessEnv): FenceOperation {
  const { NEMCON_LOCK: lock, NEMCON_LOCK_AT: at, NEMCON_TOKEN: token } = environment;
  if (lock === undefined || at === undefined || token === undefined)
    throw usage("--fence works in a command that nemcon lock runs. See nemcon lock --help.");
  return { kind: "fence", lock, at, token: Number(token) };
}

function defineSubmit(parent: Command, shell: Shell): void {
  const command = subcommand(parent, "submit [file]", "Runs a whole transaction in one call.", [
    [
      'nemcon tx submit --on bank-a "UPDATE checking SET balance = balance - 10 WHERE customer = 1" --on bank-b "UPDATE checking SET balance = balance + 10 WHERE customer = 7"',
      "move money between two databases",
    ],
    [
      `nemcon tx submit --on bank-a "UPDATE checking SET balance = balance - ? WHERE customer = ?" --parameters '[10, 1]' --expect-rows 1`,
      "with parameters; abort unless exactly one row changes",
    ],
    [
      `nemcon tx submit --on bank-a "UPDATE checking SET balance = balance - 10 WHERE customer = 1" --send bank-a payments '{"customer": 1}'`,
      "publish a message only if the change commits",
    ],
    ["nemcon tx submit transfer.json --json", "from a file, the outcome as JSON"],
    [
      'nemcon tx submit --key order-4711 --on bank-a "UPDATE checking SET balance = balance - 10 WHERE customer = 1"',
      "safe to retry: the money is paid only once",
    ],
    [
      `echo '{"branches":[{"participant":"bank-a","operations":[{"sql":"DELETE FROM ledger WHERE delta = 0"}]}]}' | nemcon tx submit -`,
      "from stdin",
    ],
  ]);
  const branches = Branches.addTo(command);
  command
    .option("--protocol <name>", "the commit protocol (default: the coordinator's)")
    .option(...timeout, timeoutMs, 0)
    .option(
      "--id <transaction>",
      "for a retry: the id from the first attempt, so that the transaction is not run twice",
      requestName,
    )
    .option(
      "--key <key>",
      "an idempotency key: a retry of a committed command returns the original result, and changes nothing",
      requestName,
    )
    .option(
      "--key-at <participant>",
      "the participant that stores the idempotency key, whichever participants the transaction changes",
      requestName,
    )
    .addOption(
      new Option(
        "--answer-when <moment>",
        "when to report a commit: once the decision is durable, or once every read sees the changes (default: applied with an external database)",
      ).choices(["decided", "applied"]),
    )
    .option(
      "--fence",
      "under nemcon lock: abort if somebody else has held the lock since, as far as the participants of this transaction know",
    )
    .action(async (file: string | undefined, options: SubmitOptions) => {
      const document = await documentOf(file, branches, options);
      const fence = options.fence === true ? fenceIn(process.env) : null;
      await (await actions()).submit(shell, options.coordinator, document, { id: null, ...options, fence });
    });
}

function defineBegin(parent: Command, shell: Shell): void {
  subcommand(parent, "begin", "Opens a transaction and prints its id. Continue with exec, then commit or abort.", [
    ["ID=$(nemcon tx begin)", "keep the id"],
    ["nemcon tx begin --protocol 2pc --json", "print the id, and how long the transaction may be idle, as JSON"],
    [
      "nemcon tx begin --initiator bank-a",
      "let bank-a begin the commit with its last statement (exec --last), which saves a message",
    ],
  ])
    .option("--protocol <name>", "the commit protocol (default: the coordinator's)")
    .option(
      "--initiator <participant>",
      "the participant whose last statement begins the commit, where the protocol allows it",
    )
    .option(...timeout, timeoutMs, 0)
    .action(
      async ({ coordinator, protocol = "", timeoutMs, initiator = "" }: Starting & { readonly initiator?: string }) =>
        (await actions()).begin(shell, coordinator, protocol, timeoutMs, initiator),
    );
}

function defineExec(parent: Command, shell: Shell): void {
  const command = subcommand(parent, "exec <id>", "Runs statements in an open transaction.", [
    ['nemcon tx exec $ID --on bank-a "SELECT balance FROM checking WHERE customer = 1"', "read inside the transaction"],
    [
      `nemcon tx exec $ID --on bank-a "UPDATE checking SET balance = 0 WHERE customer = :c" --parameters '{"c": 7}'`,
      "named parameters",
    ],
    [
      'nemcon tx exec $ID --last --on bank-a "DELETE FROM ledger WHERE delta = 0"',
      "the initiator's last statement, which also commits",
    ],
  ]);
  const branches = Branches.addTo(command);
  command
    .option(
      "--last",
      "begin the commit with the last of these statements, at the transaction's initiator; the exit code is that of commit",
    )
    .option(...timeout, timeoutMs, 0)
    .action(async (id: string, options: Timed & { readonly last?: true }) => {
      const given = await branches.taken();
      if (given.length === 0)
        throw usage("There is nothing to run. Give --on PARTICIPANT SQL, or --send PARTICIPANT TOPIC JSON.");
      await (await actions()).execute(shell, options.coordinator, id, given, options.timeoutMs, options.last === true);
    });
}

function defineEnds(parent: Command, shell: Shell): void {
  subcommand(parent, "commit <id>", "Commits an open transaction, unless a participant votes no.", [
    ["nemcon tx commit $ID", "exit code 0: committed, 1: aborted, 2: not known yet"],
    ["nemcon tx commit $ID --timeout-ms 2000 --json", "wait at most two seconds for votes"],
  ])
    .option(...timeout, timeoutMs, 0)
    .action(async (id: string, options: Timed) =>
      (await actions()).commit(shell, options.coordinator, id, options.timeoutMs),
    );
  subcommand(parent, "abort <id>", "Aborts an open transaction.", [
    ["nemcon tx abort $ID", "exit code 0: aborted, 1: it was already committed, 2: not known yet"],
  ]).action(async (id: string, { coordinator }: Common) => (await actions()).abort(shell, coordinator, id));
}

function defineShow(parent: Command, shell: Shell): void {
  subcommand(parent, "show <id>", "Shows the state or the outcome of a transaction, and its locks.", [
    [
      "nemcon tx show coordinator-1.0001.00000001",
      "exit code 0: committed, 1: aborted or an error such as NOT_MINE, 2: not known",
    ],
    ["nemcon tx show coordinator-1.0001.00000001 --json", "as JSON"],
  ]).action(async (id: string, { coordinator }: Common) => (await actions()).show(shell, coordinator, id));
}

function defineList(parent: Command, shell: Shell): void {
  subcommand(parent, "list", "Lists the transactions that the coordinator knows, newest first.", [
    ["nemcon tx list", "the last hundred"],
    ["nemcon tx list --state in-doubt", "transactions that wait for a decision or for a server, in whatever state"],
    ["nemcon tx list --state heuristic", "transactions with an unresolved heuristic outcome"],
    ["nemcon tx list --limit 10000 --json", "up to ten thousand, as JSON"],
  ])
    .option("--state <state>", "active, preparing, committing, aborting, committed, aborted, in-doubt or heuristic", "")
    .option("--limit <number>", "the maximum number of transactions to list", positive, 100)
    .action(async (options: Common & { readonly state: string; readonly limit: number }) =>
      (await actions()).list(shell, options.coordinator, options.state, options.limit),
    );
}

function defineWatch(parent: Command, shell: Shell): void {
  subcommand(
    parent,
    "watch [id]",
    "Prints changes of state as they happen: of all transactions, or of one until it ends.",
    [
      ["nemcon tx watch", "everything, until Ctrl-C"],
      ["nemcon tx watch coordinator-1.0001.00000001", "wait for one outcome, which sets the exit code"],
      ["nemcon tx watch --json", "one JSON document a line"],
    ],
  ).action(async (id: string | undefined, { coordinator }: Common) =>
    (await actions()).watch(shell, coordinator, id ?? ""),
  );
}

export function define(command: Command, shell: Shell): void {
  command.description("Runs transactions over several participants, and shows their outcomes.");
  for (const add of [defineSubmit, defineBegin, defineExec, defineEnds, defineShow, defineList, defineWatch])
    add(command, shell);
  withExamples(command, [
    [
      'nemcon tx submit --on bank-a "UPDATE checking SET balance = 0 WHERE customer = 1"',
      "a whole transaction in one call",
    ],
    ["nemcon tx list --state in-doubt", "transactions of this coordinator that wait for a decision or for a server"],
    ["nemcon tx submit --help", "help for one subcommand"],
  ]);
}
