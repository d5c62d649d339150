/**
 * Finds a serial order for a history, from nothing but what its transactions have read. Each object is a list of the ids of
 * the transactions that have added to it. So a reader comes after the writers that it has seen, and before all others.
 */

export interface Observed {
  readonly id: string;
  /** By object: the ids that it has found there. */
  readonly reads: Readonly<Record<string, readonly string[]>>;
  /** The objects to which it has added its id, after all its reads. */
  readonly writes: readonly string[];
}

/** @param final by object: the ids that it has in the end @returns what rules out every serial order; null: there is one */
export function whyNotSerial(history: readonly Observed[], final: Observed["reads"]): string | null {
  const state = new Map<string, string[]>();
  const finds = (reads: Observed["reads"]) =>
    Object.entries(reads).every(([object, ids]) => {
      const there = state.get(object) ?? [];
      return there.length === ids.length && there.every((id) => ids.includes(id));
    });
  const left = new Set(history);
  const isUnseen = (writer: Observed) =>
    left
      .values()
      .some(
        (reader) =>
          reader !== writer && writer.writes.some((object) => reader.reads[object]?.includes(writer.id) === false),
      );
  while (left.size > 0) {
    const next = left.values().find((each) => finds(each.reads) && !isUnseen(each));
    if (next === undefined) return `none of ${left.size} can be next: ${JSON.stringify([...left].slice(0, 4))}`;
    for (const object of next.writes) state.set(object, [...(state.get(object) ?? []), next.id]);
    left.delete(next);
  }
  return finds(final) ? null : "the file differs from the end of the serial run";
}
