/** What callers need to be allowed to do, for each request over HTTP. The rights are those of gRPC (runtime/net/grpc/rights.ts). */

import type { IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import type { MiddlewareHandler } from "hono";

type Right = "submit" | "read" | "operate";
interface Credentials {
  /** undefined: the connection has no TLS, or the caller has no certificate. */
  readonly certificate: ReturnType<TLSSocket["getPeerCertificate"]> | undefined;
  /** The header of this name, which may have a token; empty: there is none. */
  readonly authorization: string;
}

/** @returns the caller's name; null: none is known @throws NemconError CALLER_REFUSED */
export type AuthorizeRequest = (credentials: Credentials, needed: readonly Right[]) => string | null;

/** Why the user at the other end of a connection without TLS is not admitted; null: it is. */
export type RefusalOfSocket = (socket: Socket) => Error | null;

/** Refuses callers without the right, and notes who the others are, for `callerOf`. */
export function identifyCaller(
  authorize: AuthorizeRequest,
  refusalOf: RefusalOfSocket = () => null,
): MiddlewareHandler {
  return (context, next) => {
    const { env, req } = context;
    const { incoming } = env as { readonly incoming: IncomingMessage };
    const { socket } = incoming;
    const certificate = "getPeerCertificate" in socket ? (socket as TLSSocket).getPeerCertificate() : undefined;
    const credentials = { certificate, authorization: req.header("authorization") ?? "" };
    const needed = rightsFor(req.method, req.path);
    const check = (): string | null => authorize(credentials, needed);
    const name = check();
    const refusal = name === null && needed.length > 0 && req.path !== "/metrics" ? refusalOf(socket) : null;
    if (refusal !== null) throw refusal;
    context.set("identity", name);
    // For answers that go on for long: callers may lose their rights meanwhile.
    context.set("checkAgain", check);
    return next();
  };
}

const submit = ["submit"] as const;
const read = ["read"] as const;
/** Who submits a transaction may ask what became of it. */
const ask = ["submit", "read"] as const;
/** As for `nemcon operator`. */
const look = ["read", "operate"] as const;
const operate = ["operate"] as const;
const everybody = [] as const;

/** One of the rights is enough. */
export const rightsOfEndpoints: Readonly<Record<string, readonly Right[]>> = {
  // What the pages consist of, and probes.
  "GET /": everybody,
  "GET /server": everybody,
  "GET /pages/:file": everybody,
  "GET /pages/console/:file": everybody,
  "GET /openapi.json": everybody,
  "GET /livez": everybody,
  "GET /readyz": everybody,
  "OPTIONS /livez": everybody,
  "OPTIONS /readyz": everybody,
  "GET /metrics": read,
  "GET /v1/in-doubt": read,
  "GET /v1/members": read,
  "GET /v1/cluster": look,
  "GET /v1/cluster/transactions": look,
  "GET /v1/cluster/transactions/:id": look,
  "GET /v1/cluster/parked": look,
  "POST /v1/cluster/transactions/:id/abort": operate,
  "POST /v1/cluster/transactions/:id/resolve": operate,
  "POST /v1/cluster/transactions/:id/resolve-all": operate,
  "POST /v1/cluster/transactions/:id/forget": operate,
  "POST /v1/cluster/parked/retry": operate,
  "POST /v1/cluster/parked/drop": operate,
  "GET /v1/locks/:lock": submit,
  "GET /v1/events": read,
  "GET /v1/transactions": read,
  "GET /v1/transactions/:id": ask,
  "POST /v1/transactions": submit,
  "POST /v1/transactions/begin": submit,
  "POST /v1/transactions/join": submit,
  "POST /v1/transactions/leave": submit,
  "POST /v1/transactions/:id/branches/:participant": submit,
  "POST /v1/transactions/:id/commit": submit,
  "POST /v1/transactions/:id/abort": submit,
  "POST /v1/runs": submit,
  "POST /v1/runs/ticket": submit,
  "POST /v1/runs/end": submit,
  "POST /v1/parts": submit,
  "POST /v1/parts/:id/:participant": submit,
  "POST /v1/pending-work": submit,
  "GET /v1/messages": read,
  // Messages are given to a consumer, and others don't get them meanwhile.
  "GET /v1/messages/:topic": submit,
};

const patterns = Object.entries(rightsOfEndpoints).map(([route, needed]) => {
  return { pattern: new RegExp(`^${route.replaceAll(/:\w+/g, "[^/]+")}$`), needed };
});

function rightsFor(method: string, path: string): readonly Right[] {
  const asked = `${method === "HEAD" ? "GET" : method} ${path}`;
  // Who asks for something else is told that there is no such thing, if it has any right to look around.
  const otherwise = asked.startsWith("POST /v1/cluster") ? operate : read;
  return rightsOfEndpoints[asked] ?? patterns.find(({ pattern }) => pattern.test(asked))?.needed ?? otherwise;
}
