/** `nemcon messages --rewind`: takes a consumer back, after it has said what that consumer will get again. */

import { withCoordinator } from "../../node/client/connection/coordinator.ts";
import type { StoredMessage } from "../../runtime/base/values/index.ts";
import { exit, usage } from "../../runtime/base/errors/index.ts";
import { agreed } from "../operator/agree.ts";
import { counted } from "../output.ts";
import type { Shell } from "../shell.ts";
import { printOutcome } from "../tx/show.ts";
import { consumerOf, requestOf, submitBetweenBatches, type MessagesAt } from "./requests.ts";

export interface Rewind {
  readonly topic: string;
  readonly consumer: string;
  /** The first position that comes again, or the earliest commit; `now`: none does. */
  readonly from: number | Date | "now";
  readonly yes: boolean;
}

const REPEATS =
  "A subscription's inbox skips those that it knows. Any other handler has their effects again, and sends its messages again.";

export async function rewind(shell: Shell, place: MessagesAt, { topic, consumer, from, yes }: Rewind): Promise<void> {
  const { output } = shell;
  const { status, known } = await consumerOf(shell, place, topic, consumer);
  const first = from === "now" ? null : await firstFrom(shell, place, topic, from, status.last);
  if (first === null && from !== "now")
    throw usage(
      `${topic} keeps no message from there on, and ends at the position ${status.last}. To go on without any, give --rewind now.`,
    );
  // Positions jump at a restore, so this may be too many.
  const most = first === null ? 0 : Math.min(status.last - first.position + 1, status.messages);
  const gone =
    typeof from === "number" && first !== null && first.position > Math.max(1, from)
      ? "Earlier ones are no longer kept. "
      : "";
  const text =
    first === null
      ? `${consumer} gets no message of ${topic} again, and goes on where it is, also if a restore has stopped it.`
      : `${consumer} gets the messages of ${topic} from the position ${first.position}, committed at ${new Date(first.atMs).toISOString()}. That makes up to ${counted(most, "message")}, with ${Math.min(known.behind, most)} that it has not had yet. ${gone}${REPEATS}`;
  if (yes) output.note(text);
  // No record keeps a reason.
  else if ((await agreed(shell, { word: "rewind", text, unasked: text, reason: "rewind", yes })) === null) {
    output.note("Nothing was done.");
    shell.exitCode = exit.failed;
    return;
  }
  const after = first === null ? Number.MAX_SAFE_INTEGER : first.position - 1;
  const outcome = await submitBetweenBatches(shell, place, { kind: "rewind", topic, consumer, after });
  shell.exitCode = printOutcome(outcome, place.coordinator, output);
}

/** The first message that is kept from a position or a time on; null: there is none. */
function firstFrom(
  shell: Shell,
  { coordinator, participant }: MessagesAt,
  topic: string,
  from: number | Date,
  last: number,
): Promise<StoredMessage | null> {
  return withCoordinator(shell.signal, coordinator, async ({ messages }, caller) => {
    const next = async (after: number): Promise<StoredMessage | null> =>
      (await messages.read(caller, requestOf({ participant, topic, after, limit: 1, waitMs: 0 }))).messages[0] ?? null;
    if (typeof from === "number") return next(Math.max(0, from - 1));
    let [low, high] = [0, last];
    while (low < high) {
      const middle = low + Math.floor((high - low) / 2);
      const message = await next(middle);
      if (message !== null && message.atMs < from.getTime()) low = message.position;
      else high = middle;
    }
    return next(low);
  });
}
