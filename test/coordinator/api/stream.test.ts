/** A stream gets ids for those that it has spent, whatever became of their submits, and none for what it asks for again. */
import { EventEmitter } from "node:events";
import { expect, test, vi } from "vitest";
import { Ids } from "../../../coordinator/ids/ids.ts";
import { RefusalPace } from "../../../coordinator/admission/pace.ts";
import { serveStream } from "../../../coordinator/api/stream.ts";
import { transactionId } from "../../../protocols/index.ts";
import { NemconError } from "../../../runtime/base/errors/index.ts";
import { packSubmits } from "../../../runtime/api/grpc/index.ts";

type Given = Parameters<typeof serveStream>;
type Start = Given[1]["transactions"]["start"];

/** `joined`: the submit waits for another one's transaction, as a repeated idempotency key does. */
type Fate = "begun" | "joined" | "refused";

const BLOCK = 1_024;
const COMMITTED = { outcome: "committed", results: new Map(), heuristic: false } as const;
const idOf = (sequence: number): string => transactionId("C", 1, sequence);
const range = (first: number, count: number): number[] => Array.from({ length: count }, (_, at) => first + at);

function stream(ids = new Ids("C", 1)) {
  const coordinator = {
    openBlock: (count: number) => ({ ...ids.openBlock(count), group: "", groupProtocols: [] }),
    ids,
    retire: vi.fn<Ids["retire"]>(ids.retire.bind(ids)),
  };
  const blocks: { first: number; count: number }[] = [];
  const told: Parameters<Start>[2][] = [];
  const written: string[] = [];
  const wire = Object.assign(new EventEmitter(), {
    write: ({ ids: block }: { ids?: { first: number; count: number } }) => {
      if (block === undefined) written.push("answers");
      else blocks.push(block);
      return true;
    },
    pause: () => undefined,
    resume: () => undefined,
    end: () => void written.push("end"),
    writableNeedDrain: false,
  });
  let nextFate: Fate = "begun";
  const start: Start = ({ transaction }, _caller, tell) => {
    if (nextFate === "refused") throw new NemconError("OVERLOADED", "Overloaded.");
    if (nextFate === "begun") ids.use(transaction ?? "");
    told.push(tell);
    return transaction ?? "";
  };
  serveStream(wire as unknown as Given[0], {
    identity: null,
    coordinator,
    transactions: { start },
    pace: new RefusalPace(
      () => 0,
      () => false,
    ),
    scheduler: { after: () => ({ cancel: () => undefined }) },
  });
  const send = (sequence: number, fate: Fate = "begun"): void => {
    nextFate = fate;
    wire.emit("data", {
      submits: [{ tag: 1, submit: { transaction: idOf(sequence), branches: [] } }],
      packedSubmits: Buffer.alloc(0),
    });
  };
  return { ids, coordinator, blocks, send, wire, told, written };
}

test.each(["begun", "joined", "refused"] as const)("a hundred thousand of the same id open no block: %s", (fate) => {
  const { blocks, send } = stream();
  for (let count = 0; count < 100_000; count += 1) send(1, fate);
  expect(blocks).toHaveLength(1);
});

test.each(["begun", "joined", "refused"] as const)(
  "whoever spends its ids always has some, and leaves none behind: %s",
  (fate) => {
    const { ids, blocks, send, wire } = stream();
    for (let sequence = 1; sequence <= 10_000; sequence += 1) {
      expect(blocks.some(({ first, count }) => sequence >= first && sequence < first + count)).toBe(true);
      send(sequence, fate);
    }
    expect(blocks.length).toBeLessThan(12);
    wire.emit("close");
    expect(ids.unused()).toEqual([]);
  },
);

test("the next block comes when less than half a block is left, in whatever order the ids were spent", () => {
  const { blocks, send } = stream();
  for (const sequence of range(BLOCK / 2 + 1, BLOCK / 2).toReversed()) send(sequence);
  expect(blocks).toHaveLength(1);
  send(1);
  expect(blocks).toHaveLength(2);
});

test("ids that unary calls have used count as spent", () => {
  const { ids, blocks, send } = stream();
  for (const sequence of range(1, BLOCK / 2)) ids.use(idOf(sequence));
  send(BLOCK);
  expect(blocks).toHaveLength(2);
});

test("a stream forgets the blocks that are used up, also if unary calls have used them", () => {
  const { ids, coordinator, blocks, send, wire } = stream();
  for (const sequence of range(1, 10 * BLOCK)) {
    if (sequence % BLOCK === 0) ids.use(idOf(sequence));
    else send(sequence);
  }
  expect(blocks).toHaveLength(11);
  const unspentIn = vi.spyOn(ids, "unspentIn");
  send(10 * BLOCK + 1);
  expect(new Set(unspentIn.mock.calls.map(([{ first }]) => first)).size).toBeLessThanOrEqual(2);
  wire.emit("close");
  expect(coordinator.retire.mock.calls.length).toBeLessThanOrEqual(2);
});

test("an id that has begun nothing ends with its submit's outcome, and stays usable after any other answer", () => {
  const { ids, send, told } = stream();
  for (const sequence of [1, 2, 3]) send(sequence, "joined");
  send(4, "refused");
  told[0]?.(COMMITTED, idOf(9));
  told[1]?.({ outcome: "unknown" }, idOf(9));
  expect(range(1, 4).map((sequence) => ids.isUnused(idOf(sequence)))).toEqual([false, true, true, true]);
});

test("a stream neither spends nor ends the ids of another stream", () => {
  const ids = new Ids("C", 1);
  const [earlier, own, later] = [stream(ids), stream(ids), stream(ids)];
  for (const sequence of [...range(1, BLOCK), ...range(2 * BLOCK + 1, BLOCK)]) own.send(sequence, "joined");
  for (const tell of own.told) tell(COMMITTED, "");
  for (const block of [earlier, own, later].map(({ blocks }) => ({ ...blocks[0]!, step: 1, prefix: "" })))
    expect([ids.unusedIn(block), ids.unspentIn(block)]).toEqual([BLOCK, BLOCK]);
});

test("refused ids stay usable for four more blocks", () => {
  const { ids, blocks, send } = stream();
  const usable = (): number[] => range(1, BLOCK).filter((sequence) => ids.isUnused(idOf(sequence)));
  let next = BLOCK + 1;
  const goOn = (moreBlocks: number): void => {
    for (const end = blocks.length + moreBlocks; blocks.length < end; next += 1) send(next);
  };
  for (const sequence of range(1, BLOCK)) send(sequence, "joined");
  for (const sequence of [...range(1, BLOCK), 1]) send(sequence, "refused");
  goOn(3);
  expect(usable()).toHaveLength(BLOCK);
  goOn(1);
  expect(usable()).toEqual([]);
});

test("a stream that has ended opens no block for the submits that it still reads", () => {
  const { ids, send, wire } = stream();
  wire.emit("cancelled");
  send(1);
  expect(ids.unused()).toEqual([]);
});

test("a client that sends no more is still told what it has sent", async () => {
  const { send, wire, told, written } = stream();
  for (const sequence of [1, 2]) send(sequence);
  wire.emit("end");
  for (const tell of told) {
    expect(written).not.toContain("end");
    tell({ outcome: "forgotten" }, "");
    await Promise.resolve();
  }
  expect(written).toEqual(["answers", "answers", "end"]);
});

test.each(["plain", "packed"])("a message of too many %s submits ends the stream, and begins none of them", (form) => {
  const { wire, told } = stream();
  const errors: unknown[] = [];
  wire.on("error", (error) => errors.push(error));
  const request = { transaction: "", protocol: "", timeoutMs: 0, ageMs: 0, key: "", branches: [] };
  for (const length of [1_000, 1_001]) {
    const submits = Array.from({ length }, (_, at) => ({ tag: at + 1, submit: request, request }));
    const packedSubmits = packSubmits(form === "packed" ? submits : []);
    wire.emit("data", { submits: form === "packed" ? [] : submits, packedSubmits });
  }
  expect([told.length, errors.length]).toEqual([1_000, 1]);
});
