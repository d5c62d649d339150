/**
 * The common part of participants and acceptors: an engine with its interfaces to the outside, links to peers, and the
 * handling of watermarks from coordinators. Neither role begins transactions.
 */

import {
  ownerOf,
  endOfIds,
  type NodeId,
  type ProtocolName,
  type Times,
  type TransactionId,
} from "../../protocols/index.ts";
import { Engine, type AnyMachine } from "./engine.ts";
import type { Entry } from "./entry.ts";
import { otherIdKnowledge } from "./outcomes/id-knowledge.ts";
import { namesOf, type Admittance, type NodeHello } from "./cluster/membership.ts";
import type { Clock, Envelope, Journal, Network, Observer, Random, Resource, Scheduler } from "./ports.ts";
import type { RetentionTimes } from "./outcomes/retention.ts";
import { admitNode } from "./cluster/services.ts";

export interface EngineHostOptions {
  readonly node: NodeId;
  readonly incarnation: number;
  readonly times: Times;
  readonly retention: RetentionTimes;
  /** `peers`: the largest number of node names that may be known. */
  readonly limits: { readonly peers: number };
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly random: Random;
  readonly journal: Journal;
  readonly network: Network;
  readonly observer: Observer;
}

export interface EngineHostRole {
  readonly machines: (protocol: ProtocolName) => AnyMachine;
  readonly resource: Resource | null;
  /** How long a resource request may wait for locks, in milliseconds; 0: not at all. */
  readonly lockWaitMs: number;
}

const FLUSH_MS = 100;

export class EngineHost {
  readonly engine: Engine;
  /** The nodes that this one has a link to now. */
  protected readonly up = new Set<NodeId>();
  private readonly mostPeers: number;

  constructor(options: EngineHostOptions, role: EngineHostRole) {
    const { node, incarnation, times, limits, clock, scheduler, random, journal, network, observer, retention } =
      options;
    this.mostPeers = limits.peers;
    this.engine = new Engine({
      env: {
        self: node,
        incarnation,
        times,
        coordinators: () => namesOf(this.engine.cluster, "coordinator"),
        group: () => null,
        isLinked: (peer) => this.up.has(peer),
      },
      ...role,
      identity: otherIdKnowledge,
      clock,
      scheduler,
      random,
      journal,
      network,
      observer,
      retention,
      flushMs: FLUSH_MS,
    });
  }

  /** Replays the journal and takes the locks of prepared branches again. Nothing is answered before it returns. */
  open(rows: Iterable<{ readonly sequence: number; readonly entries: readonly Entry[] }>): void {
    this.engine.restore(rows);
  }

  onEnvelopes(from: NodeId, envelopes: readonly Envelope[]): void {
    this.engine.deliver(from, envelopes);
  }

  /**
   * Handles a watermark. A coordinator may close its own ids, and those of coordinators that it replaced. Of the latter
   * it names one, and all are closed: it was restored from a copy that may not know the others. About other ids it is
   * ignored.
   */
  onWatermark(from: NodeId, below: TransactionId, except: readonly string[]): void {
    const owner = ownerOf(below);
    const { services, outcomes } = this.engine;
    if (owner === from) this.engine.applyWatermark(from, below, except);
    else if (services.successorOf(owner) === from)
      for (const replaced of services.replacedBy(from)) {
        const end = endOfIds(replaced);
        // The coordinator repeats this watermark all the time; it is written only once.
        if (outcomes.watermark(replaced)?.below !== end) this.engine.applyWatermark(replaced, end, []);
      }
  }

  admit(hello: NodeHello): Admittance {
    return admitNode(this.engine.cluster, hello, this.mostPeers);
  }

  onUp(node: NodeId): void {
    this.up.add(node);
    this.engine.suspect(node, false);
  }

  onDown(node: NodeId): void {
    this.up.delete(node);
    this.engine.suspect(node, true);
  }

  close(): void {
    this.engine.shutdown();
  }
}
