/** `sidecar --proxy`: the sidecar stands before its application, and behind it for calls to other services. */

import type { IncomingMessage, Server, ServerOptions, ServerResponse } from "node:http";
import type { Duplex } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import { KEY_HEADER, KEY_WITHOUT_HOLDER, metricsOfGate, type WholeResponse } from "../../node/enlist/request-rules.ts";
import type { Log } from "../../runtime/base/telemetry/logs/index.ts";
import type { Metric } from "../../runtime/base/telemetry/metrics/index.ts";
import { createServer, hostOf, listenExclusively, portOf } from "../../runtime/net/index.ts";
import { binding, limitConnections } from "../../runtime/net/port/index.ts";
import { openSpans } from "../../runtime/base/telemetry/spans/index.ts";
import { traceContextIn } from "../../runtime/base/telemetry/trace-context/index.ts";
import {
  CONTEXT_HEADER,
  NO_TRANSACTION,
  CALL_HEADER,
  isContextOfTransaction,
  PROBE,
  progressIn,
  READ_ONLY,
  TICKET_HEADER,
  withoutTickets,
  type PendingWork,
} from "../../runtime/base/values/index.ts";
import { ApplicationWatch } from "./application-watch.ts";
import { AtomicRequests, type LoggedFailure, type ProxyClient, type RequestPorts } from "./atomic.ts";
import { Calls } from "./calls.ts";
import { headerOf, headersForApplication, MAX_HEADER_BYTES } from "./headers.ts";
import { HeldBodies, send, wholeOf, type HeldRequest } from "./held.ts";
import { finalAnswerTo, UNMARKED, WITHOUT_TICKET } from "./hops.ts";
import { answerJoined, REFUSED } from "./joined.ts";
import { libraryLog } from "./libraries.ts";
import type { ProxyOptions } from "./options.ts";
import { AtomicPaths } from "./atomic-paths.ts";
import { Deliveries } from "./deliveries.ts";
import { Upstream, type OnUnanswered, type UpstreamOptions } from "./upstream.ts";

export interface ProxyHost {
  readonly participant: string;
  /** The proxy closes it. */
  readonly client: ProxyClient;
  readonly log: Log;
}

type Handler = (request: IncomingMessage, response: ServerResponse) => Promise<void> | void;

const SERVER_OPTIONS: ServerOptions = {
  // A plain upload may take any time, and a held body has its own limit.
  requestTimeout: 0,
  headersTimeout: 60_000,
  maxHeaderSize: MAX_HEADER_BYTES,
  // Load balancers keep a connection for a minute, and answer 502 if the server closes it first.
  keepAliveTimeout: 75_000,
  // Java's client and others ask for HTTP/2 in an ordinary request, which has to be served as if they had not.
  shouldUpgradeCallback: isWebSocket,
};
/** A failure of each kind is logged at most so often, since overload would flood the log. */
const LOGGED_PER_SECOND = 10;
const TOO_LARGE = "Its body is too long to hold. Raise --proxy-max-bytes, or name its path in --atomic-except.";
const IDLE_CHECK_MS = 20;

export class ApplicationProxy {
  private readonly options: ProxyOptions;
  private readonly host: ProxyHost;
  private readonly application: Upstream;
  private readonly watch: ApplicationWatch;
  private readonly atomicPaths: AtomicPaths;
  private readonly bodies: HeldBodies;
  private readonly ports: RequestPorts;
  private readonly atomic: AtomicRequests;
  private readonly front: Server;
  private readonly callees: readonly { readonly port: number; readonly calls: Calls; readonly server: Server }[];
  private readonly tunnels = new Set<Duplex>();
  private readonly requests = { plain: 0, atomic: 0, joined: 0 };
  /** Plain requests whose responses are open, and others whose transactions run, also if their clients have left. */
  private readonly inFlight = new Set<object>();
  private drained: Promise<void> | null = null;
  private logged = { second: 0, counts: new Map<string, number>() };

  constructor(options: ProxyOptions, host: ProxyHost) {
    const { participant, client, log } = host;
    this.options = options;
    this.host = host;
    const onUnanswered: OnUnanswered = (request, { message }) =>
      this.noteFailure(request, { reason: "RESOURCE_FAILED", detail: message });
    const upstreamOf = (name: string): UpstreamOptions => ({
      maxBytes: options.maxBytes,
      onUnanswered,
      onLibrary: libraryLog(log, name),
    });
    this.application = new Upstream(options.application, {
      ...upstreamOf(participant),
      onConnections: (connections) => this.atomic.noteConnections(connections),
    });
    this.watch = new ApplicationWatch(options.application);
    this.atomicPaths = new AtomicPaths(options.atomic, options.exceptions);
    this.bodies = new HeldBodies(options);
    const deliveries = new Deliveries(this.application, participant, client, options);
    this.ports = {
      participant,
      client,
      deliveries,
      noteFailure: (held, ...rest) => this.noteFailure(held.request, ...rest),
    };
    this.atomic = new AtomicRequests(options, this.ports);
    this.front = this.serverFor((request, response) => this.serve(request, response));
    this.front.on("upgrade", (request, socket, head) => this.upgrade(request, socket, head));
    this.callees = options.callees.map((callee) => {
      const upstream = new Upstream(callee.origin, upstreamOf(callee.participant));
      const calls = new Calls(callee.participant, upstream, deliveries, options, log);
      return { port: callee.port, calls, server: this.serverFor((call, response) => calls.serve(call, response)) };
    });
  }

  /** @throws NemconError PORT_TAKEN, ADDRESS_NOT_UP, ADDRESS_INVALID */
  async listen(): Promise<void> {
    const listen = (server: Server, address: string): Promise<number> =>
      binding(address, listenExclusively(server, portOf(address), hostOf(address)));
    for (const { server, port } of this.callees) await listen(server, `127.0.0.1:${port}`);
    await listen(this.front, this.options.listen);
    // Each client's connection needs another one to the application.
    limitConnections(this.front, 2);
    this.watch.check();
  }

  isReady(): boolean {
    return this.drained === null && this.watch.check();
  }

  metrics(): Metric[] {
    const samples = Object.entries(this.requests).map(([kind, value]) => ({ labels: { kind }, value }));
    const help = "Requests that have reached the proxy.";
    return [
      { name: "nemcon_proxy_requests_total", type: "counter", help, samples },
      ...metricsOfGate(this.atomic.gate),
    ];
  }

  /** Takes no more connections, and resolves when the requests in flight are answered. These can still make calls. */
  drain(limitMs: number): Promise<void> {
    this.drained ??= (async () => {
      this.front.close();
      const untilMs = performance.now() + limitMs;
      while (this.inFlight.size > 0 && performance.now() < untilMs) await sleep(IDLE_CHECK_MS);
      this.front.closeIdleConnections();
    })();
    return this.drained;
  }

  /** Resolves when the requests that are now in flight are answered. Later ones are served as usual. */
  async answerEarlierRequests(limitMs: number): Promise<void> {
    const earlier = [...this.inFlight];
    const untilMs = performance.now() + limitMs;
    while (earlier.some((each) => this.inFlight.has(each)) && performance.now() < untilMs) await sleep(IDLE_CHECK_MS);
  }

  /** @returns false: the proxy has not begun the transaction of a request with this context */
  takePendingWork(work: PendingWork, context: string): boolean {
    return this.ports.deliveries.takePendingWork(work, context);
  }

  close(): void {
    for (const server of [this.front, ...this.callees.map((each) => each.server)]) server.close().closeAllConnections();
    for (const socket of this.tunnels) socket.destroy();
    for (const { calls } of this.callees) calls.close();
    this.application.close();
    this.watch.close();
    this.host.client.close();
  }

  private serverFor(handle: Handler): Server {
    const serve = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
      try {
        await handle(request, response);
      } catch (thrown) {
        this.host.log.error(`The proxy could not pass a request on: ${String(thrown)}`);
        response.destroy();
      }
    };
    const listener = (request: IncomingMessage, response: ServerResponse): void => void serve(request, response);
    // Without the second listener Node would answer each Expect by itself.
    return createServer(SERVER_OPTIONS, listener).on("checkContinue", listener);
  }

  private serve(request: IncomingMessage, response: ServerResponse): Promise<void> | void {
    const final = finalAnswerTo(request, this.options.plain);
    if (final === WITHOUT_TICKET || final === UNMARKED)
      this.noteFailure(request, { reason: "INVALID_REQUEST", detail: final.body.toString() });
    if (final !== null) return send(response, final);
    const ticket = headerOf(request, TICKET_HEADER);
    if (ticket === PROBE) return send(response, REFUSED);
    const isAtomic = this.atomicPaths.has(request.method ?? "", request.url ?? "");
    const ignoresKey = isAtomic && ticket !== undefined && KEY_HEADER in request.headers;
    if (ignoresKey && progressIn(headerOf(request, CALL_HEADER)).isKeyed !== true)
      return send(response, wholeOf(KEY_WITHOUT_HOLDER));
    this.inFlight.add(response.on("close", () => this.inFlight.delete(response)));
    if (this.drained !== null) response.shouldKeepAlive = false;
    if (isAtomic || ticket !== undefined) return this.serveHeld(request, response, ticket);
    this.requests.plain += 1;
    const context = isContextOfTransaction(headerOf(request, CONTEXT_HEADER)) ? READ_ONLY : NO_TRANSACTION;
    this.application.stream(request, headersForApplication(request, context), response);
  }

  private async serveHeld(
    request: IncomingMessage,
    response: ServerResponse,
    ticket: string | undefined,
  ): Promise<void> {
    const kind = ticket === undefined ? "atomic" : "joined";
    this.requests[kind] += 1;
    this.inFlight.add(request);
    const answer = await this.bodies
      .hold(response, (held) => this.answerInSpan(`proxy.${kind}`, held, ticket))
      .finally(() => this.inFlight.delete(request));
    // A browser's script seldom shows this response.
    if (answer === this.bodies.tooLarge) this.noteFailure(request, { reason: "MESSAGE_TOO_LARGE", detail: TOO_LARGE });
    if (this.drained !== null) response.shouldKeepAlive = false;
    send(response, answer);
  }

  private async answerInSpan(name: string, held: HeldRequest, ticket: string | undefined): Promise<WholeResponse> {
    const parent = traceContextIn((header) => headerOf(held.request, header));
    const attributes = { "http.request.method": held.request.method ?? "" };
    const span = (await openSpans())?.start(name, { kind: "server", parent: parent ?? null, attributes });
    const trace = span?.traceContext ?? parent;
    const run = (): Promise<WholeResponse> =>
      ticket === undefined ? this.atomic.answer(held, trace) : answerJoined(this.ports, held, ticket, trace);
    const answer = await (span?.run(run) ?? run());
    span?.note({ "http.response.status_code": answer.status });
    span?.end();
    return answer;
  }

  private upgrade(request: IncomingMessage, socket: Duplex, head: Buffer): void {
    this.requests.plain += 1;
    this.tunnels.add(socket.on("close", () => this.tunnels.delete(socket)));
    this.application.tunnel(request, headersForApplication(request, NO_TRANSACTION), socket, head);
  }

  private noteFailure(request: IncomingMessage, { reason, detail }: LoggedFailure, transaction = ""): void {
    const second = Math.floor(performance.now() / 1_000);
    if (this.logged.second !== second) this.logged = { second, counts: new Map() };
    const count = this.logged.counts.get(reason) ?? 0;
    this.logged.counts.set(reason, count + 1);
    const path = request.url?.replace(/\?.*/s, "");
    if (count < LOGGED_PER_SECOND)
      this.host.log.warn(
        { reason, ...(transaction && { transaction }) },
        withoutTickets(`${request.method} ${path} has failed: ${detail}`),
      );
  }
}

function isWebSocket(request: IncomingMessage): boolean {
  const isPlain = request.method === "GET" && headerOf(request, TICKET_HEADER) === undefined;
  return isPlain && request.httpVersion === "1.1" && headerOf(request, "upgrade")?.toLowerCase() === "websocket";
}
