/** The application's calls to one service. Each gets a ticket, and each failure or refusal aborts, whatever the application catches. */

import type { IncomingMessage, ServerResponse } from "node:http";
import { refusal, type WholeResponse } from "../../node/enlist/request-rules.ts";
import { NemconError } from "../../runtime/base/errors/index.ts";
import type { Log } from "../../runtime/base/telemetry/logs/index.ts";
import {
  CONTEXT_HEADER,
  NO_TRANSACTION,
  ACCEPT_HEADER,
  acceptedIn,
  ACCIDENT,
  CALL_HEADER,
  describeCall,
  FailedCall,
  malformedAccept,
  mayWrite,
  READ_ONLY,
  standsForCall,
  TICKET_HEADER,
  unproven,
  UNPROXIED,
  type TicketFate,
} from "../../runtime/base/values/index.ts";
import { contextOf, headerOf, headersForCallee } from "./headers.ts";
import { HeldBodies, send, withFailure, type Answer, type HeldRequest } from "./held.ts";
import { WITHOUT_TICKET } from "./hops.ts";
import type { ProxyOptions } from "./options.ts";
import type { Run, Deliveries } from "./deliveries.ts";
import { responseWithout, type Upstream } from "./upstream.ts";

const ADVICE = "Copy the header Nemcon-Context from the request, and send Nemcon-Context: none outside of requests.";
const NO_CONTEXT = refusal(500, "INVALID_REQUEST", `This call has no context. ${ADVICE}`);
const UNKNOWN_CONTEXT = refusal(
  500,
  "INVALID_REQUEST",
  `This call's context is not that of a recent request. ${ADVICE}`,
);
const WRONG_PORT =
  "A request with a ticket has not come through this service's proxy, so its calls would commit alone. Let the caller's --call name the proxy's port, and not the application's.";
const OF_UNPROXIED = withFailure(refusal(500, "INVALID_REQUEST", WRONG_PORT), `INVALID_REQUEST ${WRONG_PORT}`);
const NOT_SENT = refusal(502, "NOT_ACTIVE", "The call was not sent, since its transaction has aborted.");

export class Calls {
  private readonly participant: string;
  private readonly callee: Upstream;
  private readonly deliveries: Deliveries;
  private readonly bodies: HeldBodies;
  private readonly log: Log;
  private readonly needsProof: boolean;

  constructor(participant: string, callee: Upstream, deliveries: Deliveries, options: ProxyOptions, log: Log) {
    this.participant = participant;
    this.callee = callee;
    this.deliveries = deliveries;
    this.bodies = new HeldBodies(options);
    this.log = log;
    this.needsProof = !options.unprobed.includes(participant);
  }

  async serve(call: IncomingMessage, response: ServerResponse): Promise<void> {
    const context = contextOf(call);
    if (context === undefined) return this.refuseStray(call, response, NO_CONTEXT);
    if (context === UNPROXIED) {
      this.log.error(`The call ${this.nameOf(call)} is refused. ${WRONG_PORT}`);
      return send(response, OF_UNPROXIED);
    }
    if (context === READ_ONLY) {
      if (mayWrite(call.method ?? "")) return send(response, WITHOUT_TICKET);
      return this.pass(call, READ_ONLY, response);
    }
    const run = this.deliveries.open.get(context);
    if (run !== undefined) {
      const answer = this.callWithin(run, call, response);
      run.calls.push(answer);
      run.called.push(this.participant);
      // A client behind a load balancer learns only by this header that its call has reached this port.
      const whole = await answer;
      return send(response, { ...whole, headers: [...whole.headers, [CALL_HEADER, "joined"]] });
    }
    const mayPassWithoutTicket = context === NO_TRANSACTION || (await this.deliveries.hasCommitted(context));
    if (mayPassWithoutTicket === null) this.refuseStray(call, response, UNKNOWN_CONTEXT);
    else if (mayPassWithoutTicket) this.pass(call, NO_TRANSACTION, response);
    else send(response, NOT_SENT);
  }

  close(): void {
    this.callee.close();
  }

  /** A service that only joins takes a write without a ticket only if its context is `none`. */
  private pass(call: IncomingMessage, context: string, response: ServerResponse): void {
    this.callee.stream(call, [...headersForCallee(call, this.callee.origin), CONTEXT_HEADER, context], response);
  }

  /** The call may belong to any open request, which may swallow the refusal. */
  private refuseStray(call: IncomingMessage, response: ServerResponse, refused: WholeResponse): void {
    const why = `The call ${this.nameOf(call)} had no known context.`;
    this.log.error(`${why} It is refused, and all open requests abort. ${ADVICE}`);
    for (const run of this.deliveries.open.values()) {
      run.failure ??= new FailedCall(`${ACCIDENT} ${why}`);
      run.hasMetStrayCall = true;
    }
    send(response, refused);
  }

  /** Never rejects. */
  private async callWithin(run: Run, call: IncomingMessage, response: ServerResponse): Promise<WholeResponse> {
    const givenUp = new AbortController();
    response.on("close", () => response.writableFinished || givenUp.abort());
    let isHeld = false;
    const answer = await this.bodies.hold(response, (held) => {
      isHeld = true;
      return this.invite(run, held, givenUp);
    });
    if (!isHeld) run.failure ??= new FailedCall(`The body of ${this.nameOf(call)} was refused with ${answer.status}.`);
    return answer;
  }

  private async invite(run: Run, held: HeldRequest, cancel: AbortController): Promise<WholeResponse> {
    const { request } = held;
    const name = this.nameOf(request);
    const named = headerOf(request, ACCEPT_HEADER);
    // An application that forwards its request's headers has not accepted what its own caller has.
    const isForwarded = TICKET_HEADER.toLowerCase() in request.headers && named === run.budget.accepted.join(", ");
    const accepted = isForwarded ? [] : acceptedIn(named);
    if (accepted === null) {
      run.failure ??= new FailedCall(malformedAccept(name).message);
      return refusal(500, "INVALID_REQUEST", malformedAccept(name).message);
    }
    let response = NOT_SENT;
    const unanswered = (failure: FailedCall): never => {
      response = responseWithout(failure);
      throw failure;
    };
    const call = { name, writes: mayWrite(request.method ?? ""), accepted };
    const sendWith = async (ticket: string): Promise<TicketFate> => {
      run.ledger.repeats.checkIsNew(name);
      const plain = headersForCallee(request, this.callee.origin);
      const probe = (): Promise<Answer> => this.callee.probe(name, request, plain, cancel.signal).catch(unanswered);
      const noProof = this.needsProof
        ? await run.branchAt(this.participant).prove(this.callee.origin.origin, ticket, probe)
        : null;
      if (noProof !== null) {
        const optOut = `--no-probe ${this.participant}`;
        // A client that renews its token after a 401, or waits after a 429, has to see that answer.
        response = standsForCall(noProof)
          ? noProof
          : refusal(502, "NOT_ACTIVE", unproven(name, noProof, optOut).message);
        return run.ledger.enterProbe(call, noProof, optOut);
      }
      const headers = run.withTicket(plain, ticket, "traceparent" in request.headers, accepted);
      const answer = await this.callee.exchange(name, held, headers, cancel.signal).catch(unanswered);
      const redirected = this.redirectedHere(answer, request);
      response =
        redirected ?? refusal(502, "NOT_ACTIVE", "The service redirects to another origin, so the transaction aborts.");
      const fate = run.ledger.enterAnswer(call, answer);
      if (redirected !== null) return fate;
      throw new FailedCall(`${name} redirects to another origin, where it would commit alone.`);
    };
    try {
      await run.transaction.on(this.participant).invite(async (ticket) => {
        const fate = await sendWith(ticket).catch((thrown: unknown) => {
          run.ledger.repeats.noteFailure(name, thrown);
          throw thrown;
        });
        if (fate === "unused") await run.branchAt(this.participant).returnTicket(ticket);
      });
    } catch (thrown) {
      cancel.abort();
      run.failure ??= new FailedCall(`${name} has failed${NemconError.is(thrown) ? `: ${thrown.message}` : "."}`);
    }
    return response;
  }

  /** A client that follows a redirect has to come back to this port. @returns null: it would send the call elsewhere */
  private redirectedHere(answer: Answer, call: IncomingMessage): WholeResponse | null {
    const { origin } = this.callee.origin;
    const location = answer.headers.find(([name]) => name === "location")?.[1];
    if (answer.status < 300 || answer.status >= 400 || location === undefined) return answer;
    const url = URL.parse(location, origin);
    // After a 303 a client only reads. After the other statuses some clients send the call again.
    if (url?.origin !== origin) return answer.status === 303 ? answer : null;
    if (!/^(?:https?:)?\/\//i.test(location)) return answer;
    const here = `http://127.0.0.1:${call.socket.localPort}${url.pathname}${url.search}${url.hash}`;
    return { ...answer, headers: answer.headers.map((each) => (each[0] === "location" ? ["location", here] : each)) };
  }

  private nameOf({ method = "", url = "" }: IncomingMessage): string {
    return describeCall(method, { origin: this.callee.origin.origin, pathname: url.replace(/\?.*/s, "") });
  }
}
