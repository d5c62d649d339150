/** An open link, from either end. */
import { expect, test } from "vitest";
import { encodeEnvelopes } from "../../../../runtime/net/link/codec.ts";
import { refusal } from "../../../../runtime/net/link/handshake.ts";
import { defaultSendQueueBounds } from "../../../../runtime/net/link/send-queue.ts";
import { PeerConnection, type PeerConnectionOptions } from "../../../../runtime/net/link/connection.ts";

const peer = {
  node: "C",
  role: "coordinator",
  log: "l",
  sequence: 0,
  starts: [],
  cluster: "",
  software: "",
  address: "",
} as const;
const inquiry = { transaction: "C.0001.00000001", protocol: "2pc", body: { kind: "inquire" } } as const;
const [rows = Buffer.alloc(0)] = encodeEnvelopes([inquiry]);

function frameAt(sequence: number): Parameters<PeerConnection["receive"]>[0] {
  return { version: 1, rows, sequence, heard: [], latestBegin: 0 };
}

function open(options: Partial<PeerConnectionOptions> = {}): PeerConnection {
  return new PeerConnection(
    { write: () => undefined, end: () => undefined },
    {
      peer,
      version: 1,
      bounds: defaultSendQueueBounds,
      ownSequence: () => 0,
      heard: () => [],
      latestBegin: () => 0,
      onFrame: () => undefined,
      onEnd: () => undefined,
      ...options,
    },
  );
}

test("a frame that comes after its connection has ended is dropped: a newer one may be there", () => {
  let frames = 0;
  const connection = open({ onFrame: () => void (frames += 1) });
  connection.receive(frameAt(1));
  connection.lost(refusal("LINK_BROKEN", "gone"));
  connection.receive(frameAt(1));
  expect(frames).toBe(1);
});

test("a connection ends where the peer's journal goes back", () => {
  const ends: string[] = [];
  const connection = open({ onEnd: ({ message }) => void ends.push(message) });
  connection.receive(frameAt(7));
  connection.receive(frameAt(7));
  expect(ends).toEqual([]);
  connection.receive(frameAt(6));
  expect(ends).toEqual(["C's journal went back from row 7 to 6."]);
});

test("no frame is sent where this node's own journal goes back", () => {
  let sequence = 7;
  const connection = open({ ownSequence: () => sequence });
  connection.send([inquiry]);
  sequence = 6;
  expect(() => connection.send([inquiry])).toThrow("this journal went back from row 7 to 6");
});
