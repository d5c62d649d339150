/** Which transactions the coordinator aborts for its participants' reports. A lower number has begun earlier. */
import { expect, test } from "vitest";
import { transactionId, type LockReport } from "../../../protocols/index.ts";
import { Stage } from "../stage/stage.ts";
import { VOTE_MS, WORK } from "../stage/values.ts";

const id = (number: number, node = "C") => transactionId(node, 2, number);

/** Four transactions, each with unanswered work at A and B, which have reported before. */
function coordinator() {
  const stage = new Stage();
  const aborted: string[] = [];
  for (const node of ["A", "B", "sqlite"]) {
    stage.admit(node).neverWorks();
    stage.link(node);
  }
  stage.reportServers(["A", "B"]);
  const work = (number: number, at: string) =>
    stage.openTransactions.work(stage.openTransactions.get(id(number))!, at, WORK, VOTE_MS, (worked) => {
      // The detail of an abort begins with the participant that has caused it.
      if (at === "A" && worked.kind === "aborted")
        aborted.push(`${number} ${worked.reason} at ${worked.detail.split(":")[0]}`);
    });
  const report = (from: string, number: number, said: Partial<LockReport> = {}) => {
    stage.deliver(from, id(number), {
      kind: "lock-report",
      waitsFor: [],
      waitsForSubmit: false,
      blocks: null,
      ...said,
    });
    return aborted;
  };
  for (const began of [1, 2, 3, 4]) {
    stage.begin();
    for (const at of ["A", "B"]) {
      work(began, at);
      report(at, began);
    }
  }
  /** The first waits for the second at A. */
  const block = () => {
    report("A", 1, { waitsFor: [id(2)] });
    return report("A", 2, { blocks: id(1) });
  };
  return { stage, aborted, report, work, block };
}

test("whichever report closes a cycle, one transaction that blocks an older one is aborted", () => {
  const { report, block } = coordinator();
  block();
  report("B", 2, { waitsFor: [id(3)] });
  expect(report("B", 3, { blocks: id(2) })).toEqual([]);
  report("A", 3, { waitsFor: [id(4)] });
  expect(report("B", 4, { waitsFor: [id(1)] })).toEqual(["2 CONFLICT at A"]);
});

test("waits that end at a working or a committing transaction abort nobody, however long they last", async () => {
  const { report, block, stage } = coordinator();
  while (stage.timeline.nowMs < 2_000) {
    await stage.pass(100);
    report("B", 2, { waitsFor: [id(3), id(9)] });
    expect(block()).toEqual([]);
  }
});

test.each([
  [499, 1],
  [500, 0],
])("a report that is %i ms old closes %i cycles, and a replaced one none", async (ageMs, cycles) => {
  const { report, block, stage } = coordinator();
  report("B", 2, { waitsFor: [id(1)] });
  await stage.pass(ageMs);
  expect(block()).toHaveLength(cycles);
  report("B", 4, { waitsFor: [id(3)] });
  report("B", 4);
  report("A", 3, { waitsFor: [id(4)] });
  expect(report("A", 4, { blocks: id(3) })).toHaveLength(cycles);
});

test.each([{ waitsForSubmit: true }, { waitsFor: [id(4), id(1, "other")] }])(
  "a wait out of sight may be a cycle: %j",
  (said) => {
    const { report, block } = coordinator();
    block();
    expect(report("B", 3, said)).toEqual([]);
    expect(report("B", 2, { waitsFor: [id(3)] })).toEqual(["2 CONFLICT at A"]);
  },
);

test("work at a participant that never reports may be waiting once it has had no answer for a while", async () => {
  const { work, block, stage } = coordinator();
  const after = async (ms: number) => {
    await stage.pass(ms);
    return block().length;
  };
  work(2, "sqlite");
  expect([await after(0), await after(99)]).toEqual([0, 0]);
  const token = { incarnation: 1, number: 1 };
  stage.deliver("sqlite", id(2), { kind: "worked", token, item: 1, result: new Uint8Array(0) });
  expect(await after(500)).toBe(0);
  work(2, "sqlite");
  expect([await after(0), await after(99), await after(1)]).toEqual([0, 0, 1]);
});

test("a lost conflict aborts an open transaction, if one of its own participants reports it", () => {
  const { stage, aborted } = coordinator();
  for (const from of ["stranger", "B", "A"]) stage.deliver(from, id(1), { kind: "conflict", detail: "" });
  expect(aborted).toEqual(["1 CONFLICT at B"]);
});

test("a holder without any report waits for nobody", () => {
  const { stage, report, block } = coordinator();
  stage.begin();
  report("B", 2, { waitsFor: [id(5)] });
  expect(block()).toEqual([]);
});
