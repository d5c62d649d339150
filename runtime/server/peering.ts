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
import { isReason, NemconError, shorten, type Reason } from "../base/errors/index.ts";
import { Links, refusal, type ControlMessage, type LinkTuning, type Peer, type Trust } from "../net/link/index.ts";
import type { Security } from "../net/index.ts";
import type { Log } from "../base/telemetry/logs/index.ts";
import type { Claims } from "./claims.ts";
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
  readonly engine: Pick<
    Engine,
    "cluster" | "startClock" | "recordPeerPosition" | "liveIds" | "live" | "services" | "durability" | "disputeJournal"
  > &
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
  /** null: its journal is a local one. */
  readonly replica: { readonly holder: string; readonly zone: string } | null;
  /** The opened journal, with the node's name in it. */
  readonly opening: Pick<OpenNode, "node" | "succession" | "logId" | "disk" | "refused">;
  readonly journal: { readonly durableSequence: number; readonly starts: readonly IncarnationStart[] };
  /** Returns the address where others reach this node. */
  readonly address: () => string;
  readonly member: LinkedNode;
  readonly onControl: (from: string, item: ControlMessage) => void;
  readonly onLinked: (peer: Peer, isUp: boolean) => void;
  /** A peer has ended its link, since the store of its journal is away. */
  readonly onAway: (peer: string, why: string) => void;
  readonly readiness: Readiness;
  readonly security: Security;
  readonly tuning: Partial<LinkTuning>;
  readonly tracing: Tracing | null;
  readonly spans: NodeSpans | null;
  readonly log: Log;
  readonly claims: Claims;
  /** A peer refuses the node's journal. */
  readonly onContradiction: (error: NemconError, from: string | null, trust: Trust) => void;
}

/** Creates the links. They can accept peers at once; the caller adds addresses to connect to. */
export function openLinks(options: PeeringOptions): Links {
  const { cluster, role, accepts, dials, software, opening, journal, member, tracing, spans, log, claims } = options;
  const { node, succession, logId } = opening;
  const links: Links = new Links({
    identity: {
      cluster,
      node,
      role,
      software,
      ...options.replica,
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
    latestBegin: () => member.engine.startClock.latestHeard,
    admit: (hello, trust) =>
      trust.kind === "none" && replacesLinked(hello, member.engine, links)
        ? refusal(
            "NODE_NAME_TAKEN",
            `${hello.node} would replace ${hello.succession?.service}, which is linked with ${node}. Stop the linked node first.`,
          )
        : member.admit(hello),
    events: {
      onHeard: (positions, trust) => {
        // A position that a node never had would get it refused at its next start.
        const isBelieved = claims.isBelieved(positions[0]?.node ?? null, trust);
        for (const position of isBelieved ? positions : positions.slice(0, 1))
          member.engine.recordPeerPosition(position);
      },
      onEnvelopes: (from, envelopes) => {
        tracing?.tracer.received(from, envelopes);
        spans?.received(from, envelopes);
        member.onEnvelopes(from, envelopes);
      },
      onControl: options.onControl,
      onUp: (peer, trust) => {
        claims.onUp(peer.node, trust);
        options.onLinked(peer, true);
        member.onUp(peer.node);
      },
      onDown: (peer) => {
        options.onLinked(peer, false);
        member.onDown(peer.node);
      },
      onRefused: (refused, trust) => {
        const { byPeer, node: peer, address, reason, message } = refused;
        options.readiness.refused(refused, member.engine.cluster.peers.all.size > 0);
        if (byPeer && peer !== null && reason === "JOURNAL_UNAVAILABLE") options.onAway(peer, shorten(message));
        // The node must stop: peers that never saw its lost votes would trust it.
        if (byPeer && isReason(reason) && endsNode.has(reason)) {
          const place = peer === null || address === null ? address : `${peer}@${address}`;
          options.onContradiction(opening.refused(new NemconError(reason, message), place), peer, trust);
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

/** Logs alarms as errors, and reports those by which a journal is an older copy. */
export function loggedObserver(
  log: Log,
  tracing: Tracing | null,
  onContradiction: (error: NemconError, from: string | null) => void,
): Observer {
  const observer: Observer = {
    alarm: (transaction, alarm, detail, protocol, from = null) => {
      log.error({ transaction, alarm }, detail);
      if (provesOldCopy(alarm, protocol))
        onContradiction(
          new NemconError(
            "JOURNAL_RESTORED",
            `${transaction}: ${detail}. Complete journals never contradict each other: this node's, or that of the node named, is an older copy of itself. Restore the latest files of the stale node, then start this node again (docs/operate/recovery.md).`,
          ),
          from,
        );
    },
  };
  return tracing?.tracer.observer(observer) ?? observer;
}

/** Without TLS anybody can call itself a restored copy. `nemcon operator restore` makes none of a node that serves. */
function replacesLinked({ node, succession }: NodeHello, { services }: LinkedNode["engine"], links: Links): boolean {
  if (succession === undefined) return false;
  const { service, sinceMs } = succession;
  const serving = services.nodeOf(service);
  return (
    serving !== node &&
    sinceMs > (services.current(service)?.sinceMs ?? Number.NEGATIVE_INFINITY) &&
    links.isUp(serving)
  );
}
