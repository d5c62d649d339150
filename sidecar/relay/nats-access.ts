/** How the relay logs in to NATS: with a password, a token or a credentials file, and over TLS. */

import { readFileSync } from "node:fs";
import { unescape } from "node:querystring";
import { credsAuthenticator, type Authenticator, type NodeConnectionOptions } from "@nats-io/transport-node";
import { NemconError } from "../../runtime/base/errors/index.ts";
import { refuseUnused, type Access } from "./target.ts";

/** The files are read at each connection, so they may be renewed. @throws NemconError USAGE, CONFIG_UNREADABLE */
export function connectionOptions(url: URL, access: Access): NodeConnectionOptions {
  refuseUnused(access, ["headers", "secrets"], "NATS");
  const { credentialsFile, authorityFile, certificateFile, keyFile } = access;
  if ((certificateFile === undefined) !== (keyFile === undefined))
    throw new NemconError("USAGE", "--tls-certificate and --tls-key must be given together.");
  const tls = {
    ...(authorityFile !== undefined && { caFile: authorityFile }),
    ...(certificateFile !== undefined && { certFile: certificateFile }),
    ...(keyFile !== undefined && { keyFile }),
  };
  for (const file of Object.values(tls)) read(file);
  const user = unescape(url.username);
  const { password: pass = unescape(url.password) } = access;
  if (user === "" && pass !== "") throw new NemconError("USAGE", "A password needs a user: nats://USER@host:port.");
  // In NATS's own URLs a user without a password is a token. A server looks at the one that it is configured for.
  const token = access.token?.trim() ?? (pass === "" ? user : "");
  if (credentialsFile !== undefined) void credentialsIn(credentialsFile, "");
  return {
    servers: url.host,
    maxReconnectAttempts: -1,
    // With this option a server without TLS is refused.
    ...((url.protocol === "tls:" || Object.keys(tls).length > 0) && { tls }),
    ...(user !== "" && { user, pass }),
    ...(token !== "" && { token }),
    ...(credentialsFile !== undefined && { authenticator: (nonce = "") => credentialsIn(credentialsFile, nonce) }),
  };
}

function credentialsIn(file: string, nonce: string): ReturnType<Authenticator> {
  const authenticator = credsAuthenticator(read(file));
  try {
    return authenticator(nonce);
  } catch {
    throw new NemconError("CONFIG_UNREADABLE", `${file} is not a NATS credentials file, with a user's JWT and seed.`);
  }
}

function read(file: string): Buffer {
  try {
    return readFileSync(file);
  } catch (cause) {
    throw new NemconError("CONFIG_UNREADABLE", `${file} can't be read (${(cause as NodeJS.ErrnoException).code}).`);
  }
}
