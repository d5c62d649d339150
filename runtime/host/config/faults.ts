/**
 * What tests, measurements and `nemcon dev` set in a server, mostly faults: it kills itself at a certain write, forces no
 * write or slow ones, or connects to other nodes through a proxy that can cut the connections.
 */

import { NemconError } from "../../base/errors/index.ts";
import { isLoopback, parseAddress } from "./address.ts";

export interface Faults {
  /** SIGKILL right before the Nth forced write of this process, counted from 1. */
  readonly killBeforeWrite?: number;
  /** SIGKILL right after the Nth forced write is durable, before anything is sent. */
  readonly killAfterWrite?: number;
  /** Writes are not forced, to measure what fsync costs. If the machine stops, votes and decisions may be lost. */
  readonly noSync?: true;
  /** While this file exists, each forced write takes so many milliseconds more as it says. */
  readonly slowWrites?: string;
  /** The trace has only what happens while this file exists, to the transactions that it names; to all if it names none. */
  readonly traceWhile?: string;
  /** The URL of the page of `nemcon dev`, to which the server's dashboard links. */
  readonly devPage?: string;
  /** `host:port` of an HTTP proxy on this machine, through which this process connects to other nodes. */
  readonly linksThrough?: string;
}

export const noFaults: Faults = {};

/** @throws FAULTS_NOT_ALLOWED if other machines can reach a server with faults */
export function refuseReachableFaults(faults: Faults, listen: string): void {
  const planted = Object.keys(faults).length > 0;
  if (!planted || isLoopback(parseAddress(listen))) return;
  throw new NemconError(
    "FAULTS_NOT_ALLOWED",
    `Fault injection is for tests and measurements on one machine, and ${listen} is not a loopback address. Leave the --fault flags out.`,
  );
}
