/** Public API: links between nodes. */

export { resultOfCall } from "./calls.ts";
export { decodeFrame, encodeEnvelopes } from "./codec.ts";
export { connectLink } from "./connect.ts";
export {
  checkHello,
  refusal,
  type HandshakeRefusal as LinkRefusal,
  type PeerAdmission,
  type PeerIdentity,
  type Trust,
} from "./handshake.ts";
export type { Call, CallMethod, CallResult, ControlMessage, RosterMember, WatermarkItem } from "./items.ts";
export { takeOwnLinks } from "./in-process.ts";
export { Links, type PeerStatus } from "./links.ts";
export {
  defaultTuning,
  type LinkEvents,
  type LinkLog,
  type LinkOptions,
  type LinkTuning,
  type Peer,
  type RefusedPeer,
} from "./options.ts";
export { reachesNode } from "./probe.ts";
export { LINK_PREFACE, LinkSocket } from "./socket.ts";
