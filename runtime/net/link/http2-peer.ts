/** Recognizes a peer that speaks only HTTP/2, such as a proxy that is in a link's way. */

export const ONLY_GRPC =
  "speaks only gRPC. It may be a proxy that does not pass TCP on as it is (docs/operate/deployment.md).";

/** Whether a connection begins as that of an HTTP/2 server does: with a SETTINGS frame of stream 0 (RFC 9113, 3.4). */
export function isHttp2(first: Buffer): boolean {
  return first.length >= 9 && first.readUInt16BE(0) === 0 && first[3] === 4 && first.readUInt32BE(5) === 0;
}
