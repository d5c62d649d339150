/** Turns what a running nemcon has answered into shapes: JSON documents, and metrics. */

import { ITEM, literal, memberName, oneOf, withDefault, type Members, type Shape } from "./shape.ts";

/** Fields whose values programs compare with. Of all others only the type is kept. */
const TELLING = /^(outcome|verdict|role)$/;

/**
 * The shape that several values have together. A member that some lack is optional. `null` says nothing of what else a
 * field can be.
 */
export function shapeOfValues(values: readonly unknown[], field = ""): Shape {
  const known = values.filter((value) => value !== null);
  if (known.length === 0) return "unknown";
  const lists = known.filter((value): value is unknown[] => Array.isArray(value));
  const objects = known.filter((value): value is object => typeof value === "object" && !Array.isArray(value));
  const isTelling = (value: unknown): boolean =>
    typeof value === "string" && (TELLING.test(field) || (field === "reason" && /^[A-Z_]+$/.test(value)));
  const items = lists.flat();
  return oneOf([
    ...known.flatMap((value) => (typeof value === "object" ? [] : [isTelling(value) ? literal(value) : typeof value])),
    ...(lists.length === 0 ? [] : [{ [ITEM]: shapeOfValues(items) }]),
    ...(objects.length === 0 ? [] : [membersOf(objects)]),
  ]);
}

function membersOf(objects: readonly object[]): Members {
  const fields = Map.groupBy(
    objects.flatMap((each) => Object.entries(each)),
    ([name]) => name,
  );
  return Object.fromEntries(
    [...fields].map(([name, found]) => [
      memberName(name, found.length < objects.length),
      shapeOfValues(
        found.map(([, value]): unknown => value),
        name,
      ),
    ]),
  );
}

/** Each metric of Prometheus's text format with its type, and the labels that its samples have. */
export function shapeOfMetrics(text: string): Members {
  const metrics: Record<string, Shape> = {};
  for (const [, name = "", type = ""] of text.matchAll(/^# TYPE (\S+) (\S+)$/gm)) {
    const samples = text.matchAll(new RegExp(`^${name}(?:_bucket)?\\{(.*)\\}`, "gm"));
    const labels = [...samples].flatMap(([, all = ""]) => [...all.matchAll(/(\w+)="/g)].map(([, label]) => label));
    const kind = withDefault("metric", type);
    metrics[name] = labels.length === 0 ? { kind } : { kind, labels: oneOf(labels.map(literal)) };
  }
  return metrics;
}
