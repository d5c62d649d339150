/** The application itself as a resource: it answers prepare, commit, abort and branches over HTTP or gRPC (docs/reference/applications.md). */

import { setTimeout as delay } from "node:timers/promises";
import type { z } from "zod";
import type { Decision, ResourceResult, TransactionId } from "../../../protocols/index.ts";
import { isGrpcAddress, limits, packResults, parseJson } from "../../../runtime/base/values/index.ts";
import type { DatabaseCall } from "../external/branch.ts";
import type { EarlierBranches, ForeignBranch } from "../external/earlier-branches.ts";
import { refusal, unavailable, type BranchEnding, type ExternalDatabase } from "../external/resource.ts";
import { Refusal } from "../../sql/refusal.ts";
import {
  TooLarge,
  WrongAnswer,
  type ApplicationConnection,
  type ApplicationRequest,
  type RequestName,
} from "./connection.ts";
import { GrpcConnection } from "./grpc.ts";
import { HttpConnection } from "./http.ts";
import { branchesAnswer, callToJson, endAnswer, resultOf, voteAnswer, type JsonCall } from "./statements.ts";

export interface ApplicationOptions {
  readonly url: string;
  readonly service: string;
  /** A hash of cluster, participant and journal. */
  readonly owner: string;
  readonly warn: (message: string) => void;
  readonly earlier?: Pick<EarlierBranches, "take" | "noteOrphans">;
}

interface Branch {
  readonly operations: JsonCall[];
  /** Ends the attempts to prepare; null: the application has not heard of the branch. */
  preparing: AbortController | null;
}

/** How long an answer may take, and the pause before a prepare is sent again, in milliseconds. */
const ANSWER_MS = 10_000;
const RETRY_MS = 200;

export class Application implements ExternalDatabase<DatabaseCall> {
  /** The application is told of each transaction by its own id. */
  readonly takesConvoys = false;
  private readonly options: ApplicationOptions;
  private readonly connection: ApplicationConnection;
  /** The `branch` of all requests: it tells this participant's branches from those of others, and of an earlier journal. */
  private readonly name: string;
  private readonly branches = new Map<TransactionId, Branch>();
  private readonly underWay = new Set<AbortController>();

  constructor(options: ApplicationOptions) {
    this.options = options;
    this.connection = isGrpcAddress(options.url) ? new GrpcConnection(options.url) : new HttpConnection(options.url);
    this.name = `${options.service}:${options.owner}`;
  }

  /** The calls of an interactive transaction are collected until its commit. */
  async execute(call: DatabaseCall): Promise<ResourceResult> {
    const { transaction, request } = call;
    const branch = this.branches.get(transaction) ?? { operations: [], preparing: null };
    this.branches.set(transaction, branch);
    const calls = call.operations.filter((operation) => operation.kind === "call");
    if (calls.length < call.operations.length)
      return refusal(call, { reason: "STATEMENT_REFUSED", detail: this.noSql }, true);
    const first = branch.operations.length;
    if (first + calls.length > limits.operationsPerBranch)
      return refusal(
        call,
        { reason: "LIMIT_EXCEEDED", detail: `A branch has at most ${limits.operationsPerBranch} operations.` },
        true,
      );
    branch.operations.push(...calls.map(callToJson));
    if (request.act === "work")
      return { kind: "worked", item: request.item, ok: true, result: packResults(calls.map(() => resultOf())) };
    const answer = await this.prepare(transaction, branch);
    if (answer instanceof WrongAnswer) {
      const detail = `${this.options.service} gave no valid vote: ${answer.message}`;
      return refusal(call, { reason: "RESOURCE_FAILED", detail });
    }
    const { vote, detail, results } = answer;
    if (vote === "no")
      return refusal(call, { reason: "VOTED_NO", detail: detail ?? `${this.options.service} voted no` });
    const result = packResults(calls.map((_, at) => resultOf(results?.[first + at])));
    if (vote === "yes") return { kind: "prepared", vote, result, redo: Buffer.from(JSON.stringify(branch.operations)) };
    this.branches.delete(transaction);
    return { kind: "prepared", vote, result };
  }

  private async prepare(transaction: TransactionId, branch: Branch): Promise<z.infer<typeof voteAnswer> | WrongAnswer> {
    const { signal } = (branch.preparing = new AbortController());
    for (;;)
      try {
        return await this.request(
          "prepare",
          { transaction, branch: this.name, operations: branch.operations },
          voteAnswer,
        );
      } catch (error) {
        if (error instanceof WrongAnswer) return error;
        if (!signal.aborted) this.options.warn(`A prepare is repeated until it is answered. ${unavailable(error)}`);
        await delay(RETRY_MS, null, { signal });
      }
  }

  adopt(transaction: TransactionId, redo: Uint8Array): void {
    const operations = parseJson(Buffer.from(redo).toString()) as JsonCall[];
    this.branches.set(transaction, { operations, preparing: new AbortController() });
  }

  /** A prepare that is under way is waited for, so that the abort seldom overtakes it. */
  cancel(transaction: TransactionId): void {
    this.branches.get(transaction)?.preparing?.abort();
  }

  async end(transaction: TransactionId, decision: Decision): Promise<BranchEnding> {
    const { operations = [], preparing } = this.branches.get(transaction) ?? {};
    const answer =
      preparing === null ? null : await this.sendDecision(decision, { transaction, branch: this.name, operations });
    this.branches.delete(transaction);
    return { did: answer === null ? decision : answer.outcome === "committed" ? "commit" : "abort" };
  }

  private async sendDecision(decision: Decision, body: ApplicationRequest): Promise<z.infer<typeof endAnswer>> {
    try {
      return await this.request(decision, body, endAnswer);
    } catch (error) {
      if (decision === "commit" || !(error instanceof TooLarge)) throw error;
      // A server that has refused the prepare for its size would refuse an abort with the same operations for ever.
      return this.request(decision, { ...body, operations: [] }, endAnswer);
    }
  }

  async prepared(): Promise<TransactionId[]> {
    const { service, warn, earlier } = this.options;
    const all = await this.request("branches", null, branchesAnswer);
    const foreign = all
      .filter(({ branch }) => branch !== this.name && branch.startsWith(`${service}:`))
      .map(({ transaction, branch }) => this.foreignBranch(transaction, branch));
    earlier?.noteOrphans(foreign);
    for (const { transaction } of earlier?.take(foreign) ?? foreign)
      warn(
        `${transaction} was prepared by ${service} with another journal, and is left as it is (docs/operate/recovery.md).`,
      );
    return all.filter(({ branch }) => branch === this.name).map(({ transaction }) => transaction);
  }

  private foreignBranch(transaction: TransactionId, branch: string): ForeignBranch {
    const { service, warn } = this.options;
    const end = async (decision: Decision, redo: Uint8Array | null): Promise<boolean> => {
      // An application may rely on the operations in a commit.
      if (decision === "commit" && redo === null) {
        warn(
          `${transaction} has committed, and its operations were lost with a journal. Commit it manually in the application, where its branch is ${branch} (docs/operate/recovery.md#a-lost-journal).`,
        );
        return false;
      }
      const operations = redo === null ? [] : (parseJson(Buffer.from(redo).toString()) as JsonCall[]);
      const answer = await this.sendDecision(decision, { transaction, branch, operations });
      if (answer === null || (answer.outcome === "committed") === (decision === "commit")) return true;
      warn(
        `The decision on ${transaction} is ${decision}, and the application has ${answer.outcome} it. Correct its data manually.`,
      );
      return false;
    };
    return { owner: branch.slice(service.length + 1), transaction, name: `${transaction} of ${branch}`, end };
  }

  /** The application decides how long it remembers branches that have ended. */
  forget(): Promise<void> {
    return Promise.resolve();
  }

  query(): Promise<never> {
    return Promise.reject(new Refusal("STATEMENT_REFUSED", this.noSql));
  }

  close(): void {
    for (const { preparing } of this.branches.values()) preparing?.abort();
    for (const request of this.underWay) request.abort();
    this.connection.close?.();
  }

  private get noSql(): string {
    return `${this.options.service} is an application and takes no SQL: call one of its operations.`;
  }

  private async request<Answer>(
    name: RequestName,
    body: ApplicationRequest | null,
    answer: z.ZodType<Answer>,
  ): Promise<Answer> {
    const request = new AbortController();
    const timer = setTimeout(() => request.abort(new Error(`no answer within ${ANSWER_MS} ms`)), ANSWER_MS);
    this.underWay.add(request);
    try {
      return await this.connection.request(name, body, answer, request.signal);
    } finally {
      clearTimeout(timer);
      this.underWay.delete(request);
    }
  }
}
