/**
 * What packed messages are made of: names of nodes and the prefixes of ids (`coordinator.incarnation.`) are written once a
 * message and then referred to by number. Links use it for their frames, clients for what they submit, and journals for
 * their rows.
 */

import {
  NAME_LENGTH,
  parseTransactionId,
  SEQUENCE_WIDTH,
  sequenceAt,
  transactionId,
  type NodeId,
  type TransactionId,
} from "../../../protocols/index.ts";
import { Reader, Writer } from "./bytes.ts";
import { recentIdsOf, type RecentIds } from "./recent-ids.ts";
import { UnreadableBytes } from "./unreadable.ts";

/** How an id is written: as text, with a prefix new to this message, or with `known` + the number of an earlier one. */
const idForm = { text: 0, fresh: 1, known: 2 } as const;

const SEQUENCE_LIMIT = 36 ** SEQUENCE_WIDTH;

/** A writer for one message after the other: `take` and `clear` forget its names and prefixes. */
export class FrameWriter extends Writer {
  private readonly seenNames = new Map<NodeId, number>();
  private readonly seenPrefixes = new Map<string, number>();
  /** The text before and after the sequence of the last id written, and its form: ids of one turn mostly share them. */
  private lastPrefix = "";
  private lastTail = "";
  private lastForm = 0;
  private lastRecent: RecentIds | null = null;

  override clear(): void {
    super.clear();
    this.seenNames.clear();
    this.seenPrefixes.clear();
    this.lastRecent = null;
  }

  flag(value: boolean): this {
    return this.byte(value ? 1 : 0);
  }

  optional(bytes: Uint8Array | null): this {
    this.flag(bytes !== null);
    return bytes === null ? this : this.bytes(bytes);
  }

  list<T>(items: readonly T[], write: (item: T) => void): this {
    this.varint(items.length);
    for (const item of items) write(item);
    return this;
  }

  names(names: readonly NodeId[]): this {
    this.varint(names.length);
    for (const name of names) this.nodeName(name);
    return this;
  }

  /** Writes a name's number in this message. At the first use of a number the text follows. */
  nodeName(name: NodeId): this {
    const known = this.seenNames.get(name);
    if (known !== undefined) return this.varint(known);
    this.varint(this.seenNames.size).text(name);
    this.seenNames.set(name, this.seenNames.size);
    return this;
  }

  id(id: TransactionId): this {
    const { lastPrefix, lastTail, lastRecent } = this;
    if (lastRecent === null || id.length !== lastPrefix.length + SEQUENCE_WIDTH + lastTail.length)
      return this.uncommonId(id);
    const sequence = sequenceAt(id, lastPrefix.length);
    if (sequence < 0) return this.uncommonId(id);
    // Most ids were read before, and are the same object.
    if (lastRecent.get(sequence) !== id) {
      if (!id.startsWith(lastPrefix) || !id.endsWith(lastTail)) return this.uncommonId(id);
      lastRecent.keep(sequence, id);
    }
    return this.varint(this.lastForm).varint(sequence);
  }

  /** Writes an id that differs from the previous one in more than its sequence, or has an unusual form. */
  private uncommonId(id: TransactionId): this {
    const parts = parseTransactionId(id);
    const same =
      parts !== null && transactionId(parts.coordinator, parts.incarnation, parts.sequence, parts.group) === id;
    if (!same || parts.sequence >= SEQUENCE_LIMIT || !Number.isSafeInteger(parts.incarnation))
      return this.varint(idForm.text).text(id);
    this.lastTail = tailOf(parts.group);
    this.lastPrefix = id.slice(0, id.length - this.lastTail.length - SEQUENCE_WIDTH);
    const around = this.lastPrefix + this.lastTail;
    this.lastRecent = recentIdsOf(this.lastPrefix, this.lastTail);
    this.lastRecent.keep(parts.sequence, id);
    const known = this.seenPrefixes.get(around);
    this.lastForm = idForm.known + (known ?? this.seenPrefixes.size);
    if (known === undefined) {
      this.seenPrefixes.set(around, this.seenPrefixes.size);
      this.varint(idForm.fresh).nodeName(parts.coordinator).varint(parts.incarnation).text(parts.group);
    } else {
      this.varint(this.lastForm);
    }
    return this.varint(parts.sequence);
  }
}

/** Names in recent messages. As a key of a map, a text that is the same object is found several times faster. */
const names = new Map<NodeId, NodeId>();
/** The last list of names in the frame before. */
let recentNames: readonly NodeId[] = [];
/** A cluster has fewer nodes; when there are more names all are dropped. */
const NAMES = 1_024;

function sharedName(name: NodeId): NodeId {
  // No node has such a name. A client may send any text, up to the size of a message.
  if (name.length > NAME_LENGTH) return name;
  const known = names.get(name);
  if (known !== undefined) return known;
  if (names.size === NAMES) names.clear();
  names.set(name, name);
  return name;
}

/** The end of an id that names an acceptor group. */
function tailOf(group: string): string {
  return group === "" ? "" : `-${group}`;
}

/** A value of a message, and how many bytes were left before and after it. */
export interface LastRead<Value> {
  value: Value | null;
  from: number;
  to: number;
}

/** Reads a message, and collects the names and prefixes that later items refer to. */
export class FrameReader extends Reader {
  private readonly seenNames: NodeId[] = [];
  private lastNames = recentNames;
  private readonly seenPrefixes: RecentIds[] = [];

  flag(): boolean {
    const value = this.byte();
    if (value > 1) throw new UnreadableBytes(`a flag of ${value}`);
    return value === 1;
  }

  optional(): Uint8Array | null {
    return this.flag() ? this.bytes() : null;
  }

  maybe<T>(read: () => T): T | null {
    return this.flag() ? read() : null;
  }

  /** Returns the list before this one again if it has the same names, as in most messages of a turn. */
  names(): readonly NodeId[] {
    const count = this.varint();
    const { lastNames } = this;
    let names: NodeId[] | null = count === lastNames.length ? null : [];
    for (let at = 0; at < count; at += 1) {
      const name = this.nodeName();
      if (names === null && name !== lastNames[at]) names = lastNames.slice(0, at);
      names?.push(name);
    }
    if (names !== null) recentNames = this.lastNames = names;
    return this.lastNames;
  }

  /**
   * Reads a value that is often equal to the last one of its sort: then that object is returned again.
   *
   * @param read reads no id, and nothing else that depends on earlier items, except names
   */
  protected repeated<Value>(last: LastRead<Value>, read: (from: this) => Value): Value {
    if (last.value !== null && this.skipRepeated(last.from, last.to)) return last.value;
    const namesBefore = this.seenNames.length;
    last.from = this.left;
    const value = read(this);
    last.to = this.left;
    // The bytes that bring a new name mean something else when they come again.
    last.value = this.seenNames.length === namesBefore ? value : null;
    return value;
  }

  nodeName(): NodeId {
    const number = this.varint();
    if (number === this.seenNames.length) this.seenNames.push(sharedName(this.text()));
    const name = this.seenNames[number];
    if (name === undefined) throw new UnreadableBytes(`a name ${number} of ${this.seenNames.length}`);
    return name;
  }

  id(): TransactionId {
    const form = this.varint();
    if (form === idForm.text) return this.text();
    if (form === idForm.fresh) {
      const coordinator = this.nodeName();
      const first = transactionId(coordinator, this.varint(), 0);
      const tail = tailOf(this.text());
      // Each id gets a copy of its prefix: those of a long one would take thousands of times the bytes of their message.
      if (parseTransactionId(first + tail) === null) throw new UnreadableBytes("a prefix that no id has");
      const text = first.slice(0, -SEQUENCE_WIDTH);
      const fresh = recentIdsOf(text, tail);
      this.seenPrefixes.push(fresh);
      return this.sequenced(fresh);
    }
    const prefix = this.seenPrefixes[form - idForm.known];
    if (prefix === undefined) throw new UnreadableBytes(`an id's prefix ${form} of ${this.seenPrefixes.length}`);
    return this.sequenced(prefix);
  }

  private sequenced(recent: RecentIds): TransactionId {
    const sequence = this.varint();
    if (sequence >= SEQUENCE_LIMIT) throw new UnreadableBytes(`a sequence of ${sequence}`);
    return recent.idOf(sequence);
  }
}
