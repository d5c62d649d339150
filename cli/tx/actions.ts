/**
 * The subcommands of `nemcon tx`. They are a module of their own, so that gRPC is loaded only when one of them runs.
 */

import { withCoordinator, type RemoteCoordinator } from "../../node/client/connection/coordinator.ts";
import { exit, type ExitCode } from "../../runtime/base/errors/index.ts";
import type { FenceOperation } from "../../runtime/base/values/index.ts";
import type { BranchDocument, TransactionDocument } from "../../runtime/api/document/index.ts";
import {
  resultsToJson,
  statusToJson,
  withKeyHome,
  withResults,
  type Caller,
  type TransactionStatus,
} from "../../runtime/api/index.ts";
import type { Shell } from "../shell.ts";
import { locksOf, locksTable } from "./locks.ts";
import { changeText, exitOf, printOutcome, printResults, transactionTable, transactionText } from "./show.ts";

const PAGE = 1000;
const over = ["committed", "aborted", "heuristic", "forgotten"];

/** Runs a subcommand that waits for one answer: shows progress meanwhile, and sets the exit code. */
async function using(
  shell: Shell,
  address: string,
  timeoutMs: number,
  work: (coordinator: RemoteCoordinator, caller: Caller) => Promise<ExitCode>,
): Promise<void> {
  const done = withCoordinator(shell.signal, address, work, timeoutMs);
  shell.exitCode = await shell.output.progress(`waiting for ${address}`, done);
}

/** @param fence runs before the other operations of each branch; null: there is none */
export function submit(
  shell: Shell,
  address: string,
  document: TransactionDocument,
  { id, fence }: { readonly id: string | null; readonly fence: FenceOperation | null },
): Promise<void> {
  const { key, protocol, timeoutMs } = document;
  const branches = document.branches.map(({ participant, operations }) => ({
    participant,
    operations: fence === null ? operations : [fence, ...operations],
  }));
  const request = {
    transaction: id,
    protocol: protocol ?? "",
    timeoutMs: timeoutMs ?? 0,
    ageMs: 0,
    key,
    answerWhen: document.answerWhen,
    branches: withKeyHome(branches, key, document.keyAt),
  };
  return using(shell, address, request.timeoutMs, async (coordinator, caller) => {
    const outcome = await coordinator.submit(caller, request);
    return printOutcome(
      fence === null ? outcome : withResults(outcome, (results) => results.slice(1)),
      address,
      shell.output,
    );
  });
}

export function begin(
  shell: Shell,
  address: string,
  protocol: string,
  timeoutMs: number,
  initiator: string,
): Promise<void> {
  return using(shell, address, 0, async (coordinator, caller) => {
    const request = { protocol, timeoutMs, initiator, since: 0, openTimeoutMs: 0, key: "", client: "" };
    const begun = await coordinator.begin(caller, request);
    if (shell.output.json) {
      const { transaction, idleTimeoutMs } = begun;
      shell.output.document({ transaction, protocol: begun.protocol, idleTimeoutMs });
    } else shell.output.answer(begun.transaction);
    return exit.done;
  });
}

export function execute(
  shell: Shell,
  address: string,
  transaction: string,
  branches: readonly BranchDocument[],
  timeoutMs: number,
  hasLast: boolean,
): Promise<void> {
  return using(shell, address, timeoutMs, async (coordinator, caller) => {
    const { output } = shell;
    const done = [];
    for (const [at, { participant, operations }] of branches.entries()) {
      const last = hasLast && at === branches.length - 1;
      const request = { transaction, participant, operations, timeoutMs, last };
      const { results, outcome } = await coordinator.execute(caller, request);
      // With --json the outcome includes the rows.
      if (!output.json || outcome === null) printResults(participant, results, output);
      if (outcome !== null)
        return printOutcome(
          outcome.kind === "committed" && !output.json ? { ...outcome, results: {} } : outcome,
          address,
          output,
        );
      done.push({ participant, results: resultsToJson(results) });
    }
    if (output.json) output.document({ transaction, branches: done });
    return exit.done;
  });
}

export function commit(shell: Shell, address: string, id: string, timeoutMs: number): Promise<void> {
  return using(shell, address, timeoutMs, async (coordinator, caller) =>
    printOutcome(await coordinator.commit(caller, { transaction: id, timeoutMs, value: "" }), address, shell.output),
  );
}

export function abort(shell: Shell, address: string, id: string): Promise<void> {
  return using(shell, address, 0, async (coordinator, caller) => {
    const outcome = printOutcome(await coordinator.abort(caller, id), address, shell.output);
    // The user asked for the abort, so an abort is a success here.
    if (outcome === exit.unknown) return outcome;
    return outcome === exit.failed ? exit.done : exit.failed;
  });
}

export function show(shell: Shell, address: string, id: string): Promise<void> {
  return using(shell, address, 0, async (coordinator, caller) => {
    const transaction = await coordinator.get(caller, id);
    const { output, signal } = shell;
    const called = { address, signal, option: "--coordinator" } as const;
    const branches = over.includes(transaction.state) ? [] : await locksOf(called, transaction);
    const hasLocks = branches.length > 0;
    if (output.json) output.document({ ...statusToJson(transaction), ...(hasLocks && { branches }) });
    else output.answer(`${transactionText(transaction, output)}${hasLocks ? `\n\n${locksTable(branches)}` : ""}`);
    return exitOf(transaction.state);
  });
}

const ONLY_OWN = "Each coordinator lists only its own: nemcon members names the others, and the console searches all.";

export function list(shell: Shell, address: string, state: string, limit: number): Promise<void> {
  return using(shell, address, 0, async (coordinator, caller) => {
    const { output } = shell;
    const found = [];
    let pageToken = "";
    do {
      const pageSize = Math.min(PAGE, limit - found.length);
      const page = await coordinator.list(caller, { state, pageSize, pageToken });
      found.push(...page.transactions);
      pageToken = page.next;
    } while (pageToken !== "" && found.length < limit);
    if (output.json) output.document({ transactions: found.map(statusToJson), more: pageToken !== "" });
    else if (found.length > 0) output.answer(transactionTable(found));
    else if (state === "in-doubt")
      output.answer("No transactions of this coordinator. To ask all servers: nemcon operator in-doubt");
    else output.answer(`No transactions of the coordinator at ${address}. ${ONLY_OWN}`);
    if (pageToken !== "") output.note("There are more: raise --limit.");
    return exit.done;
  });
}

/** @param id the transaction to watch until it is over, whose outcome sets the exit code; "": all, until Ctrl-C */
export async function watch(shell: Shell, address: string, id: string): Promise<void> {
  const { output, signal } = shell;
  let shown = "";
  /** Returns the exit code when the watched transaction is over; null: go on. */
  const print = (status: TransactionStatus): ExitCode | null => {
    const now = `${status.transaction} ${status.state}`;
    if (now !== shown) {
      if (output.json) output.document(statusToJson(status));
      else output.answer(changeText(status, output));
    }
    shown = now;
    return id !== "" && over.includes(status.state) ? exitOf(status.state) : null;
  };
  const follow = async (coordinator: RemoteCoordinator, caller: Caller): Promise<ExitCode> => {
    const changes = coordinator.watch(caller, id);
    let next = changes.next();
    // Handled at once: the stream may fail while `get` below is still waiting.
    next.catch(() => undefined);
    // Asked for after the stream has begun, so that no change falls in between. The stream alone is not enough: it
    // tells only of open transactions.
    let code = id === "" ? null : print(await coordinator.get(caller, id));
    while (code === null) {
      const { done, value } = await next;
      if (done === true) return exit.unknown;
      code = print(value);
      next = changes.next();
    }
    return code;
  };
  try {
    shell.exitCode = await withCoordinator(shell.signal, address, follow);
  } catch (thrown) {
    if (!signal.aborted) throw thrown;
    shell.exitCode = id === "" ? exit.done : exit.unknown;
  }
}
