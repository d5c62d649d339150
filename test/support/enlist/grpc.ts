/** A service of grpc-js with texts as its messages, which ends with the test. */

import { promisify } from "node:util";
import * as grpc from "@grpc/grpc-js";
import { onTestFinished } from "vitest";

export const SELL = "/shop.Shop/Sell";
export const LIST = "/shop.Shop/List";
export const HEALTH = "/grpc.health.v1.Health/Check";
export const bytesOf = (text: string) => Buffer.from(text);
export const withCode = (code: grpc.status) => Object.assign(new Error("no"), { code });

export type Handler = (text: string, call: grpc.ServerUnaryCall<string, string>) => Promise<unknown>;

/** @returns its host and port */
export async function serveGrpc(
  interceptors: grpc.ServerInterceptor[],
  handle: Handler,
  credentials = grpc.ServerCredentials.createInsecure(),
): Promise<string> {
  const server = new grpc.Server({ interceptors });
  onTestFinished(() => server.forceShutdown());
  const unary: grpc.handleUnaryCall<string, string> = (call, respond) =>
    void handle(call.request, call).then(() => respond(null, call.request), respond);
  const stream: grpc.handleServerStreamingCall<string, string> = (call) =>
    void handle(call.request, call).then(() => call.end());
  for (const path of [SELL, HEALTH]) server.register(path, unary, bytesOf, String, "unary");
  server.register(LIST, stream, bytesOf, String, "serverStream");
  return `127.0.0.1:${await promisify(server.bindAsync.bind(server))("127.0.0.1:0", credentials)}`;
}

export function grpcClient(
  target: string,
  options: grpc.ClientOptions = {},
  credentials = grpc.credentials.createInsecure(),
) {
  const stub = new grpc.Client(target, credentials, { "grpc.enable_http_proxy": 0, ...options });
  onTestFinished(() => stub.close());
  /** @returns the reply, or the name of the status */
  const sell = (text: string, metadata = new grpc.Metadata(), given: grpc.CallOptions = {}, path = SELL) =>
    new Promise<unknown>((resolve) =>
      stub.makeUnaryRequest(path, bytesOf, String, text, metadata, given, (error, reply) =>
        resolve(error ? grpc.status[error.code] : reply),
      ),
    );
  return { stub, sell };
}
