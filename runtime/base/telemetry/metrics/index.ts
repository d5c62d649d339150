/** What a server counts, and the text format in which Prometheus and other monitoring systems read it. */

export interface Metric {
  readonly name: string;
  readonly type: "counter" | "gauge" | "histogram";
  readonly help: string;
  readonly samples: readonly Sample[];
}

export interface Sample {
  readonly labels?: Readonly<Record<string, string>>;
  readonly value: number | Durations;
}

/** The upper bounds of the classes of a histogram, in milliseconds. */
const BOUNDS_MS = [0.1, 0.2, 0.5, 1, 2, 5, 10, 20, 50, 100, 200, 500, 1_000, 2_000, 5_000, 10_000, 30_000, 60_000];

/** How long something took, as counts by classes. */
export class Durations {
  private readonly counts = new Float64Array(BOUNDS_MS.length + 1);
  private sumMs = 0;

  add(ms: number): void {
    let at = 0;
    while (ms > (BOUNDS_MS[at] ?? Number.POSITIVE_INFINITY)) at += 1;
    this.counts[at] = (this.counts[at] ?? 0) + 1;
    this.sumMs += ms;
  }

  /** How many fell into each class so far. */
  snapshot(): number[] {
    return [...this.counts];
  }

  /** The lines of a sample: how many took up to each bound, in seconds, then their sum and their number. */
  lines(name: string, labels: Readonly<Record<string, string>>): string[] {
    let total = 0;
    const buckets = Array.from(this.counts, (count, at) => {
      total += count;
      const bound = BOUNDS_MS[at];
      return line(`${name}_bucket`, { ...labels, le: bound === undefined ? "+Inf" : String(bound / 1_000) }, total);
    });
    return [...buckets, line(`${name}_sum`, labels, this.sumMs / 1_000), line(`${name}_count`, labels, total)];
  }
}

/**
 * The time that this share of all took at most. Within a class it is interpolated, as Prometheus does.
 *
 * @param counts by class, as in `Durations.snapshot` @returns null: nothing was counted
 */
export function quantileMs(counts: readonly number[], share: number): number | null {
  let left = share * counts.reduce((sum, count) => sum + count, 0);
  for (const [at, count] of counts.entries()) {
    const lower = BOUNDS_MS[Math.min(at, BOUNDS_MS.length) - 1] ?? 0;
    if (count > 0 && left <= count) return lower + ((BOUNDS_MS[at] ?? lower) - lower) * (left / count);
    left -= count;
  }
  return null;
}

/** The type of an answer with `metricsText`. */
export const METRICS_TYPE = "text/plain; version=0.0.4; charset=utf-8";

export function metricsText(metrics: readonly Metric[]): string {
  const lines = metrics.flatMap(({ name, type, help, samples }) => [
    `# HELP ${name} ${help}`,
    `# TYPE ${name} ${type}`,
    ...samples.flatMap(({ labels = {}, value }) =>
      typeof value === "number" ? [line(name, labels, value)] : value.lines(name, labels),
    ),
  ]);
  return `${lines.join("\n")}\n`;
}

/** The metrics of several nodes, each metric once. Where there are several, each sample says whose it is. */
export function joinMetrics(
  nodes: readonly { readonly node: string; metrics(): readonly Metric[] }[],
  isAlwaysLabelled = false,
): readonly Metric[] {
  const joined = new Map<string, Metric>();
  for (const each of nodes)
    for (const metric of each.metrics()) {
      const own: Sample["labels"] = nodes.length === 1 && !isAlwaysLabelled ? {} : { node: each.node };
      const samples = metric.samples.map((sample) => ({ ...sample, labels: { ...sample.labels, ...own } }));
      joined.set(metric.name, { ...metric, samples: [...(joined.get(metric.name)?.samples ?? []), ...samples] });
    }
  return [...joined.values()];
}

function line(name: string, labels: Readonly<Record<string, string>>, value: number): string {
  const pairs = Object.entries(labels).map(([label, text]) => `${label}="${escaped(text)}"`);
  return `${name}${pairs.length === 0 ? "" : `{${pairs.join(",")}}`} ${value}`;
}

function escaped(text: string): string {
  return text.replaceAll("\\", "\\\\").replaceAll('"', '\\"').replaceAll("\n", "\\n");
}
