/** Sends transactions over SubmitStream with generated stubs, as a client in any language would. */

import type * as proto from "../../../proto/gen/index.ts";
import { limits } from "../../../runtime/values/index.ts";
import { branchMessages, coordinatorStub } from "./messages.ts";
import { tellOutcome, type Tell, type Way } from "./way.ts";

export function stubsWay(address: string): Way {
  const client = coordinatorStub(address);
  const call = client.SubmitStream();
  const open = new Map<number, Tell>();
  let lastTag = 0;
  let isLost = false;
  const waiting: { tag: number; submit: { branches: ReturnType<typeof branchMessages> } }[] = [];
  const flush = (): void => {
    while (waiting.length > 0) call.write({ submits: waiting.splice(0, limits.submitsPerMessage) });
  };
  call.on("data", ({ answers }: proto.SubmitStreamResponse__Output) => {
    for (const { tag, outcome, refusal } of answers) {
      const tell = open.get(tag);
      if (tell === undefined) continue;
      open.delete(tag);
      if (outcome) tellOutcome(outcome, tell);
      else tell(refusal ? "aborted" : "unknown", refusal?.reason ?? "an answer without an outcome");
    }
  });
  call.on("error", (error) => {
    isLost = true;
    const lost = [...open.values()];
    open.clear();
    for (const tell of lost) tell("unknown", error.message);
  });
  return {
    isLost: () => isLost,
    submit: ({ branches }, tell) => {
      lastTag += 1;
      open.set(lastTag, tell);
      // Transactions that the answers of one message start are sent together in one message, without delay.
      if (waiting.length === 0) queueMicrotask(flush);
      waiting.push({ tag: lastTag, submit: { branches: branchMessages(branches) } });
    },
  };
}
