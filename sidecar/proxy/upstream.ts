/** A server behind the proxy, to which it speaks HTTP/1.1: the application, or a service that the application calls. */

import type * as http from "node:http";
import type { Agent, ClientRequest, IncomingMessage, ServerResponse } from "node:http";
import type { Duplex } from "node:stream";
import { hasGraphqlErrors, refusal, RETRY_SOON, type WholeResponse } from "../../node/enlist/request-rules.ts";
import { sharedLookup } from "../../runtime/base/dns/index.ts";
import {
  CONTEXT_HEADER,
  ACCIDENT,
  answerOf,
  FailedCall,
  FAILURE_HEADER,
  isContextOfTransaction,
  mayWrite,
  OF_BODY,
  PROBE,
  probeOverHttp,
  TICKET_HEADER,
} from "../../runtime/base/values/index.ts";
import { noteStreamed } from "./buffers.ts";
import {
  expectsContinue,
  headerOf,
  headersForClient,
  inSendingOrder,
  MAX_HEADER_BYTES,
  without,
  type RawHeaders,
} from "./headers.ts";
import { send, type Answer } from "./held.ts";
import { LIBRARY_HEADER } from "./libraries.ts";

/** An idle connection is closed before common servers close it, which they do after two seconds or more. */
const IDLE_MS = 1_000;
const FRAMING = /^(?:content-length|transfer-encoding)$/i;
const UNASKED_UPGRADE = { code: "UNASKED_UPGRADE" };
/** Some servers ignore the header Expect, and some clients would wait for ever. So the proxy sends the 100 after this time. */
const CONTINUE_MS = 500;

/** Hears of a request without a ticket that the proxy has answered in its server's place. */
export type OnUnanswered = (request: IncomingMessage, failure: FailedCall) => void;

export interface UpstreamOptions {
  /** The longest body of a held response. */
  readonly maxBytes: number;
  readonly onUnanswered: OnUnanswered;
  /** Hears the header Nemcon-Library of a held response. */
  readonly onLibrary: (library: string) => void;
  /** Hears its header Nemcon-Connections. */
  readonly onConnections?: (connections: number) => void;
}

type RequestLine = Pick<IncomingMessage, "method" | "url">;

interface Sent {
  readonly request: RequestLine;
  readonly body: Buffer;
}

/** A held response is longer than the limit. */
export class LongResponse extends FailedCall {}

export class Upstream {
  readonly origin: URL;
  private readonly request: typeof http.request;
  private readonly agent: Agent;
  private readonly address: { readonly host: string; readonly port: string };
  private readonly options: UpstreamOptions;

  constructor(origin: URL, options: UpstreamOptions) {
    const module = process.getBuiltinModule(origin.protocol === "https:" ? "node:https" : "node:http") as typeof http;
    this.origin = origin;
    this.options = options;
    this.request = module.request;
    this.agent = new module.Agent({ keepAlive: true, timeout: IDLE_MS });
    this.address = { host: origin.hostname.replaceAll(/[[\]]/g, ""), port: origin.port };
  }

  /** Passes a request and its response on as they come. @param isRetry it takes a new connection, and so is the last try */
  stream(request: IncomingMessage, given: RawHeaders, response: ServerResponse, isRetry = false): void {
    const headers = [...given];
    const { "content-length": length = "0", "transfer-encoding": encoding } = request.headers;
    const hasBody = length !== "0" || encoding !== undefined;
    // Node would send the missing body in chunks, which many servers of PHP and Python refuse.
    if (!hasBody && mayWrite(request.method ?? "") && !("content-length" in request.headers))
      headers.push("Content-Length", "0");
    const waitsForContinue = hasBody && expectsContinue(request);
    if (waitsForContinue) headers.push("Expect", "100-continue");
    const onward = this.open(request, headers, isRetry ? { agent: false } : {});
    if (waitsForContinue) passContinue(onward, response);
    onward.on("information", (interim) => passInterim(interim, response));
    const refuse = (error: unknown): void => {
      const failure = FailedCall.unanswered(`The service at ${this.origin.host}`, error);
      this.options.onUnanswered(request, failure);
      send(response, responseWithout(failure));
    };
    onward.on("upgrade", (_, far) => {
      far.destroy();
      refuse(UNASKED_UPGRADE);
    });
    onward.on("response", (answer) => {
      // The caller's package aborts its transaction for this header, even if the handler ignores the response.
      const failure = isContextOfTransaction(headerOf(request, CONTEXT_HEADER)) && headerOf(answer, FAILURE_HEADER);
      try {
        passHead(answer, [...headersForClient(answer), ...(failure ? [FAILURE_HEADER, failure] : [])], response);
      } catch (thrown) {
        // Node parses some heads that it does not send, such as one with a status below 100.
        response.statusMessage = "";
        answer.destroy();
        return refuse(thrown);
      }
      answer
        .on("error", () => response.destroy())
        .on("data", noteStreamed)
        .pipe(response);
    });
    onward.on("error", (error) => {
      if (response.headersSent || response.destroyed) return;
      if (isStale(onward, error) && !hasBody && !mayWrite(request.method ?? ""))
        this.stream(request, given, response, true);
      else refuse(error);
    });
    response.on("close", () => {
      if (response.writableFinished && request.complete) return;
      request.unpipe(onward).resume();
      onward.destroy();
    });
    if (hasBody) request.on("data", noteStreamed).pipe(onward);
    else onward.end();
  }

  /** Passes a WebSocket on. No byte of the client passes before the 101, or it would be a request that nobody has checked. */
  tunnel(request: IncomingMessage, headers: RawHeaders, near: Duplex, head: Buffer): void {
    const onward = this.open(request, [...without(headers, FRAMING), "Connection", "Upgrade", "Upgrade", "websocket"]);
    near.on("error", () => near.destroy()).on("close", () => onward.destroy());
    onward.on("error", () => near.end("HTTP/1.1 502 Bad Gateway\r\nConnection: close\r\n\r\n"));
    onward.on("response", (answer) => {
      near.write(headOf(answer, [...headersForClient(answer), "Connection", "close"]), "latin1");
      answer.on("error", () => near.destroy()).pipe(near.resume());
    });
    onward.on("upgrade", (answer, far, farHead) => {
      near.write(headOf(answer, answer.rawHeaders), "latin1");
      near.write(farHead);
      far.write(head);
      near.on("close", () => far.destroy());
      far.on("error", () => near.destroy());
      near.pipe(far).pipe(near);
    });
    onward.end();
  }

  /**
   * Sends a request that has a ticket, and holds its response. A ticket is never sent twice: a closed connection does not
   * tell whether the server has read the request, and has called other services for it.
   *
   * @param name of the call, for errors @throws FailedCall
   */
  exchange(name: string, held: Sent, headers: RawHeaders, signal: AbortSignal): Promise<Answer> {
    const { request, body } = held;
    const { maxBytes } = this.options;
    const length = body.length > 0 || mayWrite(request.method ?? "") ? ["Content-Length", String(body.length)] : [];
    return new Promise((resolve, reject) => {
      const onward = this.open(request, [...without(headers, FRAMING), ...length], { signal });
      const fail = (error: Error): void => reject(FailedCall.unanswered(name, error));
      const onError = (error: Error): void => {
        const failure = FailedCall.unanswered(name, error);
        reject(isStale(onward, error) ? new FailedCall(`${ACCIDENT} ${failure.message}`, { cause: error }) : failure);
      };
      onward.on("error", onError).end(body);
      onward.on("response", (answer) => {
        // Bytes after a whole response, such as the body that some servers give a 204, only end the connection.
        onward.off("error", onError).on("error", (error) => answer.complete || fail(error));
        const library = headerOf(answer, LIBRARY_HEADER);
        if (library !== undefined) this.options.onLibrary(library);
        const connections = Number(headerOf(answer, "Nemcon-Connections"));
        if (connections > 0) this.options.onConnections?.(connections);
        const chunks: Buffer[] = [];
        let bytes = 0;
        answer.on("error", fail).on("end", () => resolve(wholeAnswerOf(answer, Buffer.concat(chunks))));
        answer.on("data", (chunk: Buffer) => {
          bytes += chunk.length;
          chunks.push(chunk);
          if (bytes <= maxBytes) return;
          reject(
            new LongResponse(
              `${name} answered with more than ${maxBytes} bytes, which a transaction can't hold (--proxy-max-bytes).`,
            ),
          );
          answer.destroy();
        });
      });
    });
  }

  /** Asks whether the server joins, by the same request without its body. @throws FailedCall */
  async probe(name: string, { url }: RequestLine, headers: RawHeaders, signal: AbortSignal): Promise<Answer> {
    const all = [...without(headers, OF_BODY), TICKET_HEADER, PROBE];
    const answer = await probeOverHttp((method) =>
      this.exchange(name, { request: { method, url }, body: Buffer.alloc(0) }, all, signal),
    );
    // A response to HEAD describes a body that it lacks.
    return answer.body.length > 0
      ? answer
      : { ...answer, headers: answer.headers.filter(([header]) => !OF_BODY.test(header)) };
  }

  close(): void {
    this.agent.destroy();
  }

  private open(
    { method, url: path }: RequestLine,
    headers: RawHeaders,
    more: Pick<http.RequestOptions, "agent" | "signal"> = {},
  ): ClientRequest {
    const { host, port } = this.address;
    return this.request({
      host,
      port,
      method,
      path,
      headers: inSendingOrder(headers),
      agent: this.agent,
      lookup: sharedLookup,
      maxHeaderSize: MAX_HEADER_BYTES,
      ...more,
    });
  }
}

/** What a client gets in place of a response that has not come, or can't be held. */
export function responseWithout(failure: FailedCall): WholeResponse {
  if (failure instanceof LongResponse)
    return refusal(502, "MESSAGE_TOO_LARGE", "The service's response is too long to hold, so nothing was committed.");
  if (failure.isUnavailable)
    return refusal(503, "RESOURCE_FAILED", "The service is down. Try again later.", RETRY_SOON);
  return refusal(502, "RESOURCE_FAILED", "The service gave no answer.");
}

/** Whether the server may have closed a kept connection just as the request was sent on it. Its worker may also have died. */
function isStale(onward: ClientRequest, { code }: NodeJS.ErrnoException): boolean {
  return onward.reusedSocket && (code === "ECONNRESET" || code === "EPIPE");
}

function headOf(
  { statusCode, statusMessage }: Partial<http.InformationEvent> | IncomingMessage,
  headers: RawHeaders,
): string {
  const lines = headers.map((each, at) => (at % 2 === 0 ? `${each}: ` : `${each}\r\n`));
  return `HTTP/1.1 ${statusCode} ${statusMessage}\r\n${lines.join("")}\r\n`;
}

/** The server decides whether the client sends its body (RFC 9110, 10.1.1). */
function passContinue(onward: ClientRequest, response: ServerResponse): void {
  const proceed = (): void => {
    clearTimeout(timer);
    onward.off("continue", proceed);
    if (!response.headersSent) response.writeContinue();
  };
  const timer = setTimeout(proceed, CONTINUE_MS);
  onward.on("continue", proceed).on("close", () => clearTimeout(timer));
}

/** Passes on a response such as 103, which HTTP/1.0 does not have (RFC 9110, 15.2). A pipelined request has no socket yet. */
function passInterim(interim: http.InformationEvent, response: ServerResponse): void {
  if (interim.statusCode === 100 || response.req.httpVersion !== "1.1" || response.headersSent) return;
  response.socket?.write(headOf(interim, headersForClient(interim)), "latin1");
}

function passHead(answer: IncomingMessage, headers: RawHeaders, response: ServerResponse): void {
  response.writeHead(answer.statusCode ?? 502, answer.statusMessage, inSendingOrder(headers));
  // The first event of a stream may be a long time coming. `flushHeaders` would encode the headers' bytes as UTF-8.
  if (!("content-length" in answer.headers) && answer.readableLength === 0) response.write("", "latin1");
}

/** The proxy has the whole body, so no package has to look for GraphQL's errors. */
function wholeAnswerOf(answer: IncomingMessage, body: Buffer): Answer {
  const raw = headersForClient(answer);
  const headers = raw.flatMap((name, at) => (at % 2 === 0 ? [[name.toLowerCase(), raw[at + 1] ?? ""] as const] : []));
  const header = (name: string): string => headerOf(answer, name) ?? "";
  const said = answerOf(answer.statusCode ?? 502, header);
  const hasErrors = said.status < 400 && hasGraphqlErrors({ status: said.status, header, bytes: () => body });
  return { ...said, rollback: said.rollback ?? (hasErrors ? "after-call" : undefined), headers, body };
}
