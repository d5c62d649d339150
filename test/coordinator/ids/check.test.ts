/** No lookup tells a cut, mistyped or foreign id as aborted. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { CHECKED_STEP, firstSequenceOf, mayHaveGiven, stepAt, verdictOnId } from "../../../coordinator/ids/check.ts";
import { Ids } from "../../../coordinator/ids/ids.ts";
import { transactionId, type ProtocolName } from "../../../protocols/index.ts";
import { Outcomes, type IncarnationStart } from "../../../runtime/engine/index.ts";
import { idInBlock } from "../../../runtime/api/grpc/index.ts";
import { openJournal } from "../../../runtime/journal/index.ts";
import { WITH_ACCEPTORS } from "../stage/cluster.ts";
import { Stage } from "../stage/stage.ts";

const ALPHABET = "0123456789abcdefghijklmnopqrstuvwxyz".split("");
const startsOf = (...boots: number[]): IncarnationStart[] =>
  boots.map((boot, at) => ({ incarnation: at + 1, boot, sequence: 10 * at }));

/** Every cut, every change or loss of one character, and every swap of neighbours. */
function slipsOf(id: string): string[] {
  const slips = id.split("").flatMap((character, at) => {
    const [before, after] = [id.slice(0, at), id.slice(at + 1)];
    const swapped = before + after.slice(0, 1) + character + after.slice(1);
    return [before, after, before + after, swapped, ...ALPHABET.map((other) => before + other + after)];
  });
  return [...new Set(slips)].filter((slip) => slip !== id);
}

const toldOf = (stage: Stage, id: string) =>
  Promise.try(() => stage.status({ id })).then(
    (status) => (typeof status === "object" ? status.state : "waits"),
    (error: { reason: string }) => error.reason,
  );

describe.for<ProtocolName>(["2pc", "3pc", "paxos-commit"])("under %s", (protocol) => {
  test.for([0, 77, 2 ** 31 + 12_345, 2 ** 32 - 1])("no slip of an id has an outcome, at the boot %i", async (boot) => {
    const options = { ...WITH_ACCEPTORS, allowUnsafe: true };
    let stage = new Stage({ ...options, incarnation: 1, starts: startsOf(boot) });
    const block = stage.coordinator.openBlock(3, "ann");
    const ofBlock = [0, 1, 2].map((at) =>
      stage.submit({ protocol, id: idInBlock(block, block.first + at * block.step, protocol) }),
    );
    const begun = [0, 1, 2].map(() => stage.begin({}, protocol));
    for (const each of begun) await stage.abort(each);
    const ids = [ofBlock[1]!.id, begun[1]!.id];
    expect(await toldOf(stage, ids[1]!)).toBe("aborted");
    const boots = [boot];
    for (const next of [5, 2 ** 30, null]) {
      const told = new Set<string>();
      for (const slip of ids.flatMap(slipsOf)) told.add(await toldOf(stage, slip));
      expect([...told].toSorted()).toEqual(
        ["INVALID_TRANSACTION_ID", "NOT_MINE", "UNKNOWN_TRANSACTION"].filter((each) => told.has(each)),
      );
      for (const id of ids) expect(await toldOf(stage, id)).not.toMatch(/^[A-Z]/);
      if (next === null) break;
      boots.push(next);
      stage = new Stage({ ...options, journal: stage.journal, incarnation: boots.length, starts: startsOf(...boots) });
    }
  });
});

test("after a restart an id without a record is aborted, and a slip of it can be neither committed nor aborted", async () => {
  const { id } = new Stage({ incarnation: 1, starts: startsOf(9) }).begin();
  const stage = new Stage({ incarnation: 2, starts: startsOf(9, 10) });
  expect(await toldOf(stage, id)).toBe("aborted");
  const slip = { id: slipsOf(id).at(-1)! };
  for (const act of [() => stage.commit(slip), () => stage.abort(slip)])
    await expect(Promise.try<unknown, []>(act)).rejects.toMatchObject({ reason: "UNKNOWN_TRANSACTION" });
});

test("an id of another cluster with the same names is not known, in the present incarnation and in an earlier one", async () => {
  const stage = new Stage({ incarnation: 2, starts: startsOf(2 ** 28, 2 ** 28) });
  stage.begin();
  const told = [];
  for (const boot of [2 ** 27, 2 ** 29])
    for (const starts of [startsOf(boot), startsOf(0, boot)])
      told.push(await toldOf(stage, new Stage({ incarnation: starts.length, starts }).begin().id));
  expect(told).toEqual(Array(4).fill("UNKNOWN_TRANSACTION"));
});

test("an id from before the journal's tag is not known, also when the first starts are no longer kept", async () => {
  const [tag, boot] = [36 ** 3, 9];
  const stageAt = (incarnation: number, firstIncarnation: number) =>
    new Stage({ incarnation, firstIncarnation, starts: [{ incarnation, boot, sequence: 0 }] });
  const stage = stageAt(tag + 200, tag);
  const told = [];
  for (const incarnation of [1, tag - 1, tag]) told.push(await toldOf(stage, stageAt(incarnation, 1).begin().id));
  expect(told).toEqual(["UNKNOWN_TRANSACTION", "UNKNOWN_TRANSACTION", "aborted"]);
});

test("a coordinator's new journal counts from its tag, and one that has begun without a tag goes on", () => {
  const folder = mkdtempSync(join(tmpdir(), "nemcon-tags-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const start = (name: string, givesIds = true) => {
    const identity = { cluster: "", node: "c", role: "coordinator" } as const;
    const options = { ...identity, file: join(folder, name), own: true, walBytes: 0, givesIds };
    const { journal, incarnation, firstIncarnation } = openJournal(options);
    journal.close();
    return [firstIncarnation, incarnation];
  };
  const tags = ["a", "b", "c"].map((name) => start(name)[1]!);
  expect(new Set(tags).size).toBeGreaterThan(1);
  expect(start("a")).toEqual([tags[0], tags[0]! + 1]);
  start("earlier", false);
  expect(start("earlier")).toEqual([1, 2]);
});

describe("the verdict on an id without a record", () => {
  const starts = [
    { incarnation: 2, boot: 2 ** 29, sequence: 1_000 },
    { incarnation: 3, boot: 2 ** 20, sequence: 2_000 },
    { incarnation: 4, boot: 2 ** 28, sequence: 2_010 },
  ];
  const giverWith = (...kept: string[]) => {
    const outcomes = new Outcomes();
    for (const id of kept) outcomes.add(id, { protocol: "2pc", closed: { participants: [] }, atMs: 0 } as never);
    return { node: "C", firstIncarnation: 1, starts, ids: new Ids("C", 4, firstSequenceOf(starts[2]!)), outcomes };
  };
  /** The id that comes so many after the first one of a start. */
  const idOf = (node: string, incarnation: number, boot: number, later = 0) =>
    transactionId(
      node,
      incarnation,
      new Ids(node, incarnation, firstSequenceOf({ boot })).openBlock(1).first + CHECKED_STEP * later,
    );

  test.for([
    ["the first of an earlier incarnation", idOf("C", 3, 2 ** 20), "sound"],
    ["one before its start", idOf("C", 3, 2 ** 20, -1), "wrong"],
    ["one far beyond its last outcome", idOf("C", 3, 2 ** 20, 2 ** 26), "wrong"],
    ["one near the last outcome of a busy incarnation", idOf("C", 2, 2 ** 29, 2 ** 27 + 2 ** 24), "sound"],
    ["one far beyond that outcome", idOf("C", 2, 2 ** 29, 2 ** 27 + 2 ** 25), "wrong"],
    ["one whose start is no longer kept", idOf("C", 1, 7), "sound"],
    ["one that the present incarnation has not reached", idOf("C", 4, 2 ** 28), "wrong"],
    ["one of a later incarnation", idOf("C", 5, 2 ** 28), "doubtful"],
    ["another coordinator's, among own numbers", idOf("D", 3, 2 ** 20), "sound"],
    ["one of a name with the same check, among own numbers", idOf("u", 3, 2 ** 20), "doubtful"],
    ["one of that name elsewhere", idOf("u", 3, 2 ** 20, -1), "sound"],
    ["one of that name in an unknown incarnation", idOf("u", 1, 2 ** 20), "sound"],
    ["another coordinator's of 0.24.0", transactionId("D", 3, 5), "doubtful"],
    ["an own one of 0.24.0", transactionId("C", 3, 2 ** 28 + 1), "sound"],
    ["one of 0.24.0 whose start is no longer kept", transactionId("C", 1, 2 ** 28 + 1), "wrong"],
    ["one of the release that began at 1", transactionId("C", 1, 1), "sound"],
    ["such a number in an incarnation without outcomes", transactionId("C", 3, 1), "doubtful"],
    ["such a number in an incarnation with checked ids", transactionId("C", 2, 1), "wrong"],
    ["such a number in the present incarnation", transactionId("C", 4, 1), "wrong"],
    ["one far beyond that release's numbers", transactionId("C", 1, 36 ** 5 + 1), "wrong"],
    ["one beyond the checked numbers", transactionId("C", 3, 32 * 36 ** 7), "doubtful"],
    ["a text that is no id", "C.0003", "wrong"],
  ])("%s is judged", ([, id, verdict]) => {
    const kept = [transactionId("C", 1, 9), idOf("C", 2, 2 ** 29, 2 ** 27), idOf("C", 2, 2 ** 29), idOf("D", 3, 9)];
    expect(verdictOnId(id!, giverWith(...kept))).toBe(verdict);
  });

  test("outcomes that were dropped count as those that are kept", () => {
    const giver = giverWith();
    const verdicts = () =>
      [idOf("C", 2, 2 ** 29, 2 ** 27), idOf("C", 2, 2 ** 29, 2 ** 28), transactionId("C", 2, 1)].map((id) =>
        verdictOnId(id, giver),
      );
    giver.outcomes.noteForgotten(idOf("C", 2, 2 ** 29, 2 ** 27));
    expect(verdicts()).toEqual(["sound", "wrong", "wrong"]);
    giver.outcomes.noteForgotten(idOf("C", 3, 2 ** 20));
    expect(verdicts()).toEqual(["sound", "sound", "sound"]);
  });
});

test.for([
  [3, 5_000 + 2 ** 30 - 1, 3, true],
  [3, 5_000 + 2 ** 30, 3, false],
  [2, 2 ** 35, 3, true],
  [4, 2 ** 35, 3, false],
  [4, 2 ** 35, 4, true],
  [4, 2 ** 35, 0, true],
] as const)("an acceptor judges the id %i.%i, having met the incarnation %i", ([of, sequence, incarnation, may]) => {
  const idsEnd = transactionId("C", 3, 5_000);
  expect(mayHaveGiven(transactionId("C", of, sequence), { incarnation, idsEnd })).toBe(may);
  expect(mayHaveGiven(transactionId("C", of, sequence), { incarnation: of, idsEnd: "" })).toBe(true);
});

test("a transaction that was open at the upgrade from 0.24.0 is aborted", async () => {
  const stage = new Stage({ incarnation: 2, starts: startsOf(1_000_000, 5) });
  const ids = [256_000_001, 256_000_002, 256_000_000].map((sequence) => transactionId("C", 1, sequence));
  expect(await Promise.all(ids.map((id) => toldOf(stage, id)))).toEqual(["aborted", "aborted", "UNKNOWN_TRANSACTION"]);
});

test("a lookup of another coordinator's id of 0.24.0 is sent there, and its own client reaches the acceptors", async () => {
  const stage = new Stage({ ...WITH_ACCEPTORS, incarnation: 1, starts: startsOf(5) });
  const id = transactionId("D", 1, 7, stage.coordinator.groups.name);
  expect([await toldOf(stage, id), stage.messages]).toEqual(["NOT_MINE", []]);
  await stage.commit({ id });
  expect(stage.messages.map(({ to }) => to)).toContain("A1");
});

test("a client of 0.24.0 gets every number, learns its outcomes by a retry, and leaves the later ids their check", async () => {
  const before = new Stage({ incarnation: 1, starts: startsOf(3) });
  const block = before.coordinator.openBlock(40, "ann", false);
  const id = idInBlock(block, block.first + 1, "");
  await before.settled(Promise.resolve(before.submit({ id })));
  expect([block.step, await toldOf(before, id)]).toEqual([1, "committed"]);
  const stage = new Stage({ incarnation: 2, starts: startsOf(3, 4) });
  const { answers } = stage.submit({ id });
  expect(await toldOf(stage, before.begin().id)).toBe("aborted");
  expect(answers).toMatchObject([{ outcome: "aborted" }]);
});

test("a place of a block is used once, with or without its group, and stays open until then", () => {
  const ids = new Ids("C", 1, firstSequenceOf({ boot: 0 }));
  const block = { ...ids.openBlock(2), group: "k3f9x2ab", groupProtocols: ["paxos-commit"] };
  const at = (place: number, protocol: string) => idInBlock(block, block.first + place * block.step, protocol);
  expect([at(0, "paxos-commit"), at(0, ""), ids.end].map((id) => ids.use(id))).toEqual([true, false, false]);
  const [open] = ids.unused();
  const isOpen = (id: string) => open!.first <= id && id <= open!.last;
  expect([at(0, "paxos-commit"), at(1, ""), at(1, "paxos-commit"), ids.end].map(isOpen)).toEqual([
    false,
    true,
    true,
    false,
  ]);
});

test("an incarnation that runs out of checked numbers goes on with every number", () => {
  const ids = new Ids("C", 1, 32 * 36 ** 7 - 40);
  const [, , third = 0, fourth] = [0, 1, 2, 3].map(() => ids.sequenceOf(ids.next()) ?? 0);
  expect([stepAt(third), fourth]).toEqual([1, third + 1]);
});
