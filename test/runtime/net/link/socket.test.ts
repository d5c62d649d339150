/** Packets on a connection: however their bytes arrive, what a stranger may send, and when a silent peer counts as dead. */

import { Duplex } from "node:stream";
import * as fc from "fast-check";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { linkMessageBytes } from "../../../../runtime/net/grpc/channel.ts";
import { framePacket, messagePacket, type Frame } from "../../../../runtime/net/link/packet.ts";
import { LinkSocket } from "../../../../runtime/net/link/socket.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const [ping, pong] = [messagePacket({ ping: true }), messagePacket({ pong: true })];
const frame: Frame = {
  version: 1,
  sequence: 300,
  latestBegin: 2,
  heard: [{ node: "a", incarnation: 3, sequence: 4 }],
  rows: Buffer.from([9]),
};

function open({ isAdmitted = true, peerReads = true } = {}) {
  const written: Buffer[] = [];
  const events: unknown[] = [];
  const socket = new Duplex({
    read: () => undefined,
    write: (bytes: Buffer, _encoding, taken) => {
      written.push(bytes);
      if (peerReads) taken();
    },
  });
  const link = new LinkSocket(socket, { timeMs: 5_000, timeoutMs: 3_000 });
  link.listener = {
    onFrame: (each) => void events.push(each),
    onMessage: ({ kind }) => void events.push(kind),
    onLost: ({ reason }) => void events.push(reason),
  };
  if (isAdmitted) link.admit();
  return { link, socket, written, events, arrive: (bytes: Buffer) => socket.emit("data", bytes) };
}

test("the bytes of packets are those of docs/internals/formats.md", () => {
  expect(framePacket(frame).toString("hex")).toBe(
    "00000013 01 01 ac02 0000000000000040 01 01610304 0109".replaceAll(" ", ""),
  );
  expect(ping.toString("hex")).toBe("0000000400022801");
});

test("packets arrive whole and in order, however their bytes are divided", async () => {
  await fc.assert(
    fc.property(fc.array(fc.uint8Array()), fc.array(fc.integer({ min: 1, max: 40 })), (bodies, sizes) => {
      const frames = bodies.map((body) => ({ ...frame, rows: Buffer.from(body) }));
      let bytes = Buffer.concat([...frames.map(framePacket), messagePacket({ to: "" })]);
      const { events, arrive } = open();
      for (const size of [...sizes, bytes.length]) {
        arrive(bytes.subarray(0, size));
        bytes = bytes.subarray(size);
      }
      expect(events).toEqual([...frames, "to"]);
    }),
  );
});

test.each([
  { isAdmitted: false, limit: 64 * 1024 },
  { isAdmitted: true, limit: linkMessageBytes },
])("a length above $limit is refused before its bytes come (admitted: $isAdmitted)", ({ isAdmitted, limit }) => {
  const told = [limit, limit + 1].map((length) => {
    const { events, arrive } = open({ isAdmitted });
    arrive(Buffer.from(length.toString(16).padStart(8, "0"), "hex"));
    return events;
  });
  expect(told).toEqual([[], ["LINK_BROKEN"]]);
});

test.each([
  ["a protobuf message above 64 KiB", messagePacket({ to: "x".repeat(64 * 1024) })],
  ["more positions than there can be peers", framePacket({ ...frame, heard: Array(100_001).fill(frame.heard[0]) })],
])("%s ends the link also after the handshake", (_what, packet) => {
  const { events, arrive } = open();
  arrive(packet);
  expect(events).toEqual(["LINK_BROKEN"]);
});

test("a length above the limit is refused also if it arrives byte by byte", () => {
  const { events, arrive } = open({ isAdmitted: false });
  for (const byte of Buffer.from("00010001", "hex")) arrive(Buffer.of(byte));
  expect(events).toEqual(["LINK_BROKEN"]);
});

test.each([
  ["no bytes", "00000000"],
  ["an unknown form", "000000020700"],
  ["half a frame", "000000020101"],
  ["broken protobuf", "000000030001ff"],
  ["bytes after its end", "000000050002280100"],
])("a packet with %s ends the link, and nothing after it is read", (_what, hex) => {
  const { events, written, arrive } = open();
  arrive(Buffer.concat([Buffer.from(hex, "hex"), framePacket(frame)]));
  expect(events).toEqual(["LINK_BROKEN"]);
  expect(String(written[0])).toContain("LINK_BROKEN");
});

test("a silent peer is pinged, and is given up only when it does not answer", () => {
  const { events, written, arrive } = open();
  vi.advanceTimersByTime(7_900);
  expect(written).toEqual([ping]);
  arrive(pong);
  vi.advanceTimersByTime(7_900);
  expect([written, events]).toEqual([[ping, ping], []]);
  vi.advanceTimersByTime(200);
  expect(events).toEqual(["PEER_UNREACHABLE"]);
});

test("an answer that is read right after its time limit counts: this process may have been the slow one", async () => {
  vi.useRealTimers();
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] });
  const { events, written, arrive } = open();
  vi.advanceTimersByTime(8_000);
  arrive(pong);
  await new Promise((resolve) => setImmediate(resolve));
  expect([written, events]).toEqual([[ping], []]);
});

test("a peer that pings and never reads gets one answer", () => {
  const { socket, arrive } = open({ peerReads: false });
  for (let count = 0; count < 100; count += 1) arrive(ping);
  expect(socket.writableLength).toBe(pong.length);
});

test("pings and their answers are no part of a handshake, whose listener sends a stranger away at the first one", () => {
  const { events, written, arrive } = open({ isAdmitted: false });
  arrive(Buffer.concat([ping, pong]));
  expect([events, written]).toEqual([["ping", "pong"], []]);
});

test("a connection that the peer leaves open after the end is closed", () => {
  const { link, socket } = open();
  link.end();
  vi.advanceTimersByTime(1_000);
  expect(socket.destroyed).toBe(true);
});
