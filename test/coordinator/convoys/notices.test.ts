/** The acceptors and the journal hear of a convoy's members before it begins (protocols §C.10). */

import { expect, test } from "vitest";
import { ConvoyNotices, type ConvoyNoticesOptions } from "../../../coordinator/convoys/notices.ts";
import type { Answer } from "../../../protocols/index.ts";
import { ABORTED, COMMITTED, EngineMemory, fake, ManualTime } from "../transactions/fakes.ts";

function setUp(more: { readonly [Option in keyof ConvoyNoticesOptions]?: unknown } = {}) {
  const [time, memory, sent, ends] = [new ManualTime(), new EngineMemory(), [] as unknown[], [] as boolean[]];
  const notices = new ConvoyNotices(
    fake<ConvoyNoticesOptions>({
      engine: memory.engine,
      groups: { name: "new", all: () => [{ version: 2, acceptors: ["A1", "A2", "A3"] }] },
      network: { send: (...call: unknown[]) => sent.push(call) },
      scheduler: time,
      mayAccept: () => true,
      ...more,
    }),
  );
  const send = (transaction = "convoy", members = ["a", "b"]) =>
    notices.send({ transaction, protocol: "paxos-commit", members, acceptors: ["A1", "A2"] }, (is) => ends.push(is));
  const noteAll = () => ["A1", "A2"].forEach((from) => ["a", "b"].forEach((member) => notices.noted(from, member)));
  return { time, memory, sent, ends, notices, send, noteAll };
}

test.each([
  ["the first F+1 acceptors", {}, ["A1", "A2"]],
  ["another in place of one that is down or full", { mayAccept: (node: string) => node !== "A1" }, ["A2", "A3"]],
  [
    "another in place of one too old for notices",
    { network: { takes: (node: string) => node !== "A2" } },
    ["A1", "A3"],
  ],
  ["none if fewer than F+1 can note", { mayAccept: (node: string) => node === "A1" }, null],
  [
    "none if the members' group is not the newest",
    { groups: { name: "newer", all: () => [{ acceptors: ["A1"] }] } },
    null,
  ],
])("told are %s", (_, more, acceptors) => {
  expect(setUp(more).notices.acceptorsOf("new")).toEqual(acceptors);
});

test("each acceptor gets a notice for each member, and the journal keeps the members", () => {
  const { send, sent, memory } = setUp();
  send();
  const body = { kind: "convoy-notice", convoy: "convoy" };
  const envelopes = ["a", "b"].map((transaction) => ({ transaction, protocol: "paxos-commit", body }));
  expect(sent).toEqual(["A1", "A2"].map((acceptor) => [acceptor, envelopes]));
  expect(memory.convoys.get("convoy")?.entry.members).toEqual(["a", "b"]);
});

test("the wait ends once, with the last answer; repeated answers and those of strangers do not count", () => {
  const { send, notices, ends, time } = setUp();
  send();
  for (const _ of [1, 2]) for (const from of ["A1", "A3"]) for (const id of ["a", "b", "c"]) notices.noted(from, id);
  notices.noted("A2", "a");
  expect(ends).toEqual([]);
  notices.noted("A2", "b");
  time.pass(1_000);
  expect(ends).toEqual([true]);
});

test("the wait fails after 250 ms, and later answers change nothing", () => {
  const { send, ends, time, noteAll } = setUp();
  send();
  time.pass(249);
  expect(ends).toEqual([]);
  time.pass(1);
  noteAll();
  expect(ends).toEqual([false]);
});

test("after the close neither answers nor time end a wait", () => {
  const { send, notices, ends, time, noteAll } = setUp();
  send();
  notices.close();
  time.pass(1_000);
  noteAll();
  expect(ends).toEqual([]);
});

test.each<[Answer, boolean, string[]]>([
  [COMMITTED, false, []],
  [ABORTED, false, ["convoy"]],
  [{ outcome: "forgotten" }, true, []],
])("after %j the journal keeps the members: %s; open members need %j", (answer, isKept, needed) => {
  const { send, notices, memory } = setUp();
  send();
  notices.decided("convoy", answer);
  expect([memory.convoys.has("convoy"), notices.neededBy(["a", "b"])]).toEqual([isKept, needed]);
});

test("an aborted convoy is needed until its last member has ended, and one without a notice never", () => {
  const { send, notices } = setUp();
  send();
  send("other", ["c", "d"]);
  for (const convoy of ["convoy", "other", "without a notice"]) notices.decided(convoy, ABORTED);
  expect(notices.neededBy(["b", "c"])).toEqual(["convoy", "other"]);
  expect(notices.neededBy(["c"])).toEqual(["other"]);
  expect(notices.neededBy(["a"])).toEqual([]);
});
