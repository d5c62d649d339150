/** What an enlisted service counts, as `service.metrics()` returns it (docs/use/calls.md#metrics). */

import { Durations, metricsText, type Metric, type Sample } from "../../../runtime/base/telemetry/metrics/index.ts";

export class GateCounts {
  readonly waiting = { begin: 0, own: 0, call: 0 };
  readonly refused = { begin: 0, own: 0, call: 0 };
  readonly waits = { begin: new Durations(), own: new Durations(), call: new Durations() };
  readonly outcomes = { committed: 0, aborted: 0, unknown: 0, threw: 0 };
  reruns = 0;
}

interface Counted {
  readonly counts: GateCounts;
  readonly places: number;
  readonly taken: number;
}

export function gateMetrics(gate: Counted): string {
  return metricsText(metricsOfGate(gate));
}

export function metricsOfGate({ counts, places, taken }: Counted): Metric[] {
  const { waiting, refused, waits, outcomes, reruns } = counts;
  const limit = Number.isFinite(places) ? [{ value: places }] : [];
  return [
    metric("connections_limit", "gauge", "How many connections transactions may hold.", limit),
    metric("connections", "gauge", "Connections that transactions hold or are about to take.", [{ value: taken }]),
    metric("waiting", "gauge", "Work that waits for a connection.", by("kind", waiting)),
    metric("wait_seconds", "histogram", "How long admitted work has waited.", by("kind", waits)),
    metric("refused_total", "counter", "Work that was refused as OVERLOADED.", by("kind", refused)),
    metric("transactions_total", "counter", "Admitted calls of transact that have ended.", by("outcome", outcomes)),
    metric("reruns_total", "counter", "Runs of the work of transact after its first.", [{ value: reruns }]),
  ];
}

function metric(name: string, type: Metric["type"], help: string, samples: readonly Sample[]): Metric {
  return { name: `nemcon_service_${name}`, type, help, samples };
}

function by(label: string, values: Readonly<Record<string, Sample["value"]>>): Sample[] {
  return Object.entries(values).map(([name, value]) => ({ labels: { [label]: name }, value }));
}
