/**
 * Checks that a process knows exactly what its journal says: an engine that is restored from the journal alone must
 * equal the running one. All fields are compared except those that are named here, so that new fields are checked from
 * the start.
 */

import { ownerOf } from "../../../protocols/index.ts";
import { Engine, otherIdKnowledge, type Entry, type StoredOutcome } from "../../../runtime/engine/index.ts";
import { SequenceMap } from "../../../runtime/base/packing/index.ts";
import { Disk, type DiskRow } from "./disk.ts";
import { FakeJournal } from "./journal.ts";
import { steady } from "../../random.ts";
import { defaultTimes, envOf } from "../setting.ts";

/** By the object that holds them: fields that belong to the process, and are lost when it ends. */
const passing: Readonly<Record<string, ReadonlySet<string>>> = {
  engine: new Set([
    // Options and ports, and what was made of them.
    "env",
    "options",
    "wheel",
    "waits",
    "durability",
    "retention",
    // The order of transactions that wait for locks; a restart ends all waits.
    "startClock",
    // For GET /metrics.
    "counts",
    // The current turn, and what waits for the next one.
    "inbox",
    "scheduled",
    "serving",
    "closed",
    "row",
    "timers",
    "late",
    "postponed",
    "afterTurn",
    "replies",
    "alarms",
    "changed",
    // Callers lose their connections when the process ends.
    "callers",
    "nextReply",
    // Of convoys. A restart presumes that an undecided one has aborted, and so have its members.
    "hooks",
    // Whether this process may answer others on the basis of its journal (runtime/engine/cluster/journal-confirmation.ts).
    "outgoing",
    "confirmation",
    "startSequence",
    // What the journal said when this process started. The next process asks about its own start.
    "mayHaveCommittedBeforeStart",
  ]),
  cluster: new Set(["ports"]),
  requests: new Set(["ports", "executes", "applies", "later"]),
  // The archive is on the disk; the other two fields are about this process.
  outcomes: new Set(["archive", "last", "firstBelow"]),
  // Written with the next row.
  peers: new Set(["unwritten", "lastWritten", "forFrames"]),
  // A machine's state follows from its records, which are compared.
  // After a restart `began` is unknown for transactions that wait for locks.
  instances: new Set(["state", "ended", "timers", "sinceMs", "began"]),
};

const nobody = { send: () => undefined, alarm: () => undefined };
const never = { soon: () => undefined, after: () => ({ cancel: () => undefined }) };
const stopped = { nowMs: () => 0, calendarMs: () => 0 };
const unbounded = { keepMs: Number.POSITIVE_INFINITY, maxBytes: Number.POSITIVE_INFINITY, sweepMs: 1 };
const hooks = { crashAt: () => null, wrote: () => undefined, appended: () => undefined, lies: () => false };

/** @returns entries that the engine has collected since its last turn, for its next row */
export function gatheredBy(engine: Engine): readonly Entry[] {
  const news = engine.cluster.peers
    .unwrittenPositions()
    .map(({ node, sequence }): Entry => ({ kind: "heard", node, sequence }));
  const { entries } = Reflect.get(engine, "row") as { readonly entries: readonly Entry[] };
  return [...entries, ...news];
}

/**
 * @param unwritten entries that are in no row yet
 * @returns the first difference, in words; null: there is none
 */
export function forgottenBy(engine: Engine, disk: Disk, unwritten: readonly Entry[]): string | null {
  const last: DiskRow = { sequence: disk.nextSequence, entries: unwritten, volatile: null };
  return difference("engine", engine, madeOf([...disk.rows, last]), "", isOverIn(engine));
}

function madeOf(rows: readonly DiskRow[]): Engine {
  const engine = new Engine({
    env: envOf("a copy", { times: defaultTimes }),
    machines: () => asWritten,
    identity: otherIdKnowledge,
    clock: stopped,
    scheduler: never,
    random: steady,
    journal: new FakeJournal(new Disk("a copy"), hooks),
    network: nobody,
    resource: null,
    observer: nobody,
    retention: unbounded,
    lockWaitMs: 0,
    flushMs: 0,
  });
  engine.restore(rows);
  return engine;
}

/** A machine that does nothing, so that each transaction stays as its records say. */
const asWritten = {
  init: () => null,
  step: (_env: unknown, state: unknown) => ({ state }),
  stepWithoutState: () => ({ state: null }),
  restore: () => ({ state: "restored" }),
  view: () => ({ state: "active" as const, participants: [], coordinator: null }),
};

/** @param isOver whether an entry of a map is no longer needed, so that it may be missing on one side */
function difference(field: string, known: unknown, written: unknown, path: string, isOver: IsOver): string | null {
  if (Object.is(known, written)) return null;
  if (known instanceof SequenceMap && written instanceof SequenceMap)
    return difference(field, new Map(known), new Map(written), path, isOver);
  if (known instanceof Map && written instanceof Map) {
    for (const key of new Set<unknown>([...known.keys(), ...written.keys()])) {
      if (isOver(known.get(key), key)) continue;
      const found = difference(field, known.get(key), written.get(key), `${path} ${String(key)}`, isOver);
      if (found !== null) return found;
    }
    return null;
  }
  if (isPlace(field, path) && Number(known) <= Number(written)) return null;
  if (typeof known !== "object" || typeof written !== "object" || known === null || written === null)
    return `${path.trim()} is ${textOf(known)}, and ${textOf(written)} by its journal`;
  for (const name of new Set([...Object.keys(known), ...Object.keys(written)])) {
    if (passing[field]?.has(name) === true) continue;
    const own = field === "engine" || field === "cluster" ? name : field;
    const found = difference(own, Reflect.get(known, name), Reflect.get(written, name), `${path} ${name}`, isOver);
    if (found !== null) return found;
  }
  return null;
}

/**
 * Whether the number names the journal's row that holds something. An earlier number does no harm: the contents are
 * written again sooner than necessary.
 */
function isPlace(field: string, path: string): boolean {
  return path.endsWith(" row") || (field !== "peers" && path.endsWith(" sequence"));
}

type IsOver = (value: unknown, key: unknown) => boolean;

/**
 * Transactions without records leave nothing in the journal, and outcomes that are kept to answer late copies may be
 * dropped once the id is closed.
 */
function isOverIn({ outcomes }: Engine): IsOver {
  return (value, key) => {
    if (typeof value !== "object" || value === null) return false;
    if ("records" in value) return (value as { readonly records: readonly unknown[] }).records.length === 0;
    if (!("closed" in value) || (value as StoredOutcome).closed.until !== "closed") return false;
    const id = String(key);
    return outcomes.isClosed(ownerOf(id), id);
  };
}

function textOf(value: unknown): string {
  if (typeof value !== "object" || value === null) return value === undefined ? "unknown" : JSON.stringify(value);
  return `{ ${Object.keys(value).join(", ")} }`;
}
