/** How a branch prepares, and which acceptors get its vote and its results (protocols §C.3, §C.6). */

import { describe, expect, test } from "vitest";
import { BALLOT_ZERO } from "../../../protocols/index.ts";
import {
  active,
  at,
  can,
  cannot,
  commit,
  fresh,
  item,
  none,
  reads,
  resource,
  timeout,
  token,
  work,
  worked,
} from "../two-phase/lines.ts";
import {
  around,
  branch,
  canWithRows,
  down,
  lastWork,
  membership,
  prepare,
  prepared,
  preparing,
  redo,
  refusalOf,
  restart,
  rows,
  rowsOf,
  times,
  up,
  watermark,
  type Events,
  type Row,
} from "./steps.ts";

const afterWork = { token, workCount: 1, work: null };
const initiated: Events = [at(fresh, lastWork()), canWithRows];
const refused = "end(aborted)*, phase-2a→A1, phase-2a→A2 ⇒ forgotten";

describe("the request to the resource", () => {
  const alone = { membership: { ...membership, participants: ["P"] } };

  test.each([
    ["a one-shot branch among others keeps its read locks", preparing, { work, holds: true }],
    ["a single one-shot branch need not keep them", [at(fresh, prepare(alone))], { work }],
    ["nor need the initiator", [at(fresh, lastWork())], { work }],
    ["nor a branch whose work ran before", [...active, prepare(afterWork)], { work: null }],
    ["the initiator's last item runs before it prepares", [...active, lastWork({ ...afterWork, work })], { work }],
  ])("%s", (_rule, events, request) => {
    expect(branch.step(events).effects).toEqual([{ kind: "resource", request: { act: "prepare", ...request } }]);
  });

  test("ends the idle timer", () => {
    expect(branch.step([...active, prepare(afterWork)]).timers).toEqual([{ cancel: "idle" }]);
  });
});

describe("before the vote", () => {
  test.each<Row>([
    ["a Prepare without work or token is refused", [at(fresh, prepare({ work: null }))], refused],
    ["last work is refused if the earlier work is lost", [at(fresh, lastWork({ token, workCount: 1 }))], refused],
    ["a second item of work is executed", [...active, item(2, token)], "resource work, timer idle ⇒ active"],
    ["a copy of Prepare starts nothing", [...preparing, prepare()], "ignored late-prepare"],
    ["a restart leaves nothing", [...preparing, restart], " ⇒ forgotten"],
    ["an idle branch aborts", [...active, timeout("idle")], "end(aborted), resource abort ⇒ forgotten"],
    ["a branch at work is not idle", [at(fresh, item(1, null)), timeout("idle")], "ignored late-timeout"],
    ["a preparing branch is not idle", [...preparing, timeout("idle")], "ignored late-timeout"],
    ["only the idle timer aborts", [...active, timeout("decision")], "ignored late-timeout"],
    ["a closed id aborts an active branch", [...active, watermark], "end(aborted), resource abort ⇒ forgotten"],
    ["a closed id aborts a preparing branch", [...preparing, watermark], "end(aborted), resource abort ⇒ forgotten"],
    ["an active branch does not vote unasked", [...active, can], "ignored late-resource-result"],
    ["a lost acceptor gets no vote", [...preparing, down("A1")], "ignored nothing-to-do"],
    ["nor does one that is back", [...preparing, up("A1")], "ignored nothing-to-do"],
    ["the coordinator is not asked when it is back", [...preparing, up("C")], "ignored nothing-to-do"],
  ])("%s", (_rule, events, does) => {
    expect(branch.does(events)).toBe(does);
  });

  test("the tombstone tells why the branch aborted on its own", () => {
    expect(branch.step([...active, timeout("idle")]).closed?.outcome.reason).toBe("IDLE_TIMEOUT");
    expect(branch.step([...active, watermark]).closed?.outcome.reason).toBe("BRANCH_LOST");
  });
});

describe("the vote", () => {
  test("is forced with all that a restart needs, and starts the wait for the decision", () => {
    const { records, timers } = branch.step([...active, prepare(afterWork), canWithRows]);
    expect(records).toEqual([
      { record: { kind: "paxos-prepare", membership, token, redo, result: rows }, force: true },
    ]);
    expect(timers).toEqual([around("decision", times.decisionMs)]);
  });

  test("has no redo if the branch wrote nothing", () => {
    expect(branch.step([...preparing, reads]).records).toMatchObject([{ record: { redo: null, result: none } }]);
  });

  test("takes small results to each acceptor, and large ones only to the first", () => {
    const vote = {
      kind: "phase-2a",
      ballot: BALLOT_ZERO,
      membership,
      proposals: [{ participant: "P", value: "prepared" }],
      begins: false,
    };
    expect(branch.step(prepared).sends).toEqual([
      { to: "A1", body: { ...vote, words: [rowsOf("P")] } },
      { to: "A2", body: { ...vote, words: [rowsOf("P")] } },
    ]);
    const sentWith = (sizeBytes: number) =>
      branch.bodies([
        ...preparing,
        resource({ kind: "prepared", vote: "yes", redo, result: new Uint8Array(sizeBytes) }),
      ]);
    const withResults = { words: [{ participant: "P" }] };
    expect(sentWith(16_384)).toMatchObject([withResults, withResults]);
    expect(sentWith(16_385)).toMatchObject([withResults, { words: [] }]);
  });

  test("says nothing of empty results", () => {
    expect(branch.bodies([...preparing, can])).toMatchObject([{ words: [] }, { words: [] }]);
  });

  test("takes the reason of a refusal to every acceptor", () => {
    const no = resource({ kind: "prepared", vote: "no", reason: "CONFLICT", detail: "row 1 is locked" });
    const vote = { proposals: [{ participant: "P", value: "aborted" }], words: [refusalOf("P")] };
    expect(branch.bodies([...preparing, no])).toMatchObject([vote, vote]);
  });

  test.each([
    ["a one-shot initiator", initiated, true],
    ["an initiator with earlier work", [...active, lastWork(afterWork), can], true],
    ["no other branch", [...active, prepare(afterWork), can], false],
  ])("of %s begins the commit, at the first acceptor", (_who, events, begins) => {
    expect(branch.bodies(events)).toMatchObject([{ begins }, { begins: false }]);
  });

  test("goes to the acceptors that have a link", () => {
    expect(branch.step([...preparing, down("A1"), can]).sends).toMatchObject([{ to: "A2" }, { to: "A3" }]);
  });

  test.each<Row>([
    ["is not changed by a late refusal of the resource", [...prepared, cannot], "ignored late-resource-result"],
    ["is not followed by more work", [...prepared, worked(1)], "ignored late-resource-result"],
    ["is not repeated after the decision", [...prepared, commit, prepare()], "ignored late-prepare"],
  ])("%s", (_rule, events, does) => {
    expect(branch.does(events)).toBe(does);
  });
});

describe("a prepared branch and its acceptors", () => {
  test("the acceptors that replace a lost one all get the results and the begin of the commit", () => {
    const body = { proposals: [{ participant: "P", value: "prepared" }], words: [rowsOf("P")], begins: true };
    expect(branch.step([...initiated, down("A1")]).sends).toMatchObject([
      { to: "A2", body },
      { to: "A3", body },
    ]);
  });

  test.each<Row>([
    ["the loss of a spare acceptor changes nothing", [...prepared, down("A3")], "ignored nothing-to-do"],
    [
      "after the loss of a replacement only those with a link get the vote",
      [...prepared, down("A1"), down("A3")],
      "phase-2a→A2 ⇒ in-doubt",
    ],
    ["an acceptor that is back gets the vote again", [...prepared, up("A2")], "phase-2a→A2 ⇒ in-doubt"],
    ["a spare one that is back does not", [...prepared, up("A3")], "ignored nothing-to-do"],
    ["after the decision none does", [...prepared, commit, up("A2")], "ignored nothing-to-do"],
  ])("%s", (_rule, events, does) => {
    expect(branch.does(events)).toBe(does);
  });

  test.each([
    ["a copy of Prepare", prepare()],
    ["a link that is back", up("A1")],
    ["a restart", restart],
  ] as const)("the vote after %s has the results again, and begins no commit", (_what, event) => {
    expect(branch.bodies([...prepared, event])[0]).toMatchObject({
      proposals: [{ participant: "P", value: "prepared" }],
      words: [rowsOf("P")],
      begins: false,
    });
  });
});
