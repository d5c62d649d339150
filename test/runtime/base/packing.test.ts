/** Packed bytes: whatever was written is read back, and an id is the same text whichever way it is read. */

import * as fc from "fast-check";
import { expect, test } from "vitest";
import { transactionId } from "../../../protocols/index.ts";
import { FrameReader, FrameWriter, Reader, Writer } from "../../../runtime/base/packing/index.ts";

/** Ids under few prefixes and sequences that share slots, texts that nearly are ids, and any text. */
const texts = fc.oneof(
  fc
    .tuple(
      fc.constantFrom("c1", "c2", "é"),
      fc.nat({ max: 2 }),
      fc.constantFrom(5, 5 + 16_384, 5 + 2 * 16_384, 36 ** 8 - 1),
      fc.constantFrom("", "", "00000001", "k3f9x2ab"),
    )
    .map(([node, incarnation, sequence, group]) => transactionId(node, incarnation, sequence, group)),
  fc.stringMatching(/^[a-z0-9.]{0,20}$/),
  fc.string({ unit: "binary", maxLength: 24 }).map((text) => text.toWellFormed()),
);

test("an id that was read before and one that was not are the texts that were written, in any order", async () => {
  await fc.assert(
    fc.property(fc.array(texts, { maxLength: 30 }), (written) => {
      const out = new FrameWriter();
      for (const text of written) out.id(text);
      const from = new FrameReader(out.take());
      for (const text of written) expect(from.id()).toBe(text);
      expect(from.done).toBe(true);
    }),
    { numRuns: 2_000 },
  );
});

test("an id that ends in the middle can't be read", () => {
  const out = new FrameWriter();
  out.id(transactionId("c1", 1, 7));
  const bytes = out.take();
  for (let size = 0; size < bytes.length; size += 1)
    expect(() => new FrameReader(bytes.subarray(0, size)).id()).toThrow("wanted");
});

test("bytes that brought a new name are not taken for the same value when they come again", () => {
  class NameReader extends FrameReader {
    private readonly lastName = { value: null as string | null, from: 0, to: 0 };
    repeatedName(): string {
      return this.repeated(this.lastName, (from) => from.nodeName());
    }
  }
  // A new name is its number and its text. So the second name and the text after it have the bytes of the first name.
  const from = new NameReader(new FrameWriter().nodeName("a").nodeName("a").text("a").take());
  expect([from.repeatedName(), from.repeatedName(), from.text()]).toEqual(["a", "a", "a"]);
});

test("a negative number is refused: its bytes would be read as something else", () => {
  expect(() => new Writer().varint(-1)).toThrow(RangeError);
  expect(() => new Writer().varint(Number.NaN)).toThrow(RangeError);
});

test("numbers and texts have the bytes of LEB128 and UTF-8 on both sides of each limit", () => {
  const numbers = [0, 2 ** 7, 2 ** 14, 2 ** 28, 2 ** 31, 2 ** 32, 2 ** 35, Number.MAX_SAFE_INTEGER];
  for (const number of numbers.flatMap((limit) => [limit - 1, limit, limit + 1]))
    if (number >= 0 && number <= Number.MAX_SAFE_INTEGER) {
      const bytes = new Writer().varint(number).take();
      expect([...bytes]).toEqual(leb128(BigInt(number)));
      expect(new Reader(bytes).varint()).toBe(number);
    }
  for (const length of [0, 24, 25, 42, 43, 63, 64, 127, 128, 300])
    for (const letter of ["a", "é", "€", "\u{1f600}"]) {
      const text = letter.repeat(length);
      const bytes = new Writer(8).text(text).take();
      expect([...bytes]).toEqual([...leb128(BigInt(Buffer.byteLength(text))), ...Buffer.from(text)]);
      expect(new Reader(bytes).text()).toBe(text);
    }
});

test("texts and bytes that may come again are read as they were written, whatever was read before", async () => {
  // Lengths that share a place, where each text begins like the longer ones.
  const alike = fc.tuple(fc.constantFrom("a", "b", "é"), fc.constantFrom(0, 1, 16, 20, 84, 148, 5_000));
  const short = fc.array(fc.nat({ max: 1 }), { maxLength: 17 }).map((bytes) => Uint8Array.from(bytes));
  await fc.assert(
    fc.property(fc.array(fc.tuple(alike, short), { maxLength: 20 }), (written) => {
      const out = new Writer();
      for (const [[letter, length], bytes] of written) out.text(letter.repeat(length)).bytes(bytes);
      const from = new Reader(out.take());
      for (const [[letter, length], bytes] of written) {
        expect(from.usualText()).toBe(letter.repeat(length));
        expect([...from.usualBytes()]).toEqual([...bytes]);
      }
      expect(from.done).toBe(true);
    }),
  );
});

test("short bytes that may come again do not keep their message in memory", () => {
  const value = Uint8Array.of(3, 1, 4, 1, 5);
  const message = new Writer().bytes(value).bytes(new Uint8Array(1_000)).take();
  expect(new Reader(message).usualBytes().buffer.byteLength).toBe(value.length);
});

test("after a message so large that its buffer is not kept, the next one is whole", () => {
  const out = new Writer(8);
  out.bytes(new Uint8Array(9 * 1024 * 1024)).clear();
  const text = "longer than the new buffer";
  expect(new Reader(out.text(text).take()).text()).toBe(text);
});

function leb128(value: bigint): number[] {
  return value < 0x80n ? [Number(value)] : [Number(value & 0x7fn) | 0x80, ...leb128(value >> 7n)];
}
