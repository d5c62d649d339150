/** Who stands for a replaced or retired node, and which successors are admitted. */
import { describe, expect, test } from "vitest";
import type { Answer, Message } from "../../../../protocols/index.ts";
import { redirectionOf, saysWhatBranchDid, withRestoreDoubt } from "../../../../runtime/engine/cluster/services.ts";
import {
  admitNode,
  copyName,
  isCopyName,
  retireService,
  type NodeHello,
  type ServiceEntry,
} from "../../../../runtime/engine/index.ts";
import { A, NO_BYTES, ScriptedNode, viewOf } from "../scripted.ts";

const replaced: ServiceEntry = {
  kind: "service",
  service: "P",
  node: "P3",
  retired: ["P", "P2"],
  sinceMs: 10,
  reason: "",
};
const retired: ServiceEntry = {
  kind: "service",
  service: "Q",
  node: "Q",
  retired: ["Q"],
  sinceMs: 10,
  reason: "burnt",
};
const opened = () => new ScriptedNode().open(replaced, retired);

test("only the node that serves now is a successor, and a retired service has none", () => {
  const { services } = opened().engine;
  expect(["P", "P2", "P3", "Q", "X"].map((node) => services.successorOf(node))).toEqual(["P3", "P3", null, null, null]);
  expect(["P2", "P3", "X"].map((node) => services.replacedBy(node))).toEqual([[], ["P", "P2"], []]);
  expect(services.retirements()).toEqual([retired]);
});

test("answers name services, and those that name no node stay as they are", () => {
  const { services } = opened().engine;
  const aborted = { outcome: "aborted", reason: "TIMEOUT", detail: "" } as const;
  expect(services.names(["P2", "P3", "X"])).toEqual(["P", "P", "X"]);
  expect(services.named({ ...aborted, participant: "P3" })).toEqual({ ...aborted, participant: "P" });
  for (const answer of [{ ...aborted, participant: null }, { outcome: "unknown" }] satisfies Answer[])
    expect(services.named(answer)).toBe(answer);
});

test("the name of a copy has the start of its journal's id, and 63 characters at most", () => {
  expect(copyName("P", "0123456789")).toBe("P-01234567");
  expect(copyName("p".repeat(63), "0123456789")).toHaveLength(63);
});

test("only a service's name with the start of a journal's id is the name of its copy", () => {
  const nodes = ["P-0123abcd", "P", "P-replicas", "PP-0123abcd", "P-0123abcd-0123abcd"];
  expect(nodes.filter((node) => isCopyName(node, "P"))).toEqual(["P-0123abcd"]);
  expect(isCopyName(copyName("p".repeat(63), "0123abcd"), "p".repeat(63))).toBe(true);
});

describe("a message to a node that never comes back", () => {
  const redirected = (body: Message, node: string) =>
    redirectionOf({ transaction: A, protocol: "2pc", body }, node, opened().engine.services);

  test.each([
    ["inquire", "forward", "drop"],
    ["forget", "forward", "drop"],
    ["resolve-one-phase", "forward", "answer"],
    ["pending", "drop", "drop"],
  ] as const)("%s: %s with a successor, %s without", (kind, ...expected) => {
    expect(["P", "Q"].map((node) => redirected({ kind }, node).kind)).toEqual(expected);
  });

  test.each([
    ["P", "restored copy P3"],
    ["Q", "burnt"],
  ])("a commit at %s is acknowledged with the reason for doubt", (node, reason) => {
    const body = { kind: "ack", decision: "commit", heuristic: expect.stringContaining(reason) };
    expect(redirected({ kind: "decision", decision: "commit" }, node)).toEqual({ kind: "answer", body });
  });
});

test("a successor's commit and heuristic report stand without a doubt, and a plain ACK is its own", () => {
  const commit: Message = { kind: "one-phase-result", outcome: "committed", result: NO_BYTES };
  const ack = { kind: "ack", decision: "commit", heuristic: "aborted: manually" } as const;
  const bodies: Message[] = [commit, ack, { ...ack, heuristic: null }, { kind: "pending" }];
  expect(bodies.map(saysWhatBranchDid)).toEqual([true, true, false, false]);
  expect(bodies.map((body) => withRestoreDoubt(body, "P3"))).toEqual(bodies);
});

describe("a node that wants to link", () => {
  const helloOf = (node: string, service?: string, sinceMs = 11): NodeHello => ({
    node,
    role: "participant",
    log: "log",
    sequence: 1,
    starts: [{ incarnation: 1, boot: 1, sequence: 0 }],
    ...(service === undefined ? {} : { succession: { service, sinceMs } }),
  });

  test.each([
    ["P", "NODE_REPLACED"],
    ["Q", "PARTICIPANT_RETIRED"],
  ])("serves as %s only if it was restored after the last change", (service, reason) => {
    const { cluster } = opened().engine;
    expect(admitNode(cluster, helloOf("N", service, 10), 9)).toMatchObject({
      ok: false,
      reason,
      message: expect.stringContaining(service),
    });
    expect(admitNode(cluster, helloOf("N", service, 11), 9)).toEqual({ ok: true });
    expect(cluster.services.nodeOf(service)).toBe("N");
  });

  test("replaces nobody when it links again, or is refused", () => {
    const { cluster } = opened().engine;
    expect(admitNode(cluster, helloOf("P3", "P", 10), 9).ok).toBe(true);
    expect(admitNode(cluster, { ...helloOf("P3", "Z"), log: "another" }, 9).ok).toBe(false);
    expect(["P", "Z"].map((service) => cluster.services.current(service))).toEqual([replaced, undefined]);
  });

  test("finds the places of retired nodes free, and no more", () => {
    const { cluster } = new ScriptedNode().open(retired).engine;
    expect(["N1", "N2", "N3"].map((node) => admitNode(cluster, helloOf(node), 1).ok)).toEqual([true, true, false]);
  });
});

describe("a retirement", () => {
  test.each([
    [5, 11],
    [50, 50],
  ])("at %i is later than the succession that it ends, and covers all its nodes", (nowMs, sinceMs) => {
    const { engine, journal } = opened();
    retireService(engine, "P", "gone", nowMs);
    expect(journal.durable.at(-1)).toEqual({ ...replaced, retired: ["P", "P2", "P3"], sinceMs, reason: "gone" });
  });

  test("looks to machines like a link that comes and goes", async () => {
    const node = opened();
    await node.take(A, { state: viewOf("committing") });
    retireService(node.engine, "P1", "gone", 5);
    await node.pass();
    expect(node.inputs.map(({ input }) => input)).toEqual(
      [false, true].map((suspected) => ({ kind: "suspicion", node: "P1", suspected })),
    );
    expect(node.engine.services.current("P1")?.retired).toEqual(["P1"]);
  });
});
