/** `nemcon messages --park`: sets a pending message aside, also while a worker keeps trying it. */

import { usage } from "../../runtime/base/errors/index.ts";
import { command } from "../../runtime/base/text/index.ts";
import { ALL_LANES, type ParkedOperation } from "../../runtime/base/values/index.ts";
import type { Shell } from "../shell.ts";
import { printOutcome } from "../tx/show.ts";
import { consumerOf, readPending, submitBetweenBatches, type MessagesAt } from "./requests.ts";

export async function parkMessage(
  shell: Shell,
  place: MessagesAt,
  { topic, consumer, position }: Pick<ParkedOperation, "topic" | "consumer" | "position">,
): Promise<void> {
  const { coordinator, participant } = place;
  const about = ["messages", topic, "--at", participant];
  const { nextPosition } = (await consumerOf(shell, place, topic, consumer)).known;
  const pending = await readPending(shell, place, { topic, consumer, after: position - 1, limit: 1 });
  if (pending.messages[0]?.position !== position) {
    const next = nextPosition === 0 ? "No message waits for it." : `Its next message is ${nextPosition}.`;
    throw usage(
      `${consumer} has no pending message ${position} of ${topic}: it is handled, parked or not sent yet. ${next}`,
    );
  }
  const lane = { topic, consumer, lane: ALL_LANES, lanes: 1, after: 0 };
  const parking = { kind: "fail", ...lane, position, reason: "An operator has parked it.", attempts: 1 } as const;
  const outcome = await submitBetweenBatches(shell, place, parking);
  shell.exitCode = printOutcome(outcome, coordinator, shell.output);
  if (outcome.kind !== "committed") return;
  const retry = command(...about, "--as", consumer, "--retry", String(position));
  shell.output.note(
    `Message ${position} of ${topic} is parked, and ${consumer} goes on with other keys. To deliver it later: ${retry}`,
  );
}
