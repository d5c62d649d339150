/** Transaction ids: what is one, and what its parts are. */

import * as fc from "fast-check";
import { expect, test, vi } from "vitest";
import { parseTransactionId, transactionId, type TransactionIdFields } from "../../protocols/index.ts";

const ID =
  /^([A-Za-z][A-Za-z0-9_-]{0,62})\.([0-9a-z]{4}|[1-9a-z][0-9a-z]{4,7})\.([0-9a-z]{8}|[1-9a-z][0-9a-z]{8,10})(?:-([0-9a-z]{8}))?$/;

function byPattern(id: string): TransactionIdFields | null {
  const [, coordinator, incarnation, sequence, group = ""] = ID.exec(id) ?? [];
  if (coordinator === undefined || incarnation === undefined || sequence === undefined) return null;
  return { coordinator, incarnation: Number.parseInt(incarnation, 36), sequence: Number.parseInt(sequence, 36), group };
}

const name = fc.stringMatching(/^[A-Za-z][A-Za-z0-9_-]{0,62}$/);
const group = fc.oneof(fc.constant(""), fc.stringMatching(/^[0-9a-z]{8}$/));
const anyId = fc
  .tuple(name, fc.nat({ max: 36 ** 6 - 1 }), fc.nat({ max: 36 ** 9 - 1 }), group)
  .map((parts) => transactionId(...parts));

test("an id comes apart as it was put together", async () => {
  await fc.assert(
    fc.property(name, fc.nat(), fc.nat(), group, (coordinator, incarnation, sequence, named) => {
      const parts = { coordinator, incarnation, sequence, group: named };
      expect(parseTransactionId(transactionId(coordinator, incarnation, sequence, named))).toEqual(parts);
    }),
  );
});

test("whatever the pattern of ids refuses is refused, and nothing else", async () => {
  const odd = fc.string({
    unit: fc.constantFrom("a", "Z", "0", "9", "_", "-", ".", "{", " ", "é", "\n"),
    maxLength: 90,
  });
  const bent = fc.tuple(anyId, fc.nat(), fc.nat({ max: 3 }), odd).map(([id, at, cut, put]) => {
    const start = at % (id.length + 1);
    return [id, id.slice(0, start) + put.slice(0, 2) + id.slice(start + cut)] as const;
  });
  await fc.assert(
    fc.property(fc.oneof(bent, fc.tuple(anyId, anyId), fc.tuple(anyId, odd)), ([, text]) => {
      expect(parseTransactionId(text)).toEqual(byPattern(text));
    }),
    { numRuns: 10_000 },
  );
});

test("ids that follow each other come apart, also where their sequence numbers get a ninth digit", () => {
  for (let sequence = 36 ** 8 - 2; sequence < 36 ** 8 + 2; sequence += 1) {
    const parts = { coordinator: "c1", incarnation: 1, sequence, group: "" };
    expect(parseTransactionId(transactionId("c1", 1, sequence))).toEqual(parts);
  }
});

test("the first text of a process is judged like all others", async () => {
  vi.resetModules();
  const fresh = await import("../../protocols/index.ts");
  for (const text of ["00000001", " 00000001"]) expect(fresh.parseTransactionId(text)).toBeNull();
});

test.each(["", ".", "..", "c", "c.0001", "c..00000001", "c.0001.", "c.0001.00000001.", "c.0001.0000000100000"])(
  '"%s" is no id',
  (text) => expect(parseTransactionId(text)).toBeNull(),
);

test.each(["c.0001.000000001", "c.00001.00000001"])("%s is no id: a transaction has one spelling", (text) => {
  expect(parseTransactionId(text)).toBeNull();
});
