/** Tickets for calls by the global `fetch`. It follows a service's redirects itself, since a ticket serves one request. */

import { subscribe } from "node:diagnostics_channel";
import {
  ACCEPT_HEADER,
  answerOf,
  describeCall,
  FailedCall,
  isFailedCall,
  OF_BODY,
  PART_HEADER,
  PROBE,
  probeOverHttp,
  TICKET_HEADER,
  type CallAnswer,
} from "../../../runtime/base/values/index.ts";
import { withoutContext } from "../core/context.ts";
import { isBatch } from "./batches.ts";
import { AFTER_COMMIT, type Callee, type Callees, type CurrentCallees, type OnAnswer } from "./ports.ts";
import { bodyForRedirect, fetchFailed, isRedirect, MOST_REDIRECTS, redirected } from "./redirects.ts";

/** A request as undici, on which `fetch` is built, announces it. */
export interface UndiciRequest {
  readonly origin: string | URL;
  readonly method: string;
  readonly path: string;
  /** Names and values in turn; one text before undici 6. */
  readonly headers: unknown[] | string;
  addHeader(name: string, value: string): void;
}

/** Makes the requests of one call of `fetch`. */
interface Sender {
  send(): Promise<Response>;
  probe(method: string, headers: Headers): Promise<Response>;
  readonly cancel: AbortController;
}

export function interceptFetch(currentCallees: CurrentCallees): void {
  const plain = globalThis.fetch;
  const intercepted: typeof fetch = (input, init) => {
    const callees = currentCallees();
    const url = callees && URL.parse(input instanceof Request ? input.url : String(input));
    const method = init?.method ?? (input instanceof Request ? input.method : "GET");
    if (!url || !callees?.(url, method)) return plain(input, init);
    return follow(plain, callees, input, init ?? {});
  };
  // Next keeps its own state on the function.
  globalThis.fetch = Object.assign(intercepted, plain);
  subscribe("undici:request:create", (message) => {
    const callees = currentCallees();
    if (callees !== null) refuseWithoutTicket((message as { readonly request: UndiciRequest }).request, callees);
  });
}

async function follow(
  plain: typeof fetch,
  callees: Callees,
  input: Parameters<typeof fetch>[0],
  init: RequestInit,
): Promise<Response> {
  // A request would turn a text into a stream, which `fetch` then copies. That takes longer than the call itself.
  const takesBody = !(input instanceof Request) && !/^(GET|HEAD)$/i.test(init.method ?? "GET");
  let text = takesBody && typeof init.body === "string" ? init.body : null;
  let request = new Request(input, text === null ? init : { ...init, body: null });
  const { redirect } = request;
  const { body: _, headers: __, method: ___, ...options } = init;
  const cancel = new AbortController();
  // Not the new request's signal, which stops following the given one once that request is collected.
  const given = init.signal === undefined && input instanceof Request ? input.signal : init.signal;
  const signal = given ? AbortSignal.any([given, cancel.signal]) : cancel.signal;
  const body = bodyForRedirect(request, init);
  const manual = { ...options, signal, redirect: "manual" } as const;
  const sendAsItIs = (): Promise<Response> =>
    plain(request, { ...manual, ...(text !== null && { method: request.method, body: text }) });
  // Connections outlive the scope, so they are opened outside it.
  const sender: Sender = {
    send: () => withoutContext(sendAsItIs),
    probe: (method, headers) => withoutContext(() => plain(request.url, { ...manual, method, headers })),
    cancel,
  };
  for (let redirects = 0; redirects <= MOST_REDIRECTS; redirects += 1) {
    signal.throwIfAborted();
    const callee = callees(new URL(request.url), request.method);
    const response = await (callee === null || callee.isInvited(request.headers.get(TICKET_HEADER))
      ? sendAsItIs()
      : sendWithTicket(request, init.body, callee, sender));
    if (redirect === "manual" || !isRedirect(response))
      return redirects === 0 ? response : Object.defineProperty(response, "redirected", { value: true });
    await response.body?.cancel().catch(() => undefined);
    if (redirect === "error") throw fetchFailed("unexpected redirect");
    request = await redirected(text === null ? request : new Request(input, init), response, body);
    text = null;
  }
  throw fetchFailed("redirect count exceeded");
}

/** The application gets the response or the error that it would get without a ticket, also if the transaction aborts. */
async function sendWithTicket(request: Request, body: unknown, callee: Callee, sender: Sender): Promise<Response> {
  const url = new URL(request.url);
  const name = describeCall(request.method, url);
  const result = Promise.withResolvers<Response>();
  result.promise.catch(() => undefined);
  const unanswered = (error: unknown): never => {
    result.reject(error);
    throw FailedCall.unanswered(name, error);
  };
  let probed: Response;
  let hasResponse = false;
  const deliver = (response: Response, onAnswer: OnAnswer): void => {
    const answer = answerIn(response);
    hasResponse = true;
    onAnswer(answer, response.headers.get(PART_HEADER));
    result.resolve(response);
    if (isFailedCall(answer)) throw FailedCall.answered(name, answer.status, answer.failure);
  };
  await callee
    .call({
      name,
      method: request.method,
      accept: request.headers.get(ACCEPT_HEADER),
      isBatch: isBatch(url, body),
      mayEndEarly: true,
      probe: async () => {
        const headers = new Headers([...request.headers].filter(([each]) => !OF_BODY.test(each)));
        headers.set(TICKET_HEADER, PROBE);
        probed = await probeOverHttp(
          (method) => sender.probe(method, headers),
          (other) => void other.body?.cancel().catch(() => undefined),
        ).catch(unanswered);
        return answerIn(probed);
      },
      answerAsProbed: async (onAnswer) => deliver(probed, onAnswer),
      send: async (own, onAnswer) => {
        if (own === null) request.headers.delete(TICKET_HEADER);
        for (const [header, value] of Object.entries(own ?? AFTER_COMMIT)) request.headers.set(header, value);
        deliver(await sender.send().catch(unanswered), onAnswer);
      },
    })
    .catch((error: unknown) => {
      result.reject(error);
      if (!hasResponse) sender.cancel.abort(error);
    });
  return result.promise;
}

function answerIn({ status, headers }: Response): CallAnswer {
  return answerOf(status, (name) => headers.get(name));
}

export function urlOfUndici({ origin, path }: UndiciRequest): URL | null {
  return URL.parse(new URL(origin).origin + path);
}

/** The names and values of its headers. */
function wordsOfUndici({ headers }: UndiciRequest): readonly unknown[] {
  return typeof headers === "string" ? headers.split(/:?\s+/) : headers;
}

/** Such a request can't be delayed or stopped here. It gets a malformed ticket, so that its callee does not commit alone. */
function refuseWithoutTicket(request: UndiciRequest, callees: Callees): void {
  const url = urlOfUndici(request);
  const callee = url && callees(url, request.method);
  if (!url || !callee || wordsOfUndici(request).some((each) => callee.isInvited(each))) return;
  const why = `${describeCall(request.method, url)} can't carry a ticket: it was sent by undici, by a fetch that was saved before enlist ran, or after a redirect from outside services. Call the global fetch with the service's URL.`;
  callee.refuse(why);
  request.addHeader(TICKET_HEADER, "missing");
}
