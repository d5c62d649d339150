/** How both commands that restore ask about, and report, the messages that waited in the backup. */

import { Option } from "commander";
import type { RestoredReport } from "../recovery/index.ts";
import { command } from "../../runtime/base/text/index.ts";
import { counted } from "../output.ts";

export function waitingMessagesOption(): Option {
  return new Option(
    "--waiting-messages <what>",
    "what a restore does with the messages that waited in the backup, and might take effect twice (default: park)",
  ).choices(["park", "deliver"]);
}

const MOST_POSITIONS = 50;

const OUTBOX = {
  park: "The rows of the outbox may have been sent since the backup, so the next start parks those that an inbox would not know (docs/operate/recovery.md#messages-that-waited).",
  deliver:
    "The next start sends the rows of the outbox as new messages. Delete those that were sent since the backup first, or their consumers handle them again.",
};

type Waiting = Pick<RestoredReport, "service" | "waiting" | "positions" | "outbox">;

/** @param isDone false: the restore has yet to be carried out */
export function waitingLines(report: Waiting, isDone = true): string[] {
  return [
    ...positionLines(report),
    ...topicLines(report, isDone),
    ...(report.outbox === undefined ? [] : [OUTBOX[report.outbox]]),
  ];
}

function positionLines({ service, positions = [] }: Waiting): string[] {
  const lines = positions.map(({ topic, position, sender, consumer }) =>
    consumer === undefined
      ? `The copy has its topic ${topic} up to the position ${position}. Later messages of ${service} that their consumers had not handled are lost.`
      : `The copy has the effects of ${sender}/${topic} up to the position ${position}, for the consumer ${consumer}. That consumer gets the later messages again, or stops and says why, so repair none of its rows unless it stops. What its handler then writes into an outbox is sent again.`,
  );
  const more = lines.length - MOST_POSITIONS;
  return more > 0 ? [...lines.slice(0, MOST_POSITIONS), `--json lists ${more} further positions.`] : lines;
}

function topicLines({ service, waiting = [] }: Waiting, isDone: boolean): string[] {
  return waiting.map(({ topic, consumer, count, isParked, isHarmless }) => {
    const messages = `${counted(count, "message", "messages")} of ${topic}`;
    if (consumer === "")
      return `${messages} had a delay, or no consumer yet, and will be delivered. A consumer that has handled one since the backup handles it again. To give all of them up for a new consumer, run this before you start that consumer: ${command("messages", topic, "--at", service, "--as", "CONSUMER", "--new", "--skip", "--coordinator", "ADDRESS")}`;
    const waited = `${messages} waited for the consumer ${consumer}, which may have handled them since the backup.`;
    if (!isParked) return `${waited} It gets them again${isHarmless ? ", and each takes effect once" : ""}.`;
    if (!isDone) return `${waited} They will be parked. A consumer that is newer than the backup gets them again.`;
    return `${waited} They are parked until you retry or drop them (docs/operate/recovery.md#messages-that-waited). List them with: ${command("messages", topic, "--at", service, "--as", consumer, "--parked", "--coordinator", "ADDRESS")}`;
  });
}
