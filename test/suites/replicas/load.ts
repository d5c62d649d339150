/** Transactions over `orders` and `stock` in several ways, with messages, locks and readers, through the load balancer. */

import { setTimeout as sleep } from "node:timers/promises";
import { onTestFinished } from "vitest";
import type { Client } from "../../../node/client/index.ts";
import { progresses } from "../../support/processes/processes.ts";
import { Callers, PATIENT } from "./callers.ts";
import type { Cluster } from "./cluster.ts";
import { enlistedServices } from "./enlisted.ts";
import { compete, lead, watchHolder } from "./lockers.ts";
import { Readers } from "./readers.ts";
import { inSoak } from "../../support/counts.ts";

export interface Told {
  readonly kind: string;
  readonly transaction?: string | null;
}

/** Every so many submits and HTTP transactions, one is made to abort. */
const ABORTS_EACH = 8;
/** After each transaction. A load that takes all processors slows the restarts, and so the whole run. */
const PAUSE_MS = inSoak ? 20 : 150;
/** Longer than any rolling restart, so that no keyed submit fails only because the machine is slow. */
const OUTLASTING_MS = 120_000;

const entry = (id: string) => ({ sql: "INSERT INTO entry VALUES (?)", parameters: [id] });
const branches = (id: string) => [
  { participant: "orders", operations: [entry(id), { message: { topic: "placed", body: id } }] },
  { participant: "stock", operations: [entry(id)] },
];
const failing = (id: string) => [branches(id)[0]!, { participant: "stock", operations: [{ sql: "SELECT 1 / 0" }] }];
const answerOf = ({ kind }: Told): string => (kind === "unknown" ? "unanswered" : kind);

export class Load {
  readonly callers: Callers;
  readonly readers: Readers;
  /** By the id of the rows that a transaction writes. */
  readonly told = new Map<string, Told>();
  readonly refusals = new Set<string>();
  /** The keyed submits that began during rolling restarts, each with the answer of its one call. */
  readonly keyedInRestarts: { readonly key: string; readonly told: Told | Error }[] = [];
  private readonly cluster: Cluster;
  private readonly commits = new Map<string, number>();
  private readonly submitter: Client;
  private isRestarting = false;
  private lastCommitMs = 0;
  private longestPauseMs = 0;

  constructor(cluster: Cluster, seed: number) {
    this.cluster = cluster;
    const callers = (this.callers = new Callers(cluster.address, cluster.group.access, seed));
    this.readers = new Readers(callers);
    const [submitter, inviter] = [(this.submitter = callers.connect()), callers.connect()];
    // These have the default retry budget, as an application's client does.
    const keyed = [callers.connect({}), callers.connect({})] as const;
    this.run("submit", (id, number) => this.submit(id, number % ABORTS_EACH === 0));
    this.run("keyed", (id, number) => this.submitKeyed(number % 2 === 0 ? keyed : [keyed[0]], id));
    this.run("ticket", (id) => this.invite(inviter, id));
    this.run("http", (id, number) => this.stepByStep(id, number % ABORTS_EACH === 0));
    if (cluster.isTogether) {
      // As on the page on production, the services know both addresses and need no load balancer.
      const addresses = cluster.coordinators.map(({ address }) => address);
      const services = enlistedServices(cluster, callers.connect(PATIENT, addresses));
      this.run("enlisted", (id) => this.recorded(async () => (await services)(id)));
    }
    for (const client of [submitter, inviter]) lead(callers, client);
    for (const [at, client] of [submitter, inviter, callers.connect()].entries())
      compete(callers, client, `client${at}`);
    watchHolder(callers);
  }

  /** Waits until each way has committed three more transactions. */
  async goesOn(after: string, ...exceptWays: string[]): Promise<void> {
    const goals = [...this.commits]
      .filter(([way]) => !exceptWays.includes(way))
      .map(([way, count]) => [way, count + 3] as const);
    const missing = () => goals.reduce((sum, [way, goal]) => sum + Math.max(0, goal - this.commits.get(way)!), 0);
    const wanted = missing();
    const what = () => `each way commits after ${after}\n${this.cluster.group.said()}`;
    await progresses(what, () => wanted - missing(), wanted).catch((error: Error) => {
      throw new Error(`${JSON.stringify([goals, [...this.commits], [...this.refusals]])} ${error.message}`);
    });
  }

  /** @returns the longest time without any commit, of those that ended during `fault` */
  async longestPauseMsIn(fault: () => Promise<void>): Promise<number> {
    this.longestPauseMs = 0;
    await fault();
    return this.longestPauseMs;
  }

  /** Every keyed submit that meets `restart` goes into `keyedInRestarts`. */
  async duringRestart(restart: () => Promise<void>): Promise<void> {
    const before = this.keyedInRestarts.length;
    this.isRestarting = true;
    await this.cluster.group.until("earlier keyed submits are over", () => this.keyedInRestarts.length > before);
    await restart();
    this.isRestarting = false;
  }

  /** Copies the messages of `orders` into the table `taken` of `stock`. @returns what ends that */
  consume(): () => Promise<void> {
    const consuming = new AbortController();
    onTestFinished(() => consuming.abort());
    const options = { at: "orders", as: "counter", signal: consuming.signal };
    const consumer = this.submitter.consume<string>("placed", options, async (messages, tx) => {
      const bodies = JSON.stringify(messages.map(({ body }) => body));
      await tx.on("stock").sql("INSERT INTO taken SELECT json_array_elements_text(?::json)", [bodies]);
    });
    return () => (consuming.abort(), consumer);
  }

  private run(way: string, transact: (id: string, number: number) => Promise<Told>): void {
    this.commits.set(way, 0);
    this.callers.repeat(async (number) => {
      const id = `${way}-${number}`;
      // What throws has not asked for a commit.
      const outcome = await transact(id, number).catch(
        (error: Error & { reason?: string }) => (this.refusals.add(error.reason ?? error.message), { kind: "aborted" }),
      );
      this.told.set(id, outcome);
      if (outcome.kind === "committed") {
        this.commits.set(way, this.commits.get(way)! + 1);
        this.longestPauseMs = Math.max(this.longestPauseMs, performance.now() - this.lastCommitMs);
        this.lastCommitMs = performance.now();
      }
      await sleep(outcome.kind === "committed" ? PAUSE_MS : 2.5 * PAUSE_MS);
    });
  }

  private submit(id: string, isToAbort: boolean): Promise<Told> {
    return this.recorded(() => this.submitter.submit({ branches: isToAbort ? failing(id) : branches(id) }));
  }

  /** Adds a call that commits to the history, and has the readers ask about its transaction. */
  private async recorded(commit: () => Promise<Told>): Promise<Told> {
    const record = this.callers.history.begin();
    const outcome = await commit();
    if (!outcome.transaction) return outcome;
    record({ model: "transaction", object: outcome.transaction, kind: "commit", answer: answerOf(outcome) });
    this.readers.transactions.push(outcome.transaction);
    return outcome;
  }

  /** All clients send the same request at once, and again until it has committed. */
  private async submitKeyed(clients: readonly Client[], key: string): Promise<Told> {
    this.readers.keys.push(key);
    for (; ; await sleep(50)) {
      const answers = await Promise.all(clients.map((client) => this.submitKeyedOnce(client, key)));
      const committed = answers.find((told) => told?.kind === "committed");
      if (committed) return committed;
    }
  }

  private async submitKeyedOnce(client: Client, key: string): Promise<Told | null> {
    const { isRestarting } = this;
    const record = this.callers.history.begin();
    const request = { key, branches: branches(key), ...(isRestarting && { timeoutMs: OUTLASTING_MS }) };
    const told = await client.submit(request).catch((error: Error) => error);
    if (isRestarting) this.keyedInRestarts.push({ key, told });
    if (told instanceof Error) return null;
    const call = { model: "key", object: key, kind: "submit" } as const;
    if (told.kind === "committed") {
      record({ ...call, answer: told.transaction });
      record({ model: "transaction", object: told.transaction, kind: "commit", answer: "committed" });
      this.readers.transactions.push(told.transaction);
    } else {
      // Any other abort says that no request with this key has committed.
      const isDenied = told.kind === "aborted" && told.reason !== "KEY_IN_PROGRESS";
      record({ ...call, answer: isDenied ? "open" : "unanswered" });
    }
    return told;
  }

  private async invite(client: Client, id: string): Promise<Told> {
    const { history } = this.callers;
    /** `transact` may run the work several times, and tells the outcome of the last run. */
    const commits = new Map<string, ReturnType<typeof history.begin>>();
    let outcome: Told | null = null;
    try {
      return (outcome = await client.transact(async (tx) => {
        this.readers.transactions.push(tx.id);
        await tx.on("orders").run(entry(id));
        await tx.on("orders").send("placed", id);
        await tx
          .on("stock")
          .invite((ticket) =>
            this.cluster.service.join(ticket, () => this.cluster.pool.query("INSERT INTO entry VALUES ($1)", [id])),
          );
        commits.set(tx.id, history.begin());
      }));
    } finally {
      for (const [object, record] of commits) {
        const answer = outcome?.transaction === object ? answerOf(outcome) : "unanswered";
        record({ model: "transaction", object, kind: "commit", answer });
      }
    }
  }

  private async stepByStep(id: string, isToAbort: boolean): Promise<Told> {
    const post = (path: string, body = {}) =>
      this.callers.fetch<{ transaction: string; outcome?: string }>(`transactions/${path}`, 10_000, body);
    const { transaction } = await post("begin");
    this.readers.transactions.push(transaction);
    const end = async (kind: "commit" | "abort"): Promise<Told> => {
      const record = this.callers.history.begin();
      const { outcome = "unknown" } = await post(`${transaction}/${kind}`).catch(() => ({ outcome: "unknown" }));
      const told = { kind: outcome, transaction };
      // A transaction may abort at any time, so an abort without an answer adds nothing.
      if (kind === "commit" || outcome !== "unknown")
        record({ model: "transaction", object: transaction, kind, answer: answerOf(told) });
      return told;
    };
    try {
      for (const { participant, operations } of branches(id))
        await post(`${transaction}/branches/${participant}`, { operations });
    } catch (error) {
      await end("abort");
      throw error;
    }
    return end(isToAbort ? "abort" : "commit");
  }
}
