/** The connection to one coordinator, opened when needed and with back-off. Waiting calls share an attempt. */

import { randomUUID } from "node:crypto";
import type { ClientDuplexStream, ServiceError } from "@grpc/grpc-js";
import { isError, NemconError } from "../../../runtime/base/errors/index.ts";
import { errorOfCall, services } from "../../../runtime/net/grpc/index.ts";
import { pauseMs } from "../../../runtime/base/timers/index.ts";
import { RemoteTransactions, type Connection, type Method } from "../../../runtime/api/grpc/index.ts";
import type { BeginRequest, Begun, Caller } from "../../../runtime/api/index.ts";
import type { Dial, OpenConnection } from "./connection.ts";
import { CoordinatorPreference } from "./preference.ts";
import type { Time } from "../time.ts";

/** How long a coordinator that is stopping gets no new work while its connection stays open, in milliseconds. */
const STOPPING_MS = 2_000;
/** How long the coordinator is shown that this client is there after it had an open transaction, in milliseconds. */
const SHOWN_MS = 2_000;
/** How long the abort of a transaction that nobody waits for may take, in milliseconds. */
const ABORT_MS = 1_000;

/** A coordinator's TransactionService over one open connection. */
export class Connected extends RemoteTransactions {
  readonly open: OpenConnection;
  private readonly endpoint: Endpoint;

  constructor(endpoint: Endpoint, open: OpenConnection) {
    super(endpoint.callsOver(open));
    this.open = open;
    this.endpoint = endpoint;
  }

  override begin(caller: Caller, request: BeginRequest): Promise<Begun> {
    this.endpoint.keepOpen(this.open);
    const { leftMs, signal, traceContext } = caller;
    const named = { ...request, client: this.endpoint.client };
    if (signal === null || signal.aborted) return this.endpoint.preference.learnFrom(super.begin(caller, named));
    const begun = this.endpoint.preference.learnFrom(super.begin({ leftMs, signal: null, traceContext }, named));
    return this.abortedIfLeft(begun, signal);
  }

  /**
   * A caller that leaves does not wait for its begin. The call goes on, since only its answer names the transaction,
   * which would otherwise keep its key and its place in admission until it times out.
   */
  private abortedIfLeft(begun: Promise<Begun>, signal: AbortSignal): Promise<Begun> {
    return new Promise((resolve, reject) => {
      const leave = (): void => {
        reject(signal.reason);
        begun
          .then(({ transaction, used }) => used ?? this.abort({ leftMs: ABORT_MS, signal: null }, transaction))
          .catch(() => undefined);
      };
      signal.addEventListener("abort", leave, { once: true });
      const answered = begun.finally(() => signal.removeEventListener("abort", leave));
      answered.then(resolve, reject);
    });
  }

  duplex<Request, Answer>(method: Method<Request, Answer>): ClientDuplexStream<Request, Answer> {
    return this.endpoint.tracked(this.open.duplex(method));
  }
}

export class Endpoint {
  readonly address: string;
  /** Ids of interactive transactions that began here and whose commit was not requested yet. */
  readonly open = new Set<string>();
  /** The client's name for this coordinator. */
  readonly client = randomUUID();
  readonly preference: CoordinatorPreference;
  private readonly dialOnce: Dial;
  private readonly time: Time;
  private readonly calls = new Set<{ cancel(): void }>();
  private connection: Connected | null = null;
  private dialing: Promise<Connected> | null = null;
  private failures = 0;
  /** Whether there was ever a connection: then the address is right, and the coordinator will probably be back. */
  wasConnected = false;
  private notBeforeMs = 0;
  private stopsUntilMs = 0;
  /** The connection over which the coordinator is shown that this client is there. */
  private shownOver: OpenConnection | null = null;
  private staysShown = false;
  /** The KeepOpen calls in a row that have ended early. */
  private lostCalls = 0;
  /** Unanswered calls. A begin or a last statement among them has an open transaction that `open` lacks. */
  private unanswered = 0;
  private readonly gone = new AbortController();

  constructor(address: string, dial: Dial, time: Time) {
    this.address = address;
    this.dialOnce = dial;
    this.time = time;
    this.preference = new CoordinatorPreference(time);
  }

  private get closed(): boolean {
    return this.gone.signal.aborted;
  }

  /** Whether the last attempt to connect failed, or the coordinator is stopping. */
  get isDown(): boolean {
    return this.failures > 0 || this.time.nowMs() < this.stopsUntilMs;
  }

  /** Whether its connection has ended, and there is no new one yet. */
  get isDisconnected(): boolean {
    return this.wasConnected && this.connection?.open.isReady !== true;
  }

  /** The coordinator is stopping. It is tried again soon: behind a proxy, the next one may use the same connection. */
  stops(): void {
    this.stopsUntilMs = this.time.nowMs() + STOPPING_MS;
  }

  /** Tries to connect to a coordinator that was down, in the background and no more often than the back-off allows. */
  probe(): void {
    if (this.dialing === null && this.time.nowMs() >= this.notBeforeMs) this.connected().catch(() => undefined);
  }

  /** Connects if needed. If it throws, nothing was sent. @throws NemconError COORDINATOR_UNREACHABLE, CLIENT_CLOSED */
  async connected(): Promise<Connected> {
    if (this.closed) throw closedError();
    if (this.connection?.open.isReady === true) return this.connection;
    this.dialing ??= this.dial().finally(() => {
      this.dialing = null;
    });
    return this.dialing;
  }

  /** For a client that begins transactions for others. It does not learn when they end, so it is shown until it closes. */
  stayShown(): void {
    this.staysShown = true;
  }

  /** Shows the coordinator that this client is there, as long as it has open transactions: they end with it. */
  keepOpen(over: OpenConnection): void {
    if (this.shownOver === over) return;
    this.shownOver = over;
    const call = this.tracked(over.answers(services.coordinator.KeepOpen, { client: this.client }));
    let isEnded = false;
    const ended = (): void => {
      // The end of a cancelled call is reported later, when the connection may have the next one.
      if (isEnded) return;
      isEnded = true;
      timer.cancel();
      if (this.shownOver === over) this.shownOver = null;
      if (this.staysShown) void this.showAgain();
    };
    // An open call would keep the application's process alive.
    const look = (): void => {
      this.lostCalls = 0;
      if (this.staysShown || this.open.size > 0 || this.unanswered > 0) timer = this.time.after(SHOWN_MS, look);
      else {
        ended();
        call.cancel();
      }
    };
    let timer = this.time.after(SHOWN_MS, look);
    for (const event of ["error", "end"] as const) call.on(event, ended);
    call.resume();
  }

  /** A broken connection must not abort the transactions of others, who may make no call for a while. */
  private async showAgain(): Promise<void> {
    if (this.closed) return;
    this.lostCalls += 1;
    await this.pause(pauseMs(this.lostCalls, null, this.time.random()));
    // If the coordinator is away, its next connection shows this client again.
    const connection = await this.connected().catch(() => null);
    if (connection !== null && !this.closed) this.keepOpen(connection.open);
  }

  /** Makes calls over one connection, without retries. */
  callsOver(open: OpenConnection): Connection {
    return {
      call: (method, request, caller) => this.call(open, method, request, caller),
      answers: (method, request, caller) => this.answers(open, method, request, caller),
    };
  }

  /** Converts a gRPC error, with the server's reason if it has one. @param timeoutMs the timeout of the call */
  errorOf(error: ServiceError | null, timeoutMs: number | null = null): NemconError {
    if (this.closed) return closedError();
    const { address } = this;
    if (error === null)
      return new NemconError("COORDINATOR_UNREACHABLE", `${address} ended the call without an answer.`);
    return errorOfCall(error, (reason, message) =>
      reason === "DEADLINE_EXCEEDED" && timeoutMs !== null
        ? new NemconError(reason, `${address} did not answer within ${Math.round(timeoutMs)} ms.`)
        : new NemconError(reason, `${address}: ${message}`, { cause: error, details: { address } }),
    );
  }

  /** Ends all calls at once, and aborts open interactive transactions, which nobody can commit any more. */
  close(): void {
    if (this.closed) return;
    this.gone.abort();
    for (const call of this.calls) call.cancel();
    const { connection } = this;
    if (connection === null) return;
    // If the abort fails, the transaction's own timeout ends it.
    const caller: Caller = { leftMs: ABORT_MS, signal: null };
    const aborts = [...this.open].map((transaction) => connection.abort(caller, transaction));
    void Promise.allSettled(aborts).then(() => connection.open.close());
  }

  /** Registers a stream, so that `close` cancels it. */
  tracked<S extends { cancel(): void; on(event: "status", listener: () => void): unknown }>(stream: S): S {
    this.calls.add(stream);
    stream.on("status", () => this.calls.delete(stream));
    return stream;
  }

  private call<Request, Answer>(
    open: OpenConnection,
    method: Method<Request, Answer>,
    request: Request,
    { leftMs, signal, traceContext }: Caller,
  ): Promise<Answer> {
    return new Promise((resolve, reject) => {
      const cancel = (): void => {
        reject(signal?.reason);
        call.cancel();
      };
      const call = open.unary(method, request, leftMs, traceContext, (error, answer) => {
        this.calls.delete(call);
        this.unanswered -= 1;
        signal?.removeEventListener("abort", cancel);
        if (error === null && answer !== undefined) resolve(answer);
        else reject(this.errorOf(error, leftMs));
      });
      this.calls.add(call);
      this.unanswered += 1;
      if (signal?.aborted === true) cancel();
      else signal?.addEventListener("abort", cancel, { once: true });
    });
  }

  /** Reads a stream of answers that should not end: if the server ends it, this throws. @throws the signal's reason */
  private async *answers<Request, Answer>(
    open: OpenConnection,
    method: Method<Request, Answer>,
    request: Request,
    { signal }: Caller,
  ): AsyncGenerator<Answer, void, undefined> {
    signal?.throwIfAborted();
    const stream = this.tracked(open.answers(method, request));
    // The iterator reports errors while it is read. Later ones, for example of its own cancellation, are ignored.
    stream.on("error", () => undefined);
    const cancel = (): void => stream.cancel();
    signal?.addEventListener("abort", cancel, { once: true });
    try {
      for await (const answer of stream as AsyncIterable<Answer>) yield answer;
      throw this.errorOf(null);
    } catch (thrown) {
      signal?.throwIfAborted();
      throw isServiceError(thrown) ? this.errorOf(thrown) : thrown;
    } finally {
      signal?.removeEventListener("abort", cancel);
      cancel();
    }
  }

  private async dial(): Promise<Connected> {
    await this.pause(this.notBeforeMs - this.time.nowMs());
    this.connection?.open.close();
    this.connection = null;
    if (this.closed) throw closedError();
    let why = new NemconError(
      "COORDINATOR_UNREACHABLE",
      `No connection to the coordinator at ${this.address}. Is it running? For replicas, also check their journal database.`,
      { details: { address: this.address } },
    );
    const open = await this.dialOnce(this.address, this.gone.signal).catch((thrown: unknown) => {
      why = NemconError.from(thrown);
      return null;
    });
    if (this.closed) {
      open?.close();
      throw closedError();
    }
    if (open === null) {
      this.failures += 1;
      this.notBeforeMs = this.time.nowMs() + pauseMs(this.failures, null, this.time.random());
      throw why;
    }
    this.failures = 0;
    this.wasConnected = true;
    this.stopsUntilMs = 0;
    this.connection = new Connected(this, open);
    if (this.staysShown || this.open.size > 0) this.keepOpen(open);
    return this.connection;
  }

  private pause(ms: number): Promise<void> {
    if (ms <= 0) return Promise.resolve();
    return new Promise((resolve) => {
      const { signal } = this.gone;
      const stop = (): void => {
        timer.cancel();
        signal.removeEventListener("abort", stop);
        resolve();
      };
      const timer = this.time.after(ms, stop);
      signal.addEventListener("abort", stop);
    });
  }
}

export function closedError(): NemconError {
  return new NemconError("CLIENT_CLOSED", "The client is closed.");
}

function isServiceError(thrown: unknown): thrown is ServiceError {
  return isError(thrown) && "code" in thrown && "metadata" in thrown;
}
