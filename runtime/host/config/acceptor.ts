/** The configuration of an acceptor. */

import { z } from "zod";
import { milliseconds, path } from "./kinds.ts";
import { cluster, common, host, listen, node, peerLimits, stopMs } from "./shared.ts";

const times = z
  .strictObject({
    flushMs: milliseconds()
      .default(50)
      .describe(
        "How long the acceptor waits for the votes of all branches of a transaction. After this time it stores and reports the votes that have arrived.",
      ),
    stopMs,
  })
  .prefault({})
  .describe("Timeouts and intervals, in milliseconds.");

export const acceptorSchema = z
  .strictObject({
    cluster,
    node,
    host,
    listen: listen("127.0.0.1:7450"),
    directory: path().describe(
      "The directory of the acceptor's journal, which is created if it is missing. The journal is the only record of the acceptor's promises: if it is lost, start another acceptor under a new name.",
    ),
    times,
    limits: peerLimits,
    ...common,
  })
  .describe("The configuration of a nemcon acceptor.");
