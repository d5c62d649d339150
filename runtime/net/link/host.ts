/** The functions of `Links` that both ends of a connection use. */

import type { PeerAdmission, PeerIdentity, Trust } from "./handshake.ts";
import type { LinkOptions, LinkTuning, RefusedPeer } from "./options.ts";
import type { PeerConnection, Wire } from "./connection.ts";

export interface LinkHost {
  readonly options: LinkOptions;
  readonly tuning: LinkTuning;
  /** Asks the caller whether to accept the peer. Refuses when this node stops. */
  admit(peer: PeerIdentity, trust: Trust): PeerAdmission;
  /** Starts a connection with a peer. An older connection with the same node is ended. */
  open(wire: Wire, peer: PeerIdentity, version: number, trust: Trust): PeerConnection;
  /** @param trust needed where the peer has refused this node */
  refused(refused: RefusedPeer, trust?: Trust): void;
  /** Whether this start of the peer is dialled by its name, and linked. Another link would only replace that one. */
  hasNamedLink(peer: PeerIdentity): boolean;
  /** Stops the dialer that looks for any node at the address. */
  stopDialing(address: string): void;
}
