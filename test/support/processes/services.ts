/** A service's process over all its lives, and a proxy that mistreats the requests to it. Both end with the test. */

import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import * as grpc from "@grpc/grpc-js";
import { onTestFinished } from "vitest";
import type { CommandLine } from "../orms.ts";

export function service([program, ...args]: CommandLine, env: Readonly<Record<string, string>>) {
  let child: ChildProcess | null = null;
  const kill = async (): Promise<void> => {
    if (child?.kill("SIGKILL") === true) await once(child, "close");
  };
  onTestFinished(kill);
  const start = (): Promise<void> =>
    new Promise((resolve, reject) => {
      let said = "";
      child = spawn(program, args, { env: { ...process.env, ...env }, stdio: ["ignore", "pipe", "pipe"] });
      child.stderr?.setEncoding("utf8").on("data", (text: string) => (said = said.slice(-2_000) + text));
      child.stdout?.on("data", () => resolve());
      child.once("close", () => reject(new Error(`${program} ${args.join(" ")} has ended: ${said}`)));
    });
  return { start, kill };
}

export const MISTREATMENTS = [
  "drop request",
  "drop answer",
  "repeat at once",
  "repeat after",
  "repeat late",
  "send late",
] as const;

/**
 * Mistreats each `every`th request, in each way in turn. A lower status is a better one, and null is no answer.
 *
 * @param done gets what it has done
 */
function mistreating(every: number, done: (what: string) => void, success: number) {
  let count = 0;
  const late: Promise<unknown>[] = [];
  onTestFinished(async () => void (await Promise.all(late)));
  const answeredEarly = new Map<string, Promise<unknown>>();
  return async (ticket: unknown, send: () => Promise<number>) => {
    const [transaction = ""] = String(ticket).split("~");
    // The commit may overtake such a request. A flow's next call must not, since it has to see that request's writes.
    await answeredEarly.get(transaction);
    const ways: Record<(typeof MISTREATMENTS)[number], () => Promise<number | null>> = {
      "drop request": async () => null,
      "drop answer": () => send().then(() => null),
      // The caller hears of the copy that succeeded.
      "repeat at once": async () => Math.min(...(await Promise.all([send(), send()]))),
      "repeat after": async () => Math.min(await send(), await send()),
      "repeat late": () => send().finally(() => late.push(sleep(count % 200).then(send))),
      // It answers for a service that has not even begun.
      "send late": async () => {
        const sending = sleep(count % 20).then(send);
        late.push(sending);
        answeredEarly.set(transaction, sending);
        return success;
      },
    };
    count += 1;
    const way = count % every === 0 ? MISTREATMENTS[(count / every) % MISTREATMENTS.length] : undefined;
    if (way !== undefined) done(way);
    return way === undefined ? send() : ways[way]();
  };
}

export async function proxy(port: number, every: number, done: (what: string) => void): Promise<string> {
  const mistreat = mistreating(every, done, 200);
  const server = createServer((request, response) => {
    const headers = { "Nemcon-Ticket": String(request.headers["nemcon-ticket"]) };
    const method = request.method === "HEAD" ? "HEAD" : "POST";
    const passOn = async (answer: Response): Promise<number> => {
      const failure = answer.headers.get("Nemcon-Failure");
      if (failure !== null && !response.headersSent) response.setHeader("Nemcon-Failure", failure);
      await answer.text();
      return answer.status;
    };
    const send = (): Promise<number> =>
      fetch(`http://127.0.0.1:${port}${request.url}`, { method, headers })
        .then(passOn)
        .catch(() => 502);
    void (method === "HEAD" ? send() : mistreat(headers["Nemcon-Ticket"], send)).then((status) =>
      status === null ? response.destroy() : response.writeHead(status).end(),
    );
  }).listen(0, "127.0.0.1");
  onTestFinished(() => server.close().closeAllConnections());
  await once(server, "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

const PATH = "/shop.Shop/Order";
const same = (bytes: Buffer) => bytes;

export async function grpcProxy(port: number, every: number, done: (what: string) => void): Promise<string> {
  const options = {
    "grpc.enable_http_proxy": 0,
    "grpc.initial_reconnect_backoff_ms": 100,
    "grpc.max_reconnect_backoff_ms": 100,
  };
  const next = new grpc.Client(`127.0.0.1:${port}`, grpc.credentials.createInsecure(), options);
  onTestFinished(() => next.close());
  const mistreat = mistreating(every, done, grpc.status.OK);
  const passOn: grpc.handleUnaryCall<Buffer, Buffer> = ({ request, metadata }, respond) => {
    let failure: Partial<grpc.StatusObject> = { code: grpc.status.UNAVAILABLE, details: "Connection dropped" };
    const send = () =>
      new Promise<number>((resolve) => {
        next.makeUnaryRequest(PATH, same, same, request, metadata, (error) => {
          failure = error ?? failure;
          resolve(error?.code ?? grpc.status.OK);
        });
      });
    void mistreat(metadata.get("nemcon-ticket"), send).then((code) => respond(code === 0 ? null : failure, request));
  };
  const server = new grpc.Server();
  server.register(PATH, passOn, same, same, "unary");
  onTestFinished(() => server.forceShutdown());
  return `grpc://127.0.0.1:${await promisify(server.bindAsync.bind(server))("127.0.0.1:0", grpc.ServerCredentials.createInsecure())}`;
}
