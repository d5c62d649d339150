/** A participant that an operator retired for good: nobody waits for it, and it is refused if it comes back. */
import { beforeEach, describe, expect, test } from "vitest";
import type { ProtocolName, TransactionId } from "../../../../protocols/index.ts";
import type { NodeHello, Succession } from "../../../../runtime/engine/index.ts";
import { World } from "../../../../lab/simulate/world/world.ts";

const GONE = "its machine is scrapped";

let world: World;

async function begin(protocol: ProtocolName = "2pc"): Promise<void> {
  const acceptors = protocol.startsWith("paxos") ? 3 : 0;
  world = new World({ protocol, acceptors });
  world.startAll();
  await world.run(50);
}

const coordinator = () => world.coordinator.coordinator;
const outcomeOf = (id: TransactionId) => coordinator().engine.outcomes.get(id)?.closed;
const isOpen = (id: TransactionId) => coordinator().engine.isLive(id);
const retire = () => coordinator().retireParticipant("P1", GONE);

/** P1 is lost for good with messages of these kinds on their way to it. */
async function submitUntil(kinds: readonly string[], work: Parameters<World["submit"]>[0]): Promise<TransactionId> {
  const { rule } = world.network;
  world.network.rule = (sending) =>
    sending.to === "P1" && kinds.includes(sending.envelope?.body.kind ?? "") ? [] : rule(sending);
  const id = world.submit(work);
  if (id === null) throw new Error("refused");
  await world.run(100);
  world.participant("P1").lose();
  return id;
}

/** What the coordinator says to a node that links. */
function link(node: string, succession?: Succession): string {
  const starts = [{ incarnation: 1, boot: 7, sequence: 0 }];
  const hello: NodeHello = { node, role: "participant", log: `log of ${node}`, sequence: 0, starts };
  const admitted = coordinator().admit(succession === undefined ? hello : { ...hello, succession });
  return admitted.ok ? "taken up" : `${admitted.reason} ${admitted.message}`;
}

const both = { P1: ["add x -5"], P2: ["add y 5"] };

describe.each(["2pc", "2pc-presumed-nothing", "3pc", "paxos-commit", "paxos-commit-fast"] as const)(
  "%s",
  (protocol) => {
    beforeEach(() => begin(protocol));

    test("a committed transaction that it never acknowledged ends at once, with a record for the operator", async () => {
      const id = await submitUntil(["decision", "phase-2b", "precommit"], both);
      await world.run(20_000);
      expect(coordinator().engine.live(id)?.view.state).toBe("committing");
      retire();
      await world.run(50);
      expect(isOpen(id)).toBe(false);
      expect(outcomeOf(id)).toMatchObject({ outcome: "heuristic", until: "acknowledged" });
      expect(outcomeOf(id)?.detail).toContain(`P1 unknown: retired for good, with its data: ${GONE}`);
    });

    test("so does one that the coordinator decided before it restarted", async () => {
      const id = await submitUntil(["decision", "phase-2b", "precommit"], both);
      world.coordinator.crash("lost");
      world.coordinator.start();
      await world.run(20_000);
      retire();
      await world.run(20_000);
      expect(isOpen(id)).toBe(false);
      expect(outcomeOf(id)).toMatchObject({ outcome: "heuristic", until: "acknowledged" });
      expect(coordinator().earlier.waitingFor).toEqual([]);
    });

    test("a transaction without its vote aborts at once", async () => {
      const id = await submitUntil(["work", "prepare", "paxos-prepare"], both);
      expect(outcomeOf(id)).toBeUndefined();
      retire();
      await world.run(200);
      expect(isOpen(id)).toBe(false);
      expect(outcomeOf(id)).toMatchObject({ outcome: "aborted", reason: "PARTICIPANT_UNREACHABLE" });
      expect(world.participant("P2").engine.liveCount).toBe(0);
    });
  },
);

test("3pc: participants that announced the decision themselves no longer wait for it either", async () => {
  world = new World({ protocol: "3pc", participants: 4 });
  world.startAll();
  await world.run(50);
  const { rule } = world.network;
  world.network.rule = (sending) =>
    sending.from === "C" && sending.envelope?.body.kind === "decision" ? [] : rule(sending);
  const id = world.submit({ P1: ["add x 1"], P2: ["add x 1"], P3: ["add x 1"], P4: ["add x 1"] }) ?? "";
  await world.run(60);
  world.coordinator.crash("lost");
  world.participant("P1").lose();
  world.network.rule = rule;
  await world.run(20_000);
  const waiting = () => ["P2", "P3", "P4"].filter((name) => world.participant(name).engine.isLive(id));
  expect(waiting()).toHaveLength(1);
  world.coordinator.start();
  await world.run(20_000);
  expect(waiting()).toHaveLength(1);
  retire();
  await world.run(100);
  expect(waiting()).toEqual([]);
  expect(isOpen(id)).toBe(false);
  expect(outcomeOf(id)?.detail).toMatch(/P1 unknown: retired for good/);
});

test("3pc: a transaction that has lost its majority with it says so, and that an operator has to end it", async () => {
  await begin("3pc");
  const id = await submitUntil(["precommit"], { P1: ["add x 5"] });
  await world.run(20_000);
  expect(coordinator().queries.missing(id)).toBe("no link to P1");
  retire();
  await world.run(20_000);
  expect(isOpen(id)).toBe(true);
  expect(coordinator().queries.missing(id)).toMatch(
    /^P1 never answers, since an operator .*end the transaction manually/,
  );
});

describe("after the retirement", () => {
  beforeEach(() => begin());

  test.each([false, true])(
    "nobody is told that a transaction which was left to it alone has aborted; the coordinator restarted: %s",
    async (hasRestarted) => {
      const id = await submitUntil(["commit-one-phase"], { P1: ["add x 5"] });
      if (hasRestarted) {
        world.coordinator.crash("lost");
        world.coordinator.start();
      }
      await world.run(20_000);
      expect(isOpen(id)).toBe(true);
      retire();
      await world.run(50);
      expect(isOpen(id)).toBe(false);
      expect(outcomeOf(id)).toMatchObject({ outcome: "heuristic", until: "acknowledged" });
      expect(outcomeOf(id)?.detail).toMatch(/outcome is not known.*P1 unknown: retired for good, with its data/);
      const answers: string[] = [];
      coordinator().engine.ask(id, "2pc", ({ outcome }) => void answers.push(outcome));
      await world.run(50);
      expect(answers).toEqual(["pending"]);
    },
  );

  test("new work that names it is refused, over restarts too, and other work is not", async () => {
    world.participant("P1").lose();
    retire();
    const refused = expect.objectContaining({
      reason: "PARTICIPANT_RETIRED",
      message: expect.stringContaining(GONE) as string,
    }) as Error;
    const submit = () =>
      coordinator().submits.submit(
        {
          id: null,
          protocol: "",
          timeoutMs: 0,
          patienceMs: 1_000,
          branches: [{ participant: "P1", work: () => new Uint8Array(1) }],
        },
        () => undefined,
      );
    expect(submit).toThrow(refused);
    world.coordinator.crash("lost");
    world.coordinator.start();
    await world.run(100);
    expect(submit).toThrow(refused);
    expect(() => coordinator().checks.nodeOf("P1")).toThrow(refused);
    const { id } = coordinator().interactive.begin("2pc");
    await expect(coordinator().interactive.execute(id, "P1", new Uint8Array(1), 100)).rejects.toThrow(refused);
    const other = world.submit({ P2: ["add y 1"] });
    await world.run(100);
    expect(outcomeOf(other ?? "")?.outcome).toBe("committed");
  });

  test("it is refused when it comes back, under its name and with any journal", () => {
    world.participant("P1").lose();
    retire();
    expect(link("P1")).toMatch(/^PARTICIPANT_RETIRED An operator retired P1 permanently .*scrapped.*Leave it off/);
  });

  test("a copy of its database may serve in its place, if it was taken into service later", () => {
    world.participant("P1").lose();
    retire();
    const { services } = coordinator().engine;
    const sinceMs = services.retirementOf("P1")?.sinceMs ?? 0;
    expect(link("P1-2", { service: "P1", sinceMs })).toMatch(/^PARTICIPANT_RETIRED/);
    expect(link("P1-2", { service: "P1", sinceMs: sinceMs + 1 })).toBe("taken up");
    expect(services.retirementOf("P1")).toBeUndefined();
    expect([services.nodeOf("P1"), services.successorOf("P1")]).toEqual(["P1-2", "P1-2"]);
    expect(link("P1")).toMatch(/^NODE_REPLACED/);
  });

  test("participants are told of all nodes that served as it, and wait for none of them", async () => {
    world.participant("P1").lose();
    expect(link("P1-2", { service: "P1", sinceMs: 5 })).toBe("taken up");
    retire();
    await world.run(50);
    const { services } = world.participant("P2").engine;
    expect(["P1", "P1-2"].filter((node) => services.isRetired(node))).toEqual(["P1", "P1-2"]);
  });

  test("to retire it twice keeps the first reason", () => {
    world.participant("P1").lose();
    retire();
    coordinator().retireParticipant("P1", "again");
    expect(coordinator().engine.services.retirementOf("P1")?.reason).toBe(GONE);
  });
});
