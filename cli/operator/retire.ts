/** `nemcon operator retire`: a participant never comes back, so nothing waits for it any more. */

import type * as proto from "../../proto/gen/index.ts";
import { exit, NemconError, usage } from "../../runtime/base/errors/index.ts";
import type { Json } from "../../runtime/api/index.ts";
import { table } from "../output.ts";
import type { Shell } from "../shell.ts";
import { agreed } from "./agree.ts";
import { Operator } from "../recovery/index.ts";

export interface Retire {
  readonly participant: string;
  /** Addresses of coordinators, separated by commas. */
  readonly at: string;
  /** null: the operator is asked for it on a terminal. */
  readonly reason: string | null;
  readonly yes: boolean;
}

const ELSEWHERE =
  "If a copy of its database exists, restore the copy instead: nemcon operator restore. Every coordinator has to be told: name all of them with --at.";

/**
 * Shows what the retirement ends, asks, and does it at each coordinator. Where the participant is retired already, it
 * only lists what was lost.
 */
export async function retire(shell: Shell, { participant, at, reason: given, yes }: Retire): Promise<void> {
  const { output } = shell;
  const addresses = at
    .split(",")
    .map((each) => each.trim())
    .filter((each) => each !== "");
  if (addresses.length === 0) throw usage("Name at least one coordinator: --at 127.0.0.1:7410");
  const ask = async (
    address: string,
    reason: string | null,
    isKnownElsewhere: boolean,
  ): Promise<proto.RetireResponse__Output> => {
    const operator = new Operator(address, shell.signal);
    try {
      return await operator.retire(participant, reason, isKnownElsewhere);
    } finally {
      operator.close();
    }
  };
  /** What it would end. A coordinator that has never seen the participant has to refuse it, too, if it comes back. */
  const preview = async (): Promise<proto.RetireResponse__Output[]> => {
    const known = await Promise.allSettled(addresses.map((address) => ask(address, null, false)));
    const failed = known.filter((told) => told.status === "rejected");
    const other = failed.find(({ reason }) => !NemconError.is(reason, "UNKNOWN_PARTICIPANT"));
    const refused = other ?? (failed.length === known.length ? failed[0] : undefined);
    if (refused !== undefined) throw refused.reason;
    return Promise.all(
      known.map(async (told, index) =>
        told.status === "fulfilled" ? told.value : ask(addresses[index] ?? "", null, true),
      ),
    );
  };
  const act = async (reason: string): Promise<proto.RetireResponse__Output[]> => {
    const done: proto.RetireResponse__Output[] = [];
    for (const address of addresses) {
      try {
        done.push(await ask(address, reason, true));
      } catch (thrown) {
        throw incomplete(thrown, participant, done);
      }
    }
    return done;
  };
  let answers = await output.progress(`waiting for ${at}`, preview());
  if (answers.some((answer) => !isRetired(answer))) {
    const text = [...answers.map((answer) => previewText(participant, answer)), ELSEWHERE].join("\n");
    const unasked = `This ends every transaction with ${participant} without it.`;
    const reason = await agreed(shell, { word: "retire", text, unasked, reason: given, yes });
    if (reason === null) {
      output.note("Nothing was done.");
      shell.exitCode = exit.failed;
      return;
    }
    answers = await output.progress(`waiting for ${at}`, act(reason));
  }
  if (output.json) output.document({ participant, coordinators: answers.map(retiredJson) });
  else output.answer(answers.map((answer) => retiredText(participant, answer)).join("\n"));
  shell.exitCode = exit.done;
}

/** One coordinator failed after others had retired the participant. */
function incomplete(thrown: unknown, participant: string, done: readonly proto.RetireResponse__Output[]): unknown {
  if (!(thrown instanceof NemconError) || done.length === 0) return thrown;
  const names = done.map(({ node }) => node).join(", ");
  return new NemconError(
    thrown.reason,
    `${thrown.message} ${participant} is retired at ${names} already: run the same command again for the others.`,
    { cause: thrown },
  );
}

function isRetired({ retiredAtMs }: proto.RetireResponse__Output): boolean {
  return retiredAtMs !== "0";
}

function previewText(participant: string, answer: proto.RetireResponse__Output): string {
  if (isRetired(answer)) return `At ${answer.node}: ${participant} is retired already.`;
  const { node, transactions } = answer;
  const decided = transactions.filter(({ state }) => state === "committing").length;
  const lines = [
    `At ${node}: ${participant} never serves again. New transactions can't use it, and it is refused if it comes back.`,
    `  Open transactions that name it: ${transactions.length}. Those that need its vote abort, and nothing waits for it any more. Where ${participant} alone decides, the outcome stays unknown.`,
  ];
  if (decided > 0)
    lines.push(
      `  Committed among them: ${decided}. Their changes at ${participant} are lost if it never acknowledged them; they are listed afterwards.`,
    );
  return lines.join("\n");
}

function retiredJson({ node, retiredAtMs, reason, transactions }: proto.RetireResponse__Output): Json {
  return {
    node,
    retiredAtMs: Number(retiredAtMs),
    reason,
    lost: transactions.filter(isLost).map(({ transaction, participants, detail }) => ({
      transaction,
      participants,
      detail,
    })),
    open: transactions
      .filter((each) => !isLost(each))
      .map(({ transaction, state, participants, detail }) => ({ transaction, state, participants, detail })),
  };
}

/** Whether the transaction committed, or may have, and the participant never said that it had its changes. */
function isLost({ state }: proto.InDoubt__Output): boolean {
  return state === "heuristic";
}

function retiredText(
  participant: string,
  { node, retiredAtMs, reason, transactions }: proto.RetireResponse__Output,
): string {
  const since = new Date(Number(retiredAtMs)).toISOString();
  const lines = [`At ${node}: ${participant} is retired since ${since} (${JSON.stringify(reason)}).`];
  const lost = transactions.filter(isLost);
  const open = transactions.filter((each) => !isLost(each));
  if (lost.length > 0)
    lines.push(
      `These transactions committed, or ${participant} alone decided them, and it never reported their outcome: their changes there are lost or unknown.`,
      table(
        ["TRANSACTION", "PARTICIPANTS"],
        lost.map((each) => [each.transaction, each.participants.join(", ")]),
      ),
      `Each stays in this list until somebody has looked at the data, and says so at ${node}: nemcon operator forget ${lost[0]?.transaction ?? ""} --reason TEXT`,
    );
  else lines.push(`No transaction of ${node} that committed, or may have, lacks its acknowledgement.`);
  if (open.length > 0)
    lines.push(
      "These transactions are still being decided, or wait for other nodes. Run the command again to see how they ended.",
      table(
        ["TRANSACTION", "STATE", "WAITS FOR"],
        open.map((each) => [each.transaction, each.state, each.detail]),
      ),
    );
  return lines.join("\n");
}
