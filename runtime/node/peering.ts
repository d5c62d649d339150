/** Sets up the links of a server of any role: its description, the check of peers, the handling of messages. */

import {
  provesOldCopy,
  type Engine,
  type Envelope,
  type Observer,
  type PeerRole,
  type Admittance,
  type NodeHello,
  type IncarnationStart,
} from "../engine/index.ts";
import { isReason, NemconError, type Reason } from "../errors/index.ts";
import { Links, type ControlMessage, type LinkTuning, type Peer } from "../link/index.ts";
import type { Security } from "../net/index.ts";
import type { Log } from "../logs/index.ts";
import type { MeasuredEngine } from "./metrics.ts";
import type { NodeSpans } from "./spans.ts";
import type { OpenNode } from "./opening.ts";
import type { Readiness } from "./serving.ts";
import type { Tracing } from "./tracing.ts";

/** Reasons for which a peer refuses a node that must not serve any more. */
const endsNode: ReadonlySet<Reason> = new Set([
  "JOURNAL_RESTORED",
  "IDENTITY_MISMATCH",
  "NODE_REPLACED",
  "PARTICIPANT_RETIRED",
]);

/** The part of a node that its links use. */
export interface LinkedNode {
  readonly engine: Pick<Engine, "cluster" | "begins" | "heard" | "liveIds" | "live" | "services" | "durability"> &
    MeasuredEngine;
  admit(hello: NodeHello): Admittance;
  onEnvelopes(from: string, envelopes: readonly Envelope[]): void;
  onUp(node: string): void;
  onDown(node: string): void;
}

export interface PeeringOptions {
  readonly cluster: string;
  readonly role: PeerRole;
  readonly accepts: readonly PeerRole[];
  readonly dials: readonly PeerRole[];
  readonly software: string;
  /** The opened journal, with the node's name in it. */
  readonly opening: Pick<OpenNode, "node" | "succession" | "logId" | "disk" | "refused">;
  readonly journal: { readonly durableSequence: number; readonly starts: readonly IncarnationStart[] };
  /** Returns the address where others reach this node. */
  readonly address: () => string;
  readonly member: LinkedNode;
  readonly onControl: (from: string, item: ControlMessage) => void;
  readonly onLinked: (peer: Peer, isUp: boolean) => void;
  readonly readiness: Readiness;
  readonly security: Security;
  readonly tuning: Partial<LinkTuning>;
  readonly tracing: Tracing | null;
  readonly spans: NodeSpans | null;
  readonly log: Log;
  /** A peer refuses the node's journal. */
  readonly onContradiction: (error: NemconError) => void;
}

/** Creates the links. They can accept peers at once; the caller adds addresses to connect to. */
export function openLinks(options: PeeringOptions): Links {
  const { cluster, role, accepts, dials, software, opening, journal, member, tracing, spans, log } = options;
  const { node, succession, logId } = opening;
  const links = new Links({
    identity: {
      cluster,
      node,
      role,
      software,
      log: logId,
      starts: journal.starts,
      ...(succession === null ? {} : { succession }),
      // Getters, since the values change while the process runs.
      get sequence() {
        return journal.durableSequence;
      },
      get address() {
        return options.address();
      },
    },
    accepts,
    dials,
    sequence: () => journal.durableSequence,
    heard: () => member.engine.cluster.peers.positionsForFrame(),
    latestBegin: () => member.engine.begins.latestHeard,
    admit: (hello) => member.admit(hello),
    events: {
      onHeard: (positions) => {
        for (const position of positions) member.engine.heard(position);
      },
      onEnvelopes: (from, envelopes) => {
        tracing?.tracer.received(from, envelopes);
        spans?.received(from, envelopes);
        member.onEnvelopes(from, envelopes);
      },
      onControl: options.onControl,
      onUp: (peer) => {
        options.onLinked(peer, true);
        member.onUp(peer.node);
      },
      onDown: (peer) => {
        options.onLinked(peer, false);
        member.onDown(peer.node);
      },
      onRefused: (refused) => {
        const { byPeer, node: peer, address, reason, message } = refused;
        options.readiness.refused(refused, member.engine.cluster.peers.all.size > 0);
        // The node must stop: peers that never saw its lost votes would trust it.
        if (byPeer && isReason(reason) && endsNode.has(reason)) {
          const place = peer === null || address === null ? address : `${peer}@${address}`;
          options.onContradiction(opening.refused(new NemconError(reason, message), place));
        }
      },
    },
    log,
    security: options.security,
    tuning: options.tuning,
  });
  opening.disk.reportTo((shortage) => {
    for (const peer of links.peers())
      if (peer.up && peer.role === "coordinator") links.sendControl(peer.node, { kind: "disk-space", shortage });
  });
  return links;
}

/** Logs alarms as errors. Stops the server if an alarm proves that a journal is an older copy. */
export function loggedObserver(log: Log, tracing: Tracing | null, onFatal: (error: NemconError) => void): Observer {
  const observer: Observer = {
    alarm: (transaction, alarm, detail, protocol) => {
      log.error({ transaction, alarm }, detail);
      if (provesOldCopy(alarm, protocol))
        onFatal(
          new NemconError(
            "JOURNAL_RESTORED",
            `${transaction}: ${detail}. Whole journals never contradict each other: this node's, or that of the node named, is an older copy of itself. Restore the latest files of that one, then start this node again (docs/operate/recovery.md).`,
          ),
        );
    },
  };
  return tracing?.tracer.observer(observer) ?? observer;
}
