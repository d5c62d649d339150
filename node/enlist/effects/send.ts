/** `service.send`: a message that exists if and only if the surrounding work commits. */

import type { MessageOptions } from "../../client/index.ts";
import { checkName } from "../../../runtime/base/errors/index.ts";
import { toMessageOperation } from "../../../runtime/base/values/index.ts";
import { currentScope } from "../core/context.ts";
import { invalid } from "../options.ts";
import type { EnlistedPool } from "../core/scope-ports.ts";
import { AMBIGUOUS_EFFECT } from "./local-effects.ts";

export interface ServiceSendOptions extends MessageOptions {
  /** The participant that has the topic. Default: the service's own. */
  readonly at?: string;
}

const NO_TRANSACTION =
  "send needs a running transaction, since a message can't commit with a local one. Put service.atomic around the work, and around its local transactions, or choose its request by the option atomicRequests. An after-commit hook is too late: send before the commit.";

export async function send(
  pool: EnlistedPool,
  topic: string,
  body: unknown,
  options: ServiceSendOptions = {},
): Promise<void> {
  const scope = currentScope();
  if (scope?.failure) throw scope.fail(scope.failure);
  if (scope === undefined || scope.isClosed) throw invalid(NO_TRANSACTION);
  try {
    const { client, participant } = pool.options;
    const { at = participant, key = "", delayMs = 0, ...others } = options;
    const [unknown] = Object.keys(others);
    if (unknown !== undefined) throw invalid(`send has no option ${unknown}. It has key, delayMs and at.`);
    if (client === undefined || at === undefined)
      throw invalid('send needs two options: enlist(pool, { client: connect(), participant: "name" }).');
    if (scope.mayHaveSurvivors) throw invalid(AMBIGUOUS_EFFECT);
    checkName(at, "The option at");
    const message = toMessageOperation({ topic, body, key, delayMs });
    scope.heldMessages.add({ effect: scope.newEffect(), at, message, client });
  } catch (thrown) {
    // The work must not commit without its message, also if nobody awaits this call.
    throw scope.fail(thrown);
  }
}
