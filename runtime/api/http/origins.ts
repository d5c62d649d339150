/**
 * Keeps web pages of others out. Any page that somebody opens in a browser may send requests to 127.0.0.1, and with a host
 * name of its own that leads there it may even read the answers.
 */

import { NemconError } from "../../base/errors/index.ts";

/** A host name by which only programs on this machine reach a server, with any port. */
const LOOPBACK = /^(localhost|127(\.\d{1,3}){3}|\[::1\])(:\d{1,5})?$/i;

interface Asked {
  readonly method: string;
  readonly path: string;
}

export interface ServedAt {
  readonly scheme: "http" | "https";
  /** Whether only programs on this machine can reach the server. Otherwise its certificate has its names, or a proxy knows them. */
  readonly isLocal: boolean;
}

/** Where nothing else is said: without TLS, on this machine. */
export const thisMachine: ServedAt = { scheme: "http", isLocal: true };

/**
 * @param asked pages of others may link to what only shows something
 * @param site where the server is reached
 * @param header a header of the request by its name; undefined: it has none
 * @throws NemconError ORIGIN_REFUSED
 */
export function checkOrigin(
  { method, path }: Asked,
  site: ServedAt,
  header: (name: string) => string | undefined,
): void {
  // A request without a Host header is not from a browser.
  const host = header("host");
  if (site.isLocal && host !== undefined && !LOOPBACK.test(host))
    throw new NemconError(
      "ORIGIN_REFUSED",
      `The request names the host "${host}", and this server is reached as 127.0.0.1 or localhost only.`,
    );
  const origin = header("origin");
  // Behind a proxy that ends TLS only the browser knows this server's origin, and no page can change its verdict. Other
  // ports of this machine are other origins on the same site.
  const from = header("sec-fetch-site") ?? "none";
  const own = `${site.scheme}://${host ?? ""}`;
  const isForeign = from === "none" ? origin !== undefined && origin !== own : from !== "same-origin";
  const isLink = method === "GET" && header("sec-fetch-mode") === "navigate" && !path.startsWith("/v1/");
  if (isForeign && !isLink)
    throw new NemconError("ORIGIN_REFUSED", `A web page of ${origin ?? "another site"} may not use this server.`);
}
