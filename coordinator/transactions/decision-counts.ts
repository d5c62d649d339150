/** Counts the transactions that a coordinator has decided, by protocol and outcome, and how long their commits took. */

import type { AbortReason, ProtocolName } from "../../protocols/index.ts";
import { Durations, type Metric, type Sample } from "../../runtime/base/telemetry/metrics/index.ts";

interface OfProtocol {
  committed: number;
  readonly aborted: Map<AbortReason, number>;
  readonly durations: Durations;
}

/** Of all protocols, since the start. */
export interface DecisionTotals {
  readonly committed: number;
  readonly aborted: ReadonlyMap<string, number>;
  /** As in `Durations.snapshot`. */
  readonly durations: readonly number[];
}

export class DecisionCounts {
  private readonly protocols = new Map<ProtocolName, OfProtocol>();

  /** @param tookMs from the request to commit until the decision */
  committed(protocol: ProtocolName, tookMs: number): void {
    const counts = this.of(protocol);
    counts.committed += 1;
    counts.durations.add(tookMs);
  }

  aborted(protocol: ProtocolName, reason: AbortReason): void {
    // A later request with the key of an earlier one: it did nothing, and got the earlier outcome.
    if (reason === "KEY_USED") return;
    const { aborted } = this.of(protocol);
    aborted.set(reason, (aborted.get(reason) ?? 0) + 1);
  }

  totals(): DecisionTotals {
    const totals = { committed: 0, aborted: new Map<string, number>(), durations: [] as number[] };
    for (const { committed, aborted, durations } of this.protocols.values()) {
      totals.committed += committed;
      for (const [reason, count] of aborted) totals.aborted.set(reason, (totals.aborted.get(reason) ?? 0) + count);
      totals.durations = durations.snapshot().map((count, at) => count + (totals.durations[at] ?? 0));
    }
    return totals;
  }

  metrics(): readonly Metric[] {
    const all = [...this.protocols];
    return [
      {
        name: "nemcon_transactions_total",
        type: "counter",
        help: "Transactions that this coordinator has decided.",
        samples: all.flatMap(([protocol, { committed, aborted }]): Sample[] => [
          { labels: { protocol, outcome: "committed", reason: "" }, value: committed },
          ...Array.from(aborted, ([reason, value]) => ({ labels: { protocol, outcome: "aborted", reason }, value })),
        ]),
      },
      {
        name: "nemcon_commit_duration_seconds",
        type: "histogram",
        help: "Time from the request to commit until the decision, of transactions that committed.",
        samples: all.map(([protocol, { durations }]) => ({ labels: { protocol }, value: durations })),
      },
    ];
  }

  private of(protocol: ProtocolName): OfProtocol {
    let counts = this.protocols.get(protocol);
    if (counts === undefined) {
      counts = { committed: 0, aborted: new Map(), durations: new Durations() };
      this.protocols.set(protocol, counts);
    }
    return counts;
  }
}
