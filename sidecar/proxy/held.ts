/** Requests and responses of a transaction, which stay in memory: a request may run again, and a response waits for the decision. */

import type { IncomingMessage, ServerResponse } from "node:http";
import { refusal, RETRY_SOON, type FailureResponse, type WholeResponse } from "../../node/enlist/request-rules.ts";
import { FAILURE_HEADER, printable, type CallAnswer } from "../../runtime/base/values/index.ts";
import { expectsContinue, inSendingOrder } from "./headers.ts";
import type { ProxyOptions } from "./options.ts";

export interface HeldRequest {
  readonly request: IncomingMessage;
  readonly body: Buffer;
}

/** nemcon's own headers are not among its `headers`. */
export interface Answer extends WholeResponse, CallAnswer {}

/** The bodies that one port holds together: 64 MiB, or eight of the largest. */
const SHARED_BYTES = 64 * 2 ** 20;
const SHARED_BODIES = 8;
/** An upload may take any time, as long as so much of it arrives within each timeout. */
const PROGRESS_BYTES = 8 * 1_024;
const TOO_MANY = refusal(503, "OVERLOADED", "Too many requests are waiting. Try again later.", RETRY_SOON);
const INCOMPLETE = refusal(408, "INVALID_REQUEST", "The request's body has not arrived in time.", [
  ["connection", "close"],
]);

/** Whether the service has refused its request or failed, so that its response is still true after an abort. */
export function isFailure({ status, rollback }: Answer): boolean {
  return status >= 400 || rollback !== undefined;
}

/** @param name of the call */
export class HeldBodies {
  readonly tooLarge: WholeResponse;
  private readonly options: Pick<ProxyOptions, "timeoutMs" | "maxBytes">;
  private bytes = 0;

  constructor(options: HeldBodies["options"]) {
    this.options = options;
    const message = `A request in a transaction may have ${options.maxBytes} bytes (--proxy-max-bytes).`;
    this.tooLarge = refusal(413, "MESSAGE_TOO_LARGE", message);
  }

  /** Holds a request's body while `use` runs. @returns what that returns, or the response that refuses the body */
  async hold<Result>(
    response: ServerResponse,
    use: (held: HeldRequest) => Promise<Result>,
  ): Promise<Result | WholeResponse> {
    const request = response.req;
    if (expectsContinue(request)) {
      if (Number(request.headers["content-length"]) > this.options.maxBytes) return this.tooLarge;
      response.writeContinue();
    }
    const body = await this.read(request);
    if ("status" in body) return body;
    try {
      return await use({ request, body });
    } finally {
      this.bytes -= body.length;
    }
  }

  /** A refused body is read to its end too, since many clients read no response before they have sent all. */
  private read(request: IncomingMessage): Promise<Buffer | WholeResponse> {
    const { promise, resolve } = Promise.withResolvers<Buffer | WholeResponse>();
    const chunks: Buffer[] = [];
    const { timeoutMs, maxBytes } = this.options;
    let [bytes, bytesAtRefresh] = [0, 0];
    let refused: WholeResponse | null = null;
    const refuse = (response: WholeResponse): WholeResponse => {
      if (refused === null) this.bytes -= bytes;
      chunks.length = 0;
      refused ??= response;
      return refused;
    };
    const giveUp = (): void => resolve(refuse(INCOMPLETE));
    const timer = setTimeout(giveUp, timeoutMs);
    request.on("data", (chunk: Buffer) => {
      if (refused !== null) return;
      chunks.push(chunk);
      bytes += chunk.length;
      this.bytes += chunk.length;
      if (bytes > maxBytes) refuse(this.tooLarge);
      else if (this.bytes > Math.max(SHARED_BYTES, SHARED_BODIES * maxBytes)) refuse(TOO_MANY);
      if (bytes - bytesAtRefresh < PROGRESS_BYTES) return;
      bytesAtRefresh = bytes;
      timer.refresh();
    });
    request.on("close", giveUp).on("end", () => {
      request.off("close", giveUp);
      resolve(refused ?? Buffer.concat(chunks));
    });
    return promise.finally(() => clearTimeout(timer));
  }
}

export function wholeOf({ status, headers, body }: FailureResponse): WholeResponse {
  return { status, headers: Object.entries(headers), body: Buffer.from(body) };
}

export function send(response: ServerResponse, { status, headers, body }: WholeResponse): void {
  const hasBody = status !== 204 && status !== 304 && response.req.method !== "HEAD";
  const needsLength = hasBody && !headers.some(([name]) => name.toLowerCase() === "content-length");
  const length = needsLength ? ["Content-Length", String(body.length)] : [];
  response.writeHead(status, inSendingOrder([...headers.flat(), ...length])).end(body);
}

/** Tells a caller with a ticket why its transaction aborts. */
export function withFailure(response: WholeResponse, failure: string): WholeResponse {
  return withHeader(response, FAILURE_HEADER, failure);
}

/** @param value undefined or null: the response stays as it is */
export function withHeader(response: WholeResponse, name: string, value: string | null | undefined): WholeResponse {
  return value ? { ...response, headers: [...response.headers, [name, printable(value)]] } : response;
}
