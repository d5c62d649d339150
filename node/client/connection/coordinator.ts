/** A connection to one coordinator, for the command line. Each call is made once, without retries. */

import { RemoteMessages, RemoteTransactions, type Connection } from "../../../runtime/api/grpc/index.ts";
import {
  unknown,
  withResults,
  type Caller,
  type MessageService,
  type TransactionOutcome,
  type SubmitRequest,
} from "../../../runtime/api/index.ts";
import { NemconError } from "../../../runtime/base/errors/index.ts";
import { checkDial, environmentSecurity } from "../../../runtime/net/index.ts";
import { grpcDial } from "./connection.ts";
import { Deadline } from "../deadline.ts";
import { Endpoint, type Connected } from "./endpoint.ts";
import { Pipeline } from "../submit/pipeline.ts";
import { systemTime } from "../time.ts";
import { workOf } from "../submit/work.ts";
import { LONGEST_TIMER_MS } from "../../../runtime/base/timers/index.ts";

export class RemoteCoordinator extends RemoteTransactions {
  readonly messages: MessageService;
  private readonly endpoint: Endpoint;
  private readonly pipeline: Pipeline;

  /** @throws NemconError ADDRESS_INVALID, ADDRESS_NOT_LOOPBACK */
  constructor(address: string) {
    checkDial(address, environmentSecurity());
    const endpoint = new Endpoint(address, grpcDial(), systemTime);
    const connected = (caller: Caller): Promise<Connected> =>
      deadlineOf(caller).race(endpoint.connected(), endpoint.address);
    const connection: Connection = {
      call: async (method, request, caller) => {
        const { open } = await connected(caller);
        return endpoint.callsOver(open).call(method, request, caller);
      },
      async *answers(method, request, caller) {
        const { open } = await connected(caller);
        yield* endpoint.callsOver(open).answers(method, request, caller);
      },
    };
    super(connection);
    this.messages = new RemoteMessages(connection);
    this.endpoint = endpoint;
    this.pipeline = new Pipeline(endpoint, {
      inFlight: 1,
      time: systemTime,
      cancel: () => this.pipeline.close("interrupted before the answer came"),
      askOthers: () => Promise.resolve(null),
    });
  }

  /**
   * The id is known before the request is sent, so its outcome can be asked for if the answer is lost. If the caller's
   * signal aborts after that, the outcome is `unknown` at once.
   */
  override async submit(caller: Caller, request: SubmitRequest): Promise<TransactionOutcome> {
    const { protocol, branches, ...more } = request;
    const answer = await this.pipeline.run(workOf(protocol, branches, more), deadlineOf(caller));
    if (answer.kind === "refused") throw answer.error;
    if (answer.kind === "unknown") return unknown(answer.transaction, answer.detail);
    return withResults(answer.outcome, (results) => results, branches);
  }

  close(): void {
    this.pipeline.close();
    this.endpoint.close();
  }
}

function deadlineOf({ leftMs, signal }: Caller): Deadline {
  return new Deadline(Math.min(leftMs, LONGEST_TIMER_MS), signal);
}

/** How long an answer may take beyond the time that the transaction itself has. */
const GRACE_MS = 5000;
/** How long to wait where the request has no timeout: well past any sensible default of a coordinator. */
const USUAL_MS = 30_000;

/** Connects to a coordinator, runs `work` with it, and always closes the connection. */
export async function withCoordinator<T>(
  signal: AbortSignal,
  address: string,
  work: (coordinator: RemoteCoordinator, caller: Caller) => Promise<T>,
  timeoutMs = 0,
): Promise<T> {
  const coordinator = new RemoteCoordinator(address);
  const caller = { leftMs: timeoutMs === 0 ? USUAL_MS : timeoutMs + GRACE_MS, signal };
  try {
    return await work(coordinator, caller);
  } catch (thrown) {
    if (signal.aborted) throw new NemconError("DEADLINE_EXCEEDED", "Interrupted before the answer came.");
    if (!NemconError.is(thrown, "COORDINATOR_UNREACHABLE")) throw thrown;
    const message = `${thrown.message.replace(/(?<![.?!])$/, ".")} Another coordinator is named with --coordinator.`;
    throw new NemconError("COORDINATOR_UNREACHABLE", message, { cause: thrown, details: thrown.details });
  } finally {
    coordinator.close();
  }
}
