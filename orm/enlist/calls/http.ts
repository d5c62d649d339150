/**
 * Tickets for requests by node:http and node:https. Node announces each new request on a diagnostics channel, so it does
 * not matter how or when a library has imported `request` or `get`.
 */

import { subscribe } from "node:diagnostics_channel";
import { Agent, type ClientRequest, type RequestOptions } from "node:http";
import { isUint8Array } from "node:util/types";
import { CALL_HEADER, describeCall, TICKET_HEADER } from "../../../runtime/values/index.ts";
import { warnOfBatch } from "./batches.ts";
import { digestOf, type CallContent } from "./content.ts";
import { HttpAnswer } from "./http-answer.ts";
import type { Callee, CurrentCallees, OnHead } from "./ports.ts";

type Method = (...given: unknown[]) => unknown;
type AddRequest = (this: Agent, request: ClientRequest, options: RequestOptions, ...rest: unknown[]) => void;

/** What the application has written while its request waits for a ticket. */
interface HeldBody {
  readonly chunks: (string | Uint8Array)[];
  hasEnded: boolean;
}

/** Only a request's agent is told the port, and a forwarded Host header names another one. */
const ports = new WeakMap<ClientRequest, RequestOptions["port"]>();

export function interceptHttp(currentCallees: CurrentCallees): void {
  const agents = Agent.prototype as Agent & { addRequest: AddRequest };
  const { addRequest } = agents;
  agents.addRequest = function (request, options, ...rest) {
    if (currentCallees() !== null) ports.set(request, options.port);
    addRequest.call(this, request, options, ...rest);
  };
  subscribe("http.client.request.created", (message) => {
    const { request } = message as { readonly request: ClientRequest };
    const callees = currentCallees();
    const url = callees && urlOf(request);
    const callee = url && callees?.(url);
    if (url && callee) carryTicket(request, url, callee);
  });
}

function urlOf(request: ClientRequest): URL | null {
  const { protocol, host, path } = request;
  // A request to a forward proxy has the whole URL as its path.
  if (!path.startsWith("/")) return URL.parse(path);
  const port = ports.get(request) ?? /:(\d+)$/.exec(String(request.getHeader("host")))?.[1] ?? "";
  return URL.parse(`${protocol}//${host.includes(":") ? `[${host}]` : host}:${port}${path}`);
}

function carryTicket(request: ClientRequest, url: URL, callee: Callee): void {
  const call = describeCall(request.method, url);
  const answer = new HttpAnswer(request, call);
  const start = (release: () => void, body: HeldBody): void => {
    if (request.destroyed || callee.isInvited(request.getHeader(TICKET_HEADER))) return release();
    warnOfBatch(url, body.chunks[0]);
    const send = (ticket: string | null, progress?: string, onHead?: OnHead): Promise<number> => {
      answer.onHead = onHead;
      if (ticket === null) request.removeHeader(TICKET_HEADER);
      else request.setHeader(TICKET_HEADER, ticket);
      if (progress !== undefined) request.setHeader(CALL_HEADER, progress);
      release();
      return answer.succeeded;
    };
    answer.follow(callee.call(send, call, () => contentOf(request, url, body), true));
  };
  if (!request.headersSent) return holdOutput(request, start);
  if (callee.isInvited(request.getHeader(TICKET_HEADER))) return;
  const why = `${call} can't carry a ticket: Node fixes its headers at once if they are an array or include Expect. Give them as an object, without Expect.`;
  request.destroy(callee.refuse(why));
}

function contentOf(request: ClientRequest, url: URL, { chunks, hasEnded }: HeldBody): CallContent {
  const headers = request.getHeaders();
  // axios ends a request only after its body has been sent.
  const sizeBytes = chunks.reduce((sum, chunk) => sum + Buffer.byteLength(chunk), 0);
  const isWhole = hasEnded || sizeBytes === Number(headers["content-length"]);
  return { query: url.search, headers, bodyDigest: isWhole ? digestOf(chunks) : null };
}

/** Calls `start` when the headers would be sent, and holds all output, with backpressure, until it calls `release`. */
function holdOutput(request: ClientRequest, start: (release: () => void, body: HeldBody) => void): void {
  let held: (() => unknown)[] | null = [];
  let owesDrain = false;
  const body: HeldBody = { chunks: [], hasEnded: false };
  const release = (): void => {
    const steps = held ?? [];
    held = null;
    body.chunks.length = 0;
    for (const step of steps) step();
    if (owesDrain && !request.writableNeedDrain && !request.writableEnded)
      process.nextTick(() => request.emit("drain"));
  };
  const methods = request as unknown as Record<"write" | "end" | "flushHeaders", Method>;
  for (const name of ["write", "end", "flushHeaders"] as const) {
    const plain = methods[name].bind(request);
    methods[name] = (...given) => {
      if (held === null) return plain(...given);
      owesDrain ||= name === "write";
      const [chunk] = given;
      if (typeof chunk === "string" || isUint8Array(chunk)) body.chunks.push(chunk);
      body.hasEnded ||= name === "end";
      if (held.push(() => plain(...given)) === 1) start(release, body);
      return name === "write" ? false : request;
    };
  }
}
