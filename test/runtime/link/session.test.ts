/** An open link, from either end. */
import { expect, test } from "vitest";
import { encodeEnvelopes } from "../../../runtime/link/codec.ts";
import { refusal } from "../../../runtime/link/handshake.ts";
import { defaultOutboxBounds } from "../../../runtime/link/outbox.ts";
import { PeerSession, type PeerSessionOptions } from "../../../runtime/link/session.ts";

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

function frameAt(sequence: number): Parameters<PeerSession["receive"]>[0] {
  return { version: 1, rows, sequence, heard: [], latestBegin: 0 };
}

function open(options: Partial<PeerSessionOptions> = {}): PeerSession {
  return new PeerSession(
    { write: () => undefined, end: () => undefined },
    {
      peer,
      version: 1,
      bounds: defaultOutboxBounds,
      ownSequence: () => 0,
      heard: () => [],
      latestBegin: () => 0,
      onFrame: () => undefined,
      onEnd: () => undefined,
      ...options,
    },
  );
}

test("a frame that comes after its session has ended is dropped: a newer one may be there", () => {
  let frames = 0;
  const session = open({ onFrame: () => void (frames += 1) });
  session.receive(frameAt(1));
  session.lost(refusal("LINK_BROKEN", "gone"));
  session.receive(frameAt(1));
  expect(frames).toBe(1);
});

test("a session ends where the peer's journal goes back", () => {
  const ends: string[] = [];
  const session = open({ onEnd: ({ message }) => void ends.push(message) });
  session.receive(frameAt(7));
  session.receive(frameAt(7));
  expect(ends).toEqual([]);
  session.receive(frameAt(6));
  expect(ends).toEqual(["C's journal went back from row 7 to 6."]);
});

test("no frame is sent where this node's own journal goes back", () => {
  let sequence = 7;
  const session = open({ ownSequence: () => sequence });
  session.send([inquiry]);
  sequence = 6;
  expect(() => session.send([inquiry])).toThrow("this journal went back from row 7 to 6");
});
