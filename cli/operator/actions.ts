/**
 * The subcommands of `nemcon operator`. They are a module of their own, so that gRPC is loaded only when one of them
 * runs.
 */

import { exit } from "../../runtime/base/errors/index.ts";
import { readGroup } from "../../runtime/host/config/index.ts";
import type { Shell } from "../shell.ts";
import { acceptorsJson, acceptorsText, reconfigureText } from "./acceptors.ts";
import { agreed } from "./agree.ts";
import { using } from "../recovery/index.ts";
import { actText } from "./show.ts";

export interface Act {
  readonly at: string;
  readonly transaction: string;
  /** "forget" deletes the record of a heuristic outcome. */
  readonly act: "commit" | "abort" | "forget";
  /** null: the operator is asked for it on a terminal. */
  readonly reason: string | null;
  readonly yes: boolean;
}

export interface Reconfigure {
  readonly at: string;
  /** `name@host:port` of each. */
  readonly acceptors: readonly string[];
  /** null: the operator is asked for it on a terminal. */
  readonly reason: string | null;
  readonly yes: boolean;
}

/**
 * Ends a transaction manually, or forgets that one was. Needs a reason, and a confirmation after the consequences were
 * shown.
 */
export function act(shell: Shell, { at, transaction, act: what, reason: given, yes }: Act): Promise<void> {
  return using(shell.signal, at, async (operator) => {
    const { output } = shell;
    const answer = await operator.list();
    const found = answer.transactions.find((each) => each.transaction === transaction);
    // Where the node has nothing to end, its own error says so.
    const text = found === undefined ? null : actText(what, answer, found);
    const unasked =
      what === "forget"
        ? "This deletes the record that the data needs repair."
        : "This ends the transaction here without the protocol's decision.";
    const reason = await agreed(shell, { word: what, text, unasked, reason: given, yes });
    if (reason === null) return nothingDone(shell);
    if (what === "forget") {
      await operator.forget(transaction, reason);
      if (output.json) output.document({ transaction, node: answer.node, forgotten: true, reason });
      else output.answer(`forgotten  ${transaction}  at ${answer.node}`);
    } else {
      const { state } = await operator.resolve(transaction, what, reason);
      if (output.json) output.document({ transaction, node: answer.node, did: what, state, reason });
      else output.answer(`${state}  ${transaction}  at ${answer.node}: ended as ${what}, manually`);
    }
    shell.exitCode = exit.done;
  });
}

export function acceptors(shell: Shell, at: string): Promise<void> {
  return using(shell.signal, at, async (operator) => {
    const { output } = shell;
    const answer = await output.progress(`waiting for ${at}`, operator.acceptors());
    if (output.json) output.document(acceptorsJson(answer));
    else output.answer(acceptorsText(answer));
    shell.exitCode = exit.done;
  });
}

export function reconfigure(shell: Shell, { at, acceptors: named, reason: given, yes }: Reconfigure): Promise<void> {
  return using(shell.signal, at, async (operator) => {
    const { output } = shell;
    const text = reconfigureText(await operator.acceptors(), readGroup(named));
    const unasked = "This replaces the acceptors of new transactions.";
    const reason = await agreed(shell, { word: "reconfigure", text, unasked, reason: given, yes });
    if (reason === null) return nothingDone(shell);
    const answer = await output.progress("waiting for the new acceptors", operator.reconfigure(named, reason));
    if (output.json) output.document({ ...acceptorsJson(answer), changed: answer.changed, reason });
    else
      output.answer(
        `${answer.changed ? "Done." : "Nothing has changed: these were already the acceptors."}\n${acceptorsText(answer)}`,
      );
    shell.exitCode = exit.done;
  });
}

function nothingDone(shell: Shell): void {
  shell.output.note("Nothing was done.");
  shell.exitCode = exit.failed;
}
