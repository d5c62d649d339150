/**
 * The client of long-lived.test.ts, as a process that is forked with `--expose-gc`. It sends drawn requests without a
 * pause, reports after each tenth of them, and ends with its parent. The first wrong ending stops it.
 */

import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { Connected } from "../../../../node/client/connection/endpoint.ts";
import { connect, type Outcome, type SubmitOptions, type Transaction } from "../../../../node/client/index.ts";
import { randomFor } from "../../../../lab/random.ts";
import { NemconError } from "../../../../runtime/base/errors/index.ts";
import { liveBytes } from "../../../support/processes/memory.ts";

export interface ClientOptions {
  readonly address: string;
  readonly seed: number;
  readonly requests: number;
}

export interface ClientSample {
  readonly kind: "sample";
  readonly liveBytes: number;
}

export interface ClientReport {
  readonly kind: "report";
  readonly wrongEndings: readonly string[];
  /** How many streams have carried its submits. */
  readonly streams: number;
  /** For each request, "1": it has committed, "0": it has not, "?": its caller can't know. */
  readonly committed: string;
  /** Of the first and the last thousand requests, how many had to commit, and how many of those did. */
  readonly thousands: readonly { readonly sound: number; readonly committed: number }[];
}

const CONCURRENCY = 32;
const SAMPLES = 10;
const THOUSAND = 1_000;
const BANKS = ["bank-a", "bank-b"];
const INSERT = "INSERT INTO entry (number) VALUES (?)";
const BREAKS_CHECK = "INSERT INTO account (balance) VALUES (-1)";
const THROWN = new Error("The application gives up.");

const { address, seed, requests } = JSON.parse(process.argv[2] ?? "") as ClientOptions;
const random = randomFor(seed);
const client = connect(address, { defaultTimeoutMs: 40_000, retryBudget: { ratio: 1, reserve: 1_000 } });

const branchesOf = (order: number, sql = INSERT): SubmitOptions["branches"] =>
  BANKS.map((participant) => ({ participant, operations: [{ sql, parameters: sql === INSERT ? [order] : [] }] }));
const submit = (order: number, options: Partial<SubmitOptions> = {}): Promise<Outcome> =>
  client.submit({ branches: branchesOf(order), retryConflicts: true, ...options });
const submitWithKey = (order: number): Promise<Outcome> => submit(order, { key: `order-${order}` });
const NOWHERE = { branches: [{ participant: "nobody", operations: [{ sql: "SELECT 1" }] }] };

function transact(
  order: number,
  options: Parameters<typeof client.transact>[1] = {},
  afterwards: (transaction: Transaction) => unknown = () => undefined,
): Promise<Outcome> {
  return client.transact(async (transaction) => {
    for (const bank of BANKS) await transaction.on(bank).sql(INSERT, [order]);
    await afterwards(transaction);
  }, options);
}
const transactWithKey = (order: number): Promise<Outcome> =>
  transact(order, { key: `order-${order}`, keyAt: "bank-a" });

async function twice(send: () => Promise<Outcome>, isAtOnce: boolean): Promise<Outcome> {
  const [first, second] = isAtOnce ? await Promise.all([send(), send()]) : [await send(), await send()];
  if (first.kind !== "committed") return first;
  if (second.kind !== "committed" || second.transaction === first.transaction) return second;
  throw new Error(`One key has committed as ${first.transaction} and as ${second.transaction}.`);
}

/** Aborts the signal before the request is sent, or at some moment of its way. */
async function cancelled(send: (signal: AbortSignal) => Promise<Outcome>): Promise<Outcome> {
  const stop = new AbortController();
  const pauseMs = random.between(-4, 25);
  void (pauseMs > 0 ? sleep(pauseMs) : nextTurn()).then(() => stop.abort(THROWN));
  return send(stop.signal);
}

function cancelledBeforeCommit(order: number): Promise<Outcome> {
  const stop = new AbortController();
  return transact(order, { signal: stop.signal }, () => stop.abort(THROWN));
}

function fail(): never {
  throw THROWN;
}

const COMMITS = /^committed$/;
const IS_CUT_SHORT = /^(committed|unknown|aborted \w+|thrown|DEADLINE_EXCEEDED|OVERLOADED)$/;
const IS_REFUSED_OR_CUT_SHORT = /^(UNKNOWN_PARTICIPANT|unknown|thrown|OVERLOADED)$/;

/** Each kind of request, with the endings that are right for it. */
const kinds: Readonly<Record<string, readonly [send: (order: number) => Promise<Outcome>, endings: RegExp]>> = {
  "a submit": [submit, COMMITS],
  "a keyed submit twice at once": [(order) => twice(() => submitWithKey(order), true), COMMITS],
  "a keyed submit twice in a row": [(order) => twice(() => submitWithKey(order), false), COMMITS],
  "a submit that aborts": [
    (order) => submit(order, { branches: branchesOf(order, BREAKS_CHECK) }),
    /^aborted CONSTRAINT$/,
  ],
  "a submit for nobody": [(order) => submit(order, NOWHERE), /^UNKNOWN_PARTICIPANT$/],
  "a submit under no protocol": [(order) => submit(order, { protocol: `p${order}` }), /^UNKNOWN_PROTOCOL$/],
  "a cancelled submit": [(order) => cancelled((signal) => submit(order, { signal })), IS_CUT_SHORT],
  "a cancelled submit for nobody": [
    (order) => cancelled((signal) => submit(order, { ...NOWHERE, signal })),
    IS_REFUSED_OR_CUT_SHORT,
  ],
  "a hurried submit": [(order) => submit(order, { timeoutMs: random.between(1, 30) }), IS_CUT_SHORT],
  "a hurried submit for nobody": [
    (order) => submit(order, { ...NOWHERE, timeoutMs: random.between(1, 3) }),
    IS_REFUSED_OR_CUT_SHORT,
  ],
  "a transact": [transact, COMMITS],
  "a keyed transact twice at once": [(order) => twice(() => transactWithKey(order), true), COMMITS],
  "a keyed transact twice in a row": [(order) => twice(() => transactWithKey(order), false), COMMITS],
  "a transact that throws": [(order) => transact(order, {}, fail), /^thrown$/],
  "a transact whose statement fails": [
    (order) => transact(order, {}, (tx) => tx.on("bank-a").sql(BREAKS_CHECK)),
    /^(aborted CONSTRAINT|OPERATION_FAILED)$/,
  ],
  "a transact for nobody": [
    (order) => transact(order, {}, (tx) => tx.on("nobody").sql("SELECT 1")),
    /^UNKNOWN_PARTICIPANT$/,
  ],
  "a transact under no protocol": [(order) => transact(order, { protocol: `p${order}` }), /^UNKNOWN_PROTOCOL$/],
  "a cancelled transact": [(order) => cancelled((signal) => transact(order, { signal })), IS_CUT_SHORT],
  "a transact that is cancelled before its commit": [cancelledBeforeCommit, /^thrown$/],
  "a hurried transact": [(order) => transact(order, { timeoutMs: random.between(1, 60) }), IS_CUT_SHORT],
};

/** @returns the ending in a word or two, and what was said about it */
async function endingOf(sent: Promise<Outcome>): Promise<readonly [ending: string, detail: string]> {
  try {
    const outcome = await sent;
    const ending = outcome.kind === "aborted" ? `aborted ${outcome.reason}` : outcome.kind;
    return [ending, ("detail" in outcome && outcome.detail) || ""];
  } catch (thrown) {
    if (thrown === THROWN) return ["thrown", ""];
    return NemconError.is(thrown) ? [thrown.reason, thrown.message] : ["an error", String(thrown)];
  }
}

let streams = 0;
const { value: duplex } = Object.getOwnPropertyDescriptor(Connected.prototype, "duplex") as {
  value: Connected["duplex"];
};
Connected.prototype.duplex = function (this: Connected, method) {
  streams += 1;
  return duplex.call(this, method as never) as never;
};

const drawn = Object.entries(kinds);
const committed = Buffer.alloc(requests, "?");
const thousands = [0, requests - THOUSAND].map((first) => ({ first, sound: 0, committed: 0 }));
const wrongEndings: string[] = [];
let begun = 0;

async function sendOne(order: number): Promise<void> {
  const [name, [send, endings]] = random.pick(drawn);
  const [ending, detail] = await endingOf(send(order));
  if (!endings.test(ending)) wrongEndings.push(`Request ${order}, ${name}, ended as ${ending}: ${detail}`);
  if (ending !== "unknown") committed.write(ending === "committed" ? "1" : "0", order);
  for (const thousand of thousands) {
    if (endings !== COMMITS || order < thousand.first || order >= thousand.first + THOUSAND) continue;
    thousand.sound += 1;
    if (ending === "committed") thousand.committed += 1;
  }
}

function sample(): ClientSample {
  return { kind: "sample", liveBytes: liveBytes() };
}

async function work(): Promise<void> {
  while (begun < requests && wrongEndings.length === 0) {
    begun += 1;
    if (begun % (requests / SAMPLES) === 0) process.send?.(sample());
    await sendOne(begun - 1);
  }
}

process.on("disconnect", () => process.exit());
await Promise.all(Array.from({ length: CONCURRENCY }, work));
const report: ClientReport = { kind: "report", wrongEndings, streams, committed: committed.toString(), thousands };
process.send?.(report);
