/** The option `services`: within a scope, each HTTP call to one of its origins carries a new ticket. */

import { checkName } from "../../../runtime/errors/index.ts";
import { callHeader } from "../../../runtime/values/index.ts";
import { warnOnce } from "../../warnings.ts";
import { CLIENT_TRANSACT, isInClientTransact, warnOfClientTransact } from "../client-transact.ts";
import { currentContext, currentScope, outside } from "../context.ts";
import { invalid, type EnlistOptions } from "../options.ts";
import type { TransactionScope } from "../scope-ports.ts";
import { delayShutdown } from "../waiting-work.ts";
import { interceptFetch } from "./fetch.ts";
import { interceptHttp } from "./http.ts";
import type { Callee, CurrentCallees } from "./ports.ts";

interface NamedService {
  readonly participant: string;
  readonly client: EnlistOptions["client"];
  readonly strict: boolean;
}

/** One table by origin serves all pools and all copies of this module: a call must not depend on which has the request. */
const KEY = Symbol.for("nemcon.services");
const shared = globalThis as { [KEY]?: Map<string, NamedService> };

/** Patches nothing unless an origin is named. @throws NemconError INVALID_REQUEST */
export function carryOnTo({ services = {}, client, strict = false }: EnlistOptions): void {
  const named = Object.entries(services).map(([address, participant]) => {
    checkName(participant, "A participant in the option services");
    return { origin: originOf(address), participant };
  });
  if (client === undefined) return;
  for (const { origin, participant } of named)
    (shared[KEY] ??= intercept()).set(origin, { participant, client, strict });
}

function originOf(address: string): string {
  const url = URL.parse(address);
  if (url !== null && /^https?:$/.test(url.protocol) && url.href === `${url.origin}/` && !url.host.includes("*"))
    return url.origin;
  const given = address.replace(/\/\/.*@/, "//…@");
  throw invalid(
    `The option services takes origins such as "http://stock:3000", without a path, a wildcard or credentials, and not "${given}".`,
  );
}

function intercept(): Map<string, NamedService> {
  const services = new Map<string, NamedService>();
  const currentCallees: CurrentCallees = () => {
    if (isInClientTransact(currentContext())) return ({ origin }) => calleeInClientTransact(services.get(origin));
    const scope = currentScope();
    if (scope === undefined) return null;
    return ({ origin }) => {
      const service = services.get(origin);
      if (service === undefined) warnOfOtherSpelling(origin, services.keys());
      return service === undefined ? null : calleeOf(scope, service);
    };
  };
  interceptFetch(currentCallees);
  interceptHttp(currentCallees);
  return services;
}

function calleeInClientTransact(service: NamedService | undefined): Callee | null {
  if (service === undefined) return null;
  warnOfClientTransact();
  if (!service.strict) return null;
  const refuse = (): Error => invalid(CLIENT_TRANSACT);
  return { isInvited: () => false, call: () => Promise.reject(refuse()), refuse };
}

function warnOfOtherSpelling(origin: string, named: Iterable<string>): void {
  const plain = (each: string): string => each.replace(/^https?:\/\/((localhost|127\.0\.0\.1|\[::1\])(?=:|$))?/, "");
  for (const each of named)
    if (plain(each) === plain(origin))
      warnOnce(
        "NEMCON_UNNAMED_ORIGIN",
        `A call to ${origin} carries no ticket, and commits alone. The option services names ${each}.`,
      );
}

function calleeOf(scope: TransactionScope, { participant, client }: NamedService): Callee {
  const invite: Callee["call"] = async (send) => {
    try {
      const transaction = await scope.transaction(scope.home.options.client ?? client);
      await transaction.on(participant).invite((ticket) => send(ticket, callHeader(scope.nextCall())));
    } catch (thrown) {
      throw scope.fail(thrown);
    }
  };
  return {
    isInvited: (header) => header !== scope.ticket && String(header).startsWith(`${scope.transactionId}~`),
    call: (send) => {
      if (scope.isClosed || scope.failure !== null)
        return delayShutdown(
          scope.home,
          scope.afterCommit().then(() => send(null)),
        );
      return scope.track(outside(() => invite(send)));
    },
    refuse: (why) => (scope.isClosed ? invalid(why) : scope.refuse(why)),
  };
}
