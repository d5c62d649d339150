/** The serving end of a link: handles one connection, from the peer's handshake to its end. */

import type * as proto from "../../../proto/gen/index.ts";
import { helloOf, checkHello, refusal, trustOf, type PeerIdentity, type HandshakeRefusal } from "./handshake.ts";
import type { LinkHost } from "./host.ts";
import type { Frame } from "./packet.ts";
import { PROBE } from "./probe.ts";
import type { PeerConnection, Wire } from "./connection.ts";
import type { LinkSocket } from "./socket.ts";

type State =
  | { readonly at: "hello" }
  | { readonly at: "answered"; readonly peer: PeerIdentity; readonly version: number }
  | { readonly at: "open"; readonly connection: PeerConnection }
  | { readonly at: "over" };

export function accept(host: LinkHost, link: LinkSocket): void {
  const { identity, accepts } = host.options;
  const { certificate } = link;
  const trust = trustOf(certificate, false);
  let state: State = { at: "hello" };

  const wire: Wire = {
    write: (frame, taken) => link.writeFrame(frame, taken),
    end: (why) => finish(why),
  };

  const timer = setTimeout(() => {
    refuse(refusal("LINK_BROKEN", `No handshake within ${host.tuning.handshakeMs} ms.`), nameOf(state));
  }, host.tuning.handshakeMs);

  /** Ends the connection, and tells the peer why. */
  function finish(why: HandshakeRefusal): void {
    state = { at: "over" };
    clearTimeout(timer);
    link.end(why);
  }

  function refuse(why: HandshakeRefusal, node: string | null): void {
    if (state.at === "open") state.connection.end(why);
    else finish(why);
    host.refused({ node, address: null, byPeer: false, isDialed: false, reason: why.reason, message: why.message });
  }

  function onFrame(frame: Frame): void {
    if (state.at === "open") state.connection.receive(frame);
    else refuse(refusal("LINK_BROKEN", "Not expected now: a frame."), nameOf(state));
  }

  function onMessage(request: proto.LinkMessage__Output): void {
    const { hello, goodbye } = request;
    if (hello && state.at === "hello") {
      const judged = checkHello(identity, accepts, hello, certificate);
      if (!judged.ok) return refuse(judged, hello.node || null);
      const admitted = host.admit(judged.peer, trust);
      if (!admitted.ok) return refuse(admitted, judged.peer.node);
      state = { at: "answered", peer: judged.peer, version: judged.version };
      link.write({ hello: helloOf(identity) });
    } else if (hello && state.at === "answered") {
      const judged = checkHello(identity, accepts, hello, certificate);
      if (!judged.ok) return refuse(judged, state.peer.node);
      if (judged.peer.node !== state.peer.node) {
        return refuse(
          refusal("LINK_BROKEN", `${state.peer.node} calls itself ${judged.peer.node} now.`),
          state.peer.node,
        );
      }
      clearTimeout(timer);
      const { peer, version } = state;
      link.admit();
      const connection = host.open(wire, peer, version, trust);
      // A callback in `open` may have ended the connection already.
      if (!connection.over) state = { at: "open", connection };
    } else if (goodbye && state.at !== "hello") {
      // A refusal can stop this node, so it counts only from a peer whose hello and certificate were accepted.
      const peer = peerOf(state);
      const { reason, message } = goodbye;
      gone(refusal("LINK_BROKEN", `The peer said goodbye: ${message}`));
      link.end();
      host.refused(
        {
          node: peer?.node ?? null,
          address: peer?.address || null,
          byPeer: true,
          isDialed: false,
          reason,
          message,
        },
        trust,
      );
    } else if (goodbye?.message === PROBE.message) {
      finish(refusal(PROBE.reason, PROBE.message));
    } else if (state.at !== "over") {
      refuse(refusal("LINK_BROKEN", `Not expected now: ${request.kind ?? "an empty message"}.`), nameOf(state));
    }
  }

  /** The peer ended the link, or the connection was lost. */
  function gone(why: HandshakeRefusal): void {
    const was = state;
    state = { at: "over" };
    clearTimeout(timer);
    if (was.at === "open") was.connection.lost(why);
  }

  link.listener = { onFrame, onMessage, onLost: gone };
}

function nameOf(state: State): string | null {
  return peerOf(state)?.node ?? null;
}

function peerOf(state: State): PeerIdentity | null {
  if (state.at === "answered") return state.peer;
  return state.at === "open" ? state.connection.peer : null;
}
