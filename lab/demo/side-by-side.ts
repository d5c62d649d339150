/**
 * The same transaction under several protocols at the same moment, followed by the traces of the servers. It does its work
 * first. Then all commits begin at once, and their messages may be slowed down, so that people can follow them.
 */

import { renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { connect, TransactionAborted, type Client, type Transaction } from "../../node/client/index.ts";
import type { MessageView, ProtocolView, TransferRequest } from "../../runtime/api/http/index.ts";
import { protocols as machines, type ProtocolName } from "../../protocols/index.ts";
import { NemconError } from "../../runtime/base/errors/index.ts";
import { TRACED_AGAIN } from "../../runtime/server/index.ts";
import { diagramElement, diagramOf, inOrder, type TraceEvent } from "../../protocols/trace/index.ts";
import {
  traceFile,
  TraceTail,
  DevBranches,
  untilLinked,
  type BreakableCluster,
  type DevLayout,
} from "../cluster/index.ts";
import { Followed } from "./followed.ts";
import { stateOf, storyOf, whyNoMajority } from "./story.ts";

/** How long a message takes that people are to follow, in milliseconds. */
const SLOW_MS = 450;
/**
 * The same once the coordinator is gone. What the others do then begins with their timeouts, which are slow enough, and
 * slower messages would make them try again and again.
 */
const SLOW_RECOVERY_MS = 80;
/** How long a vote takes to a coordinator that is to be killed before it decides, in milliseconds. Pings allow 3 s. */
const HELD_VOTE_MS = 2_500;
/** A message that has not arrived after this time is lost, in milliseconds. */
const LOST_MS = 2_000;
const LOOK_MS = 25;
/** How long servers may take to begin their traces. */
const TRACED_MS = 2_000;
/** How often the participants are asked for their branches, in milliseconds. */
const LIST_MS = 500;

interface Begun {
  readonly protocol: ProtocolName;
  readonly transaction: Transaction;
}

export class SideBySide {
  private readonly cluster: BreakableCluster;
  private readonly sent: (message: MessageView) => void;
  private readonly branches: DevBranches;
  private readonly usesBanks: boolean;
  private readonly tails = new Map<string, TraceTail>();
  private followed: readonly Followed[] = [];
  /** The protocols under which the latest run could not begin. */
  private refused: readonly ProtocolView[] = [];
  /** Transactions of earlier runs that are still open, with their rows locked. */
  private earlier: readonly Followed[] = [];
  private coordinator = "";
  /** Servers whose end is in the diagrams. */
  private readonly killed = new Set<string>();
  /** The latest diagram of each transaction, and what it shows. */
  private readonly diagrams = new WeakMap<Followed, { readonly drawn: string; readonly svg: string }>();
  private run = 0;
  private stopped = new AbortController();

  /**
   * @param usesBanks whether participants have the tables of the workload smallbank
   * @param sent called with each message of the transaction
   */
  constructor(cluster: BreakableCluster, usesBanks: boolean, sent: (message: MessageView) => void) {
    this.cluster = cluster;
    this.usesBanks = usesBanks;
    this.sent = sent;
    this.branches = new DevBranches(cluster.layout.participants.slice(0, 2));
  }

  /** What the transaction does, for people. */
  get does(): string {
    const [from = "", to] = this.participants;
    if (!this.usesBanks) return `sends a message to the topic ${TOPIC} of ${this.participants.join(" and of ")}`;
    return to === undefined
      ? `moves ${AMOUNT} between two accounts of ${from}`
      : `moves ${AMOUNT} from ${from} to ${to}`;
  }

  views(): ProtocolView[] {
    return [...this.followed.map((each) => this.viewOf(each)), ...this.refused];
  }

  /** Transactions of earlier runs that are still open. */
  unfinished(): string[] {
    return this.earlier.filter(({ endedMs }) => endedMs === null).map(({ transaction }) => transaction);
  }

  /**
   * Runs the transaction. Resolves when its commits have begun.
   *
   * @throws NemconError if no coordinator or participant can do its work now
   */
  async begin({ slow, stopCoordinator }: TransferRequest): Promise<void> {
    const { coordinators } = this.cluster.layout;
    const coordinator = coordinators.find(({ name }) => this.cluster.isUsable(name));
    if (coordinator === undefined)
      throw new NemconError(
        "COORDINATOR_UNREACHABLE",
        "No coordinator runs that the participants can reach: start one.",
      );
    const missing = this.participants.find((name) => !this.cluster.isUsable(name));
    if (missing !== undefined)
      throw new NemconError(
        "NOT_ACTIVE",
        `The transaction has to do its work at ${missing} first, which can't be reached. Repair the server, start the transaction, and then inject the fault.`,
      );
    this.stopped.abort();
    this.cluster.delayMs = 0;
    // Servers that have just been started may not have linked again.
    await untilLinked(coordinator.address, this.participants, LINKED_MS);
    this.earlier = this.all.filter(({ endedMs }) => endedMs === null);
    this.followed = [];
    this.refused = [];
    this.coordinator = coordinator.name;
    this.run += 1;
    const client = connect(coordinator.address);
    let transactions: readonly Transaction[];
    try {
      const { begun, refused } = await this.beginEach(client);
      transactions = begun.map(({ transaction }) => transaction);
      await this.trace(transactions);
      await Promise.all(transactions.map((transaction, index) => this.work(transaction, index)));
      // Other participants may be down. Without an answer it is only not shown what is locked.
      const open = await this.branches.open().catch(() => []);
      this.refused = refused;
      this.followed = begun.map(({ protocol, transaction: { id } }) => {
        const locksAt = (participant: string): string[] =>
          open
            .filter((branch) => branch.transaction === id && branch.participant === participant)
            .flatMap(({ locks }) => locks.flatMap((lock) => EXCLUSIVE.exec(lock)?.[1] ?? []));
        const locks = new Map(this.participants.map((participant) => [participant, locksAt(participant)]));
        return new Followed(protocol, id, coordinator.name, locks);
      });
    } catch (thrown) {
      client.close();
      this.watch(false);
      if (!(thrown instanceof TransactionAborted)) throw thrown;
      throw new NemconError("NOT_ACTIVE", `The transaction could not do its work. ${thrown.message}. Run it again.`);
    }
    this.cluster.delayMs = slow ? SLOW_MS : 0;
    if (stopCoordinator) this.cluster.delayTo(coordinator.name, HELD_VOTE_MS);
    // The page shows what the servers say: the client may be told less.
    const ended = transactions.map((each) => each.commit({ timeoutMs: COMMIT_MS }).catch(() => undefined));
    void Promise.all(ended).then(() => client.close());
    this.watch(stopCoordinator);
  }

  /**
   * Begins a transaction under each protocol that the coordinator accepts now.
   *
   * @throws NemconError if it refuses a protocol that needs no acceptors
   */
  private async beginEach(client: Client): Promise<{ begun: Begun[]; refused: ProtocolView[] }> {
    const names = (["2pc", "3pc", "paxos-commit"] as const).filter(
      (name) => machines[name].acceptor === null || this.cluster.layout.acceptors.length > 0,
    );
    const begun: Begun[] = [];
    const refused: ProtocolView[] = [];
    for (const protocol of names) {
      // The client would retry this refusal until its timeout, while the other protocols wait.
      const noMajority = whyNoMajority(protocol, this.cluster.servers());
      if (noMajority !== null) {
        refused.push(refusedView(protocol, noMajority));
        continue;
      }
      try {
        begun.push({ protocol, transaction: await client.begin({ protocol }) });
      } catch (thrown) {
        if (!(thrown instanceof NemconError) || machines[protocol].acceptor === null) throw thrown;
        refused.push(refusedView(protocol, thrown.message));
      }
    }
    return { begun, refused };
  }

  /** Follows the transactions from now on, with earlier ones that are open. */
  private watch(stopCoordinator: boolean): void {
    const stopped = new AbortController();
    this.stopped = stopped;
    for (const participant of this.participants) void this.list(participant, stopped.signal);
    void this.follow(stopCoordinator, stopped.signal).finally(() => {
      if (stopped.signal.aborted) return;
      stopped.abort();
      this.cluster.delayMs = 0;
      this.endTrace();
    });
  }

  close(): void {
    this.stopped.abort();
    this.endTrace();
    this.branches.close();
  }

  private get participants(): readonly string[] {
    return this.cluster.layout.participants.slice(0, 2).map(({ name }) => name);
  }

  /** Does the work of one transaction, on rows of its own: those of earlier runs may still be locked. */
  private async work(transaction: Transaction, index: number): Promise<void> {
    // As many rows as protocols for each run, at the first participant and at the last, which may be the same one.
    const row = (this.run * 3 + index) % (CUSTOMERS / 2);
    const [first = "", last = first] = this.participants;
    const transfer = [
      [first, -AMOUNT, 1 + row],
      [last, AMOUNT, 1 + row + CUSTOMERS / 2],
    ] as const;
    for (const [participant, amount, customer] of transfer) {
      const branch = transaction.on(participant);
      if (!this.usesBanks) await branch.send(TOPIC, { run: this.run });
      else await branch.sql("UPDATE checking SET balance = balance + ? WHERE customer = ?", [amount, customer]);
    }
  }

  /** Has these transactions traced, with earlier ones that are open, and waits until each running server says so. */
  private async trace(transactions: readonly Transaction[]): Promise<void> {
    const { directory } = this.cluster.layout;
    for (const { name } of this.cluster.servers())
      if (!this.tails.has(name)) this.tails.set(name, new TraceTail(traceFile(directory, name)));
    const ids = [...transactions.map(({ id }) => id), ...this.unfinished()];
    // At once as a whole: an empty file would have everything traced.
    writeFileSync(`${traceSwitch(directory)}.new`, `${ids.join("\n")}\n`);
    renameSync(`${traceSwitch(directory)}.new`, traceSwitch(directory));
    const waiting = new Set(this.cluster.servers().flatMap(({ name, state }) => (state === "running" ? [name] : [])));
    for (const endMs = Date.now() + TRACED_MS; waiting.size > 0 && Date.now() < endMs; await pause(LOOK_MS))
      for (const event of this.news()) {
        this.take(event);
        if (event.kind === "note" && event.text === TRACED_AGAIN) waiting.delete(event.node);
      }
  }

  /** What the traces have had since the last call, causes before effects. */
  private news(): TraceEvent[] {
    return [...this.tails.values()].flatMap((tail) => tail.next()).toSorted(inOrder);
  }

  private endTrace(): void {
    turnTracesOff(this.cluster.layout.directory);
    for (const tail of this.tails.values()) tail.close();
    this.tails.clear();
  }

  private get all(): readonly Followed[] {
    return [...this.earlier, ...this.followed];
  }

  /** Reads the traces until all transactions are over, however long that takes, and what follows that. */
  private async follow(stopCoordinator: boolean, signal: AbortSignal): Promise<void> {
    let mayStop = stopCoordinator;
    const slowUntilMs = Date.now() + SLOW_FOR_MS;
    for (let endMs = Infinity; !signal.aborted && Date.now() < endMs; await pause(LOOK_MS)) {
      if (this.cluster.delayMs === SLOW_MS && !this.cluster.isUsable(this.coordinator))
        this.cluster.delayMs = SLOW_RECOVERY_MS;
      if (this.cluster.delayMs > 0 && Date.now() > slowUntilMs) this.cluster.delayMs = 0;
      for (const event of this.news()) this.take(event);
      this.noteKills();
      if (mayStop && this.followed.every(({ branches }) => branches.every(({ state }) => state === "prepared"))) {
        mayStop = false;
        await this.cluster.act(this.coordinator, "stop");
        // Also ends the delay of the votes.
        if (!signal.aborted) this.cluster.delayMs = Math.min(this.cluster.delayMs, SLOW_RECOVERY_MS);
      }
      // Acknowledgements follow the end, and what acceptors are told.
      const afterMs = Date.now() + AFTER_MS + 3 * this.cluster.delayMs;
      endMs = this.all.every(({ isOver }) => isOver) ? Math.min(endMs, afterMs) : Infinity;
    }
  }

  /** Asks a participant again and again which branches it still has. */
  private async list(participant: string, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const open = await this.branches.openAt(participant).catch(() => null);
      if (open !== null && !signal.aborted) {
        // A branch that has ended in the usual way is in the trace by now.
        for (const event of this.news()) this.take(event);
        for (const each of this.all)
          if (!open.some(({ transaction }) => transaction === each.transaction)) each.takeAbsence(participant);
      }
      await pause(LIST_MS, undefined, { ref: false });
    }
  }

  /** A process that is killed can't write that into its trace. */
  private noteKills(): void {
    for (const { name, state } of this.cluster.servers()) {
      if (state !== "stopped") this.killed.delete(name);
      if (state !== "stopped" || this.killed.has(name)) continue;
      this.killed.add(name);
      for (const each of this.all) {
        const lamport = each.events.findLast(({ node }) => node === name)?.lamport ?? 0;
        each.take({ kind: "crash", why: "", node: name, host: name, lamport, incarnation: 0, atMs: Date.now() });
      }
    }
  }

  private take(event: TraceEvent): void {
    if (event.kind === "start" || event.kind === "crash") for (const each of this.all) each.take(event);
    if (!("transaction" in event)) return;
    const followed = this.all.find(({ transaction }) => transaction === event.transaction);
    // The commit is what is compared, and not the work before it.
    if (followed === undefined || event.atMs < followed.beganMs) return;
    followed.take(event);
    if (event.kind === "send")
      this.sent({ protocol: event.protocol, from: event.node, to: event.to, ms: this.cluster.delayMs });
  }

  private viewOf(followed: Followed): ProtocolView {
    const { protocol, transaction, branches, beganMs, endedMs } = followed;
    return {
      protocol,
      title: titleOf(protocol),
      transaction,
      state: stateOf(followed),
      text: storyOf(followed, this.cluster.servers()),
      branches,
      beganMs,
      endedMs,
      diagram: this.diagramOf(followed),
    };
  }

  /** Drawn again when something has happened, or when messages are lost that were under way. */
  private diagramOf(followed: Followed): string {
    const { events, seen, transaction, beganMs } = followed;
    const underwaySinceMs = Date.now() - LOST_MS;
    const lost = events.filter((event) => event.kind === "send" && event.atMs <= underwaySinceMs).length;
    const drawn = `${seen} ${lost}`;
    const latest = this.diagrams.get(followed);
    if (latest?.drawn === drawn) return latest.svg;
    const starts = this.cluster.servers().map(({ name, role }): TraceEvent => {
      const header = { node: name, host: name, lamport: 0, incarnation: 0, atMs: beganMs - 1 };
      return { ...header, kind: "start", role, sequence: 0 };
    });
    const options = { transaction, title: "", underwaySinceMs, mostRows: MOST_ROWS };
    const svg = diagramElement(diagramOf([...starts, ...events], options));
    this.diagrams.set(followed, { drawn, svg });
    return svg;
  }
}

const MOST_ROWS = 80;

/** The slow motion ends after this time, in milliseconds, since it also slows the cluster's other clients down. */
const SLOW_FOR_MS = 600_000;
const AFTER_MS = 500;
/** A lock on a row that nobody else may write, and not one on the table's schema. */
const EXCLUSIVE = /^exclusive: (.*)/;
/** How long a coordinator may take to link with the participants. */
const LINKED_MS = 5_000;
const TOPIC = "nemcon-dev";
const AMOUNT = 10;
/** Accounts that every development cluster has in each bank. */
const CUSTOMERS = 200;
/** How long votes may take, in milliseconds. */
const COMMIT_MS = 10_000;

function refusedView(protocol: ProtocolName, text: string): ProtocolView {
  const nowMs = Date.now();
  return {
    protocol,
    title: titleOf(protocol),
    transaction: "",
    state: "refused",
    text,
    branches: [],
    beganMs: nowMs,
    endedMs: nowMs,
    diagram: "",
  };
}

function titleOf(protocol: ProtocolName): string {
  return machines[protocol].family.replace(/^./, (first) => first.toUpperCase());
}

/** The file that turns all traces on. */
function traceSwitch(directory: string): string {
  return join(directory, "traces-on");
}

export function turnTracesOff(directory: string): void {
  rmSync(traceSwitch(directory), { force: true });
}

/** The arguments of a server whose transactions can be followed. */
export function followedArguments({ directory, coordinators }: DevLayout, name: string): string[] {
  return [
    `--trace=${traceFile(directory, name)}`,
    `--fault-trace-while=${traceSwitch(directory)}`,
    // Longer than a slow message and its answer take, or each would be sent several times.
    ...(coordinators.some((each) => each.name === name) ? [`--times-acknowledgement-ms=${2 * SLOW_MS + 100}`] : []),
  ];
}
