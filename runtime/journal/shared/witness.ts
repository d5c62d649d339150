/**
 * What the store has confirmed of each journal, as far as this replica has seen it (protocols §A.21). Peers can't notice
 * that the store has gone back if their own journals are in it. The positions are also kept in a file, which is not
 * forced: it may be behind or missing, and is never ahead.
 */

import { readdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { lacksSeen, seenOf, type SeenJournal } from "../../engine/index.ts";
import type { StoredHistory } from "../index.ts";

const WITNESS_FORMAT = 1;

export interface ConfirmedPosition extends SeenJournal {
  /** When a restore has made the journal; 0: none has. */
  readonly restoredMs: number;
}

interface Sighting extends ConfirmedPosition {
  readonly name: string;
  /** The address of the store. */
  readonly place: string;
}

export interface StoreLoss {
  /** In sentences. */
  readonly evidence: string;
  /** false: the position was confirmed at another address, where a copy may have gone on. This store may be whole. */
  readonly isCertain: boolean;
}

export interface WitnessOptions {
  readonly folder: string;
  /** The same for replicas that want the same names. Each reads the files of all, since any of them may come back alone. */
  readonly group: string;
  /** No other running process has it in this folder. */
  readonly slot: number;
  readonly place: string;
}

export function positionOf(history: StoredHistory): ConfirmedPosition {
  return { ...seenOf(history), restoredMs: history.isRestored ? history.createdMs : 0 };
}

export class StoreWitness {
  private readonly options: WitnessOptions;
  private readonly file: string;
  private readonly seen = new Map<string, Sighting>();
  /** What other processes have seen, and what of that was in this one's file. */
  private readonly inherited: readonly Sighting[];
  private readonly kept: readonly Sighting[];
  private saved: string;

  constructor(options: WitnessOptions) {
    const { folder, group, slot } = (this.options = options);
    const prefix = `witness-${group}-`;
    this.file = join(folder, `${prefix}${slot}.json`);
    this.inherited = readdirSync(folder).flatMap((file) =>
      file.startsWith(prefix) ? readSightings(join(folder, file)) : [],
    );
    this.kept = readSightings(this.file);
    this.saved = this.text;
  }

  get names(): string[] {
    return [...new Set([...this.seen.keys(), ...this.inherited.map(({ name }) => name)])];
  }

  /** @param position null: nothing is known to be confirmed */
  note(name: string, position: ConfirmedPosition | null): void {
    if (position === null) return;
    const before = this.seen.get(name) ?? this.kept.find((each) => each.name === name);
    const isBehind =
      before?.log === position.log &&
      (position.incarnation < before.incarnation || position.sequence < before.sequence);
    if (!isBehind) this.seen.set(name, { ...position, name, place: this.options.place });
  }

  /** @param stored what the store has now; null: no journal @returns null: nothing is lost */
  lossOf(name: string, stored: StoredHistory | null): StoreLoss | null {
    const { place, folder } = this.options;
    const own = this.seen.get(name);
    const isLost = (seen: Sighting): boolean => {
      // Somebody may have made a new store since an earlier process ran.
      if (stored === null) return seen === own;
      if (stored.log === seen.log) return lacksSeen(stored, seen);
      // Another id is that of a new journal, unless it is the one that a restore has replaced.
      return seen.place === place && stored.createdMs < seen.restoredMs;
    };
    const lost = [...(own === undefined ? [] : [own]), ...this.inherited].filter(
      (each) => each.name === name && isLost(each),
    );
    const seen = lost.find((each) => each.place === place) ?? lost[0];
    if (seen === undefined) return null;
    const row = `row ${seen.sequence} of the journal of ${name}, in incarnation ${seen.incarnation}`;
    if (seen.place === place) return { evidence: `It had confirmed ${row}, and no longer has it.`, isCertain: true };
    const evidence = `It lacks ${row}, which the store at ${seen.place} had confirmed. If that store was only a copy of this one, delete ${folder}.`;
    return { evidence, isCertain: false };
  }

  save(): void {
    const { text, file } = this;
    if (text === this.saved) return;
    try {
      writeFileSync(`${file}.new`, text, { mode: 0o600 });
      renameSync(`${file}.new`, file);
      this.saved = text;
    } catch {
      // The next call tries again, and the journal in the same directory reports a full disk.
    }
  }

  private get text(): string {
    const seen = [...this.seen.values(), ...this.kept.filter(({ name }) => !this.seen.has(name))];
    return JSON.stringify({ format: WITNESS_FORMAT, seen });
  }
}

function readSightings(file: string): Sighting[] {
  try {
    const { format, seen } = JSON.parse(readFileSync(file, "utf8").trim()) as { format: number; seen: Sighting[] };
    const isWhole = ({ name, incarnation, boot, sequence }: Sighting): boolean =>
      typeof name === "string" &&
      /^[\w-]+$/.test(name) &&
      [incarnation, boot, sequence].every((each) => Number.isSafeInteger(each));
    return format === WITNESS_FORMAT ? seen.filter(isWhole) : [];
  } catch {
    // The directory is a cache: it may be new, or have lost the file's contents in a power cut.
    return [];
  }
}
