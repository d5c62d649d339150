/** A restored copy serves in place of the node before: clients keep the name, nobody waits, and the old node is refused. */
import { beforeEach, describe, expect, test } from "vitest";
import type { Answer, Message, TransactionId } from "../../../../protocols/index.ts";
import { redirectionOf } from "../../../../runtime/engine/cluster/services.ts";
import { admitNode, type NodeHello, type Succession } from "../../../../runtime/engine/index.ts";
import { C } from "../../../../lab/simulate/setting.ts";
import { World } from "../../../../lab/simulate/world/world.ts";

let world: World;
let sent: string[];

beforeEach(async () => {
  sent = [];
  world = new World({}, [{ sent: (from, to, { body }) => void sent.push(`${from} ${body.kind} to ${to}`) }]);
  world.startAll();
  await world.run(50);
});

const engine = () => world.coordinator.coordinator.engine;

function hello(node: string, succession?: Succession, role: NodeHello["role"] = "participant"): NodeHello {
  const starts = [{ incarnation: 1, boot: 7, sequence: 0 }];
  const first = { node, role, log: `log of ${node}`, sequence: 0, starts };
  return succession === undefined ? first : { ...first, succession };
}

/** A node of another journal links with the coordinator. */
function link(...of: Parameters<typeof hello>): string {
  const admitted = world.coordinator.coordinator.admit(hello(...of));
  return admitted.ok ? "taken up" : admitted.reason;
}

/** P1 dies when it is asked to vote, or told what was decided. */
async function submitUntil(kind: "prepare" | "decision" | "commit-one-phase", work: Parameters<World["submit"]>[0]) {
  const { rule } = world.network;
  world.network.rule = (sending) => (sending.to === "P1" && sending.envelope?.body.kind === kind ? [] : rule(sending));
  const id = world.submit(work);
  if (id === null) throw new Error("refused");
  await world.run(50);
  world.participant("P1").crash("lost");
  return id;
}

const outcomeOf = (id: TransactionId) => engine().outcomes.get(id)?.closed;

test("what waits for its acknowledgement of a commit ends, with a record that a person has to see to", async () => {
  const id = await submitUntil("decision", { P1: ["add x -5"], P2: ["add y 5"] });
  await world.run(60_000);
  expect(engine().live(id)?.view.state).toBe("committing");
  expect(link("P1-2", { service: "P1", sinceMs: 5 })).toBe("taken up");
  await world.run(10_000);
  expect(outcomeOf(id)).toMatchObject({ outcome: "heuristic", until: "acknowledged" });
  expect(outcomeOf(id)?.detail).toMatch(/P1 unknown: replaced by the restored copy P1-2/);
});

test("a branch that was alone in its transaction is what the successor's data say", async () => {
  const id = await submitUntil("commit-one-phase", { P1: ["add x 5"] });
  link("P1-2", { service: "P1", sinceMs: 5 });
  await world.run(10_000);
  expect(sent).toContain(`${C} resolve-one-phase to P1-2`);
  const body = { kind: "one-phase-result", outcome: "committed", result: new Uint8Array(0) } as const;
  world.coordinator.receive("P1-2", [{ transaction: id, protocol: "2pc", body }]);
  await world.run(10);
  expect(outcomeOf(id)?.outcome).toBe("committed");
});

test("a branch that was alone and that the successor does not have may have committed: a record, where the client may have been told", async () => {
  const [told, lost] = [await submitUntil("commit-one-phase", { P1: ["add x 5"] }), world.coordinator];
  lost.crash("lost");
  lost.start();
  link("P1-2", { service: "P1", sinceMs: 5 });
  const body = { kind: "one-phase-result", outcome: "aborted", reason: "TIMEOUT", detail: "late" } as const;
  world.coordinator.receive("P1-2", [{ transaction: told, protocol: "2pc", body }]);
  await world.run(10);
  expect(outcomeOf(told)).toMatchObject({ outcome: "heuristic", until: "acknowledged" });
  expect(outcomeOf(told)?.detail).toMatch(/P1 unknown: replaced by the restored copy P1-2/);
});

test("what only its data can answer is asked of the successor", () => {
  link("P1-2", { service: "P1", sinceMs: 5 });
  const transaction = `${C}.0001.00000001`;
  const kindOf = (kind: "inquire" | "forget" | "resolve-one-phase" | "prepare") =>
    redirectionOf({ transaction, protocol: "2pc", body: { kind } as Message }, "P1", engine().services).kind;
  expect([kindOf("inquire"), kindOf("forget"), kindOf("resolve-one-phase")]).toEqual(["forward", "forward", "forward"]);
  expect(kindOf("prepare")).toBe("drop");
});

describe("who serves", () => {
  test("is the node of that name, until another one is taken into service; then the latest", () => {
    expect(engine().services.nodeOf("P1")).toBe("P1");
    expect(link("P1-2", { service: "P1", sinceMs: 5 })).toBe("taken up");
    expect(link("P1-2", { service: "P1", sinceMs: 5 })).toBe("taken up");
    expect(link("P1-3", { service: "P1", sinceMs: 9 })).toBe("taken up");
    expect(engine().services.nodeOf("P1")).toBe("P1-3");
    expect(["P1", "P1-2", "P1-3"].map((node) => engine().services.serviceOf(node))).toEqual(["P1", "P1", "P1"]);
  });

  test("is remembered over a restart, and those before are refused", async () => {
    link("P1-2", { service: "P1", sinceMs: 5 });
    link("P1-3", { service: "P1", sinceMs: 9 });
    world.coordinator.crash("lost");
    world.coordinator.start();
    await world.run(10);
    expect(engine().services.nodeOf("P1")).toBe("P1-3");
    expect([link("P1"), link("P1-2", { service: "P1", sinceMs: 5 })]).toEqual(["NODE_REPLACED", "NODE_REPLACED"]);
  });

  test("is known with the node, though the process dies as soon as it has written of it", async () => {
    const host = world.coordinator;
    host.planned = { when: "after", tail: "lost", skip: 0 };
    host.guard(() => void link("P1-2", { service: "P1", sinceMs: 5 }));
    expect(host.isAlive).toBe(false);
    host.start();
    expect(engine().services.nodeOf("P1")).toBe("P1-2");
    // It is replaced before it comes back, and nobody waits for it.
    link("P1-3", { service: "P1", sinceMs: 9 });
    expect(engine().services.successorOf("P1-2")).toBe("P1-3");
  });

  test("finds a place where as many nodes are known as may be", () => {
    const most = world.coordinator.coordinator.engine.cluster.peerCount;
    expect(admitNode(engine().cluster, hello("P1-2", { service: "P1", sinceMs: 5 }), most).ok).toBe(true);
    expect(admitNode(engine().cluster, hello("P1-3", { service: "P1", sinceMs: 9 }), most).ok).toBe(true);
    expect(admitNode(engine().cluster, hello("P9"), most).ok).toBe(false);
  });

  test("has the role of the one before", () => {
    expect(link("P1-2", { service: "P1", sinceMs: 5 }, "acceptor")).toBe("IDENTITY_MISMATCH");
    expect(engine().services.nodeOf("P1")).toBe("P1");
  });
});

test("clients are told the names that they use", () => {
  link("P1-2", { service: "P1", sinceMs: 5 });
  const { services } = engine();
  const results = new Map([["P1-2", new Uint8Array(1)]]);
  expect(services.named({ outcome: "committed", results, heuristic: false })).toMatchObject({
    results: new Map([["P1", new Uint8Array(1)]]),
  });
  const aborted: Answer = { outcome: "aborted", reason: "CONFLICT", detail: "", participant: "P1-2" };
  expect(services.named(aborted)).toMatchObject({ participant: "P1" });
  expect(services.names(["P1-2", "P2"])).toEqual(["P1", "P2"]);
});
