/**
 * A puppet is a service whose handler runs the statements that the test sends it. On a request to `/PORT` the handler connects
 * to that port. It answers each line `a SQL` with a line of JSON, and responds to the request after `end STATUS`.
 */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { createServer, type AddressInfo, type Socket } from "node:net";
import { createInterface } from "node:readline";
import type { CommandLine } from "../support/orms.ts";

export interface Puppet {
  readonly origin: string;
  close(): Promise<unknown>;
}

export interface Answer {
  readonly rows?: (string | null)[][];
  readonly count?: number;
  readonly error?: string;
}

/** The program prints its port, and ends with its standard input. Its routes are open, since plain requests are the judge. */
export async function startPuppet([program, ...rest]: CommandLine, cwd: string, env = {}): Promise<Puppet> {
  const child = spawn(program, rest, { cwd, env: { ...process.env, NEMCON_PLAIN: "/", ...env } });
  const closed = once(child, "close");
  let said = "";
  child.stderr.on("data", (chunk: Buffer) => void (said += chunk.toString()));
  const close = async () => {
    child.kill("SIGKILL");
    await closed;
  };
  const port = Promise.withResolvers<string>();
  createInterface(child.stdout).on("line", (line) => /^\d+$/.test(line) && port.resolve(line));
  void closed.then(() => port.reject(new Error(`The puppet has ended:\n${said}`)));
  return { origin: `http://127.0.0.1:${await port.promise}`, close };
}

/** Makes one request. @param handle stands for the handler, and returns the status */
export async function callPuppet(
  { origin }: Puppet,
  post: (url: string, init: RequestInit) => Promise<Response>,
  handle: (run: (line: string) => Promise<Answer>) => Promise<number>,
): Promise<Response> {
  const obey = async (socket: Socket) => {
    const lines = createInterface(socket.on("error", String))[Symbol.asyncIterator]();
    const status = await handle(async (line) => {
      socket.write(`${line}\n`);
      const next = await lines.next().catch(() => null);
      return next === null || next.done === true ? { error: "closed" } : (JSON.parse(next.value) as Answer);
    });
    socket.end(`end ${status}\n`);
  };
  let handling: Promise<void> | undefined;
  const server = createServer({ noDelay: true }, (socket) => void (handling = obey(socket)));
  await once(server.listen(0, "127.0.0.1"), "listening");
  try {
    const response = await post(`${origin}/${(server.address() as AddressInfo).port}`, { method: "POST" });
    await response.arrayBuffer();
    return response;
  } finally {
    server.close();
    await handling;
  }
}
