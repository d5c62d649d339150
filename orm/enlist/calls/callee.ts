/** A call of a scope to a named service: it gets its ticket, and its answer is judged (docs/use/aborts.md#what-a-status-does). */

import type { Branch } from "../../../client/index.ts";
import { NemconError } from "../../../runtime/errors/index.ts";
import {
  acceptedIn,
  ALONE,
  CALL_HEADER,
  callHeader,
  invitesRepeat,
  isFailedCall,
  isSuccess,
  malformedAccept,
  mayWrite,
  OVERLAPS,
  PROBE,
  PROOFS,
  refusalOf,
  standsForCall,
  TICKET_HEADER,
  unproven,
  type CallAnswer,
  type OverlappingBranch,
  type ProvingBranch,
} from "../../../runtime/values/index.ts";
import { withoutContext } from "../core/context.ts";
import type { TransactionScope } from "../core/scope-ports.ts";
import { delayShutdown } from "../core/waiting-work.ts";
import { invalid, type EnlistOptions } from "../options.ts";
import { BATCH } from "./batches.ts";
import type { Callee, WaitingCall } from "./ports.ts";

export interface CalledService {
  /** As the option `services` names it. */
  readonly name: string;
  readonly participant: string;
  readonly needsProof: boolean;
  readonly client: EnlistOptions["client"];
}

const NO_PROBE = "probe: false for its address in services";

export function calleeOf(scope: TransactionScope, service: CalledService): Callee {
  return scopeCallee(scope, (call) => {
    const accepted = acceptedIn(call.accept);
    if (accepted === null) return Promise.reject(scope.fail(malformedAccept(call.name)));
    if (call.isBatch) return Promise.reject(scope.refuse(`${call.name} ${BATCH}`));
    return scope.track(withoutContext(() => invite(scope, service, call, accepted)));
  });
}

/** For a call that may write, and may reach a named service without a ticket. @param names those services' addresses */
export function misspelledCallee(scope: TransactionScope, names: readonly string[]): Callee {
  const why = `would commit alone, since the option services names only ${names.join(", ")}. Name this address too, or call it in service.outside.`;
  return scopeCallee(scope, ({ name }) => Promise.reject(scope.refuse(`${name} ${why}`)));
}

/** @param callWithin takes the calls that begin while the scope is open */
function scopeCallee(scope: TransactionScope, callWithin: Callee["call"]): Callee {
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
  scope: TransactionScope,
  service: CalledService,
  call: WaitingCall,
  accepted: readonly number[],
): Promise<void> {
  try {
    const transaction = await scope.transaction(scope.home.options.client ?? service.client);
    const branch = transaction.on(service.participant) as Branch & ProvingBranch & OverlappingBranch;
    const sendWith = async (ticket: string): Promise<void> => {
      scope.repeats.checkIsNew(call.name);
      const noProof = service.needsProof ? await branch[PROOFS](service.name, ticket, () => call.probe()) : null;
      if (noProof !== null) return answerAsProbed(scope, call, noProof);
      if (scope.failure !== null) throw scope.failure;
      scope.hasWritingCall ||= mayWrite(call.method);
      const overlaps = call.mayEndEarly ? branch[OVERLAPS] : undefined;
      const progress = callHeader({ ...scope.nextCall(), part: overlaps?.askCallee(ticket) });
      return call.send({ [TICKET_HEADER]: ticket, [CALL_HEADER]: progress }, (answer, part) => {
        overlaps?.noteAnswer(ticket, part === ALONE);
        judge(scope, call, answer, accepted);
      });
    };
    const invited = branch.invite((ticket) =>
      sendWith(ticket).catch((thrown: unknown) => {
        scope.repeats.noteFailure(call.name, thrown);
        throw thrown;
      }),
    );
    scope.calls.push(invited);
    await invited;
  } catch (thrown) {
    throw scope.fail(thrown);
  }
}

/** A refusal only marks the transaction, so that the application can still answer it with its own error or response. */
function judge(
  scope: TransactionScope,
  { name, method }: WaitingCall,
  answer: CallAnswer,
  accepted: readonly number[],
): void {
  scope.once ??= answer.once ?? null;
  if (isFailedCall(answer) || isSuccess(answer, accepted)) return;
  if (invitesRepeat(answer)) scope.repeats.noteRefusal(name, answer.status);
  if (mayWrite(method)) mark(scope, refusalOf(name, answer), answer);
}

/** A client that renews its token after a 401, or waits after a 429, has to see that answer. */
function answerAsProbed(scope: TransactionScope, call: WaitingCall, probed: CallAnswer): Promise<void> {
  const failure = unproven(call.name, probed, NO_PROBE);
  if (!standsForCall(probed)) throw failure;
  return call.answerAsProbed((answer) => {
    if (isFailedCall(answer)) return;
    scope.repeats.noteRefusal(call.name, answer.status);
    mark(scope, failure.message, answer);
  });
}

function mark(scope: TransactionScope, why: string, { status }: CallAnswer): void {
  scope.setRollbackOnly(new NemconError("NOT_ACTIVE", why, { cause: { status } }));
}
