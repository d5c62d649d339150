import * as fc from "fast-check";
import { expect, test } from "vitest";
import { transactionId } from "../../protocols/index.ts";
import { SequenceMap } from "../../runtime/base/packing/index.ts";

type Key = string | number | bigint;

const keys: Readonly<Record<string, (number: number) => Key>> = {
  "ids of two coordinators": (number) => transactionId(`c${number % 2}`, 1, number >> 1, "abcdefgh"),
  "texts with the same end": (number) => `${number} order`,
  "numbers that share slots": (number) => (number - 20) * 16,
  "large numbers": (number) => 2n ** 60n + BigInt(number),
};

test.each(Object.entries(keys))("it does what a Map does, also during a loop: %s", async (_name, keyOf) => {
  const step = fc.tuple(fc.constantFrom("set", "set", "delete", "next"), fc.nat(40));
  await fc.assert(
    fc.property(fc.array(step, { minLength: 400, maxLength: 500 }), (steps) => {
      const [map, model] = [new SequenceMap<Key, object>(), new Map<Key, object>()];
      const [loop, modelLoop] = [map.keys(), model.keys()];
      for (const [at, [act, number]] of steps.entries()) {
        const key = keyOf(number);
        if (act === "set") for (const each of [map, model]) each.set(key, { at });
        const found = [act === "delete" && map.delete(key), act === "next" && loop.next(), map.get(key), map.size];
        expect(found).toEqual([
          act === "delete" && model.delete(key),
          act === "next" && modelLoop.next(),
          model.get(key),
          model.size,
        ]);
      }
      expect([...map]).toEqual([...model]);
    }),
    { numRuns: 15 },
  );
});

test("a loop misses no entry when the map shrinks meanwhile", () => {
  const map = new SequenceMap<number, object>();
  for (let key = 0; key < 1_000; key += 1) map.set(key, {});
  map.deleteWhere((key) => key < 997);
  const loop = map.keys();
  expect(loop.next().value).toBe(997);
  map.delete(997);
  for (let key = 1_000; key < 5_000; key += 1) {
    map.set(key, {});
    map.delete(key);
  }
  expect([[...loop], map.has(998), map.has(997)]).toEqual([[998, 999], true, false]);
});
