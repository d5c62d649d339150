/** The users of service.ts. */

import { connect } from "node:net";
import { setTimeout as delay } from "node:timers/promises";
import type { Client } from "../../../../client/index.ts";

export interface RequestCounts {
  sent: number;
  succeeded: number;
  /** How many posts the service has acknowledged. */
  written: number;
}

export const AUTHORS = 100;
export const USERS = 8;
/** One of so many plain requests writes. */
export const WRITE_EVERY = 5;
export const PLAIN_PER_SECOND = 50;
export const JOINED_PER_SECOND = 20;

export const noRequests = (): RequestCounts => ({ sent: 0, succeeded: 0, written: 0 });

/** It writes to the socket itself: an HTTP client would cost more than the service, and hide that one's cost. */
export function browse(port: number, untilMs: number, counts: RequestCounts): Promise<void> {
  const socket = connect({ port, host: "127.0.0.1", noDelay: true }).setEncoding("latin1");
  let response = "";
  let isWrite = false;
  const send = (): void => {
    counts.sent += 1;
    isWrite = counts.sent % WRITE_EVERY === 0;
    const author = Math.floor(counts.sent / WRITE_EVERY) % AUTHORS;
    socket.write(`${isWrite ? "POST" : "GET"} /${author} HTTP/1.1\r\nHost: site\r\nContent-Length: 0\r\n\r\n`);
  };
  socket.on("data", (part: string) => {
    response += part;
    if (!response.endsWith("]\n")) return;
    if (response.startsWith("HTTP/1.1 200")) {
      counts.succeeded += 1;
      counts.written += Number(isWrite);
    }
    response = "";
    if (performance.now() < untilMs) send();
    else socket.end();
  });
  send();
  return new Promise((resolve, reject) => socket.on("error", reject).on("close", () => resolve()));
}

/** Plain inserts beside transactions that scan the same table, insert there, and write to a second database. */
export function writeMixed(port: number, client: Client, seconds: number): Promise<[RequestCounts, RequestCounts]> {
  const plain = async (url: string): Promise<boolean> => {
    const response = await fetch(url, { method: "POST" });
    await response.text();
    return response.ok;
  };
  const joined = async (url: string): Promise<boolean> => {
    const outcome = await client.transact(async (tx) => {
      await (await tx.on("site").fetch(url, { method: "PUT" })).text();
      await tx.on("ledger").sql("INSERT INTO post (author) VALUES (0)");
    });
    return outcome.kind === "committed";
  };
  const atRate = async (perSecond: number, send: typeof plain): Promise<RequestCounts> => {
    const requests = Array.from({ length: Math.ceil(perSecond * seconds) }, async (_, at) => {
      await delay((1_000 * at) / perSecond);
      return send(`http://127.0.0.1:${port}/${at % AUTHORS}`).catch(() => false);
    });
    const succeeded = (await Promise.all(requests)).filter(Boolean).length;
    return { sent: requests.length, succeeded, written: succeeded };
  };
  return Promise.all([atRate(PLAIN_PER_SECOND, plain), atRate(JOINED_PER_SECOND, joined)]);
}
