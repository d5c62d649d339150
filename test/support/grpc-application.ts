/** Serves the gRPC service of an application on loopback. */

import { promisify } from "node:util";
import { Server, ServerCredentials, type handleUnaryCall, type Metadata, type ServerOptions } from "@grpc/grpc-js";
import type * as proto from "../../proto/gen/index.ts";
import { applicationService } from "../../runtime/net/grpc/index.ts";

export type Request = proto.PrepareBranchRequest__Output;
export type Response = proto.PrepareBranchResponse | proto.CommitBranchResponse | proto.ListPreparedBranchesResponse;
/** What it throws becomes the call's status. */
export type Handler = (name: string, request: Request, metadata: Metadata) => Response | Promise<Response>;

interface Options {
  readonly port?: number;
  readonly credentials?: ServerCredentials;
  readonly settings?: ServerOptions;
}

export async function serveApplication(handle: Handler, options: Options = {}) {
  const { port = 0, credentials = ServerCredentials.createInsecure(), settings } = options;
  const method =
    (name: string): handleUnaryCall<Request, Response> =>
    ({ request, metadata }, respond) => {
      const answer = async () => handle(name, request, metadata);
      answer().then((response) => respond(null, response), respond);
    };
  const server = new Server(settings);
  server.addService(applicationService, {
    PrepareBranch: method("prepare"),
    CommitBranch: method("commit"),
    AbortBranch: method("abort"),
    ListPreparedBranches: method("branches"),
  });
  const bound = await promisify(server.bindAsync.bind(server))(`127.0.0.1:${port}`, credentials);
  return { port: bound, close: () => server.forceShutdown() };
}
