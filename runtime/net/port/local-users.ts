/** Which users of this machine a port without TLS admits: the server's own, root, and those of `localUsers`. */

import { execFileSync } from "node:child_process";
import type { Socket } from "node:net";
import {
  experimental,
  ServerCredentials,
  ServerInterceptingCall,
  type ConnectionInjector,
  type Server,
  type ServerInterceptor,
} from "@grpc/grpc-js";
import { NemconError } from "../../base/errors/index.ts";
import { toServiceError, type Authorize } from "../grpc/index.ts";
import { userAt } from "./socket-owner.ts";

/** Why a connection is served only health checks, metrics and requests with a token; null: it is admitted. */
export type RefusalOf = (socket: Socket) => NemconError | null;

export const admitAll: RefusalOf = () => null;

const EVERY_USER = "all";
const ROOT = 0;

/**
 * Only Linux tells who is at the other end of a TCP connection.
 *
 * @param names the further users, by name or number
 * @throws NemconError CONFIG_INVALID
 */
export function admitUsers(names: readonly (string | number)[] = []): RefusalOf {
  if (process.platform !== "linux" || names.includes(EVERY_USER)) return admitAll;
  const admitted = new Set([process.geteuid?.(), ROOT, ...names.map((name) => numberOf(String(name)))]);
  const known = new WeakMap<Socket, number | null>();
  return (socket) => {
    if (!known.has(socket)) known.set(socket, userAt(socket));
    const user = known.get(socket) ?? null;
    return user !== null && admitted.has(user) ? null : refusalFor(user);
  };
}

function numberOf(name: string): number {
  if (/^\d+$/.test(name)) return Number(name);
  try {
    return Number(execFileSync("id", ["-u", "--", name], { encoding: "utf8", stdio: "pipe" }));
  } catch (cause) {
    throw new NemconError("CONFIG_INVALID", `localUsers: this machine has no user "${name}".`, { cause });
  }
}

function refusalFor(user: number | null): NemconError {
  const who = user === null ? "the user of this connection can't be told" : `this connection is of the user ${user}`;
  return new NemconError(
    "CALLER_REFUSED",
    `A port without TLS admits only the server's own user and root, and ${who}. Start the server with NEMCON_LOCAL_USERS=${user ?? EVERY_USER} (docs/operate/security.md#other-users-of-the-machine).`,
  );
}

/**
 * Hands connections to a gRPC server. Only those that are not admitted pay for a check of each call.
 *
 * @param authorize tells whether a call has a caller's token
 */
export function injectorOf(
  server: Server,
  refusalOf: RefusalOf,
  authorize?: Authorize,
): Pick<ConnectionInjector, "injectConnection"> {
  // Connections come here after their TLS handshake.
  const insecure = ServerCredentials.createInsecure();
  const admitted = server.createConnectionInjector(insecure);
  const refused = new Map<string, ConnectionInjector>();
  const refusing = (refusal: NemconError): ConnectionInjector => {
    const injector =
      refused.get(refusal.message) ??
      server.createConnectionInjector(
        experimental.createServerCredentialsWithInterceptors(insecure, [refuseCalls(refusal, authorize)]),
      );
    refused.set(refusal.message, injector);
    return injector;
  };
  return {
    injectConnection: (socket) => {
      const refusal = refusalOf(socket as Socket);
      (refusal === null ? admitted : refusing(refusal)).injectConnection(socket);
    },
  };
}

function refuseCalls(refusal: NemconError, authorize: Authorize = () => null): ServerInterceptor {
  return ({ path }, call) =>
    new ServerInterceptingCall(call, {
      start: (next) =>
        next({
          onReceiveMetadata: (metadata, pass) => {
            try {
              const authorization = String(metadata.get("authorization")[0] ?? "");
              if (
                !path.startsWith("/grpc.health.") &&
                authorize({ certificate: undefined, authorization }, []) === null
              )
                throw refusal;
            } catch (thrown) {
              return call.sendStatus(toServiceError(NemconError.from(thrown)));
            }
            pass(metadata);
          },
        }),
    });
}
