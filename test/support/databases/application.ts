/** An application that is a resource (docs/reference/applications.md), and whose answers a test can hold back or spoil. */

import { transports, type Answer, type BranchRequest, type Transport } from "./application-transports.ts";

export type { BranchRequest };

export class Application {
  readonly prepared = new Map<string, BranchRequest>();
  readonly ended = new Map<string, BranchRequest & { readonly did: string }>();
  vote: (request: BranchRequest) => { vote: string } | Promise<{ vote: string }> = () => ({ vote: "yes" });
  /** Whether a request is carried out and then answered with 503 or UNAVAILABLE. */
  loses: (path: string, request: BranchRequest | null) => boolean = () => false;
  private readonly servers: { close(): void }[] = [];

  async listen(transport: Transport = "http"): Promise<string> {
    const server = await transports[transport](async (path, request) => {
      const body = request === null ? [...this.prepared.values()] : await this.handle(path, request);
      return this.loses(path, request) ? null : body;
    });
    this.servers.push(server);
    return server.url;
  }

  private async handle(path: string, request: BranchRequest): Promise<Answer> {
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
    for (const server of this.servers) server.close();
  }
}
