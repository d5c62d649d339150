/** A stream gets ids for the transactions that it starts, and none for what it asks for again. */
import { EventEmitter } from "node:events";
import { expect, test } from "vitest";
import { Ids } from "../../../coordinator/ids/ids.ts";
import { RefusalPace } from "../../../coordinator/admission/pace.ts";
import { serveStream } from "../../../coordinator/api/stream.ts";
import { transactionId } from "../../../protocols/index.ts";
import { packSubmits } from "../../../service/grpc/index.ts";

type Given = Parameters<typeof serveStream>;
type Start = Given[1]["transactions"]["start"];

function stream() {
  const ids = new Ids("C", 1);
  const coordinator = {
    openBlock: (count: number) => ({ ...ids.openBlock(count), group: "", groupProtocols: [] }),
    unusedIn: ids.unusedIn.bind(ids),
    retire: ids.retire.bind(ids),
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
  const start: Start = ({ transaction }, _caller, tell) => {
    ids.use(transaction ?? "");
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
  const send = (sequence: number): void => {
    wire.emit("data", {
      submits: [{ tag: 1, submit: { transaction: transactionId("C", 1, sequence), branches: [] } }],
      packedSubmits: Buffer.alloc(0),
    });
  };
  return { ids, blocks, send, wire, told, written };
}

test("a hundred thousand of the same id open no block", () => {
  const { blocks, send } = stream();
  for (let count = 0; count < 100_000; count += 1) send(1);
  expect(blocks).toHaveLength(1);
});

test("whoever uses its ids always has some, and leaves none behind", () => {
  const { ids, blocks, send, wire } = stream();
  for (let sequence = 1; sequence <= 10_000; sequence += 1) {
    expect(blocks.some(({ first, count }) => sequence >= first && sequence < first + count)).toBe(true);
    send(sequence);
  }
  expect(blocks.length).toBeLessThan(12);
  wire.emit("close");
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
