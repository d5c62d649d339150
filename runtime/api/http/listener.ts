/** Serves endpoints on Node's HTTP server. */

import type { RequestListener } from "node:http";
import { getRequestListener } from "@hono/node-server";
import type { Hono } from "hono";
import { isOwnProcess } from "../../host/process/index.ts";

export function listenerOf(app: Hono): RequestListener {
  const listener = getRequestListener(app.fetch, {
    // Hono's stand-ins for the global Request and Response are faster, but an application would notice the differences.
    overrideGlobalObjects: isOwnProcess(),
    // HTTP/1.0 needs no Host header, and HAProxy's health checks have none.
    hostname: "localhost",
  });
  return (request, response) => void listener(request, response);
}
