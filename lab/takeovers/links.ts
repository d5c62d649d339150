/** Links between nodes, of which several may have one name. A node has one link for each name, and frames keep their order. */

import type { ReplicatedNode, SimulatedLinkEnd } from "./node.ts";

const LATENCY_MS = 5;

/** Links two nodes if each accepts the other. This ends their links to other nodes of these names. */
export function link(one: ReplicatedNode, other: ReplicatedNode): void {
  const pairs = [
    [one, other],
    [other, one],
  ] as const;
  for (const [node, peer] of pairs) {
    if (peer.core.admit(node.hello()).ok) continue;
    node.process.scene.count("hello refused");
    return node.failUnlessFenced(`${peer.holder} refuses it`);
  }
  let isUp = true;
  const cut = (): void => {
    if (!isUp) return;
    isUp = false;
    for (const [node, peer] of pairs) {
      const end = node.links.get(peer.name);
      node.process.scheduler.after(LATENCY_MS, () => node.links.get(peer.name) === end && hangUp(node, peer.name));
    }
  };
  for (const [node, peer] of pairs) hangUp(node, peer.name);
  for (const [node, peer] of pairs) node.links.set(peer.name, endTowards(peer, cut));
  for (const [node, peer] of pairs) node.core.onUp(peer.name);

  /** Frames that were sent before a cut still arrive, until the receiver has noticed it. */
  function endTowards(peer: ReplicatedNode, onCut: () => void): SimulatedLinkEnd {
    const sender = peer === one ? other : one;
    const frames: (() => void)[] = [];
    const { scheduler, scene } = peer.process;
    const receive = (): void => {
      const deliver = frames.shift();
      if (peer.state === "serving" && peer.links.get(sender.name)?.cut === onCut) deliver?.();
    };
    const send = (deliver: () => void): void => {
      if (!isUp) return;
      frames.push(deliver);
      scheduler.after(scene.random.next() * LATENCY_MS, receive);
    };
    return { peer, send, cut: onCut };
  }
}

function hangUp(node: ReplicatedNode, name: string): void {
  const end = node.links.get(name);
  if (end === undefined) return;
  end.cut();
  node.links.delete(name);
  if (node.state === "serving") node.core.onDown(name);
}
