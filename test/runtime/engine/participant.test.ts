/** What a participant adds to its engine: links of coordinators, watermarks, draining, and its list of branches. */
import { describe, expect, test } from "vitest";
import { Participant, UNLINKED_MS } from "../../../participant/participant.ts";
import { endOfIds, transactionId, type Message } from "../../../protocols/index.ts";
import { defaultTimes } from "../../../lab/simulate/setting.ts";
import { A, B, CALENDAR_MS, D, NO_BYTES, NotingResource, peerOf, Surroundings } from "./scripted.ts";

const work: Message = { kind: "work", token: null, item: 1, work: NO_BYTES };
const prepare: Message = { kind: "prepare", participants: ["P1", "P2"], token: null, workCount: 0, work: NO_BYTES };
const commit: Message = { kind: "decision", decision: "commit" };

class Node extends Surroundings {
  readonly resource: NotingResource;
  readonly participant: Participant;

  constructor(sharesLog = true) {
    super();
    this.resource = new NotingResource(sharesLog);
    this.participant = new Participant({
      ...this.ports,
      node: "P1",
      incarnation: 1,
      times: { ...defaultTimes, idleMs: 1e6 },
      limits: { peers: 9 },
      lockWaitMs: 0,
      resource: this.resource,
    });
    this.participant.open([]);
    this.engine.cluster.notePeer("C", peerOf("coordinator"), true);
    this.engine.cluster.notePeer("P2", peerOf("participant"), true);
    this.participant.onUp("C");
  }

  get engine(): Participant["engine"] {
    return this.participant.engine;
  }

  receive(body: Message, ...ids: string[]): void {
    this.participant.onEnvelopes(
      "C",
      ids.map((transaction) => ({ transaction, protocol: "2pc", body })),
    );
  }

  async begin(id: string): Promise<void> {
    this.resource.answers.push({ kind: "worked", item: 1, ok: true, result: NO_BYTES });
    this.receive(work, id);
    await this.pass();
  }

  async prepare(id: string): Promise<void> {
    this.resource.answers.push({ kind: "prepared", vote: "yes", redo: NO_BYTES, result: NO_BYTES });
    this.receive(prepare, id);
    await this.pass();
  }
}

describe("without a link to their coordinator", () => {
  test("unprepared branches abort after a while, counted from the last loss, and prepared ones stay", async () => {
    const node = new Node();
    await node.begin(A);
    await node.prepare(B);
    node.participant.onDown("C");
    await node.pass(10);
    node.participant.onDown("C");
    await node.pass(UNLINKED_MS - 1);
    expect([...node.engine.liveIds()]).toEqual([A, B]);
    await node.pass(1);
    expect([...node.engine.liveIds()]).toEqual([B]);
  });

  test("they stay if the link is back in time", async () => {
    const node = new Node();
    await node.begin(A);
    node.participant.onDown("C");
    node.participant.onUp("C");
    await node.pass(2 * UNLINKED_MS);
    expect(node.engine.isLive(A)).toBe(true);
  });

  test("a participant that has closed aborts nothing", async () => {
    const node = new Node();
    await node.begin(A);
    node.participant.onDown("C");
    await node.pass();
    node.participant.close();
    await node.pass(2 * UNLINKED_MS);
    expect(node.engine.queuedCount).toBe(0);
  });
});

test("the links of other nodes abort no branch, whatever its id says", async () => {
  const node = new Node();
  const ids = [transactionId("P2", 0, 1), transactionId("X", 0, 1)];
  for (const id of ids) await node.begin(id);
  for (const peer of ["P2", "X"]) {
    node.participant.onUp(peer);
    node.participant.onDown(peer);
  }
  await node.pass(2 * UNLINKED_MS);
  expect([...node.engine.liveIds()]).toEqual(ids);
});

describe("a coordinator's new incarnation", () => {
  test("aborts the unprepared branches of earlier ones when it links", async () => {
    const node = new Node();
    await node.begin(A);
    node.engine.cluster.notePeer("C", peerOf("coordinator", 2), true);
    node.participant.onUp("C");
    await node.pass();
    expect(node.engine.liveCount).toBe(0);
  });

  test("makes their requests for work late, and nothing else", () => {
    const node = new Node();
    node.engine.cluster.notePeer("C", peerOf("coordinator", 2), true);
    const timely = [transactionId("C", 2, 0), transactionId("B", 1, 1)];
    node.receive(work, A, ...timely);
    node.receive(commit, B);
    node.participant.onEnvelopes("X", [{ transaction: D, protocol: "2pc", body: work }]);
    expect(node.engine.queuedIds()).toEqual([...timely, B, D]);
  });
});

describe("a drain", () => {
  test("drops what would begin a branch, and takes work for those that are open", async () => {
    const node = new Node();
    await node.begin(A);
    await node.participant.drain();
    node.receive(work, A, B);
    node.receive(commit, D);
    expect(node.engine.queuedIds()).toEqual([A, D]);
  });

  test("waits for queued messages, and for the decisions of the branches that they prepare", async () => {
    const node = new Node();
    let isDrained = false;
    node.resource.answers.push({ kind: "prepared", vote: "yes", redo: NO_BYTES, result: NO_BYTES });
    node.receive(prepare, A);
    void node.participant.drain().then(() => (isDrained = true));
    void node.participant.drain();
    await node.pass(100);
    expect(isDrained).toBe(false);
    node.receive({ kind: "decision", decision: "abort" }, A);
    await node.pass(100);
    expect(isDrained).toBe(true);
  });
});

test.each([
  [true, 1],
  [false, 2],
])("a committing branch counts as prepared only in an external database (embedded: %s)", async (sharesLog, count) => {
  const node = new Node(sharesLog);
  await node.begin(A);
  for (const id of [B, D]) await node.prepare(id);
  node.receive(commit, D);
  await node.pass();
  expect([node.engine.live(D)?.view.state, node.participant.prepared]).toEqual(["committing", count]);
});

test("each open branch is listed with its state and its nodes", async () => {
  const node = new Node();
  await node.prepare(A);
  expect(node.participant.branches()).toEqual([
    {
      transaction: A,
      protocol: "2pc",
      state: "in-doubt",
      coordinator: "C",
      participants: ["P1", "P2"],
      sinceMs: CALENDAR_MS,
      waitsFor: [],
    },
  ]);
});

test("machines know the coordinators in order, the present links, and no group", () => {
  const { engine, participant } = new Node();
  engine.cluster.notePeer("B", peerOf("coordinator"), true);
  expect([engine.env.coordinators(), engine.env.group(A)]).toEqual([["B", "C"], null]);
  expect(engine.env.isLinked("C")).toBe(true);
  participant.onDown("C");
  expect(engine.env.isLinked("C")).toBe(false);
});

test("a retirement is taken from a coordinator only, and once", () => {
  const { participant } = new Node();
  const retirement = { service: "P3", node: "P3", retired: ["P3"], sinceMs: 5, reason: "gone" };
  expect(["P2", "X", "C", "C"].map((from) => participant.onRetirement(from, retirement))).toEqual([[], [], ["P3"], []]);
});

describe("a watermark", () => {
  test("closes its sender's ids, and not those of another coordinator", () => {
    const { participant, engine } = new Node();
    engine.cluster.noteService({ kind: "service", service: "K", node: "K2", retired: ["K"], sinceMs: 1, reason: "" });
    participant.onWatermark("C", B, []);
    participant.onWatermark("K2", D, []);
    expect([...engine.outcomes.allWatermarks()].map(([node, { below }]) => [node, below])).toEqual([["C", B]]);
  });

  test("of a successor closes all ids of all that it has replaced, and is written once", async () => {
    const node = new Node();
    node.engine.cluster.noteService({
      kind: "service",
      service: "K",
      node: "K3",
      retired: ["K", "K2"],
      sinceMs: 1,
      reason: "",
    });
    for (const sequence of [1, 2]) node.participant.onWatermark("K3", transactionId("K", 1, sequence), []);
    await node.pass();
    expect(node.journal.waiting).toEqual(
      ["K", "K2"].map((coordinator) => ({ kind: "watermark", coordinator, below: endOfIds(coordinator), except: [] })),
    );
  });
});
