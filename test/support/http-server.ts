/** An HTTP server on loopback, which ends with the test. */

import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import { createServer as createTlsServer, type ServerOptions } from "node:https";
import type { AddressInfo } from "node:net";
import { onTestFinished } from "vitest";

/** @returns its origin */
export async function serveHttp(listener: RequestListener, tls?: ServerOptions): Promise<string> {
  const server = (tls === undefined ? createServer(listener) : createTlsServer(tls, listener)).listen(0, "127.0.0.1");
  onTestFinished(() => server.close().closeAllConnections());
  await once(server, "listening");
  return `${tls === undefined ? "http" : "https"}://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** Answers a probe, as the manual asks of a service without the middleware. */
export function probed(listener: RequestListener): RequestListener {
  return (request, response) =>
    request.headers["nemcon-ticket"] === "probe"
      ? void response.writeHead(400, { "Nemcon-Failure": "TICKET_REFUSED" }).end()
      : listener(request, response);
}
