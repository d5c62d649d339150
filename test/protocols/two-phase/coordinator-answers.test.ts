/** What a coordinator tells clients and operators, and what its outcome rows keep (protocols §0.5, §A.3, §A.10). */

import { describe, expect, test } from "vitest";
import { reportersOf, reportText, type Input, type LogRecord } from "../../../protocols/index.ts";
import {
  ack,
  at,
  begin,
  descriptor,
  env,
  type Event,
  fresh,
  id,
  line,
  machinesOf,
  message,
  no,
  none,
  operator,
  readOnly,
  run,
  start,
  timeout,
  work,
  yes,
} from "./lines.ts";

const { coordinator } = machinesOf("2pc");
const after = (...events: readonly Event[]) => run(coordinator, "C", events);
const restored = (record: LogRecord) => coordinator.restore(env("C"), id, [record]).state;
const request = (reply: number | null): Input => ({
  kind: "start",
  descriptor: descriptor(["P", "Q"]),
  reply,
  cancelled: null,
});
const ask: Input = { kind: "ask", reply: 2 };
const committing = [begin("P", "Q"), yes("P"), yes("Q")];
const rolledBack = reportText("rolled back", "the disk is gone");

describe("a commit request", () => {
  test("that comes again waits for the same decision, and each caller is answered once", () => {
    expect(after(begin("P", "Q"), request(2), request(3), yes("P"), yes("Q")).effects).toMatchObject(
      [1, 2, 3].map((to) => ({ to, answer: { outcome: "committed" } })),
    );
  });

  test("for which nobody waits gets no reply", () => {
    expect(after(at(fresh, request(null)), yes("P"), yes("Q")).effects).toEqual([]);
  });

  test("without branches commits at once, with a forced outcome row", () => {
    expect(line(coordinator, after(begin()))).toBe("end(committed)*, reply committed ⇒ forgotten");
  });
});

describe("a question", () => {
  test("before the decision is told the state and the participants, and changes nothing", () => {
    const { state } = after(begin("P", "Q"));
    expect(coordinator.step(env("C"), state, ask)).toEqual({
      state,
      effects: [{ kind: "reply", to: 2, answer: { outcome: "pending", state: "preparing", participants: ["P", "Q"] } }],
    });
  });

  test("after a branch has contradicted the commit is told of the commit with the heuristic flag", () => {
    expect(after(...committing, ack("P", "commit", rolledBack), ask).effects).toMatchObject([
      { to: 2, answer: { outcome: "committed", heuristic: true } },
    ]);
  });
});

describe("the view lists missing acknowledgements", () => {
  test("of a commit", () => {
    expect(coordinator.view(after(...committing, ack("P")).state).unacknowledged).toEqual(["Q"]);
  });

  test("not of a commit that a branch has contradicted", () => {
    const { state } = after(...committing, ack("P", "commit", rolledBack));
    expect(coordinator.view(state).unacknowledged).toBeUndefined();
  });

  test("not of an abort", () => {
    const acknowledging = machinesOf("2pc-presumed-nothing").coordinator;
    const view = acknowledging.view(run(acknowledging, "C", [begin("P", "Q"), no("P")]).state);
    expect(view).toMatchObject({ state: "aborting", unacknowledged: undefined });
  });
});

describe("the abort by the vote timer names", () => {
  test("only the branches that have not voted", () => {
    expect(after(begin("P", "Q", "R"), yes("Q"), timeout("vote")).effects).toMatchObject([
      { answer: { reason: "TIMEOUT", detail: "no vote in time from P, R" } },
    ]);
  });

  test.each([
    ["the one branch without a link as its cause", ["Q"], "Q"],
    ["no single cause if several branches have no link", ["P", "Q"], null],
  ])("%s", (_, nodes, participant) => {
    const losses = nodes.map((node): Input => ({ kind: "suspicion", node, suspected: true }));
    expect(after(begin("P", "Q"), ...losses, timeout("vote")).effects).toMatchObject([
      { answer: { reason: "PARTICIPANT_UNREACHABLE", participant } },
    ]);
  });

  test("only the initiator while the others have not been asked", () => {
    expect(after(at(fresh, start(["P", "Q"], "Q")), timeout("vote")).effects).toMatchObject([
      { answer: { reason: "TIMEOUT", detail: "no vote in time from Q" } },
    ]);
  });
});

describe("a commit in one phase", () => {
  const aborted = { kind: "one-phase-result", outcome: "aborted", reason: "TIMEOUT", detail: "late" } as const;
  const doubted = message("P", { ...aborted, doubt: reportText("unknown", "restored from a copy") });

  test.each([
    ["returns what the statements returned", work, [["P", work]]],
    ["leaves out a branch that returned nothing", none, []],
  ] as const)("%s", (_, result, results) => {
    const step = after(begin("P"), message("P", { kind: "one-phase-result", outcome: "committed", result }));
    expect(step.effects).toEqual([
      { kind: "reply", to: 1, answer: { outcome: "committed", results: new Map(results), heuristic: false } },
    ]);
  });

  test("that a restored database aborts is an ordinary abort while its client still waits", () => {
    expect(line(coordinator, after(begin("P"), doubted))).toBe("end(aborted), reply aborted ⇒ forgotten");
  });

  test("that a restored database aborts after a restart is heuristic, since a client may have heard of a commit", () => {
    const step = run(coordinator, "C", [request(2), doubted], restored({ kind: "one-phase", participant: "P" }));
    expect(line(coordinator, step)).toBe("end(heuristic)*, alarm heuristic, reply aborted ⇒ forgotten");
  });
});

test.each([
  ["all voted read-only", [begin("P", "Q"), readOnly("P"), readOnly("Q")]],
  [
    "the only branch aborted by itself",
    [begin("P"), message("P", { kind: "one-phase-result", outcome: "aborted", reason: "CONSTRAINT", detail: "" })],
  ],
])("the outcome row names nobody who had to hear the decision if %s", (_, events) => {
  expect(after(...events).closed?.outcome.participants).toEqual([]);
});

describe("a last resource", () => {
  const asked = [begin("P", "L"), yes("P"), message("L", { kind: "vote", vote: "last", result: none })];
  const report = reportText("unknown", "retired");
  const lost = [...asked, message("L", { kind: "one-phase-result", outcome: "unknown", report })];

  test("that fails is named to the client, with its reason", () => {
    const cause = { reason: "CONSTRAINT", detail: "a deferred check" } as const;
    const step = after(...asked, message("L", { kind: "one-phase-result", outcome: "aborted", ...cause }));
    expect(step.effects).toEqual([
      { kind: "reply", to: 1, answer: { outcome: "aborted", ...cause, participant: "L" } },
    ]);
  });

  test("that is lost is named to the operator, with its report", () => {
    const { waitingFor } = coordinator.view(after(...lost).state);
    expect(waitingFor).toContain("commit of L");
    expect(waitingFor).toContain(report);
  });

  test.each(["cancel", "acknowledge"] as const)("that is lost is not aborted by an operator's %s", (act) => {
    expect(line(coordinator, after(...lost, operator(act)))).toBe("reply pending ⇒ in-doubt");
  });

  test("that is lost stays in the outcome row of an operator's abort", () => {
    expect(reportersOf(after(...lost, operator("force-abort")).closed!.outcome)).toEqual(["L"]);
  });
});
