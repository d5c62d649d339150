/**
 * Tickets for requests by node:http and node:https. Node announces each new request on a diagnostics channel, so it does
 * not matter how or when a library has imported `request` or `get`.
 */

import { subscribe } from "node:diagnostics_channel";
import {
  Agent,
  request as httpRequest,
  type ClientRequest,
  type IncomingMessage,
  type RequestOptions,
} from "node:http";
import { request as httpsRequest } from "node:https";
import {
  ACCEPT_HEADER,
  describeCall,
  FailedCall,
  OF_BODY,
  PROBE,
  probeOverHttp,
  standsForCall,
  TICKET_HEADER,
} from "../../../runtime/base/values/index.ts";
import { currentContext, withoutContext } from "../core/context.ts";
import { isBatch } from "./batches.ts";
import { answerIn, HttpAnswer } from "./http-answer.ts";
import { AFTER_COMMIT, type Callee, type CurrentCallees } from "./ports.ts";

type Method = (...given: unknown[]) => unknown;
type AddRequest = (this: Agent, request: ClientRequest, options: RequestOptions, ...rest: unknown[]) => void;

/** Only a request's agent is told its port and its options for TLS, and a forwarded Host header names another port. */
const optionsByRequest = new WeakMap<ClientRequest, RequestOptions>();

export function interceptHttp(currentCallees: CurrentCallees): void {
  const agents = Agent.prototype as Agent & { addRequest: AddRequest };
  const { addRequest } = agents;
  agents.addRequest = function (request, options, ...rest) {
    if (currentContext() !== undefined) optionsByRequest.set(request, options);
    addRequest.call(this, request, options, ...rest);
  };
  subscribe("http.client.request.created", (message) => {
    const { request } = message as { readonly request: ClientRequest };
    const callees = currentCallees();
    const url = callees && urlOfHttp(request);
    const callee = url && callees?.(url, request.method);
    if (url && callee) carryTicket(request, url, callee);
  });
}

export function urlOfHttp(request: ClientRequest): URL | null {
  const { protocol, host, path } = request;
  // A request to a forward proxy has the whole URL as its path.
  if (!path.startsWith("/")) return URL.parse(path);
  const port = optionsByRequest.get(request)?.port ?? /:(\d+)$/.exec(String(request.getHeader("host")))?.[1] ?? "";
  return URL.parse(`${protocol}//${host.includes(":") ? `[${host}]` : host}:${port}${path}`);
}

function carryTicket(request: ClientRequest, url: URL, callee: Callee): void {
  const call = describeCall(request.method, url);
  const answer = new HttpAnswer(request, call);
  const start = (release: () => void, firstChunk: unknown): void => {
    if (request.destroyed || callee.isInvited(request.getHeader(TICKET_HEADER))) return release();
    let probed: IncomingMessage;
    const called = callee.call({
      name: call,
      method: request.method,
      accept: request.getHeader(ACCEPT_HEADER)?.toString(),
      isBatch: isBatch(url, firstChunk),
      mayEndEarly: true,
      probe: async () =>
        answerIn(
          (probed = await withoutContext(() =>
            probe(
              request,
              url,
              call,
              answer.expect(() => undefined),
            ),
          )),
        ),
      answerAsProbed: (onAnswer) => answer.replaceBy(probed, onAnswer),
      send: (own, onAnswer) => {
        if (own === null) request.removeHeader(TICKET_HEADER);
        for (const [name, value] of Object.entries(own ?? AFTER_COMMIT)) request.setHeader(name, value);
        const answered = answer.expect(onAnswer);
        release();
        return answered;
      },
    });
    answer.follow(called);
  };
  if (!request.headersSent) return holdOutput(request, start);
  if (callee.isInvited(request.getHeader(TICKET_HEADER))) return;
  const why = `${call} can't carry a ticket: Node fixes its headers at once if they are an array or include Expect. Give them as an object, without Expect.`;
  request.destroy(callee.refuse(why));
}

/** @param failed rejects if the request ends meanwhile, as when the application cancels it */
function probe(request: ClientRequest, url: URL, call: string, failed: Promise<void>): Promise<IncomingMessage> {
  const headers = Object.entries(request.getHeaders()).filter(([name]) => !OF_BODY.test(name));
  const options = {
    port: url.port,
    ...optionsByRequest.get(request),
    host: request.host,
    path: request.path,
    headers: { ...Object.fromEntries(headers), [TICKET_HEADER.toLowerCase()]: PROBE },
    agent: agentBeside(request),
  };
  const send = (method: string): Promise<{ readonly status: number; readonly response: IncomingMessage }> =>
    new Promise((resolve, reject) => {
      // Some agents of proxies learn the protocol from the stack.
      const sent = (request.protocol === "https:" ? httpsRequest : httpRequest)({ ...options, method });
      failed.catch((failure: unknown) => (reject(failure), sent.destroy()));
      sent.on("error", (error) => reject(FailedCall.unanswered(call, error)));
      sent.on("response", (response) => resolve({ status: response.statusCode ?? 0, response })).end();
    });
  return probeOverHttp(send, ({ response }) => void response.resume()).then(({ response }) =>
    standsForCall(answerIn(response)) ? response : response.resume(),
  );
}

/** The request holds one of its agent's sockets, which may be the last one. So a copy without limits opens the probe's. */
function agentBeside(request: ClientRequest): Agent | undefined {
  const { agent } = request as ClientRequest & { readonly agent?: Agent };
  if (!(agent instanceof Agent) || ![agent.maxSockets, agent.maxTotalSockets].some(Number.isFinite)) return agent;
  const unlimited = { maxSockets: Number.POSITIVE_INFINITY, maxTotalSockets: Number.POSITIVE_INFINITY };
  return Object.assign(Object.create(agent), unlimited, {
    createConnection: agent.createConnection.bind(agent),
  }) as Agent;
}

/** Calls `start` when the headers would be sent, and holds all output, with backpressure, until it calls `release`. */
function holdOutput(request: ClientRequest, start: (release: () => void, firstChunk: unknown) => void): void {
  let held: (() => unknown)[] | null = [];
  let owesDrain = false;
  const release = (): void => {
    const steps = held ?? [];
    held = null;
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
      if (held.push(() => plain(...given)) === 1) start(release, given[0]);
      return name === "write" ? false : request;
    };
  }
}
