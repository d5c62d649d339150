/**
 * The binary encoding of journal rows, frames and redo images. Integers are varints (LEB128), signed ones in zigzag
 * form; text and bytes have their length in front. Reads check all limits, so that damaged or hostile bytes lead to
 * `UnreadableBytes`, never to a wrong value.
 */

import { UnreadableBytes } from "./unreadable.ts";

/** A writer with a larger buffer than this, after one large message, replaces it by a small one. */
const KEPT_BYTES = 8 * 1024 * 1024;

/** Converts 64-bit numbers to bytes and back; faster than the methods of Buffer. */
const eightBytes = new Uint8Array(8);
const eight = new DataView(eightBytes.buffer);

const MAX_SAFE = BigInt(Number.MAX_SAFE_INTEGER);
const INT32_MAX = 2 ** 31 - 1;

/** Up to this length, texts are written character by character, which is faster than a call into native code. */
const TINY = 48;
/** Up to this length, bytes are copied one by one, for the same reason. */
const FEW_BYTES = 8;

/** A buffer that grows as needed. One writer is reused for a whole turn. */
export class Writer {
  private buffer: Buffer;
  /** The length of the buffer. To ask the buffer takes longer. */
  private capacity: number;
  private length = 0;
  private readonly capacityBytes: number;

  constructor(capacityBytes = 4096) {
    this.capacityBytes = capacityBytes;
    this.capacity = capacityBytes;
    this.buffer = Buffer.allocUnsafe(capacityBytes);
  }

  get sizeBytes(): number {
    return this.length;
  }

  private reserve(bytes: number): void {
    const needed = this.length + bytes;
    if (needed <= this.capacity) return;
    this.capacity = Math.max(needed, this.capacity * 2);
    const larger = Buffer.allocUnsafe(this.capacity);
    this.buffer.copy(larger, 0, 0, this.length);
    this.buffer = larger;
  }

  byte(value: number): this {
    this.reserve(1);
    this.buffer[this.length++] = value;
    return this;
  }

  /** A whole number from 0 to 2^53 - 1. */
  varint(value: number): this {
    if ((value & 0x7f) === value) return this.byte(value);
    // A negative number would be read back wrongly, and so would everything after it.
    if (!(value >= 0 && value <= Number.MAX_SAFE_INTEGER))
      throw new RangeError(`${value} is no number to pack: it has to be from 0 to 2^53 - 1`);
    this.reserve(8);
    let large = value;
    while (large > INT32_MAX) {
      const rest = Math.floor(large / 0x80);
      this.buffer[this.length++] = (large - rest * 0x80) | 0x80;
      large = rest;
    }
    // From here on as an int32, whose arithmetic is several times faster.
    let small = large | 0;
    while (small >= 0x80) {
      this.buffer[this.length++] = (small & 0x7f) | 0x80;
      small >>= 7;
    }
    this.buffer[this.length++] = small;
    return this;
  }

  /** Any 64-bit integer, 8 bytes. */
  int64(value: bigint): this {
    if (BigInt.asIntN(64, value) !== value) throw new RangeError(`${value} has more than 64 bits`);
    eight.setBigInt64(0, value, true);
    return this.raw(eightBytes);
  }

  float64(value: number): this {
    eight.setFloat64(0, value, true);
    return this.raw(eightBytes);
  }

  bytes(value: Uint8Array): this {
    return this.varint(value.length).raw(value);
  }

  /** Writes bytes without their length. */
  raw(value: Uint8Array): this {
    const size = value.length;
    this.reserve(size);
    const { buffer, length } = this;
    if (size > FEW_BYTES) buffer.set(value, length);
    else for (let at = 0; at < size; at += 1) buffer[length + at] = value[at] ?? 0;
    this.length = length + size;
    return this;
  }

  text(value: string): this {
    if (value === "") return this.byte(0);
    if (value.length < 0x80 && this.shortText(value)) return this;
    const size = Buffer.byteLength(value, "utf8");
    this.varint(size);
    this.reserve(size);
    this.length += this.buffer.write(value, this.length, size, "utf8");
    return this;
  }

  /** Writes a text that comes again and again, such as a statement: then its bytes are copied. */
  usualText(value: string): this {
    if (value.length > USUAL_BYTES) return this.text(value);
    const slot = value.length % writtenTexts.length;
    const known = writtenTexts[slot];
    if (known?.text === value) return this.bytes((known.bytes ??= Buffer.from(value)));
    writtenTexts[slot] = { text: value, bytes: null };
    return this.text(value);
  }

  /** Writes a text before its size. @returns false if that takes more than one byte; nothing is written then */
  private shortText(value: string): boolean {
    this.reserve(1 + 3 * value.length);
    const start = this.length + 1;
    const isWritten = value.length <= TINY && this.ascii(value, start);
    const size = isWritten ? value.length : this.buffer.write(value, start);
    if (size >= 0x80) return false;
    this.buffer[this.length] = size;
    this.length = start + size;
    return true;
  }

  /** @returns whether the text is plain ASCII */
  private ascii(value: string, start: number): boolean {
    const { buffer } = this;
    for (let at = 0; at < value.length; at += 1) {
      const code = value.charCodeAt(at);
      if (code > 0x7f) return false;
      buffer[start + at] = code;
    }
    return true;
  }

  /** Returns a copy of the written bytes and empties the writer. */
  take(): Buffer {
    const out = Buffer.allocUnsafe(this.length);
    this.buffer.copy(out, 0, 0, this.length);
    this.clear();
    return out;
  }

  /** Empties the writer. */
  clear(): void {
    this.length = 0;
    if (this.capacity <= KEPT_BYTES) return;
    this.capacity = this.capacityBytes;
    this.buffer = Buffer.allocUnsafe(this.capacity);
  }
}

/** Recently written texts by their length, with their bytes from the second time on. */
const writtenTexts: ({ readonly text: string; bytes: Uint8Array | null } | undefined)[] = Array(64);
/** Recent short values by their length. */
const usualBytes: (Uint8Array | undefined)[] = Array(16);
/** Recent texts by their length, each with its bytes. */
const usualTexts: ({ readonly text: string; readonly bytes: Uint8Array } | undefined)[] = Array(64);
/** Longer texts are not kept. */
const USUAL_BYTES = 4_096;

export class Reader {
  private readonly buffer: Buffer;
  /** The length of the buffer. To ask the buffer takes longer. */
  private readonly end: number;
  private offset = 0;

  constructor(bytes: Uint8Array) {
    this.buffer = bytes instanceof Buffer ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    this.end = bytes.length;
  }

  get done(): boolean {
    return this.offset >= this.end;
  }

  /** The number of bytes that were not read yet. */
  get left(): number {
    return this.end - this.offset;
  }

  private need(bytes: number): void {
    if (this.offset + bytes > this.end)
      throw new UnreadableBytes(`${bytes} bytes wanted at ${this.offset}, ${this.end} in all`);
  }

  byte(): number {
    this.need(1);
    return this.buffer[this.offset++] ?? 0;
  }

  varint(): number {
    let small = 0;
    for (let shift = 0; shift < 28; shift += 7) {
      const next = this.byte();
      small |= (next & 0x7f) << shift;
      if (next < 0x80) return small;
    }
    let value = small;
    let scale = 2 ** 28;
    for (let count = 4; count < 8; count += 1) {
      const next = this.byte();
      value += (next & 0x7f) * scale;
      if (next < 0x80) {
        if (value > Number.MAX_SAFE_INTEGER) break;
        return value;
      }
      scale *= 0x80;
    }
    throw new UnreadableBytes(`a number past ${MAX_SAFE} at ${this.offset}`);
  }

  int64(): bigint {
    this.eight();
    return eight.getBigInt64(0, true);
  }

  float64(): number {
    this.eight();
    return eight.getFloat64(0, true);
  }

  private eight(): void {
    this.need(8);
    for (let at = 0; at < 8; at += 1) eightBytes[at] = this.buffer[this.offset + at] ?? 0;
    this.offset += 8;
  }

  skip(bytes: number): void {
    this.need(bytes);
    this.offset += bytes;
  }

  /** Skips the next bytes if they are equal to earlier ones. `from` and `to` are what `left` was before and after those. */
  protected skipRepeated(from: number, to: number): boolean {
    const { buffer, offset } = this;
    const start = this.end - from;
    const size = from - to;
    if (size > this.left) return false;
    for (let at = 0; at < size; at += 1) if (buffer[start + at] !== buffer[offset + at]) return false;
    this.offset += size;
    return true;
  }

  /** Returns a view into the given bytes, not a copy. */
  bytes(): Uint8Array {
    const size = this.varint();
    this.need(size);
    const value = this.buffer.subarray(this.offset, this.offset + size);
    this.offset += size;
    return value;
  }

  /** Returns a copy. For a few bytes that takes less time than to make a view and to copy the view. */
  copiedBytes(): Buffer {
    const size = this.varint();
    this.need(size);
    const { buffer, offset } = this;
    const copy = Buffer.allocUnsafe(size);
    for (let at = 0; at < size; at += 1) copy[at] = buffer[offset + at] ?? 0;
    this.offset += size;
    return copy;
  }

  text(): string {
    const size = this.varint();
    if (size === 0) return "";
    this.need(size);
    const value = this.buffer.toString("utf8", this.offset, this.offset + size);
    this.offset += size;
    return value;
  }

  /** Reads bytes that come again and again, such as what most statements return: then the same object is returned. */
  usualBytes(): Uint8Array {
    const start = this.offset;
    const size = this.varint();
    const known = usualBytes[size];
    if (known !== undefined && size <= this.left && this.hasNext(known)) {
      this.offset += size;
      return known;
    }
    this.offset = start;
    const bytes = this.bytes();
    if (size >= usualBytes.length) return bytes;
    // A copy, since it would keep the whole message in memory.
    return (usualBytes[size] = new Uint8Array(bytes));
  }

  /** Reads a text that comes again and again, such as a statement: then the same string object is returned. */
  usualText(): string {
    const start = this.offset;
    const size = this.varint();
    this.need(size);
    const known = usualTexts[size % usualTexts.length];
    if (known?.bytes.length === size && this.hasNext(known.bytes)) {
      this.offset += size;
      return known.text;
    }
    const bytes = this.buffer.subarray(this.offset, this.offset + size);
    this.offset = start;
    const text = this.text();
    if (size <= USUAL_BYTES) usualTexts[size % usualTexts.length] = { text, bytes: new Uint8Array(bytes) };
    return text;
  }

  private hasNext(bytes: Uint8Array): boolean {
    const { buffer, offset } = this;
    for (let at = 0; at < bytes.length; at += 1) if (bytes[at] !== buffer[offset + at]) return false;
    return true;
  }

  /** Reads a number, and so many items. @param most default: as many as the bytes can hold */
  list<T>(read: () => T, most = Number.POSITIVE_INFINITY): T[] {
    const count = this.varint();
    // Each item has at least one byte. Without this check a damaged count could take any amount of time and memory.
    if (count > this.left || count > most) throw new UnreadableBytes(`${count} items in ${this.left} bytes`);
    // With its length from the start: an empty list that grows gets room for 17 items.
    const items = Array<T>(count);
    for (let at = 0; at < count; at += 1) items[at] = read();
    return items;
  }
}
