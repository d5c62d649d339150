/** Checks whether ports are free, and finds some that are. */

import { createSocket } from "node:dgram";
import { createServer } from "node:net";
import { NemconError } from "../../base/errors/index.ts";
import type { Address } from "../config/index.ts";

/** Returns null if the port is free, otherwise the error code of listening there, such as EADDRINUSE. */
export function whyTaken({ host, port }: Address): Promise<string | null> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once("error", (error: NodeJS.ErrnoException) => resolve(error.code ?? error.message));
    server.listen({ host, port, exclusive: true }, () => server.close(() => resolve(null)));
  });
}

/**
 * Where free ports are looked for. No operating system gives these to outgoing connections, so a port stays free until the
 * server starts for which it was found.
 */
const [FIRST_PORT, PORTS] = [20_000, 12_000];
/** Processes that look at the same time begin this far from each other. */
const STEP = 61;
let next = process.pid * STEP;

/** How many of the ports that it found last a process keeps reserved. */
const MOST_RESERVED = 512;
const reserved: { close(): void }[] = [];

/**
 * Keeps other processes of nemcon from finding a port while its server is down: the server's peers would link with a
 * server of another cluster. The reservation is the UDP port of the same number, which ends with this process.
 *
 * @returns false: another process has reserved it
 */
function reserve(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = createSocket("udp4").unref();
    socket.once("error", ({ code }: NodeJS.ErrnoException) => {
      socket.close();
      // Where UDP is not allowed, nothing is reserved.
      resolve(code !== "EADDRINUSE");
    });
    socket.bind({ address: "127.0.0.1", port, exclusive: true }, () => {
      if (reserved.push(socket) > MOST_RESERVED) reserved.shift()?.close();
      resolve(true);
    });
  });
}

/** Finds free ports on an address: all different, and others at each call and in each process. */
export async function freePorts(count: number, host = "127.0.0.1"): Promise<number[]> {
  const found: number[] = [];
  for (let tried = 0; tried < PORTS && found.length < count; tried++) {
    const port = FIRST_PORT + (next++ % PORTS);
    if ((await reserve(port)) && (await whyTaken({ host, port })) === null) found.push(port);
  }
  if (found.length === count) return found;
  throw new NemconError("PORT_TAKEN", `${host} has no ${count} free ports from ${FIRST_PORT} on.`);
}
