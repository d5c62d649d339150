/** A message as a CloudEvent (https://cloudevents.io) in JSON. */

import type { ReceivedMessage } from "../../node/client/index.ts";
import { digest, sourceText, type Source } from "./source.ts";

export function cloudEvent(source: Source, message: ReceivedMessage): string {
  const key = attributeText(message.key);
  const attributes = JSON.stringify({
    specversion: "1.0",
    // Both together name the event.
    source: sourceText(source),
    id: String(message.position),
    type: attributeText(source.topic),
    time: message.committedAt.toISOString(),
    ...(key === "" ? {} : { subject: key, partitionkey: key }),
    datacontenttype: "application/json",
  });
  // The stored text, since parsing rounds long numbers.
  return `${attributes.slice(0, -1)},"data":${message.json}}`;
}

/** Percent-encodes the characters that the type String of CloudEvents forbids. */
function attributeText(text: string): string {
  return text.toWellFormed().replaceAll(/[\p{Cc}\p{Noncharacter_Code_Point}]/gu, encodeURIComponent);
}

/**
 * The same at each attempt. The transaction is part of it, since a new database under an old name counts from 1 again.
 *
 * @param scope tells copies of a message apart that are all to be kept
 */
export function uniqueId(source: Source, { position, transaction }: ReceivedMessage, scope = ""): string {
  return digest(JSON.stringify([sourceText(source), position, transaction, scope]), 16);
}
