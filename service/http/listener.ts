/** Serves routes on Node's HTTP server. */

import type { RequestListener } from "node:http";
import { getRequestListener } from "@hono/node-server";
import type { Hono } from "hono";
import { isOwnProcess } from "../../runtime/process/index.ts";

export function listenerOf(app: Hono): RequestListener {
  // Hono's stand-ins for the global Request and Response are faster, but an application would notice the differences.
  const listener = getRequestListener(app.fetch, { overrideGlobalObjects: isOwnProcess() });
  return (request, response) => void listener(request, response);
}
