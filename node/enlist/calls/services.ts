/** The option `services`: within a scope, each HTTP or gRPC call to one of its addresses carries a new ticket. */

import { checkName } from "../../../runtime/base/errors/index.ts";
import { mayWrite, NO_TRANSACTION, UNPROXIED } from "../../../runtime/base/values/index.ts";
import { CLIENT_TRANSACT, isInClientTransact } from "../core/client-transact.ts";
import { currentContext, currentScope } from "../core/context.ts";
import { isReadOnlyCall, refuseWrite } from "../core/read-only-call.ts";
import { interceptChannels, interceptGrpc } from "./grpc/channels.ts";
import { invalid, serviceOptionsOf, type EnlistOptions } from "../options.ts";
import { addressOf, checkedAddress, covers, resembles, textOf, type ServiceAddress } from "./addresses.ts";
import { calleeOf, misspelledCallee, redirectedCallee, type CalledService } from "./callee.ts";
import { interceptFetch } from "./fetch.ts";
import { interceptHttp } from "./http.ts";
import { interceptHttp2 } from "./http2.ts";
import { markCalls } from "./marks.ts";
import type { Callee, Callees, CallMark } from "./ports.ts";

interface NamedService extends CalledService {
  readonly address: ServiceAddress;
}

/** One table by address serves all pools and all copies of this module: a call must not depend on which has the request. */
const KEY = Symbol.for("nemcon.services");
const shared = globalThis as { [KEY]?: Map<string, NamedService> };

const UNNAMED = "has refused a write without a ticket. Name that address in services, or call it in service.outside.";

/** Patches no HTTP client unless an address is named. @throws NemconError INVALID_REQUEST */
export function carryOnTo({ services = {}, client, grpc }: EnlistOptions): void {
  const named = Object.entries(services).map(([text, given]) => {
    const { participant, probe = true } = serviceOptionsOf(given);
    checkName(participant, "A participant in the option services");
    const address = checkedAddress(text);
    return { address, name: textOf(address), participant, needsProof: probe, client };
  });
  interceptChannels(grpc?.Channel, currentCallees, markOf);
  interceptGrpc(currentCallees, markOf);
  markCalls(markOf);
  for (const service of named) (shared[KEY] ??= intercept()).set(service.name, service);
}

function intercept(): Map<string, NamedService> {
  interceptFetch(currentCallees);
  interceptHttp(currentCallees);
  interceptHttp2(currentCallees);
  return new Map();
}

function currentCallees(): Callees | null {
  const context = currentContext();
  if (isInClientTransact(context)) return refusingWrites(() => invalid(CLIENT_TRANSACT));
  if (isReadOnlyCall(context)) return context.hasTicket ? null : refusingWrites(() => refuseWrite(context));
  const scope = currentScope();
  if (scope === undefined) return null;
  return (url, method) => {
    const called = addressOf(url);
    const service = serviceAt(called);
    if (service !== undefined) return calleeOf(scope, service);
    if (!mayWrite(method)) return null;
    if (scope.redirectedTo.has(url.origin)) return redirectedCallee(scope);
    const similar = namesLike(called);
    return similar.length === 0 ? null : misspelledCallee(scope, similar);
  };
}

/** Code without a context may have lost that of a transaction, so its calls get no mark. */
function markOf(method: string, urlOf: () => URL | null): CallMark | null {
  const context = currentContext();
  const url = context !== undefined && mayWrite(method) ? urlOf() : null;
  if (context === undefined || url === null || currentCallees()?.(url, method)) return null;
  if (context.kind === "unjoined")
    return "hasRefusedWrite" in context || serviceAt(addressOf(url)) === undefined
      ? null
      : { context: NO_TRANSACTION, noteAnswer: () => undefined };
  if (context.isClosed) return null;
  const noteAnswer = (failure?: string): void => {
    if (failure?.startsWith("INVALID_REQUEST ") && !context.isClosed) context.refuse(`${url.host} ${UNNAMED}`);
  };
  return { context: UNPROXIED, noteAnswer };
}

function refusingWrites(refuse: () => Error): Callees {
  const callee: Callee = { isInvited: () => false, call: () => Promise.reject(refuse()), refuse };
  return (url, method) => (mayWrite(method) && namesLike(addressOf(url)).length > 0 ? callee : null);
}

/** The longest prefix wins. */
function serviceAt(called: ServiceAddress): NamedService | undefined {
  const matches = [...(shared[KEY]?.values() ?? [])].filter(({ address }) => covers(address, called));
  return matches.toSorted((one, other) => other.address.path.length - one.address.path.length)[0];
}

function namesLike(called: ServiceAddress): string[] {
  return [...(shared[KEY]?.values() ?? [])].flatMap(({ address, name }) => (resembles(address, called) ? name : []));
}
