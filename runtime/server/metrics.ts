/** What every server tells monitoring systems about itself: its links, its journal, and what waits for a decision. */

import type { Engine } from "../engine/index.ts";
import type { SqliteJournal } from "../journal/index.ts";
import type { Links } from "../net/link/index.ts";
import type { TlsIdentity } from "../net/index.ts";
import type { Metric, Sample } from "../base/telemetry/metrics/index.ts";
import type { WaitingTransaction } from "./operator/index.ts";
import type { Replica } from "../journal/shared/index.ts";

export type MeasuredEngine = Pick<Engine, "liveIds" | "live" | "queuedCount" | "counts"> & {
  readonly waits: Pick<Engine["waits"], "count" | "durations">;
};

export interface MeasuredNode {
  readonly labels: { readonly node: string; readonly role: string; readonly cluster: string; readonly version: string };
  readonly engine: MeasuredEngine;
  /** Whether a link with this peer is still needed; false for one that was replaced or retired. */
  readonly isNeeded: (peer: string) => boolean;
  readonly links: Pick<Links, "peers">;
  readonly journal: Pick<SqliteJournal, "size" | "shortage" | "commitTimes">;
}

/** A transaction that takes work and is not in its commit yet. Coordinators keep it outside of the engine. */
export interface ActiveTransaction {
  /** When it began, in calendar milliseconds. */
  readonly sinceMs: number;
}

type Waiting = Pick<WaitingTransaction, "state" | "forMs">;

function one(value: number): Sample[] {
  return [{ value }];
}

/** @param waiting what `nemcon operator in-doubt` lists */
export function nodeMetrics(
  { labels, engine, isNeeded, links, journal }: MeasuredNode,
  waiting: Iterable<Waiting>,
  active: Iterable<ActiveTransaction> = [],
): readonly Metric[] {
  const open = new Map<string, number>();
  const nowMs = Date.now();
  let activeMs = 0;
  const count = (state: string, sinceMs: number): void => {
    open.set(state, (open.get(state) ?? 0) + 1);
    if (state === "active") activeMs = Math.max(activeMs, nowMs - sinceMs);
  };
  for (const { sinceMs } of active) count("active", sinceMs);
  for (const id of engine.liveIds()) {
    const live = engine.live(id);
    if (live !== undefined) count(live.view.state, live.sinceMs);
  }
  const peers = links.peers().filter(({ node: peer, up }) => up || isNeeded(peer));
  return [
    { name: "nemcon_info", type: "gauge", help: "This server.", samples: [{ labels, value: 1 }] },
    {
      name: "nemcon_open_transactions",
      type: "gauge",
      help: "Transactions in flight at this server, by state.",
      samples: Array.from(open, ([state, value]) => ({ labels: { state }, value })),
    },
    ...waitingMetrics(waiting, activeMs),
    ...(labels.role === "participant" ? lockMetrics(engine.waits) : []),
    {
      name: "nemcon_turn_duration_seconds",
      type: "histogram",
      help: "Duration of the engine's turns. In one turn the engine handles a batch of inputs and writes the results to the journal.",
      samples: [{ value: engine.counts.turns }],
    },
    {
      name: "nemcon_inputs_total",
      type: "counter",
      help: "Protocol messages from other nodes, requests and expired timers that the engine has handled.",
      samples: one(engine.counts.inputs),
    },
    {
      name: "nemcon_queued_inputs",
      type: "gauge",
      help: "Messages, requests and timeouts that wait for the engine's next turn.",
      samples: one(engine.queuedCount),
    },
    {
      name: "nemcon_peer_up",
      type: "gauge",
      help: "Whether the link to a peer is up. A peer that was replaced or retired is left out.",
      samples: peers.map(({ up, ...peer }) => ({ labels: labelsOf(peer), value: Number(up) })),
    },
    {
      name: "nemcon_peer_queued_bytes",
      type: "gauge",
      help: "Bytes that wait to be sent to a peer.",
      samples: peers.map(({ queuedBytes, ...peer }) => ({ labels: labelsOf(peer), value: queuedBytes })),
    },
    {
      name: "nemcon_peer_dropped_messages_total",
      type: "counter",
      help: "Messages that were dropped because a peer reads too slowly. The protocols resend them.",
      samples: peers.map(({ shed, ...peer }) => ({ labels: labelsOf(peer), value: shed })),
    },
    {
      name: "nemcon_forced_write_duration_seconds",
      type: "histogram",
      help: "Duration of forced writes to the journal, including any database changes that are written with them.",
      samples: [{ value: journal.commitTimes }],
    },
    {
      name: "nemcon_journal_rows_total",
      type: "counter",
      help: "Rows written to the journal since it was created.",
      samples: one(journal.size.nextSequence - 1),
    },
    {
      name: "nemcon_journal_bytes",
      type: "gauge",
      help: "Size of the journal's rows that are still needed.",
      samples: one(journal.size.bytes),
    },
    {
      name: "nemcon_disk_full",
      type: "gauge",
      help: "Whether new transactions are refused for lack of disk space.",
      samples: one(Number(journal.shortage !== null)),
    },
  ];
}

/** What a process tells of itself, whatever nodes it has. @param identity null: it has no TLS */
export function processMetrics(identity: Pick<TlsIdentity, "validToMs"> | null): readonly Metric[] {
  const { user, system } = process.cpuUsage();
  return [
    {
      name: "nemcon_certificate_expiry_timestamp_seconds",
      type: "gauge",
      help: "When the server's certificate expires, in seconds since 1970.",
      samples: identity === null ? [] : one(identity.validToMs / 1_000),
    },
    {
      name: "process_cpu_seconds_total",
      type: "counter",
      help: "CPU time of the process.",
      samples: one((user + system) / 1e6),
    },
    {
      name: "process_resident_memory_bytes",
      type: "gauge",
      help: "Resident memory of the process.",
      samples: one(process.memoryUsage.rss()),
    },
    {
      name: "process_start_time_seconds",
      type: "gauge",
      help: "When the process started, in seconds since 1970.",
      // The same at every scrape, since each change counts as a restart.
      samples: one(performance.timeOrigin / 1_000),
    },
  ];
}

interface MeasuredReplica {
  readonly health: { readonly obstacle: string };
  readonly labels: { readonly cluster: string; readonly name: string };
  readonly replica: Pick<Replica, "trouble" | "takeovers" | "failovers">;
  readonly nodes: readonly unknown[];
}

/** What all replicas of a process count together. */
export function replicaMetrics(replicas: readonly MeasuredReplica[]): readonly Metric[] {
  const sum = (of: (each: MeasuredReplica) => number): Sample[] =>
    one(replicas.reduce((total, each) => total + of(each), 0));
  return [
    {
      name: "nemcon_journal_store_up",
      type: "gauge",
      help: "Whether the PostgreSQL with the shared journals answers.",
      samples: one(Number(replicas.every(({ replica }) => replica.trouble === null))),
    },
    {
      name: "nemcon_journals_held",
      type: "gauge",
      help: "Shared journals that this replica holds; 0 at a standby.",
      samples: sum(({ nodes }) => nodes.length),
    },
    {
      name: "nemcon_replica_active",
      type: "gauge",
      help: "Whether this process serves a participant or coordinator that it is configured for; 0 at a standby.",
      samples: replicas.map(({ labels, nodes }) => ({ labels, value: Number(nodes.length > 0) })),
    },
    {
      name: "nemcon_takeover_ready",
      type: "gauge",
      help: "Whether this process gets the new sessions and the rights that it would need to take over a node.",
      samples: replicas.map(({ labels, health }) => ({ labels, value: Number(health.obstacle === "") })),
    },
    {
      name: "nemcon_takeovers_total",
      type: "counter",
      help: "Shared journals that this replica has taken from an earlier holder.",
      samples: sum(({ replica }) => replica.takeovers),
    },
    {
      name: "nemcon_failovers_total",
      type: "counter",
      help: "Takeovers from a replica that had died or lost its lease. Graceful stops and starts are not counted.",
      samples: sum(({ replica }) => replica.failovers),
    },
  ];
}

function labelsOf({ node: peer, role }: { readonly node: string; readonly role: string }): Record<string, string> {
  return { peer, role };
}

/** @param activeMs how long the oldest active transaction has been open */
function waitingMetrics(waiting: Iterable<Waiting>, activeMs: number): readonly Metric[] {
  const counts = new Map([
    ["in-doubt", 0],
    ["heuristic", 0],
  ]);
  const longestMs = new Map([
    ["active", activeMs],
    ["in-doubt", 0],
  ]);
  for (const { state, forMs } of waiting) {
    counts.set(state, (counts.get(state) ?? 0) + 1);
    if (state !== "heuristic") longestMs.set(state, Math.max(longestMs.get(state) ?? 0, forMs));
  }
  return [
    {
      name: "nemcon_waiting_transactions",
      type: "gauge",
      help: "Transactions that wait for a decision or a server, take unusually long, or have an unresolved heuristic outcome.",
      samples: Array.from(counts, ([state, value]) => ({ labels: { state }, value })),
    },
    {
      name: "nemcon_longest_wait_seconds",
      type: "gauge",
      help: "Age of the oldest transaction that is active or waiting, by state.",
      samples: Array.from(longestMs, ([state, ms]) => ({ labels: { state }, value: ms / 1_000 })),
    },
  ];
}

function lockMetrics({ count, durations }: MeasuredEngine["waits"]): readonly Metric[] {
  return [
    {
      name: "nemcon_lock_waiting_requests",
      type: "gauge",
      help: "Requests that wait for a lock of another transaction.",
      samples: [{ value: count }],
    },
    {
      name: "nemcon_lock_wait_duration_seconds",
      type: "histogram",
      help: "How long requests waited for locks of other transactions.",
      samples: [{ value: durations }],
    },
  ];
}
