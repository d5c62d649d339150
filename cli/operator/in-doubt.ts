/**
 * `nemcon operator in-doubt`: what waits anywhere in the cluster. A server lists only what it knows itself, and a
 * coordinator is not linked with other coordinators. So one server after the other is asked, as each names the servers that it
 * knows.
 */

import type * as proto from "../../proto/gen/index.ts";
import { exit, NemconError } from "../../runtime/base/errors/index.ts";
import { splitPlace } from "../../runtime/net/grpc/index.ts";
import type { Json } from "../../runtime/api/index.ts";
import { table } from "../output.ts";
import type { Shell } from "../shell.ts";
import { Operator } from "../recovery/index.ts";
import { duration } from "../../runtime/base/text/index.ts";
import { coordinatorText } from "./show.ts";

/** How long to wait for a server that another one has named: it may be stopped. */
const OTHER_MS = 5_000;

interface Answered extends proto.ListInDoubtResponse__Output {
  readonly address: string;
}

interface Unanswered {
  readonly node: string;
  readonly role: string;
  readonly why: string;
}

interface Everywhere {
  /** The server that the command line names. */
  readonly first: Answered;
  readonly answers: readonly Answered[];
  readonly unanswered: readonly Unanswered[];
}

export async function showInDoubt(shell: Shell, at: string): Promise<void> {
  const { output } = shell;
  const found = await output.progress("asking all servers", askAll(shell, at));
  if (output.json) output.document(inDoubtJson(found));
  else output.answer(inDoubtText(found));
  shell.exitCode = exit.done;
}

/** @throws NemconError if the server at `at` does not answer */
async function askAll(shell: Shell, at: string): Promise<Everywhere> {
  const answers = new Map<string, Answered>();
  const unanswered = new Map<string, Unanswered>();
  const asked = new Set<string>();
  const first = { ...(await ask(shell, at)), address: splitPlace(at).address };
  let news: readonly Answered[] = [first];
  while (news.length > 0) {
    for (const each of news) answers.set(each.node, each);
    const named = new Map<string, proto.KnownServer__Output>();
    for (const server of news.flatMap(({ servers }) => servers)) {
      const { node, role, address } = server;
      const place = `${node}@${address}`;
      if (answers.has(node)) continue;
      if (!unanswered.has(node)) unanswered.set(node, { node, role, why: "no link" });
      if (address !== "" && !asked.has(place)) named.set(place, server);
    }
    for (const place of named.keys()) asked.add(place);
    const heard = await Promise.all(
      [...named].map(async ([place, { node, role, address }]) => {
        try {
          return [{ ...(await shell.output.waitingFor(place, ask(shell, place, OTHER_MS))), address }];
        } catch (thrown) {
          if (shell.signal.aborted || !NemconError.is(thrown)) throw thrown;
          unanswered.set(node, { node, role, why: thrown.message });
          return [];
        }
      }),
    );
    news = heard.flat();
  }
  const databases = answers
    .values()
    .flatMap(({ node, databaseOutage: why }) => (why === "" ? [] : [{ node, role: "database", why }]));
  return {
    first,
    answers: [...answers.values()].toSorted(byRole),
    unanswered: [...unanswered.values().filter(({ node }) => !answers.has(node)), ...databases].toSorted(byRole),
  };
}

async function ask(shell: Shell, place: string, timeoutMs?: number): Promise<proto.ListInDoubtResponse__Output> {
  const operator = new Operator(place, shell.signal);
  try {
    return await operator.list(timeoutMs);
  } finally {
    operator.close();
  }
}

/** Coordinators first, since they know what is missing. */
function byRole(one: Unanswered | Answered, other: Unanswered | Answered): number {
  const rank = ({ role, node }: Unanswered | Answered): string => `${role === "coordinator" ? 0 : 1} ${role} ${node}`;
  return rank(one) < rank(other) ? -1 : 1;
}

function inDoubtJson({ first, answers, unanswered }: Everywhere): Json {
  return {
    node: first.node,
    role: first.role,
    transactions: answers.flatMap(({ node, role, address, transactions }) =>
      transactions.map(({ forMs, ...each }) => ({ node, role, address, ...each, forMs: Number(forMs) })),
    ),
    unanswered: unanswered.map((each) => ({ ...each })),
  };
}

function inDoubtText({ answers, unanswered }: Everywhere): string {
  const lists = answers.filter(({ transactions }) => transactions.length > 0).map(listText);
  if (lists.length === 0)
    lists.push(`No transaction waits for a decision at ${answers.map(({ node }) => node).join(", ")}.`);
  if (unanswered.length > 0)
    lists.push(
      [
        "These did not answer, and may hold further transactions:",
        ...unanswered.map(({ node, role, why }) => `  the ${role} ${node}: ${why}`),
      ].join("\n"),
    );
  return lists.join("\n\n");
}

function listText({ node, role, address, transactions }: Answered): string {
  const rows = transactions.map((each) => [
    each.transaction,
    each.state,
    each.protocol,
    duration(Number(each.forMs)),
    coordinatorText(each),
    [each.detail, ...each.locks].filter((part) => part !== "").join("; "),
  ]);
  const head = ["TRANSACTION", "STATE", "PROTOCOL", "FOR", "COORDINATOR", "WHAT"];
  return `At the ${role} ${node}, ${address}:\n${table(head, rows)}`;
}
