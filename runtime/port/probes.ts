/** A port for health probes alone. It has no TLS, since a kubelet or a load balancer has no certificate. */

import { once } from "node:events";
import { createServer, hostOf, portOf } from "../net/index.ts";

/** Anybody who reaches the port can open connections. */
const MOST_CONNECTIONS = 64;
const SLOWEST_MS = 5_000;

/** @throws Error EADDRINUSE and others of the system */
export async function serveProbes(address: string, isServing: () => boolean): Promise<{ close(): void }> {
  const server = createServer(({ url = "" }, response) => {
    const path = url.split("?", 1)[0];
    const ready = isServing() ? ([200, "ready"] as const) : ([503, "not ready"] as const);
    const other = path === "/livez" ? ([200, "ok"] as const) : ([404, "This port has /livez and /readyz."] as const);
    const [status, text] = path === "/readyz" ? ready : other;
    response.writeHead(status, { "Content-Type": "text/plain", Connection: "close" }).end(`${text}\n`);
  });
  server.maxConnections = MOST_CONNECTIONS;
  await once(server.setTimeout(SLOWEST_MS).listen(portOf(address), hostOf(address)), "listening");
  return { close: () => server.close().closeAllConnections() };
}
