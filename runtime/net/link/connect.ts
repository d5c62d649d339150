/** Opens the connection of a link: in this process, or by TCP, through a proxy if there is one, and with TLS if this node has a certificate. */

import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import { connect, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { sharedLookup } from "../../base/dns/index.ts";
import { request, hostOf, ownMachine, portOf, defaultKeepalive, type Security, type Keepalive } from "../index.ts";
import { connectInProcess } from "./in-process.ts";
import { LINK_PREFACE, LinkSocket } from "./socket.ts";

export interface LinkConnectOptions {
  /** The node that is looked for. Default: the first one at the address. */
  readonly node?: string | null;
  readonly security?: Security | undefined;
  readonly keepalive?: Keepalive;
  /** `host:port` of an HTTP proxy. Default: none. */
  readonly proxy?: string | null;
  /** Gives the attempt up. It has no effect on a connection that was made. */
  readonly signal?: AbortSignal;
}

/** @throws Error of the system, of TLS or of the proxy; AbortError */
export async function connectLink(address: string, options: LinkConnectOptions = {}): Promise<LinkSocket> {
  const { node, security = ownMachine, keepalive = defaultKeepalive, proxy = null } = options;
  const own = proxy === null ? await connectInProcess(address, security) : null;
  const link = new LinkSocket(own ?? (await openSocket(address, options)), keepalive);
  link.write({ to: node ?? "" });
  return link;
}

/** @returns the connection after its preface */
async function openSocket(address: string, options: LinkConnectOptions): Promise<Socket> {
  const { node, security = ownMachine, proxy = null, signal } = options;
  const first = proxy ?? address;
  let socket: Socket = connect({ host: hostOf(first), port: portOf(first), noDelay: true, lookup: sharedLookup });
  // `once` reports errors, and later the link does. An error after the attempt was given up is of no interest.
  socket.on("error", ignore);
  try {
    await once(socket, "connect", { signal });
    if (proxy !== null) await openTunnel(socket, address, signal);
    if (security.identity !== null) {
      socket = connectTls({ socket, ...security.identity.connectionOptions(hostOf(address), node) }).on(
        "error",
        ignore,
      );
      await once(socket, "secureConnect", { signal });
    }
  } catch (thrown) {
    socket.destroy();
    throw thrown;
  }
  socket.write(LINK_PREFACE);
  return socket;
}

async function openTunnel(socket: Socket, address: string, signal: AbortSignal | undefined): Promise<void> {
  const asked = request({
    method: "CONNECT",
    path: address,
    headers: { host: address },
    createConnection: () => socket,
  });
  asked.on("error", ignore).end();
  const [{ statusCode }] = (await once(asked, "connect", { signal })) as [IncomingMessage];
  if (statusCode !== 200) throw new Error(`the proxy answered ${statusCode}`);
}

function ignore(): void {}
