/** Transactions that a participant submits itself, as a client of the coordinators that it is linked with. */

import type * as proto from "../../proto/gen/index.ts";
import { call, CoordinatorStub } from "../../runtime/net/grpc/index.ts";
import type { Security } from "../../runtime/net/index.ts";
import type { BranchOperation } from "../../runtime/base/values/index.ts";
import { operationToProto, outcomeFrom } from "../../runtime/api/grpc/index.ts";

const VOTE_MS = 30_000;
const ANSWER_MS = VOTE_MS + 5_000;

export class OwnSubmits {
  private readonly participant: string;
  private readonly coordinators: () => readonly string[];
  private readonly security: Security;
  private readonly closed = new AbortController();
  private connection: { readonly address: string; readonly stub: InstanceType<typeof CoordinatorStub> } | null = null;
  /** Chooses among the coordinators. It rises with each call that has got no outcome. */
  private turn = 0;

  /** @param coordinators the addresses of those that are linked now */
  constructor(participant: string, coordinators: () => readonly string[], security: Security) {
    this.participant = participant;
    this.coordinators = coordinators;
    this.security = security;
  }

  /** Returns when the operations are applied. @throws if they may not have committed */
  async commit(operations: readonly BranchOperation[]): Promise<void> {
    const { signal } = this.closed;
    signal.throwIfAborted();
    const { address, stub } = this.connect();
    const branches = [{ participant: this.participant, operations: operations.map(operationToProto) }];
    const request = { branches, timeoutMs: VOTE_MS, answerWhen: "applied" };
    const called = { address, signal, option: "--coordinator" } as const;
    const { outcome } = await call<proto.SubmitResponse__Output>(called, ANSWER_MS, (options, done) =>
      stub.Submit(request, options, done),
    ).catch((error: unknown) => {
      this.turn += 1;
      // gRPC would wait ever longer before it dials again.
      this.disconnect();
      throw error;
    });
    const answer = outcome && outcomeFrom(outcome);
    if (answer?.kind === "aborted") throw new Error(`${answer.reason}: ${answer.detail}`);
    if (answer?.kind !== "committed") throw new Error("The coordinator does not know the outcome yet.");
  }

  close(): void {
    this.closed.abort();
    this.disconnect();
  }

  private connect(): NonNullable<OwnSubmits["connection"]> {
    const linked = this.coordinators();
    if (this.connection !== null && linked.includes(this.connection.address)) return this.connection;
    this.disconnect();
    const address = linked[this.turn % linked.length];
    if (address === undefined) throw new Error(`${this.participant} has no link to a coordinator.`);
    this.connection = { address, stub: new CoordinatorStub(address, this.security) };
    return this.connection;
  }

  private disconnect(): void {
    this.connection?.stub.close();
    this.connection = null;
  }
}
