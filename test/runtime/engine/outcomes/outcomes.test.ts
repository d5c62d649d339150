/** What is kept is in the order in which it finished, from either end, held against a plain list. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { OutcomeRow } from "../../../../protocols/index.ts";
import { Outcomes } from "../../../../runtime/engine/index.ts";

const closed: OutcomeRow = {
  outcome: "committed",
  reason: null,
  detail: "",
  result: null,
  participants: ["a"],
  until: "retention",
};

test("whatever is dropped, finishes again, or is moved along with the journal's tail in between", async () => {
  const acts = fc.array(
    fc.record({ id: fc.nat(60), act: fc.constantFrom("add", "add", "drop", "pass"), stays: fc.boolean() }),
    { maxLength: 300, size: "max" },
  );
  await fc.assert(
    fc.property(acts, (all) => {
      const outcomes = new Outcomes();
      let list: { id: string; row: number; stays: boolean }[] = [];
      let next = 1;
      for (const { id: number, act, stays } of all) {
        const id = `C.0001.${String(number).padStart(8, "0")}`;
        next += 1;
        if (act === "pass") {
          const low = next - number;
          const over = list.filter(({ row }) => row < low);
          const { archived, carried } = outcomes.pass(low, next);
          expect(archived.map(([each]) => each)).toEqual(over.filter((each) => !each.stays).map((each) => each.id));
          expect(carried.map(([each]) => each)).toEqual(over.filter((each) => each.stays).map((each) => each.id));
          const moved = over.filter((each) => each.stays).map((each) => ({ ...each, row: next }));
          list = [...list.filter(({ row }) => row >= low), ...moved];
          continue;
        }
        list = list.filter((each) => each.id !== id);
        if (act === "drop") outcomes.drop(id);
        else {
          list.push({ id, row: next, stays });
          const until = stays ? "closed" : "retention";
          outcomes.add(id, { protocol: "2pc", closed: { ...closed, until }, atMs: next, sequence: next });
        }
      }
      const ids = list.map(({ id }) => id);
      expect([...outcomes.entries()].map(([id, { sequence }]) => [id, sequence])).toEqual(
        list.map(({ id, row }) => [id, row]),
      );
      expect(outcomes.newest(null)).toEqual(ids.toReversed());
      for (const [place, id] of ids.entries()) expect(outcomes.newest(id)).toEqual(ids.slice(0, place).toReversed());
      expect(outcomes.newest("C.0001.gone")).toEqual([]);
    }),
  );
});

test("the coordinator's word that an id is closed takes what answers late copies, and not what waits for a person", () => {
  const kept = new Outcomes();
  for (const [at, until] of (["retention", "closed", "acknowledged"] as const).entries())
    kept.add(`C.0001.0000000${at}`, { protocol: "2pc", closed: { ...closed, until }, atMs: 0, sequence: 1 });
  kept.close("C", "C.0001.00000009", [], 2);
  expect([...kept.entries()].map(([, each]) => each.closed.until)).toEqual(["retention", "acknowledged"]);
});

test("all that is kept is what is in memory, and then what is in the archive", () => {
  const kept = { protocol: "2pc", closed, atMs: 0, sequence: 1 } as const;
  const archived = ["C.0001.00000001", { ...kept, sequence: 0 }] as const;
  const outcomes = new Outcomes({
    get: () => undefined,
    entries: () => [archived],
    ageMs: 0,
    lastBefore: () => "",
    expired: () => [],
  });
  outcomes.add("C.0001.00000002", kept);
  expect([...outcomes.all()].map(([id]) => id)).toEqual(["C.0001.00000002", "C.0001.00000001"]);
});

test("what ended in one turn keeps its own outcome, however alike it is", () => {
  const others: Partial<OutcomeRow>[] = [
    { outcome: "aborted" },
    { reason: "CONFLICT" },
    { detail: "the row 7" },
    { until: "closed" },
    { participants: ["b"] },
  ];
  const all = others.flatMap((other) => [closed, { ...closed, ...other }]);
  const outcomes = new Outcomes();
  for (const [at, each] of all.entries())
    outcomes.add(`C.0001.0000000${at}`, { protocol: "2pc", closed: each, atMs: 0, sequence: 1 });
  expect([...outcomes.entries()].map(([, kept]) => kept.closed)).toEqual(all);
});

test("an outcome of the archive that can't be read is a forgotten one, and none that never was", () => {
  const outcomes = new Outcomes({
    get: () => "unreadable",
    entries: () => [],
    ageMs: 0,
    lastBefore: () => "",
    expired: () => [],
  });
  expect(outcomes.get("C.0001.00000001")).toBeUndefined();
  expect(outcomes.forgottenThrough("C")).toBe("C.0001.00000001");
});
