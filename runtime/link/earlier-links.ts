/** Servers of release 55c67ae, whose links were gRPC streams. They can't link with this version, and both ends say so. */

import type { ServerDuplexStream } from "@grpc/grpc-js";
import { NemconError } from "../errors/index.ts";
import { statusOf, type ServedService } from "../grpc/index.ts";

const UPGRADE =
  "stop all servers of that release, and start them with this version on the same data (docs/operate/upgrading.md).";

/** For a dialer whose peer answers as an HTTP/2 server. */
export const ONLY_GRPC = `speaks only gRPC. It is a server of nemcon's release 55c67ae, or a proxy that does not pass TCP on as it is (docs/operate/deployment.md). If it is such a server: ${UPGRADE}`;

/** Whether a connection begins as that of an HTTP/2 server does: with a SETTINGS frame of stream 0 (RFC 9113, 3.4). */
export function isHttp2(first: Buffer): boolean {
  return first.length >= 9 && first.readUInt16BE(0) === 0 && first[3] === 4 && first.readUInt32BE(5) === 0;
}

const asItIs = (bytes: Buffer): Buffer => bytes;

/**
 * Refuses the link of such a server. It says that it is ready without a link, and would dial for ever. The only
 * refusals that stop it are those of its journal, so it gets one of their reasons.
 */
export const earlierLinks: ServedService = {
  definition: {
    Link: {
      path: "/nemcon.v1.Peer/Link",
      requestStream: true,
      responseStream: true,
      requestSerialize: asItIs,
      requestDeserialize: asItIs,
      responseSerialize: asItIs,
      responseDeserialize: asItIs,
    },
  },
  implementation: {
    Link: (stream: ServerDuplexStream<Buffer, Buffer>) => {
      const message = `This server runs release 55c67ae, and its peer a later version that it can't link with. Its journal is sound, and nothing needs to be restored. Upgrade it: ${UPGRADE}`;
      stream.emit("error", statusOf(new NemconError("IDENTITY_MISMATCH", message)));
    },
  },
};
