/** A port for health probes alone. It has no TLS, since a kubelet or a load balancer has no certificate. */

import type { Socket } from "node:net";
import { createServer, hostOf, listenExclusively, portOf } from "../index.ts";

/** Anybody who reaches the port can open connections. The oldest gives way, so that slow ones keep no probe out. */
const MOST_CONNECTIONS = 64;
const SILENT_MS = 5_000;

/** @throws Error EADDRINUSE and others of the system */
export async function serveProbes(address: string, isServing: () => boolean): Promise<{ close(): void }> {
  const server = createServer(({ url = "" }, response) => {
    const path = url.split("?", 1)[0];
    const ready = isServing() ? ([200, "ready"] as const) : ([503, "not ready"] as const);
    const other = path === "/livez" ? ([200, "ok"] as const) : ([404, "This port has /livez and /readyz."] as const);
    const [status, text] = path === "/readyz" ? ready : other;
    response.writeHead(status, { "Content-Type": "text/plain", Connection: "close" }).end(`${text}\n`);
  });
  const open = new Set<Socket>();
  server.on("connection", (socket: Socket) => {
    const [oldest] = open.add(socket.once("close", () => open.delete(socket)));
    if (oldest !== undefined && open.size > MOST_CONNECTIONS && open.delete(oldest)) oldest.destroy();
  });
  await listenExclusively(server.setTimeout(SILENT_MS), portOf(address), hostOf(address));
  return { close: () => server.close().closeAllConnections() };
}
