/**
 * Prepares the trace of a name that several replicas have held. The judge takes a node for one process at a time, whose
 * writes are all durable at its next `durable` event. Neither holds at a takeover.
 */

import { appendFileSync, createReadStream, writeFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { eventOf, traceLine, type TraceEvent } from "../../protocols/trace/index.ts";

/** @returns the files to read in its place, which are written beside it */
export async function splitAtTakeovers(file: string): Promise<string[]> {
  const files = new Set<string>();
  const write = (part: string, events: readonly TraceEvent[]): void => {
    const path = `${file}.${part}`;
    (files.has(path) ? appendFileSync : writeFileSync)(path, events.map(traceLine).join(""));
    files.add(path);
  };
  /** A replica that does not know yet that it is fenced. Only what it sends has an effect, and is judged. */
  const writeFenced = (event: TraceEvent): void => {
    if (event.kind === "send") write(`fenced-${event.incarnation}`, [event]);
  };
  let holder = 0;
  /** The holder's events before its last `durable` event, and from it on. An append may have been under way beside them. */
  let [before, since]: [TraceEvent[], TraceEvent[]] = [[], []];
  for await (const line of createInterface({ input: createReadStream(file) })) {
    const event = eventOf(line, null);
    if (event.incarnation < holder) {
      writeFenced(event);
      continue;
    }
    if (event.incarnation > holder) {
      // A successor reads the latest timestamp after its claim, so events with later ones are those of a fenced replica.
      for (const last of withoutUntoldSteps([...before, ...since]))
        if (last.lamport < event.lamport) write("holders", [last]);
        else writeFenced(last);
      [holder, before, since] = [event.incarnation, [], []];
    } else if (event.kind === "durable") {
      write("holders", before);
      [before, since] = [since, []];
    }
    since.push(event);
  }
  write("holders", [...before, ...since]);
  return [...files];
}

/** A holder's last steps may not have reached the store, unless a message followed. Its successor shows what has. */
function withoutUntoldSteps(events: readonly TraceEvent[]): TraceEvent[] {
  const lastSends = new Map(events.flatMap((event, at) => (event.kind === "send" ? [[event.transaction, at]] : [])));
  return events.filter((event, at) => event.kind !== "step" || at < (lastSends.get(event.transaction) ?? 0));
}
