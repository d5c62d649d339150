/** Whom a node takes up: a journal that was put back to an older copy is known by its starts, however long it has grown since. */
import { describe, expect, test } from "vitest";
import { admitPeer, type NodeHello, type IncarnationStart } from "../../../../runtime/engine/index.ts";
import { World } from "../../../../lab/simulate/world/world.ts";
import type { KnownPeer } from "../../../../runtime/engine/instance.ts";

/** Of one history: an incarnation began after each of these rows. */
const starts = (...sequences: readonly number[]): IncarnationStart[] =>
  sequences.map((sequence, at) => ({ incarnation: at + 1, boot: 100 + at, sequence }));

/** Of a copy that began its last incarnation by itself. */
const copied = (...sequences: readonly number[]): IncarnationStart[] =>
  starts(...sequences).map((start, at) => (at === sequences.length - 1 ? { ...start, boot: 900 } : start));

function admit(known: Omit<KnownPeer, "row"> | null, hello: Partial<NodeHello>, most = 10) {
  const noted: { seen: Omit<KnownPeer, "row">; force: boolean }[] = [];
  const register = {
    peerCount: known === null ? 1 : 2,
    peer: () => (known === null ? undefined : { ...known, row: 1 }),
    notePeer: (_node: string, seen: Omit<KnownPeer, "row">, force: boolean) => noted.push({ seen, force }),
  };
  const whole = { node: "p1", role: "participant", log: "log", sequence: 7, starts: starts(0, 5), ...hello } as const;
  const verdict = admitPeer(register, whole, most);
  return { verdict: verdict.ok ? "taken up" : verdict.reason, why: verdict.ok ? "" : verdict.message, noted };
}

const known = { role: "participant", log: "log", incarnation: 1, boot: 100, sequence: 5 } as const;

test.each<
  [name: string, self: IncarnationStart[], sequence: number, seen: [incarnation: number, sequence: number], is: boolean]
>([
  ["it went on where it was seen", starts(0, 5), 7, [1, 5], false],
  ["it had written more than was seen", starts(0, 9), 9, [1, 5], false],
  ["it is still the same process", starts(0, 5), 9, [2, 9], false],
  ["it runs on, and others told of later rows before its hello came", starts(0), 4, [1, 5], false],
  ["a peer saw a later life", starts(0, 5), 7, [3, 2], true],
  ["a peer saw a later life, and it has grown past that", starts(0, 5), 99, [3, 9], true],
  ["it began before what was seen", starts(0, 4), 4, [1, 5], true],
  ["it began before that, and has caught up", starts(0, 4), 9, [1, 5], true],
  ["it began before that, caught up, and was restarted", starts(0, 4, 9), 12, [1, 5], true],
  ["its copy was taken up while it ran on, and it links again", starts(0, 5), 30, [3, 20], true],
  [
    "a person accepted it, and it has more than was seen of a copy",
    [{ incarnation: 1_003, boot: 7, sequence: 9 }],
    9,
    [2, 7],
    false,
  ],
  ["a person accepted it, and it has less", [{ incarnation: 1_003, boot: 7, sequence: 6 }], 99, [2, 7], true],
  ["it was seen after a restart", starts(0, 4, 9), 12, [2, 8], false],
  ["the begin that would tell is no longer kept", starts(0, 4, 9).slice(2), 12, [1, 5], false],
  ["the copy began the incarnation that was seen once more", copied(0, 5), 5, [2, 5], true],
  ["it began that once more, and has caught up", copied(0, 5), 20, [2, 9], true],
  [
    "it began that once more, caught up, and was restarted",
    [...copied(0, 5), ...starts(0, 5, 20).slice(2)],
    21,
    [2, 9],
    true,
  ],
])("%s", (_name, own, sequence, [incarnation, at], isOlder) => {
  const before = { ...known, incarnation, boot: 99 + incarnation, sequence: at };
  const { verdict, noted } = admit(before, { starts: own, sequence });
  expect(verdict).toBe(isOlder ? "JOURNAL_RESTORED" : "taken up");
  expect(noted).toHaveLength(isOlder ? 0 : 1);
  expect(admit(before, { starts: own, sequence, log: "another log" }).verdict).toBe("IDENTITY_MISMATCH");
});

describe("a node", () => {
  test("whose first start has the name of another one is told to take another name", () => {
    const { why } = admit(known, { log: "another log", starts: starts(0), sequence: 1 });
    expect(why).toMatch(/If this is a new node, give it a name that was never used/);
  });

  test.each([
    [6, "JOURNAL_RESTORED"],
    [7, "taken up"],
  ])("that is refused at row %i is advised to accept its journal only if that helps", (sequence, afterwards) => {
    const copy = { ...known, incarnation: 2, boot: 900, sequence: 7 };
    const refused = admit(copy, { sequence });
    const accepted = admit(copy, { sequence, starts: [{ incarnation: 1_002, boot: 7, sequence }] });
    expect([refused.verdict, accepted.verdict]).toEqual(["JOURNAL_RESTORED", afterwards]);
    expect(refused.why.includes("--accept")).toBe(afterwards === "taken up");
  });

  test("that is new, or begins again, is written down before it links", () => {
    const seen = { role: "participant", log: "log", incarnation: 2, boot: 101, sequence: 7 };
    expect(admit(null, {})).toMatchObject({ verdict: "taken up", noted: [{ seen, force: true }] });
    expect(admit(known, {})).toMatchObject({ verdict: "taken up", noted: [{ seen, force: true }] });
  });

  test("that links once more in the same life is written down with what is written next", () => {
    const { noted } = admit({ ...known, incarnation: 2, boot: 101 }, {});
    expect(noted.map(({ force }) => force)).toEqual([false]);
  });

  test("whose hello is older than what others told of it is remembered as far as it was heard of", () => {
    const { noted } = admit({ ...known, incarnation: 2, boot: 101, sequence: 9 }, {});
    expect(noted.map(({ seen }) => seen.sequence)).toEqual([9]);
  });

  test("that comes back in another role is refused", () => {
    expect(admit(known, { role: "acceptor" }).verdict).toBe("IDENTITY_MISMATCH");
  });

  test("that is one too many is refused, and one that is known is not", () => {
    expect(admit(null, {}, 1).verdict).toBe("TOO_MANY_PEERS");
    expect(admit(known, {}, 1).verdict).toBe("taken up");
  });

  test("is remembered as far as it was heard of, and never less: of other incarnations only its hello speaks", async () => {
    const world = new World({});
    world.startAll();
    await world.run(10);
    const { peers } = world.participant("P1").engine.cluster;
    for (const [node, incarnation, sequence] of [
      ["C", 1, 90],
      ["C", 1, 80],
      ["C", 2, 99],
      ["stranger", 1, 1],
    ] as const)
      peers.heard({ node, incarnation, sequence });
    expect(peers.all.get("C")).toMatchObject({ role: "coordinator", incarnation: 1, sequence: 90 });
    expect(peers.all.get("stranger")).toBeUndefined();
    expect(peers.unwrittenPositions()).toEqual([{ node: "C", incarnation: 1, sequence: 90 }]);
  });
});
