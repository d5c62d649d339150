/** A call of a scope to a named service: it gets its ticket, and its answer is judged (docs/use/aborts.md#what-a-status-does). */

import { NemconError } from "../../../runtime/base/errors/index.ts";
import {
  acceptedIn,
  ALONE,
  CALL_HEADER,
  callHeader,
  invitesRepeat,
  isFailedCall,
  isSuccessfulCall,
  malformedAccept,
  mayWrite,
  portOf,
  PROBE,
  refusalOf,
  standsForCall,
  TICKET_HEADER,
  unproven,
  type CallAnswer,
} from "../../../runtime/base/values/index.ts";
import { withoutContext } from "../core/context.ts";
import type { CallScope } from "../core/scope-ports.ts";
import { delayShutdown } from "../core/waiting-work.ts";
import { invalid, type EnlistOptions } from "../options.ts";
import { BATCH } from "./batches.ts";
import type { Callee, OnAnswer, WaitingCall } from "./ports.ts";

export interface CalledService {
  /** As the option `services` names it. */
  readonly name: string;
  readonly participant: string;
  readonly needsProof: boolean;
  readonly client: EnlistOptions["client"];
}

const NO_PROBE = "probe: false for its address in services";

export function calleeOf(scope: CallScope, service: CalledService): Callee {
  return scopeCallee(scope, (call) => {
    const accepted = acceptedIn(call.accept);
    if (accepted === null) return Promise.reject(scope.fail(malformedAccept(call.name)));
    if (call.isBatch) return Promise.reject(scope.refuse(`${call.name} ${BATCH}`));
    return scope.track(withoutContext(() => invite(scope, service, call, accepted)));
  });
}

/** For a call that may write, and may reach a named service without a ticket. @param names those services' addresses */
export function misspelledCallee(scope: CallScope, names: readonly string[]): Callee {
  const why = `would commit alone, since the option services names only ${names.join(", ")}. Name this address too, or call it in service.outside.`;
  return scopeCallee(scope, ({ name }) => Promise.reject(scope.refuse(`${name} ${why}`)));
}

/** For a call that may write, and follows a named service's redirect to an address that is not named. */
export function redirectedCallee(scope: CallScope): Callee {
  const why = "follows the redirect of a named service, and would commit alone. Name this address in services too.";
  return scopeCallee(scope, ({ name }) => Promise.reject(scope.refuse(`${name} ${why}`)));
}

/** @param callWithin takes the calls that begin while the scope is open */
function scopeCallee(scope: CallScope, callWithin: Callee["call"]): Callee {
  return {
    isInvited: (header) =>
      header === PROBE || (header !== scope.ticket && String(header).startsWith(`${scope.transactionId}~`)),
    call: (call) => {
      scope.repeats.noteStart(call.name);
      if (!scope.isClosed && scope.failure === null) return callWithin(call);
      return delayShutdown(
        scope.home,
        scope.waitForCommit().then(() => call.send(null, () => undefined)),
      );
    },
    refuse: (why) => (scope.isClosed ? invalid(why) : scope.refuse(why)),
  };
}

async function invite(
  scope: CallScope,
  service: CalledService,
  call: WaitingCall,
  accepted: readonly number[],
): Promise<void> {
  try {
    const transaction = await scope.transaction(scope.home.options.client ?? service.client);
    const branch = transaction.on(service.participant);
    const port = portOf(branch);
    const sendWith = async (ticket: string): Promise<void> => {
      scope.repeats.checkIsNew(call.name);
      const noProof = service.needsProof ? await port.prove(service.name, ticket, () => call.probe()) : null;
      if (noProof !== null && !standsForCall(noProof)) throw unproven(call.name, noProof, NO_PROBE);
      if (scope.failure !== null) throw scope.failure;
      let isRefusedRead = false;
      const overlaps = call.mayEndEarly && noProof === null ? port.overlaps : undefined;
      const onAnswer: OnAnswer = (answer, part) => {
        overlaps?.noteAnswer(ticket, part === ALONE);
        const target = answer.status >= 300 && answer.status < 400 ? URL.parse(answer.location ?? "") : null;
        if (target !== null && mayWrite(call.method)) scope.redirectedTo.add(target.origin);
        if (isFailedCall(answer) || (noProof === null && isSuccessfulCall(answer, accepted))) return;
        const why = noProof === null ? refusalOf(call.name, answer) : unproven(call.name, answer, NO_PROBE).message;
        if (mayWrite(call.method)) noteRefusal(scope, call.name, answer, why);
        else isRefusedRead = invitesRepeat(answer);
      };
      // A client that renews its token after a 401, or waits after a 429, has to see the probe's answer.
      if (noProof !== null) await call.answerAsProbed(onAnswer);
      else {
        scope.hasWritingCall ||= mayWrite(call.method);
        const progress = callHeader({ ...scope.nextCall(), part: overlaps?.askCallee(ticket) });
        await call.send({ [TICKET_HEADER]: ticket, [CALL_HEADER]: progress }, onAnswer);
      }
      // A gateway may have refused it. A read can be repeated within this run, and needs no service that joins.
      if (isRefusedRead) await port.returnTicket(ticket);
    };
    await branch.invite((ticket) =>
      sendWith(ticket).catch((thrown: unknown) => {
        scope.repeats.noteFailure(call.name, thrown);
        throw thrown;
      }),
    );
  } catch (thrown) {
    throw scope.fail(thrown);
  }
}

/** A refusal only marks the transaction, so that the application can still answer it with its own error or response. */
function noteRefusal(scope: CallScope, call: string, answer: CallAnswer, why: string): void {
  if (invitesRepeat(answer)) scope.repeats.noteRefusal(call, answer.status);
  scope.refusedCall ??= { name: call, status: answer.status };
  scope.setRollbackOnly(new NemconError("NOT_ACTIVE", why, { cause: { status: answer.status } }));
}
