/**
 * Looks up host names without starving other lookups. Node runs two lookups at a time for the whole process, and can't
 * cancel one. A dead host's name may take ten seconds, so reconnects to that host would otherwise occupy both threads.
 *
 * Connections to servers and databases share one lookup for each name, and names that have failed take turns on one
 * thread. Two hosts that die together can occupy both threads until their first lookups fail.
 */

import dns, { type LookupAddress, type LookupOptions } from "node:dns";
import { Socket, type LookupFunction } from "node:net";
import { callbackify } from "node:util";

const pending = new Map<string, Promise<LookupAddress[]>>();
/** The names whose last lookup failed. They take turns, so that several dead hosts occupy only one thread. */
const failing = new Set<string>();
let lastRetry: Promise<unknown> = Promise.resolve();

/** Joins the lookup of this name that is under way, or starts one. No answer is cached. */
export function lookUpHost(host: string, options: LookupOptions = {}): Promise<LookupAddress[]> {
  let lookup = pending.get(host);
  if (lookup !== undefined) return lookup;
  if (failing.has(host)) {
    lookup = lastRetry.then(() => askSystem(host, options));
    lastRetry = lookup.catch(() => undefined);
  } else lookup = askSystem(host, options);
  lookup = lookup.finally(() => pending.delete(host));
  pending.set(host, lookup);
  return lookup;
}

function askSystem(host: string, options: LookupOptions): Promise<LookupAddress[]> {
  return new Promise((resolve, reject) => {
    dns.lookup(host, { ...options, all: true }, (error, addresses) => {
      if (error === null) {
        failing.delete(host);
        resolve(addresses);
      } else {
        failing.add(host);
        reject(error);
      }
    });
  });
}

/** For the option `lookup` of `net.connect` and `tls.connect`. */
export const sharedLookup: LookupFunction = (host, options, done) => {
  callbackify(() => lookUpHost(host, options))((error, addresses) => {
    const first = error === null ? addresses[0] : undefined;
    if (options.all === true || first === undefined) done(error, addresses);
    else done(null, first.address, first.family);
  });
};

/** A socket for a driver that calls `connect(port, host)` itself, and has no option `lookup`. */
export function socketWithSharedLookup(): Socket {
  const socket = new Socket();
  const connect = (port: number, host: string): Socket => {
    // nock and msw call the method again, with other arguments.
    Reflect.deleteProperty(socket, "connect");
    return socket.connect({ port, host, lookup: sharedLookup });
  };
  return Object.assign(socket, { connect });
}
