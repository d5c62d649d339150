/** A client of the gRPC service `Operator`, which a node offers. */

import type { ServiceError } from "@grpc/grpc-js";
import type * as proto from "../../proto/gen/index.ts";
import { NemconError } from "../../runtime/base/errors/index.ts";
import { hostOf } from "../../runtime/net/index.ts";
import { OperatorStub, call, errorOf, type Called } from "../../runtime/net/grpc/index.ts";
import { limits } from "../../runtime/base/values/index.ts";

/** How long to wait for an answer: the server forces a record before it answers, and may wait for links. */
const ANSWER_MS = 30_000;

export class Operator {
  private readonly stub: InstanceType<typeof OperatorStub>;
  private readonly at: string;
  private readonly signal: AbortSignal;

  /** @param at `host:port`, or `name@host:port` for one of several nodes there @throws NemconError ADDRESS_INVALID */
  constructor(at: string, signal: AbortSignal) {
    hostOf(at);
    this.at = at;
    this.signal = signal;
    this.stub = new OperatorStub(at);
  }

  /** Reads all pages. */
  async list(timeoutMs = ANSWER_MS): Promise<proto.ListInDoubtResponse__Output> {
    let transactions: proto.ListInDoubtResponse__Output["transactions"] = [];
    for (;;) {
      const request = { pageSize: limits.itemsPerPage, afterTransaction: transactions.at(-1)?.transaction ?? "" };
      const page = await call<proto.ListInDoubtResponse__Output>(this.called(), timeoutMs, (options, done) =>
        this.stub.ListInDoubt(request, options, done),
      );
      transactions = transactions.concat(page.transactions);
      if (!page.hasMore) return { ...page, transactions };
    }
  }

  resolve(transaction: string, act: "commit" | "abort", reason: string): Promise<{ readonly state: string }> {
    const decision = act === "commit" ? "DECISION_COMMIT" : "DECISION_ABORT";
    return call(this.called(), ANSWER_MS, (options, done) =>
      this.stub.Resolve({ transaction, decision, reason }, options, done),
    );
  }

  async forget(transaction: string, reason: string): Promise<void> {
    await call<unknown>(this.called(), ANSWER_MS, (options, done) =>
      this.stub.Forget({ transaction, reason }, options, done),
    );
  }

  acceptors(): Promise<proto.ListAcceptorsResponse__Output> {
    return call(this.called(), ANSWER_MS, (options, done) => this.stub.ListAcceptors({}, options, done));
  }

  reconfigure(acceptors: readonly string[], reason: string): Promise<proto.ReconfigureResponse__Output> {
    return call(this.called(), ANSWER_MS, (options, done) =>
      this.stub.Reconfigure({ acceptors: [...acceptors], reason }, options, done),
    );
  }

  /**
   * @param reason null: nothing is changed, and the answer tells what is open with the participant
   * @param knownElsewhere whether another coordinator knows the participant, so that its name is no mistake
   */
  retire(participant: string, reason: string | null, knownElsewhere: boolean): Promise<proto.RetireResponse__Output> {
    const request = { participant, reason: reason ?? "", preview: reason === null, knownElsewhere };
    return call(this.called(), ANSWER_MS, (options, done) => this.stub.Retire(request, options, done));
  }

  /**
   * Lists the committed transactions that had a branch at a participant, or that a coordinator began.
   *
   * @param about the name that clients use for that participant, or that the coordinator's configuration has
   * @param from the first id of interest of each coordinator
   * @param take receives them in several parts
   * @param timeoutMs for each part, since the list may be long
   * @returns `node`: who answered; `forgotten`: the id up to which outcomes may be missing, "": none is; `serving`: the
   * linked node that serves under that name now, "": none does; `served`: the nodes that have;
   * `participants`: which others there are
   */
  async committed(
    about: { readonly participant: string } | { readonly coordinator: string },
    from: readonly string[],
    take: (transactions: readonly proto.Committed__Output[]) => void,
    timeoutMs = ANSWER_MS,
  ): Promise<Omit<proto.ListCommittedResponse__Output, "transactions">> {
    const stream = this.stub.ListCommitted({ ...about, from: [...from] });
    const cancel = (): void => stream.cancel();
    this.signal.addEventListener("abort", cancel);
    let late: NemconError | undefined;
    const timer = setTimeout(() => {
      late = new NemconError("DEADLINE_EXCEEDED", `The server at ${this.at} did not answer in time.`);
      cancel();
    }, timeoutMs);
    let told: Omit<proto.ListCommittedResponse__Output, "transactions"> = {
      node: "",
      forgotten: "",
      serving: "",
      served: [],
      journals: [],
      servedSinceMs: "0",
      undecided: false,
      participants: [],
    };
    try {
      for await (const answer of stream as AsyncIterable<proto.ListCommittedResponse__Output>) {
        take(answer.transactions);
        told = answer;
        timer.refresh();
      }
      return told;
    } catch (error) {
      throw late ?? errorOf(error as ServiceError, this.called());
    } finally {
      clearTimeout(timer);
      this.signal.removeEventListener("abort", cancel);
    }
  }

  close(): void {
    this.stub.close();
  }

  private called(): Called {
    return { address: this.at, signal: this.signal, option: "--at" };
  }
}

export async function using(
  signal: AbortSignal,
  at: string,
  work: (operator: Operator) => Promise<void>,
): Promise<void> {
  const operator = new Operator(at, signal);
  try {
    await work(operator);
  } finally {
    operator.close();
  }
}
