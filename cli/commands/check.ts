/** `nemcon check`: judges recorded traces. */

import { Option, type Command } from "commander";
import { judgeTrace, rules, type Judgement } from "../../lab/index.ts";
import { exit, NemconError, usage } from "../../runtime/base/errors/index.ts";
import { TraceFault, TraceFiles } from "../../runtime/server/index.ts";
import { diagramForms, drawn, save, TransactionIds, type DiagramForm } from "../check/draw.ts";
import type { Json } from "../../runtime/api/index.ts";
import { type Output, counted } from "../output.ts";
import { withExamples, type Shell } from "../shell.ts";
/** How many violations are printed; --json has all. */
const SHOWN = 20;

/** @throws NemconError USAGE where `read` comes to something that is no trace */
function readingTraces<T>(read: () => T): T {
  try {
    return read();
  } catch (cause) {
    if (!(cause instanceof TraceFault)) throw cause;
    throw new NemconError(
      "USAGE",
      `${cause.file} is not a trace: ${cause.message}. A server writes a trace when it is started with --trace FILE (docs/internals/formats.md).`,
      { cause },
    );
  }
}

/** @param beside true: the diagram is on stdout, so the verdict goes to stderr */
function tell(judgement: Judgement, { output }: Shell, beside: boolean): void {
  const { events, transactions, violations, inDoubt, heuristic } = judgement;
  const say = (text: string): void => (beside ? output.note(text) : output.answer(text));
  const style: Output["style"] = (name, text) => (beside ? output.noteStyle(name, text) : output.style(name, text));
  for (const { rule, transaction, what, node, lamport } of violations.slice(0, SHOWN)) {
    const where = `${node}, stamp ${lamport}${transaction === null ? "" : `, ${transaction}`}`;
    say(`${style("red", rule)}: ${what}\n  (${where}; the rule: ${rules[rule]})`);
  }
  if (violations.length > SHOWN) say(`… and ${violations.length - SHOWN} more; --json prints all.`);
  for (const each of inDoubt.slice(0, SHOWN)) say(`still in doubt at the end of the trace: ${each}`);
  for (const each of heuristic.slice(0, SHOWN)) say(`did not follow the decision: ${each}`);
  const what = `${counted(events, "event")} of ${counted(transactions, "transaction")}`;
  say(
    violations.length === 0
      ? `${style("green", "VALID")}: ${what} keep every rule`
      : `${style("red", "INVALID")}: ${what}, ${counted(violations.length, "violation")}`,
  );
}

interface Options {
  readonly diagram?: DiagramForm;
  readonly transaction?: string;
  readonly out?: string;
}

function run(files: readonly string[], { diagram: form, transaction, out }: Options, shell: Shell): void {
  const { output } = shell;
  if (form === undefined && transaction !== undefined)
    throw usage(
      "--transaction names the transaction to draw, so it needs --diagram. The whole trace is always checked.",
    );
  if (form === undefined && out !== undefined)
    throw usage("--out names the file for the diagram, so it needs --diagram.");
  const trace = readingTraces(() => new TraceFiles(files));
  const { empty } = trace;
  if (empty.length === files.length)
    throw new NemconError(
      "USAGE",
      `There is nothing to check: ${empty.join(", ")} ${empty.length === 1 ? "is" : "are"} empty. A server that is started with --trace FILE writes to it while it runs (docs/internals/formats.md).`,
    );
  const ids = new TransactionIds(transaction);
  const judgement = readingTraces(() => judgeTrace(ids.notedFrom(trace)));
  const { leftOut } = trace;
  const diagram = form === undefined ? null : readingTraces(() => drawn(trace, judgement, ids.chosen(judgement), form));
  if (out !== undefined && diagram !== null) save(out, diagram);
  const isPrinted = diagram !== null && out === undefined;
  if (output.json) output.document({ ...judgement, leftOut, ...(isPrinted ? { diagram } : {}) } as unknown as Json);
  else {
    // The diagram alone goes to stdout, so that it can be piped.
    if (isPrinted) output.answer(diagram.trimEnd());
    tell(judgement, shell, isPrinted);
    if (leftOut > 0)
      output.note(
        `Not checked: ${counted(leftOut, "event")} that depend on messages missing from the end of the sender's trace (docs/internals/lab.md).`,
      );
  }
  shell.exitCode = judgement.violations.length === 0 ? exit.done : exit.failed;
}

export function define(command: Command, shell: Shell): void {
  command
    .description(
      "Checks traces against the rules of the protocols. Servers write traces with --trace; give those of all servers of one run together. " +
        "It can also draw one transaction as a sequence diagram, with broken rules marked.",
    )
    .argument("<file...>", "the trace of each server")
    .addOption(
      new Option(
        "--diagram <form>",
        "draw one transaction; without --out the diagram is on stdout, and the verdict on stderr",
      ).choices(diagramForms),
    )
    .option("--transaction <id>", "the transaction to draw; needed if the trace has several")
    .option("--out <file>", "write the diagram to this file")
    .action((files: readonly string[]) => run(files, command.opts<Options>(), shell));
  withExamples(command, [
    ["nemcon check coordinator-1.trace bank-a.trace bank-b.trace", "check what three servers did together"],
    ["nemcon check *.trace --json", "every violation with its rule, its transaction and its place"],
    [
      "nemcon check *.trace --diagram text --transaction coordinator-1.0001.00000001",
      "draw the messages between the servers in the terminal",
    ],
    [
      "nemcon check *.trace --diagram svg --transaction coordinator-1.0001.00000001 --out one.svg",
      "draw them as an image",
    ],
  ]);
}
