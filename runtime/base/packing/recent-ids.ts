/**
 * Ids in recent frames and journal rows, as string objects that already exist. So the id of a vote is the same object
 * as the key under which its transaction is stored: it need not be built, hashed and compared again.
 */

/** The base-36 digits of a transaction id's sequence. */
const SEQUENCE_DIGITS = 8;
/** Powers of two. A table begins small and grows with its use, since a client can name a new prefix in a few bytes. */
const SLOTS = { least: 2, most: 16_384 } as const;
/** The largest number of prefixes, one for each incarnation of a coordinator. When it is reached all are dropped. */
const PREFIXES = 32;

/** Recent ids that differ only in their sequence. A newer id may replace an older one with the same slot. */
export class RecentIds {
  private sequences = new Float64Array(SLOTS.least).fill(-1);
  private ids: string[] = Array<string>(SLOTS.least).fill("");
  private slots: number = SLOTS.least;
  /** How many ids were kept while the table could still grow. */
  private kept = 0;
  /** The character codes of an id, and where its digits begin. */
  private readonly codes: number[];
  private readonly digitsAt: number;

  constructor(prefix: string, tail: string) {
    const first = prefix + "0".repeat(SEQUENCE_DIGITS) + tail;
    this.codes = first.split("").map((character) => character.charCodeAt(0));
    this.digitsAt = prefix.length;
  }

  /** @param sequence less than 36^8 */
  idOf(sequence: number): string {
    const known = this.get(sequence);
    if (known !== undefined) return known;
    const { codes, digitsAt } = this;
    let rest = sequence;
    for (let at = digitsAt + SEQUENCE_DIGITS - 1; at >= digitsAt; at -= 1) {
      const higher = Math.floor(rest / 36);
      const digit = (rest - higher * 36) | 0;
      codes[at] = digit + (digit < 10 ? 48 : 87);
      rest = higher;
    }
    // In one piece: V8 keeps a sum of texts as a tree, whose characters take longer to read.
    const id = String.fromCharCode(...codes);
    this.keep(sequence, id);
    return id;
  }

  get(sequence: number): string | undefined {
    const slot = this.slotOf(sequence);
    return this.sequences[slot] === sequence ? this.ids[slot] : undefined;
  }

  keep(sequence: number, id: string): void {
    if (this.slots < SLOTS.most && (this.kept += 1) > this.slots) this.grow();
    const slot = this.slotOf(sequence);
    this.sequences[slot] = sequence;
    this.ids[slot] = id;
  }

  /** Each id goes into both slots that its own one becomes: in the wrong one it is never asked for. */
  private grow(): void {
    const { sequences, ids, slots } = this;
    this.slots = 2 * slots;
    this.sequences = new Float64Array(this.slots);
    this.sequences.set(sequences);
    this.sequences.set(sequences, slots);
    this.ids = ids.concat(ids);
  }

  /** A sequence may have more than 32 bits, and `&` takes the low ones. */
  private slotOf(sequence: number): number {
    return sequence & (this.slots - 1);
  }
}

const byPrefix = new Map<string, RecentIds>();

/** @param prefix the text before the sequence of an id @param tail the text after the sequence */
export function recentIdsOf(prefix: string, tail = ""): RecentIds {
  const name = `${prefix.length} ${prefix}${tail}`;
  const known = byPrefix.get(name);
  if (known !== undefined) return known;
  if (byPrefix.size === PREFIXES) byPrefix.clear();
  const fresh = new RecentIds(prefix, tail);
  byPrefix.set(name, fresh);
  return fresh;
}
