/** Outcomes and transactions for people, and the exit codes that they give. */

import { aborts, exit, type ExitCode } from "../../runtime/base/errors/index.ts";
import type { OperationResult, SqlValue } from "../../runtime/base/values/index.ts";
import {
  outcomeToJson,
  type Aborted,
  type TransactionOutcome,
  type TransactionStatus,
} from "../../runtime/api/index.ts";
import { oneLine, table, type Output } from "../output.ts";

/**
 * Exit codes of decided transactions, even where participants have yet to be told. In any other state a transaction may
 * still commit or abort.
 */
const exits: Readonly<Record<string, ExitCode>> = {
  committing: exit.done,
  committed: exit.done,
  aborting: exit.failed,
  aborted: exit.failed,
  heuristic: exit.failed,
};

export function exitOf(state: string): ExitCode {
  return exits[state] ?? exit.unknown;
}

function valueText(value: SqlValue): string {
  if (value === null) return "NULL";
  if (typeof value === "object") return `x'${Buffer.from(value).toString("hex")}'`;
  return String(value);
}

function resultText({ columns, rows, rowsAffected }: OperationResult): string {
  if (columns.length === 0) return `${rowsAffected} ${rowsAffected === 1 ? "row" : "rows"} changed`;
  return table(
    columns,
    rows.map((row) => row.map(valueText)),
  );
}

/** What a branch's statements returned. */
export function printResults(participant: string, results: readonly OperationResult[], output: Output): void {
  for (const result of results) {
    const lines = resultText(result).split("\n");
    if (result.unlocked === true) lines.push("(not locked: the database has no lock for such a statement)");
    output.answer(lines.map((line) => `  ${participant}  ${line}`).join("\n"));
  }
}

const styles: Readonly<Record<string, "green" | "red">> = { committed: "green", aborted: "red", heuristic: "red" };

function coloured(state: string, output: Output): string {
  return output.style(styles[state] ?? "yellow", state);
}

function abortText({ reason, detail, participant }: Aborted): string {
  const entry = aborts[reason];
  const where = participant === null ? "" : ` at ${participant}`;
  const why = detail === "" ? "" : `: ${oneLine(detail)}`;
  return `  ${reason}${where}${why}${entry === undefined ? "" : `\n  ${entry.meaning} ${entry.remedy}`}`;
}

/**
 * Prints an outcome and gives its exit code.
 *
 * @param address the coordinator that was asked, where one may ask again
 */
export function printOutcome(outcome: TransactionOutcome, address: string, output: Output): ExitCode {
  const { kind, transaction } = outcome;
  const isDamaged = kind === "committed" && outcome.heuristic;
  if (output.json) output.document(outcomeToJson(outcome));
  else {
    output.answer(`${coloured(kind, output)}  ${transaction ?? ""}`);
    if (kind === "aborted") output.answer(abortText(outcome));
    if (kind === "unknown")
      output.answer(
        `  ${oneLine(outcome.detail)}\n  It may still commit. Ask again: nemcon tx show ${transaction} --coordinator ${address}`,
      );
    if (kind === "forgotten") output.answer("  It finished so long ago that its outcome is no longer kept.");
    if (isDamaged)
      output.answer(
        "  A branch did not follow the decision, and its data may need repair: see docs/operate/recovery.md.",
      );
    if (kind === "committed" && outcome.detail !== undefined) output.answer(`  ${oneLine(outcome.detail)}`);
    if (kind === "committed")
      for (const [participant, results] of Object.entries(outcome.results)) printResults(participant, results, output);
  }
  return isDamaged ? exit.failed : exitOf(kind);
}

function timeOf(date: Date | null): string {
  return date?.toISOString() ?? "";
}

/** A page of transactions for people. */
export function transactionTable(transactions: readonly TransactionStatus[]): string {
  const hasKeys = transactions.some(({ key }) => key !== undefined);
  return table(
    ["TRANSACTION", "STATE", "PROTOCOL", "STARTED", "ENDED", "PARTICIPANTS", ...(hasKeys ? ["KEY"] : []), "REASON"],
    transactions.map(
      ({ transaction, state, settled, protocol, startedAt, endedAt, participants, reason, detail, key }) => [
        transaction,
        `${state}${settled ? " (settled)" : ""}`,
        protocol,
        timeOf(startedAt) || "-",
        timeOf(endedAt) || "-",
        participants.join(","),
        ...(hasKeys ? [oneLine(key ?? "-")] : []),
        // An open transaction has no reason yet, but may wait for something.
        endedAt === null ? detail : reason,
      ],
    ),
  );
}

/** One transaction for people, a field a line. */
export function transactionText(transaction: TransactionStatus, output: Output): string {
  const { state, protocol, participants, startedAt, endedAt, reason, detail, settled } = transaction;
  const fields: readonly (readonly [string, string])[] = [
    ["transaction", transaction.transaction],
    ["state", `${coloured(state, output)}${settled ? " (settled by an operator)" : ""}`],
    ["protocol", protocol],
    ["participants", participants.join(", ")],
    ["caller", transaction.caller ?? ""],
    ["key", transaction.key ?? ""],
    ["started", timeOf(startedAt)],
    ["ended", timeOf(endedAt)],
    ["reason", reason],
    ["detail", detail],
  ];
  const shown = fields.filter(([, text]) => text !== "");
  return shown.map(([name, text]) => `${name.padEnd(14)}${oneLine(text)}`).join("\n");
}

/** One change, a line. */
export function changeText({ transaction, state, reason, detail }: TransactionStatus, output: Output): string {
  return [transaction, coloured(state, output), reason, oneLine(detail)].filter((part) => part !== "").join("  ");
}
