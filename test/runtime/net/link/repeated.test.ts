import { expect, test } from "vitest";
import { BALLOT_ZERO, transactionId } from "../../../../protocols/index.ts";
import type { Envelope } from "../../../../runtime/engine/index.ts";
import { decodeFrame, encodeEnvelopes } from "../../../../runtime/net/link/codec.ts";

test("equal votes in a frame are one object, and a vote that differs in its last byte is another", () => {
  const membership = { coordinator: "c", participants: ["a"], group: { version: 1, acceptors: ["x"] } };
  const sent = [false, false, false, true, false].map((begins, at): Envelope => ({
    transaction: transactionId("c", 1, at, "abcdefgh"),
    protocol: "paxos-commit",
    body: {
      kind: "phase-2a",
      ballot: BALLOT_ZERO,
      membership,
      proposals: [{ participant: "a", value: "prepared" }],
      words: [],
      begins,
    },
  }));
  const read = encodeEnvelopes(sent).flatMap((frame) => decodeFrame(frame).envelopes);
  expect(read).toEqual(sent);
  expect(read[2]?.body).toBe(read[1]?.body);
});
