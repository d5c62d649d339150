/** A shipped coordinator or participant over the shipped journal, for as long as its replica holds its name. */

import { Coordinator } from "../../coordinator/coordinator.ts";
import { Participant } from "../../participant/participant.ts";
import { JournalTables } from "../../participant/resources/external/journal-tables.ts";
import { WithOwnTables } from "../../participant/resources/external/own-tables.ts";
import { ExternalResource } from "../../participant/resources/external/resource.ts";
import type { Answer, Message, TransactionId } from "../../protocols/index.ts";
import type { EngineHostOptions, Envelope, JournalPosition, NodeHello } from "../../runtime/engine/index.ts";
import { openJournal, type SqliteJournal } from "../../runtime/journal/index.ts";
import type { Claimed, HeldNode } from "../../runtime/journal/shared/index.ts";
import { simulatedTimes } from "../index.ts";
import { OwnedDatabase } from "./database.ts";
import type { JudgedNode } from "./judges.ts";
import type { SimulatedProcess } from "./process.ts";
import type { SimulatedServer } from "./server.ts";

type Core = Coordinator | Participant;

/** A node's end of a link. */
export interface SimulatedLinkEnd {
  readonly peer: ReplicatedNode;
  /** Runs a function at the peer, after those sent before, unless the link ends. */
  send(deliver: () => void): void;
  cut(): void;
}

const WAL_BYTES = 16 * 1024;
const PEERS = 1_000;

export class ReplicatedNode implements HeldNode, JudgedNode {
  readonly name: string;
  readonly node: string;
  readonly holder: string;
  readonly process: SimulatedProcess;
  readonly core: Core;
  /** By the peer's name. */
  readonly links = new Map<string, SimulatedLinkEnd>();
  state: "opening" | "serving" | "closed" = "opening";
  private readonly journal: SqliteJournal;
  /** What a participant closes after its core. */
  private readonly parts: { close(): void }[] = [];
  /** By transaction, the rows of its forced records, each with the messages of its step. */
  private readonly forced = new Map<TransactionId, { readonly row: number; readonly sends: readonly Message[] }[]>();

  /** @param server its database; null: it is a coordinator */
  constructor(process: SimulatedProcess, { name, file, holder }: Claimed, server: SimulatedServer | null) {
    [this.process, this.name, this.node, this.holder] = [process, name, name, holder.id];
    const { journal, replayed } = openJournal({
      file,
      own: true,
      cluster: "simulated",
      node: name,
      role: server === null ? "coordinator" : "participant",
      walBytes: WAL_BYTES,
      replication: holder,
      faults: { noSync: true },
      hooks: {
        onFatal: (error) => {
          throw error;
        },
      },
    });
    this.journal = journal;
    process.scene.judges.opened(this);
    this.core = server === null ? this.coordinator() : this.participant(server);
    this.core.open(replayed);
  }

  get incarnation(): number {
    return this.journal.incarnation;
  }

  get starts(): JudgedNode["starts"] {
    return this.journal.starts;
  }

  get durableSequence(): number {
    return this.journal.durableSequence;
  }

  /** Whether it can take a request or a link now. */
  get isAwake(): boolean {
    return this.state === "serving" && !this.process.isPaused && !this.process.isKilled;
  }

  /** At a participant: the transaction of each stored message, also of those that wait for an earlier one. */
  get messages(): TransactionId[] {
    const sql = "SELECT transaction_id FROM nemcon_messages UNION ALL SELECT transaction_id FROM nemcon_delayed";
    return this.journal.database.prepare<[], TransactionId>(sql).pluck().all();
  }

  serve(): void {
    this.state = "serving";
    this.process.scene.note(`${this.holder} serves ${this.name} as incarnation ${this.incarnation}`);
  }

  close(): void {
    if (this.state === "closed") return;
    this.state = "closed";
    if (!this.process.isKilled) this.process.scene.note(`${this.holder} closes ${this.name}`);
    for (const link of this.links.values()) link.cut();
    this.core.close();
    for (const part of this.parts) part.close();
    this.journal.close();
  }

  hello(): NodeHello {
    const { name: node, journal, durableSequence: sequence, starts, core } = this;
    this.process.scene.judges.told(this, "its hello");
    const role = core instanceof Coordinator ? "coordinator" : "participant";
    return { node, role, log: journal.log, sequence, starts };
  }

  /** As a server does: what looks wrong to a fenced node is no failure (protocols §A.19-7). */
  failUnlessFenced(what: string): void {
    if (this.state === "closed") return;
    this.journal.later?.confirm();
    this.core.engine.durability.after(() =>
      this.process.scene.judges.violated("no failure", `${this.holder}: ${what}`),
    );
  }

  /** Passes an answer on to a client. */
  answer(id: TransactionId, { outcome }: Answer): void {
    const { judges } = this.process.scene;
    if (this.process.isKilled || (outcome !== "committed" && outcome !== "aborted")) return;
    judges.told(this, `${outcome} for ${id}`, outcome === "committed" ? this.forced.get(id)?.[0]?.row : 0);
    judges.answered(id, outcome === "committed" ? "commit" : "abort");
  }

  private coordinator(): Coordinator {
    const common = this.common();
    const atParticipant = (to: string, what: string, deliver: (participant: Participant) => void): void =>
      this.send(to, what, 0, (core) => deliver(core as Participant));
    return new Coordinator({
      ...common,
      defaultProtocol: "2pc",
      allowUnsafe: false,
      limits: { queue: 1_000, participants: PEERS, peers: PEERS },
      acceptors: [],
      network: {
        ...common.network,
        isUp: (node) => this.links.has(node),
        sendWatermark: (to, below, except) =>
          atParticipant(to, "a watermark", (participant) => participant.onWatermark(this.name, below, except)),
        sendRetirement: (to, retirement) =>
          atParticipant(to, "a retirement", (participant) => participant.onRetirement(this.name, retirement)),
        sendBranchesRequest: (to, request) => {
          const peer = this.links.get(to)?.peer;
          atParticipant(to, "a request for branches", (participant) => {
            const report = participant.onBranchesRequest(this.name, request);
            peer?.send(this.name, "its branches", 0, (core) => (core as Coordinator).onBranchesReport(to, report));
          });
        },
        acceptorsChanged: () => undefined,
      },
    });
  }

  private participant(server: SimulatedServer): Participant {
    const { process } = this;
    const database = new OwnedDatabase(server, process, this);
    const onOutsideWrite = (_id: TransactionId, detail: string): void => this.failUnlessFenced(detail);
    const external = new ExternalResource({ database, scheduler: process.scheduler, onOutsideWrite });
    const resource = new WithOwnTables({
      external,
      journal: new JournalTables(this.journal, () => process.clock.calendarMs(), this.name),
      resolve: (work) => work,
      shortage: () => null,
      fullStore: () => null,
      onTablesChanged: () => undefined,
    });
    this.parts.push(external, database);
    return new Participant({ ...this.common(), lockWaitMs: 0, resource });
  }

  private common(): EngineHostOptions {
    const { name: node, incarnation, journal, forced } = this;
    const { clock, scheduler, scene } = this.process;
    return {
      node,
      incarnation,
      clock,
      scheduler,
      random: scene.random,
      journal,
      times: simulatedTimes,
      retention: { keepMs: 3_600_000, maxBytes: 10_000_000, sweepMs: 60_000 },
      limits: { peers: PEERS },
      network: { send: (to, envelopes) => this.sendEnvelopes(to, envelopes) },
      observer: {
        alarm: (id, alarm, detail) => scheduler.soon(() => this.failUnlessFenced(`${alarm} of ${id}: ${detail}`)),
        ignored: () => undefined,
        stepped: (id, _protocol, { records = [], sends = [] }) => {
          if (!records.some(({ force }) => force)) return;
          const step = { row: journal.size.nextSequence, sends: sends.map(({ body }) => body) };
          forced.set(id, [...(forced.get(id) ?? []), step]);
        },
      },
    };
  }

  private sendEnvelopes(to: string, envelopes: readonly Envelope[]): void {
    const what = envelopes.map(({ transaction, body }) => `${body.kind} of ${transaction}`).join(", ");
    const rows = envelopes.map(
      ({ transaction, body }) => this.forced.get(transaction)?.find(({ sends }) => sends.includes(body))?.row ?? 0,
    );
    this.send(to, what, Math.max(0, ...rows), (core) => core.onEnvelopes(this.name, envelopes));
  }

  private send(to: string, what: string, forced: number, deliver: (core: Core) => void): void {
    const link = this.links.get(to);
    if (link === undefined || this.process.isKilled) return;
    this.process.scene.judges.told(this, `${what} to ${to}`, forced);
    const { name: node, incarnation, durableSequence: sequence } = this;
    const { startClock, cluster } = this.core.engine;
    const positions: JournalPosition[] = [
      { node, incarnation, sequence, latestBegin: startClock.latestHeard },
      ...cluster.peers.positionsForFrame(),
    ];
    link.send(() => {
      const { core } = link.peer;
      for (const position of positions) core.engine.recordPeerPosition(position);
      deliver(core);
    });
  }
}
