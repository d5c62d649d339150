/** Which positions of peers go into the next row, and which into frames. */
import { expect, test } from "vitest";
import { Peers } from "../../../../runtime/engine/cluster/peers.ts";
import { peerOf } from "../scripted.ts";

const peer = { ...peerOf("participant"), row: 1 };
const at = (node: string, sequence: number) => ({ node, incarnation: 1, sequence });

function knowing(...nodes: string[]): Peers {
  const peers = new Peers();
  for (const node of nodes) peers.note(node, peer, true);
  return peers;
}

test("only a later row of a known incarnation is news", () => {
  const peers = knowing("P1");
  for (const old of [at("P1", 4), at("P1", 5), at("X", 9), { ...at("P1", 9), incarnation: 2 }]) peers.heard(old);
  expect(peers.takeNews()).toEqual([]);
  peers.heard(at("P1", 6));
  expect([peers.takeNews(), peers.takeNews()]).toEqual([[{ kind: "heard", node: "P1", sequence: 6 }], []]);
});

test("the position of a handshake is news unless it was forced", () => {
  const peers = knowing("P1");
  expect(peers.positionsForFrame()).toEqual([]);
  peers.note("P2", peer, false);
  expect([peers.unwrittenPositions(), peers.positionsForFrame()]).toEqual([[at("P2", 5)], [at("P2", 5)]]);
});

test("frames carry a position until a later row has newer ones, and share one list", () => {
  const peers = knowing("P1", "P2");
  peers.heard(at("P1", 6));
  peers.takeNews();
  peers.takeNews();
  expect(peers.positionsForFrame()).toEqual([at("P1", 6)]);
  expect(peers.positionsForFrame()).toBe(peers.positionsForFrame());
  peers.heard(at("P2", 7));
  expect(peers.positionsForFrame()).toEqual([at("P1", 6), at("P2", 7)]);
  peers.takeNews();
  expect(peers.positionsForFrame()).toEqual([at("P2", 7)]);
});
