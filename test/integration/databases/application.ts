/** An application that is a resource (docs/reference/applications.md), and whose answers a test can hold back or spoil. */

import { once } from "node:events";
import { createServer, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { json } from "node:stream/consumers";

export interface BranchRequest {
  readonly transaction: string;
  readonly branch: string;
  readonly operations: readonly unknown[];
}

export class Application {
  readonly prepared = new Map<string, BranchRequest>();
  readonly ended = new Map<string, BranchRequest & { readonly did: string }>();
  vote: (request: BranchRequest) => { vote: string } | Promise<{ vote: string }> = () => ({ vote: "yes" });
  /** Whether a request is carried out and then answered with 503. */
  loses: (path: string, request: BranchRequest | null) => boolean = () => false;
  private readonly server = createServer((request, response) => {
    void this.answer(request).then(([status, body]) => response.writeHead(status).end(JSON.stringify(body)));
  });

  async listen(): Promise<string> {
    await once(this.server.listen(0, "127.0.0.1"), "listening");
    return `http://127.0.0.1:${(this.server.address() as AddressInfo).port}/nemcon`;
  }

  private async answer(incoming: IncomingMessage): Promise<[number, unknown]> {
    const path = incoming.url?.slice("/nemcon/".length) ?? "";
    const request = path === "branches" ? null : ((await json(incoming)) as BranchRequest);
    const body = request === null ? [...this.prepared.values()] : await this.handle(path, request);
    const isConflict = path === "commit" && this.ended.get(request?.transaction ?? "")?.did === "abort";
    return this.loses(path, request) ? [503, null] : [isConflict ? 409 : 200, body];
  }

  private async handle(path: string, request: BranchRequest): Promise<unknown> {
    const { transaction } = request;
    if (path === "prepare") {
      const answer = await this.vote(request);
      if (this.ended.has(transaction)) return { vote: "no" };
      if (answer.vote === "yes") this.prepared.set(transaction, request);
      return answer;
    }
    this.prepared.delete(transaction);
    if (!this.ended.has(transaction)) this.ended.set(transaction, { ...request, did: path });
    return { outcome: this.ended.get(transaction)?.did === "commit" ? "committed" : "aborted" };
  }

  close(): void {
    this.server.close().closeAllConnections();
  }
}
