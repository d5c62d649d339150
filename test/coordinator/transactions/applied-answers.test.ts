/** The answer "committed" is held back until the participants have committed their branches (protocols §A.15-2). */

import { describe, expect, test, vi } from "vitest";
import { memberOutcome } from "../../../coordinator/convoys/outcomes.ts";
import {
  AppliedAnswers,
  UNAPPLIED,
  type AppliedAnswersOptions,
} from "../../../coordinator/transactions/applied-answers.ts";
import type { Answer } from "../../../protocols/index.ts";
import { ABORTED, COMMITTED, EngineMemory, fake, ManualTime, row } from "./fakes.ts";

/** The transaction "t" is committing at P1 and P2, and neither has acknowledged. */
function setUp({ external = ["P1"], unlinked = [] as string[] } = {}) {
  const [time, memory, told] = [new ManualTime(), new EngineMemory(), [] as Answer[]];
  const resources = {
    areAnyExternal: external.length > 0,
    isExternal: (node: string) => external.includes(node),
    hasLinked: (node: string) => !unlinked.includes(node),
  };
  const applied = new AppliedAnswers(
    fake<AppliedAnswersOptions>({ engine: memory.engine, scheduler: time, resources }),
  );
  memory.open("t", "committing", { unacknowledged: ["P1", "P2"] });
  const tell = (answer: Answer) => void told.push(answer);
  const pass = (id = "t", leftMs = 5_000) => applied.pass(id, COMMITTED, undefined, leftMs, tell);
  const applyAll = () => ["P1", "P2"].forEach((node) => applied.noteApplied("t", node));
  const end = (closed = row("committed")) => {
    memory.end("t", closed);
    applied.changed(["t"]);
  };
  return { time, memory, told, applied, tell, pass, applyAll, end };
}

describe("a first answer", () => {
  test.each([
    [undefined, ["P1"], 1],
    [undefined, ["P3"], 0],
    [undefined, [], 0],
    ["applied", [], 1],
    ["decided", ["P1"], 0],
  ] as const)("asked for when %s, with external databases at %j: %d held", (when, external, held) => {
    const { applied, told, tell } = setUp({ external: [...external] });
    applied.pass("t", COMMITTED, when, 5_000, tell);
    expect([applied.size, told.length]).toEqual([held, 1 - held]);
  });

  test.each([undefined, "applied"] as const)("asked for when %s is not held for an abort, or after the end", (when) => {
    const { applied, told, tell } = setUp();
    applied.pass("t", ABORTED, when, 5_000, tell);
    applied.pass("ended", COMMITTED, when, 5_000, tell);
    expect(told).toEqual([ABORTED, COMMITTED]);
  });

  test("is not held if all have said applied before, and is if only another transaction's have", () => {
    const { applyAll, pass, told, memory, applied } = setUp();
    memory.open("other", "committing", { unacknowledged: ["P1"] });
    applyAll();
    pass();
    pass("other");
    expect([told, applied.size]).toEqual([[COMMITTED], 1]);
  });

  test("is held through other changes, and reaches all callers once at the end", () => {
    const { pass, told, applied, end, time } = setUp();
    for (const _ of [1, 2]) pass();
    applied.changed(["t", "other"]);
    expect(told).toEqual([]);
    end();
    expect([told, applied.size, time.timerCount]).toEqual([[COMMITTED, COMMITTED], 0, 0]);
  });

  test("is held while the machine does not say whose ACKs it lacks", () => {
    const { pass, told, memory, applyAll } = setUp();
    memory.open("t", "committing");
    pass();
    applyAll();
    expect(told).toEqual([]);
  });

  test("is passed on unchanged if its transaction ends without a kept outcome", () => {
    const { pass, told, memory, applied } = setUp();
    pass();
    applied.noteApplied("t", "P1");
    memory.views.delete("t");
    pass();
    applied.changed(["t"]);
    expect(told).toEqual([COMMITTED, COMMITTED]);
  });

  test.each([
    [5_000, 1_000],
    [300, 300],
  ])("with %d ms left is held for %d ms, and then says what is missing", (leftMs, waitMs) => {
    const { pass, told, time } = setUp();
    pass("t", leftMs);
    time.pass(waitMs - 1);
    expect(told).toEqual([]);
    time.pass(1);
    expect(told).toEqual([{ ...COMMITTED, detail: UNAPPLIED }]);
  });

  test("is given when all are released, with what is missing", () => {
    const { pass, told, applied } = setUp();
    pass();
    applied.releaseAll();
    expect(told).toEqual([{ ...COMMITTED, detail: UNAPPLIED }]);
  });
});

describe("the answer to a retry", () => {
  test.each([
    [undefined, ["P2"], 1],
    [undefined, [], 0],
    ["decided", ["P2"], 0],
    ["applied", [], 1],
  ] as const)("asked for when %s, while %j have not linked: %d held", (when, unlinked, held) => {
    const { applied, told, tell } = setUp({ external: [], unlinked: [...unlinked] });
    applied.passAgain("t", COMMITTED, when, 5_000, tell);
    expect([applied.size, told.length]).toEqual([held, 1 - held]);
  });

  test("of a convoy's member waits for the convoy's branches", () => {
    const { applied, told, tell, memory, end } = setUp({ external: [], unlinked: ["P2"] });
    memory.end("member", memberOutcome("t", []));
    applied.passAgain("member", COMMITTED, undefined, 5_000, tell);
    expect(told).toEqual([]);
    end();
    expect(told).toEqual([COMMITTED]);
  });

  test.each([
    ["heuristic", COMMITTED, { ...COMMITTED, heuristic: true }],
    ["committed", COMMITTED, COMMITTED],
    ["heuristic", { outcome: "forgotten" }, { outcome: "forgotten" }],
  ] as const)("of a member of a %s convoy turns %j into %j", (outcome, answer, expected) => {
    const { applied, told, tell, memory, end } = setUp();
    memory.end("member", memberOutcome("t", []));
    end(row(outcome));
    applied.passAgain("member", answer, undefined, 5_000, tell);
    expect(told).toEqual([expected]);
  });
});

describe("a question for the status", () => {
  test("does not wait unless all have said applied", () => {
    const [{ applied }, run] = [setUp(), vi.fn<() => void>()];
    applied.whenSettled("t", run);
    applied.noteApplied("t", "P1");
    applied.whenSettled("t", run);
    expect(run).toHaveBeenCalledTimes(2);
  });

  test.each<[string, (at: ReturnType<typeof setUp>) => void]>([
    ["the last ACK", ({ end }) => end()],
    ["a second", ({ time }) => time.pass(1_000)],
    ["the release of all", ({ applied }) => applied.releaseAll()],
  ])("then waits for %s, and is answered once", (_, event) => {
    const [at, run] = [setUp(), vi.fn<() => void>()];
    at.applyAll();
    at.applied.whenSettled("t", run);
    at.applied.changed(["t"]);
    expect(run).not.toHaveBeenCalled();
    event(at);
    expect(run).toHaveBeenCalledOnce();
    at.end();
    at.time.pass(1_000);
    expect(run).toHaveBeenCalledOnce();
  });

  test("applied counts only while the transaction is open: not before it is recovered, and not after its end", () => {
    const [{ applied, applyAll, end, memory }, run] = [setUp(), vi.fn<() => void>()];
    applyAll();
    end();
    applyAll();
    memory.open("t", "committing", { unacknowledged: ["P1", "P2"] });
    applied.whenSettled("t", run);
    expect(run).toHaveBeenCalledOnce();
  });
});
