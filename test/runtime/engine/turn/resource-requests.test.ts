/** What the engine asks of a resource, in which write, and how answers that come later reach the machine. */
import { describe, expect, test, vi } from "vitest";
import type { EngineOptions, Resource } from "../../../../runtime/engine/index.ts";
import {
  A,
  asking,
  B,
  committed,
  D,
  NO_BYTES,
  NotingResource,
  peerOf,
  record,
  ScriptedNode,
  SlowStore,
  viewOf,
} from "../scripted.ts";

const work = { act: "work", item: 1, work: NO_BYTES } as const;
const prepare = { act: "prepare", work: null } as const;
const worked = { kind: "worked", item: 1, ok: true, result: NO_BYTES } as const;
const yes = { kind: "prepared", vote: "yes", redo: NO_BYTES, result: NO_BYTES } as const;
const ok = { kind: "applied", outcome: "ok" } as const;
const later = { kind: "later" } as const;
const blocked = { kind: "blocked", by: [D], isBrief: false } as const;
const committing = asking({ act: "commit" }, "committing");

function withResource(sharesLog: boolean, options: Partial<EngineOptions> = {}, store?: SlowStore) {
  const resource = new NotingResource(sharesLog);
  return { resource, node: new ScriptedNode({ resource, ...options }, store).open() };
}

/** A node whose database has yet to answer the commit of A. */
async function awaitingCommit(options: Partial<EngineOptions> = {}, step = committing) {
  const { node, resource } = withResource(false, options);
  resource.commitsLater = () => true;
  resource.results.push(later, ok);
  await node.take(A, step);
  return { node, resource };
}

test("machines are told whether the resource shares the journal", () => {
  const nodes = [withResource(true).node, withResource(false).node, new ScriptedNode()];
  expect(nodes.map(({ engine }) => engine.env.sharesLog)).toEqual([true, false, false]);
});

test.each([
  ["work", work, worked, 0],
  ["a yes", prepare, yes, 1],
  ["a read-only vote", prepare, { kind: "prepared", vote: "read-only", result: NO_BYTES }, 0],
] as const)(
  "the result is stepped in the same turn, and only a yes needs a write: %s",
  async (_what, request, result, writes) => {
    const { node, resource } = withResource(true);
    resource.answers.push(result);
    await node.take(A, asking(request));
    expect(node.inputs).toEqual([{ id: A, input: { kind: "resource", result } }]);
    expect([node.journal.writes.length, node.turnCount, resource.appliedCount]).toEqual([writes, 1, 0]);
  },
);

test("a commit is applied inside a write, also beside an abort, which needs none", async () => {
  const { node, resource } = withResource(true);
  await node.take(D, asking({ act: "abort" }));
  expect([node.journal.writes.length, resource.appliedCount, node.inputs]).toEqual([0, 1, []]);
  resource.results.push(null, ok);
  node.steps.push(asking({ act: "abort" }), committing);
  for (const id of [A, B]) node.receive(id);
  await node.pass();
  expect(node.inputs.slice(2)).toEqual([{ id: B, input: { kind: "resource", result: ok } }]);
  expect([node.journal.writes.length, resource.appliedCount]).toEqual([1, 2]);
});

test("an embedded commit keeps no input waiting", async () => {
  const { node, resource } = withResource(true);
  resource.results.push(ok);
  node.steps.push(committing);
  for (const id of [A, A]) node.receive(id);
  await node.pass();
  expect(node.kinds).toEqual(["message", "message", "resource"]);
});

test("work of a transaction that has ended in the same turn is not done", async () => {
  const { node, resource } = withResource(true);
  node.steps.push(asking(work), { state: null });
  for (const id of [A, A]) node.receive(id);
  await node.pass();
  expect(resource.calls).toEqual([]);
});

test("a transaction that ends with one result gets no further one, and its yes is not confirmed", async () => {
  const confirm = vi.fn<Required<Resource>["confirm"]>(() => new Map());
  const resource = Object.assign(new NotingResource(true), { confirm });
  const node = new ScriptedNode({ resource }).open();
  resource.answers.push(yes, worked, worked);
  const effects = [prepare, work, work].map((request) => ({ kind: "resource", request }) as const);
  await node.take(A, { state: viewOf("active"), effects }, { state: null });
  expect(node.kinds).toEqual(["resource"]);
  expect(confirm.mock.calls.flat(2)).toEqual([]);
});

test("a request without a resource, and a commit without an answer, stop the process", async () => {
  await expect(new ScriptedNode().open().take(A, asking(work))).rejects.toThrow("only a process with a resource");
  const { node, resource } = withResource(true);
  resource.apply = () => [];
  await expect(node.take(A, committing)).rejects.toThrow("answers each commit");
});

test("a restart adopts each prepared branch once, and then tells the resource", async () => {
  const resource = new NotingResource(true);
  const node = new ScriptedNode({ resource });
  node.steps.push(asking({ act: "adopt", redo: NO_BYTES }));
  node.open({ kind: "record", transaction: A, protocol: "2pc", record });
  expect([resource.acts, resource.restoredCount]).toEqual([["adopt"], 1]);
  await node.take(A, {});
  expect(resource.acts).toEqual(["adopt"]);
});

describe("work that is answered later", () => {
  test("is asked for again once, when its own answer is ready, and keeps no input waiting", async () => {
    const { node, resource } = withResource(false);
    resource.answers.push(later, later, worked);
    for (const id of [A, B]) await node.take(id, asking(work));
    node.receive(B);
    resource.host.ready(B);
    await node.pass();
    resource.host.ready(B);
    await node.pass();
    expect(resource.calls.map(({ transaction }) => transaction)).toEqual([A, B, B]);
    expect(node.kinds).toEqual(["message", "resource"]);
  });

  test("is not asked for again on a signal from before it, or on one that was used", async () => {
    const { node, resource } = withResource(false);
    resource.answers.push(later, later);
    resource.host.ready(A);
    await node.take(A, asking(work));
    await node.take(A, {});
    expect(resource.calls).toHaveLength(1);
    resource.host.ready(A);
    await node.pass();
    await node.take(A, {});
    expect(resource.calls).toHaveLength(2);
  });

  test("is given up when its transaction ends, so that a later one of that id gets its own answer", async () => {
    const { node, resource } = withResource(false);
    resource.answers.push(later, later, worked);
    await node.take(A, asking(prepare));
    await node.take(A, { state: null });
    await node.take(A, asking(work));
    resource.host.ready(A);
    await node.pass();
    expect([resource.acts, node.kinds]).toEqual([["prepare", "work", "work"], ["resource"]]);
  });
});

describe("a commit in an external database", () => {
  test("needs no write to be sent, and lets only questions through until it is answered", async () => {
    const { node, resource } = await awaitingCommit();
    node.receive(A);
    node.engine.ask(A, "2pc", () => undefined);
    await node.pass();
    expect([node.kinds, node.journal.writes]).toEqual([["ask"], []]);
    resource.host.ready(A);
    await node.pass();
    expect(node.kinds).toEqual(["ask", "resource", "message"]);
  });

  test("keeps no input of another branch waiting", async () => {
    const { node } = await awaitingCommit();
    await node.take(B, { state: viewOf("active") });
    node.receive(B);
    await node.pass();
    expect(node.kinds).toEqual(["message"]);
  });

  test("is reported to the coordinator at once, and its result is stepped within 50 ms and a tick", async () => {
    const { node, resource } = await awaitingCommit();
    resource.host.committed(A);
    await node.pass(48);
    expect([node.sent, node.kinds]).toEqual([["C applied"], []]);
    await node.pass(8);
    expect(node.kinds).toEqual(["resource"]);
  });

  test.each([
    ["a forced record", { state: viewOf("active"), records: [{ record, force: true }] }],
    ["a vote", asking(prepare)],
  ] as const)("has its result stepped in a turn that writes %s anyway", async (_what, step) => {
    const { node, resource } = await awaitingCommit();
    resource.answers.push(yes);
    resource.host.committed(A);
    await node.take(B, step);
    expect(node.inputs.filter(({ id }) => id === A)).toEqual([{ id: A, input: { kind: "resource", result: ok } }]);
    const { turnCount } = node;
    await node.pass(100);
    expect(node.turnCount).toBe(turnCount);
  });

  test.each([
    ["an operator has ordered it", {}, viewOf("heuristic")],
    ["its coordinator is not known", {}, viewOf("committing", { coordinator: null })],
    ["its coordinator has no link", { network: { send: () => undefined, isLinked: () => false } }, committing.state],
  ] as const)("has its result stepped at once if %s", async (_what, options, state) => {
    const { node, resource } = await awaitingCommit(options, { ...committing, state: state ?? null });
    resource.host.committed(A);
    await node.pass();
    expect([node.sent, node.kinds]).toEqual([[], ["resource"]]);
  });

  test("of a branch that is not live is reported to nobody", async () => {
    const { node, resource } = withResource(false);
    resource.host.committed(A);
    await node.pass(100);
    expect([node.sent, node.kinds]).toEqual([[], []]);
  });
});

describe("a resource can ask its engine", () => {
  test("which branches have committed, and which are open", async () => {
    const { node, resource } = withResource(false);
    node.engine.keepOutcome(A, "2pc", committed, 0);
    node.engine.keepOutcome(B, "2pc", { ...committed, outcome: "aborted" }, 0);
    await node.take(D, { state: viewOf("active") });
    expect([A, B, D].map((id) => resource.host.hasCommitted(id))).toEqual([true, false, false]);
    expect(resource.host.openIds()).toEqual([D]);
  });

  test("whether the journal is confirmed", () => {
    const resource = new NotingResource(false);
    const node = new ScriptedNode({ resource });
    expect(resource.host.isJournalConfirmed()).toBe(true);
    node.open({ kind: "peer", node: "C", ...peerOf("coordinator") });
    expect(resource.host.isJournalConfirmed()).toBe(false);
  });

  test.each([true, false])("to wait until nobody else can have written the journal (shared: %s)", (isShared) => {
    const store = new SlowStore();
    const { resource } = withResource(false, {}, isShared ? store : undefined);
    const run = vi.fn<() => void>();
    resource.host.confirm();
    resource.host.afterDurable(run);
    expect(run).toHaveBeenCalledTimes(isShared ? 0 : 1);
    store.reach();
    expect(run).toHaveBeenCalledTimes(1);
  });
});

describe("a request that waits for locks", () => {
  const waited = ({ engine }: ScriptedNode) =>
    engine.waits.durations
      .lines("wait", {})
      .slice(-2)
      .map((line) => Number(line.split(" ").at(-1)));

  async function waiting() {
    const { node, resource } = withResource(true, { lockWaitMs: 1_000 });
    await node.pass(80);
    resource.answers.push(blocked);
    await node.take(A, asking(work));
    await node.pass(200);
    return { node, resource };
  }

  test("names its holders, and is tried again only when locks were released", async () => {
    const { node, resource } = await waiting();
    resource.answers.push(worked);
    await node.take(B, asking(work));
    expect([A, B].map((id) => node.engine.waitsFor(id))).toEqual([[D], []]);
    expect([resource.calls.length, node.engine.waits.count]).toEqual([2, 1]);
  });

  test("counts as one wait, from its first try to its answer", async () => {
    const { node, resource } = await waiting();
    for (const answer of [blocked, worked]) {
      resource.answers.push(answer);
      resource.isReleased = true;
      await node.take(B, {});
      await node.pass(100);
    }
    expect([node.kinds, waited(node)]).toEqual([["resource"], [0.3, 1]]);
    const { turnCount } = node;
    await node.pass(2_000);
    expect(node.turnCount).toBe(turnCount);
  });

  test("leaves with its own transaction only, and counts as a wait until then", async () => {
    const { node } = await waiting();
    await node.take(B, { state: null });
    expect(node.engine.waits.count).toBe(1);
    await node.take(A, { state: null });
    expect([node.engine.waits.count, waited(node)]).toEqual([0, [0.2, 1]]);
  });

  test("may wait only if waiting is on, and no longer when its time is over", async () => {
    const { node, resource } = await waiting();
    await node.pass(800);
    const off = withResource(true);
    await off.node.take(A, asking(work));
    expect([...resource.calls, ...off.resource.calls].map(({ mayWait }) => mayWait)).toEqual([true, false, false]);
  });

  test("does not exist: then released locks cause no turn", async () => {
    const { node, resource } = withResource(true, { lockWaitMs: 1_000 });
    resource.isReleased = true;
    await node.take(A, asking(work));
    expect([node.turnCount, waited(node)]).toEqual([1, [0, 0]]);
  });
});
