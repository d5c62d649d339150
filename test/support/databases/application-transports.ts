/** Serves one application over HTTP or over gRPC. Both servers refuse requests above the same size. */

import { once } from "node:events";
import { createServer, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { status } from "@grpc/grpc-js";
import { serveApplication, type Handler, type Request, type Response } from "../grpc-application.ts";

export interface BranchRequest {
  readonly transaction: string;
  readonly branch: string;
  readonly operations: readonly unknown[];
}

export interface Answer {
  readonly vote?: string;
  readonly results?: readonly unknown[];
  readonly outcome?: string;
}

/** @returns null: the application is unavailable */
type Answering = (name: string, request: BranchRequest | null) => Promise<Answer | BranchRequest[] | null>;

export const MOST_REQUEST_BYTES = 100_000;

async function http(answer: Answering) {
  const respond = async (incoming: IncomingMessage): Promise<[number, unknown]> => {
    const name = incoming.url?.slice("/nemcon/".length) ?? "";
    const sent = await text(incoming);
    if (sent.length > MOST_REQUEST_BYTES) return [413, null];
    const body = await answer(name, name === "branches" ? null : (JSON.parse(sent) as BranchRequest));
    if (body === null) return [503, null];
    const isConflict = name === "commit" && "outcome" in body && body.outcome === "aborted";
    return [isConflict ? 409 : 200, body];
  };
  const server = createServer((request, response) => {
    respond(request).then(
      ([code, body]) => response.writeHead(code).end(JSON.stringify(body)),
      () => response.destroy(),
    );
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  return { url: `http://127.0.0.1:${port}/nemcon`, close: () => server.close().closeAllConnections() };
}

async function grpc(answer: Answering) {
  const parsed = (request: Request): BranchRequest => ({
    ...request,
    operations: request.operations.map((each) => ({ ...each, arguments: JSON.parse(each.arguments) as unknown })),
  });
  const handle: Handler = async (name, request) => {
    const body = await answer(name, name === "branches" ? null : parsed(request));
    if (body === null) throw Object.assign(new Error("lost"), { code: status.UNAVAILABLE });
    if (Array.isArray(body)) return { branches: body };
    return {
      ...body,
      vote: `BRANCH_VOTE_${body.vote?.toUpperCase().replace("-", "_")}`,
      outcome: `BRANCH_OUTCOME_${body.outcome?.toUpperCase()}`,
      results: body.results?.map((result) => JSON.stringify(result)),
    } as Response;
  };
  const { port, close } = await serveApplication(handle, {
    settings: { "grpc.max_receive_message_length": MOST_REQUEST_BYTES },
  });
  return { url: `grpc://127.0.0.1:${port}`, close };
}

export const transports = { http, grpc };
export type Transport = keyof typeof transports;
