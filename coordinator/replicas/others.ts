/** The other names in a coordinator's store: who holds them, and a connection to each holder for requests about their ids. */

import { Metadata, status, type ClientUnaryCall } from "@grpc/grpc-js";
import { parseTransactionId } from "../../protocols/index.ts";
import { NemconError } from "../../runtime/base/errors/index.ts";
import { CoordinatorStub, errorOfCall, metadataFor, RenewedStub } from "../../runtime/net/grpc/index.ts";
import type { RosterMember } from "../../runtime/net/link/index.ts";
import type { Security } from "../../runtime/net/index.ts";
import { authorizationFor, type NodeHost, type Replicas } from "../../runtime/server/index.ts";
import { isInDirectory, type WatchedHead } from "../../runtime/journal/shared/index.ts";
import { setTraceContext } from "../../runtime/base/telemetry/trace-context/index.ts";
import { RemoteTransactions, type Connection, type Method } from "../../runtime/api/grpc/index.ts";
import type { Caller, TransactionService } from "../../runtime/api/index.ts";

const AGAIN_MS = 200;
/** What a restore adds to a node's name. */
const COPY = /-[0-9a-f]{8}$/;

/** A row alone does not show that: in a copy of the store it has the address of a replica that serves the original. */
export const isServed = ({ state, free, isConnected, hasAppended }: WatchedHead): boolean =>
  (state === "active" || state === "adopted") && free === null && (isConnected || hasAppended);

export class OtherCoordinators {
  private readonly node: string;
  private readonly incarnation: number;
  private readonly replicas: Replicas;
  private readonly security: Security;
  /** By holder. */
  private readonly connections = new Map<string, HolderConnection>();

  constructor(
    { node, incarnation, security }: Pick<NodeHost, "node" | "incarnation" | "security">,
    replicas: Replicas,
  ) {
    this.node = node;
    this.incarnation = incarnation;
    this.replicas = replicas;
    this.security = security;
  }

  /** All coordinators that serve, for participants to dial. */
  get members(): RosterMember[] {
    return this.heads.filter(isServed).map(({ node, address }) => ({ node, role: "coordinator", address }));
  }

  private get heads(): WatchedHead[] {
    return this.replicas.heads.filter((head) => head.role === "coordinator" && !isInDirectory(head));
  }

  /** @returns null: the id is this coordinator's own, or of none in the store @throws NemconError JOURNAL_UNAVAILABLE */
  of(transaction: string): TransactionService | null {
    const { coordinator: owner = this.node, incarnation = 0 } = parseTransactionId(transaction) ?? {};
    // A replica that was paused may not know yet that it has a successor.
    if (owner === this.node && incarnation > this.incarnation) throw takenOver(owner, transaction);
    if (owner === this.node) return null;
    const { heads } = this;
    const head = heads.find(({ name }) => name === owner) ?? heads.find(({ name }) => name === owner.replace(COPY, ""));
    if (head === undefined || head.node === this.node) return null;
    if (head.state === "stale")
      throw new NemconError(
        "JOURNAL_UNAVAILABLE",
        `The journal of ${head.name}, which began ${transaction}, is stale. An operator has to restore it (docs/operate/recovery.md#a-restored-store).`,
      );
    if (!isServed(head)) throw takenOver(head.name, transaction);
    const connection = this.connections.get(head.holder) ?? new HolderConnection(head, this.security);
    this.connections.set(head.holder, connection);
    return new RemoteTransactions(connection);
  }

  /** Ends the calls to holders that have lost their names: a paused one would never answer. */
  update(): void {
    for (const [holder, connection] of this.connections) {
      if (this.replicas.heads.some((head) => head.holder === holder)) continue;
      connection.close();
      this.connections.delete(holder);
    }
  }

  close(): void {
    for (const connection of this.connections.values()) connection.close();
  }
}

function takenOver(name: string, transaction: string): NemconError {
  const message = `${name}, which began ${transaction}, is being taken over.`;
  return new NemconError("JOURNAL_UNAVAILABLE", message, { retryAfterMs: AGAIN_MS });
}

class HolderConnection implements Connection {
  private readonly head: WatchedHead;
  private readonly stubs: RenewedStub<InstanceType<typeof CoordinatorStub>>;
  private readonly calls = new Set<Pick<ClientUnaryCall, "cancel">>();

  constructor(head: WatchedHead, security: Security) {
    this.head = head;
    const backoff = { "grpc.initial_reconnect_backoff_ms": AGAIN_MS, "grpc.max_reconnect_backoff_ms": 5 * AGAIN_MS };
    this.stubs = new RenewedStub(() => new CoordinatorStub(`${head.node}@${head.address}`, security, backoff));
  }

  call<Request, Answer>(method: Method<Request, Answer>, request: Request, caller: Caller): Promise<Answer> {
    const { path, requestSerialize: write, responseDeserialize: read } = method;
    const options = { deadline: Date.now() + caller.leftMs };
    return new Promise((resolve, reject) => {
      const call = this.stubs
        .forCall()
        .makeUnaryRequest(path, write, read, request, this.metadataOf(caller), options, (error, answer) => {
          this.calls.delete(call);
          if (error === null) resolve(answer as Answer);
          else reject(this.errorOf(error));
        });
      this.calls.add(call);
    });
  }

  async *answers<Request, Answer>(
    method: Method<Request, Answer>,
    request: Request,
    caller: Caller,
  ): AsyncGenerator<Answer> {
    const { path, requestSerialize: write, responseDeserialize: read } = method;
    const stream = this.stubs.forCall().makeServerStreamRequest(path, write, read, request, this.metadataOf(caller));
    const cancel = (): void => stream.cancel();
    // The iterator reports errors while it is read.
    this.calls.add(stream.on("error", () => undefined));
    caller.signal?.addEventListener("abort", cancel);
    try {
      yield* stream as AsyncIterable<Answer>;
    } catch (thrown) {
      if (caller.signal?.aborted !== true) throw this.errorOf(thrown as Parameters<typeof errorOfCall>[0]);
    } finally {
      caller.signal?.removeEventListener("abort", cancel);
      this.calls.delete(stream);
      cancel();
    }
  }

  close(): void {
    for (const call of this.calls) call.cancel();
    this.stubs.close();
  }

  private metadataOf({ identity = null, askedBy = null, traceContext }: Caller): Metadata {
    const metadata = askedBy === null ? new Metadata() : metadataFor(askedBy);
    metadata.set("authorization", authorizationFor(identity, this.head.holder));
    setTraceContext(metadata, traceContext);
    return metadata;
  }

  /** A replica that stops would be taken for the one that the client is connected to. */
  private errorOf(error: Parameters<typeof errorOfCall>[0]): NemconError {
    const { name, address } = this.head;
    const options = { retryAfterMs: AGAIN_MS };
    const told = errorOfCall(error, (reason, message) =>
      reason === "DEADLINE_EXCEEDED" && error.code === status.DEADLINE_EXCEEDED
        ? new NemconError(reason, `${name} at ${address} did not answer in time.`)
        : new NemconError("COORDINATOR_UNREACHABLE", `${name} at ${address} gave no answer: ${message}`, options),
    );
    return told.reason === "SHUTTING_DOWN"
      ? new NemconError(
          "JOURNAL_UNAVAILABLE",
          `The journal of ${name} is being handed over to another replica.`,
          options,
        )
      : told;
  }
}
