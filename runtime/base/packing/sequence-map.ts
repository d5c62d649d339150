/**
 * A map for entries that come and go with transactions. It behaves like `Map`, also in its order and during a loop.
 *
 * `Map` is slow for this use. When V8 replaces the table of a `Map`, the old table keeps its entries and points to the new
 * table. Once a table is in the old generation, all later tables and their deleted entries survive every collection of the
 * young generation, and with them all objects of finished transactions. This map overwrites what is deleted. It also finds
 * a key by the key's sequence number, without a hash, so that transactions of the same turn are neighbours in memory.
 */

const LEAST_CAPACITY = 8;
const NOWHERE = -1;
/** A limit, since callers choose some keys, and could choose many for the same slot. */
const KEYS_IN_SLOT = 6;

/** Fastest for keys that count up: numbers, and transaction ids. Any other key takes about as long as in a `Map`. */
export class SequenceMap<Key extends string | number | bigint, Value extends object> {
  // The entries by position, in the order in which they were added. A deleted entry has neither key nor value.
  private readonly keyAt: (Key | undefined)[] = [];
  private readonly valueAt: (Value | undefined)[] = [];
  private readonly sequenceAt: number[] = [];
  /** How many entries were added before each one. A loop finds its position by this count after entries have moved. */
  private readonly rankAt: number[] = [];
  /** The position of the next entry in the same slot. */
  private readonly nextAt: number[] = [];
  /** The first position by the last bits of the sequence number. There are twice as many slots as positions. */
  private slots = new Int32Array(2 * LEAST_CAPACITY).fill(NOWHERE);
  /** Positions of the keys whose slot was full. */
  private displaced: Map<Key, number> | null = null;
  private capacity = LEAST_CAPACITY;
  private end = 0;
  private added = 0;
  private count = 0;

  get size(): number {
    return this.count;
  }

  has(key: Key): boolean {
    return this.get(key) !== undefined;
  }

  get(key: Key): Value | undefined {
    if (this.count === 0) return undefined;
    const at = this.find(key, sequenceOf(key));
    return at === NOWHERE ? undefined : this.valueAt[at];
  }

  set(key: Key, value: Value): void {
    const sequence = sequenceOf(key);
    const at = this.find(key, sequence);
    if (at !== NOWHERE) {
      this.valueAt[at] = value;
      return;
    }
    if (this.end === this.capacity) this.compact();
    this.append(key, value, sequence, this.added);
    this.added += 1;
    this.count += 1;
  }

  delete(key: Key): boolean {
    const at = this.find(key, sequenceOf(key));
    if (at !== NOWHERE) this.remove(key, at);
    return at !== NOWHERE;
  }

  /** @param isDeleted must not change the map */
  deleteWhere(isDeleted: (key: Key, value: Value) => boolean): void {
    for (let at = 0; at < this.end; at += 1) {
      const key = this.keyAt[at];
      if (key !== undefined && isDeleted(key, this.valueAt[at] as Value)) this.remove(key, at);
    }
  }

  clear(): void {
    this.deleteWhere(() => true);
  }

  keys(): IterableIterator<Key> {
    return this.each((at) => this.keyAt[at] as Key);
  }

  values(): IterableIterator<Value> {
    return this.each((at) => this.valueAt[at] as Value);
  }

  entries(): IterableIterator<[Key, Value]> {
    return this.each((at) => [this.keyAt[at] as Key, this.valueAt[at] as Value]);
  }

  [Symbol.iterator](): IterableIterator<[Key, Value]> {
    return this.entries();
  }

  private *each<Item>(itemAt: (at: number) => Item): Generator<Item> {
    for (let at = 0; at < this.end; at += 1) {
      if (this.keyAt[at] === undefined) continue;
      const rank = this.rankAt[at] ?? 0;
      yield itemAt(at);
      // Entries may have moved to the front meanwhile.
      while (at >= this.end || (at >= 0 && (this.rankAt[at] ?? 0) > rank)) at -= 1;
    }
  }

  private slotOf(sequence: number): number {
    return sequence & (2 * this.capacity - 1);
  }

  private after(at: number): number {
    return this.nextAt[at] ?? NOWHERE;
  }

  private find(key: Key, sequence: number): number {
    for (let at = this.slots[this.slotOf(sequence)] ?? NOWHERE; at !== NOWHERE; at = this.after(at))
      if (this.sequenceAt[at] === sequence && this.keyAt[at] === key) return at;
    return this.displaced?.get(key) ?? NOWHERE;
  }

  private append(key: Key, value: Value, sequence: number, rank: number): void {
    const at = this.end;
    this.end += 1;
    this.keyAt[at] = key;
    this.valueAt[at] = value;
    this.sequenceAt[at] = sequence;
    this.rankAt[at] = rank;
    const slot = this.slotOf(sequence);
    this.nextAt[at] = this.slots[slot] ?? NOWHERE;
    let others = 0;
    for (let other = this.after(at); other !== NOWHERE; other = this.after(other)) others += 1;
    if (others < KEYS_IN_SLOT) this.slots[slot] = at;
    else (this.displaced ??= new Map()).set(key, at);
  }

  private remove(key: Key, at: number): void {
    const slot = this.slotOf(this.sequenceAt[at] ?? 0);
    let before = this.slots[slot] ?? NOWHERE;
    while (before !== NOWHERE && before !== at && this.after(before) !== at) before = this.after(before);
    if (before === at) this.slots[slot] = this.after(at);
    else if (before !== NOWHERE) this.nextAt[before] = this.after(at);
    else if (this.displaced?.size === 1) this.displaced = null;
    else this.displaced?.delete(key);
    this.keyAt[at] = undefined;
    this.valueAt[at] = undefined;
    this.count -= 1;
  }

  /** Moves the entries to the front, and leaves room for at least as many again. */
  private compact(): void {
    const { capacity, count, end, keyAt, valueAt, sequenceAt, rankAt } = this;
    if (count * 2 > capacity) this.capacity *= 2;
    else if (count * 16 < capacity && capacity > LEAST_CAPACITY) this.capacity /= 2;
    if (this.capacity !== capacity) this.slots = new Int32Array(2 * this.capacity);
    this.slots.fill(NOWHERE);
    this.displaced = null;
    this.end = 0;
    for (let at = 0; at < end; at += 1) {
      const key = keyAt[at];
      if (key === undefined) continue;
      const value = valueAt[at] as Value;
      keyAt[at] = undefined;
      valueAt[at] = undefined;
      this.append(key, value, sequenceAt[at] ?? 0, rankAt[at] ?? 0);
    }
    if (this.capacity < capacity)
      for (const list of [keyAt, valueAt, sequenceAt, rankAt, this.nextAt]) list.length = this.capacity;
  }
}

/** An id may end with a hyphen and the name of an acceptor group, which are so many characters. */
const GROUP_TAIL = 9;
const HYPHEN = 45;
/** Four base-36 digits tell 1.6 million consecutive ids apart. */
const DIGITS = 4;

/** The last digits of a key's sequence number. For a key without one any number is right that depends only on the key. */
function sequenceOf(key: string | number | bigint): number {
  if (typeof key !== "string") return typeof key === "number" ? key | 0 : 0;
  const { length } = key;
  const end = length > GROUP_TAIL && key.charCodeAt(length - GROUP_TAIL) === HYPHEN ? length - GROUP_TAIL : length;
  let sequence = 0;
  for (let at = Math.max(0, end - DIGITS); at < end; at += 1) {
    const code = key.charCodeAt(at);
    sequence = (sequence * 36 + (code < 97 ? code - 48 : code - 87)) | 0;
  }
  return sequence;
}
