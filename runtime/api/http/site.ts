/** A page with a server of its own, for the browsers of this machine. */

import type { Hono } from "hono";
import { createServer, listenExclusively } from "../../net/index.ts";
import { guarded } from "./guard.ts";
import { listenerOf } from "./listener.ts";
import { pageEndpoints, type WebPage } from "./page.ts";

export interface HttpSite {
  close(): void;
}

/** @throws Error EADDRINUSE and others of the system */
export async function serveSite(port: number, page: WebPage, endpoints: Hono): Promise<HttpSite> {
  const app = guarded();
  app.route("/", pageEndpoints({ "/": page }));
  app.route("/", endpoints);
  const server = createServer(listenerOf(app));
  await listenExclusively(server, port, "127.0.0.1");
  return {
    close: () => {
      server.close();
      server.closeAllConnections();
    },
  };
}
