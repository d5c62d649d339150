/** Compares the metrics and labels that servers have with those that a query or a page names. */

/** Labels that Prometheus adds to what it reads, and that of nodes which share a port. */
const general = ["instance", "job", "le", "node"];

export interface Seen {
  /** By metric, and with the labels' names and values. A histogram's parts have names of their own. */
  readonly samples: ReadonlyMap<string, ReadonlySet<string>>;
  /** Also those without a sample now. */
  readonly names: ReadonlySet<string>;
}

export function seenIn(lines: readonly string[]): Seen {
  const names = new Set<string>();
  const samples = new Map<string, Set<string>>();
  for (const line of lines) {
    const [, declared] = /^# TYPE (\w+)/.exec(line) ?? [];
    if (declared !== undefined) names.add(declared);
    const [, name = "", labels = ""] = /^(\w+)(?:\{(.*)\})? /.exec(line) ?? [];
    const known = samples.get(name) ?? new Set();
    for (const [pair, label = ""] of labels.matchAll(/(\w+)="[^"]*"/g)) known.add(pair).add(label);
    samples.set(name, known);
  }
  return { samples, names };
}

/** What a query, or a text beside it, names and no server has. */
export function unknownIn(query: string, text: string, { samples, names }: Seen): string[] {
  const used = [...query.matchAll(/\b((?:nemcon|process)_\w+)(?:\{(.*?)\})?/g)];
  const labels = new Set(used.flatMap(([, name = ""]) => [...(samples.get(name) ?? [])]).concat(general));
  const grouped = [...query.matchAll(/\bby \((.*?)\)/g)].flatMap(([, list = ""]) => list.split(", "));
  const shown = [...text.matchAll(/\{\{ ?(?:\$labels\.)?(?!end\b)(\w+) ?\}\}/g)].map(([, label = ""]) => label);
  return [
    ...used.flatMap(([, name = "", matchers = ""]) => [
      ...(names.has(name) || samples.has(name) ? [] : [name]),
      ...[...matchers.matchAll(/(\w+)(=~?)("[^"]*")/g)].flatMap(([matcher, label = "", how, value = ""]) =>
        general.includes(label) || samples.get(name)?.has(how === "=" ? `${label}=${value}` : label) === true
          ? []
          : [matcher],
      ),
    ]),
    ...[...grouped, ...shown].filter((label) => !labels.has(label)),
  ];
}

/** The type of each metric, followed by its sorted labels. */
type MetricShapes = Record<string, readonly string[]>;

function shapeOf(type: string, labels: Iterable<string>): string[] {
  return [type, ...[...labels].filter((label) => !label.includes("=") && !general.includes(label)).toSorted()];
}

/** @param text answers of `GET /metrics` */
export function servedMetrics(text: string): MetricShapes {
  const { samples } = seenIn(text.split("\n"));
  return Object.fromEntries(
    Array.from(text.matchAll(/^# TYPE (\w+) (\w+)/gm), ([, name = "", type = ""]) => [
      name,
      shapeOf(type, samples.get(type === "histogram" ? `${name}_count` : name) ?? []),
    ]),
  );
}

/** @param page has tables whose first columns are name, type and labels */
export function documentedMetrics(page: string): MetricShapes {
  return Object.fromEntries(
    Array.from(page.matchAll(/^\| `(\w+)` +\| (\w+) +\|([^|]*)/gm), ([, name = "", type = "", labels = ""]) => [
      name,
      shapeOf(type, labels.match(/\w+/g) ?? []),
    ]),
  );
}
