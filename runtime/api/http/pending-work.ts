/** The endpoint by which an application tells its sidecar of work that follows a response. The work lasts as long as the connection. */

import type { HttpBindings } from "@hono/node-server";
import { RESPONSE_ALREADY_SENT } from "@hono/node-server/utils/response";
import { Hono } from "hono";
import { NemconError } from "../../base/errors/index.ts";
import type { PendingWork, TakePendingWork } from "../../base/values/index.ts";
import { answer, textOf } from "./exchange.ts";
import { problemOf } from "./problem.ts";

export function pendingWorkEndpoints(take: TakePendingWork | undefined): Hono {
  return new Hono().post("/", async (context) => {
    if (take === undefined) throw new NemconError("NOT_AVAILABLE", "Only a sidecar waits for an application's work.");
    const request = contextIn(await textOf(context));
    if (take(workOn(context.env as HttpBindings), request)) return RESPONSE_ALREADY_SENT;
    const message = "This context is not that of a request whose transaction this sidecar's proxy has begun.";
    return answer(context, problemOf(new NemconError("NOT_ACTIVE", message), 409));
  });
}

/** @throws NemconError INVALID_REQUEST */
function contextIn(body: string): string | null {
  try {
    const { context = null } = JSON.parse(body) as { readonly context?: unknown };
    if (context === null || typeof context === "string") return context;
  } catch {
    // The advice is the same for a body that is not JSON.
  }
  throw new NemconError("INVALID_REQUEST", 'The body has to be {}, or {"context": …} with the header Nemcon-Context.');
}

function workOn({ incoming: { socket }, outgoing }: HttpBindings): PendingWork {
  const done = new Promise<void>((resolve) => {
    if (socket.destroyed || socket.readableEnded) resolve();
    // The server keeps a connection whose client has closed its side.
    socket.once("end", resolve).once("close", resolve);
  });
  return {
    done,
    accept: () => {
      // Without chunks, the simplest client can read a line as soon as it is written.
      outgoing.useChunkedEncodingByDefault = false;
      outgoing.writeHead(200, { "Content-Type": "text/plain", Connection: "close" }).flushHeaders();
      void done.then(() => outgoing.end());
    },
    tell: (fate) => void (outgoing.writableEnded || outgoing.write(`${fate}\n`)),
  };
}
