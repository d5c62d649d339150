/** A message as a CloudEvent (https://cloudevents.io) in JSON. */

import type { ReceivedMessage } from "../../node/client/index.ts";
import { idIn } from "../../runtime/base/values/index.ts";
import { digest, sourceText, type Source } from "./source.ts";

export function cloudEvent(source: Source, message: ReceivedMessage): string {
  const key = attributeText(message.key);
  const attributes = JSON.stringify({
    specversion: "1.0",
    // Both together name the event.
    source: sourceText(source),
    id: namedId(message) ?? String(message.position),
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
 * The same at each attempt. Unless the sender has named it, the transaction is part of it,
 * since a new database under an old name counts from 1 again.
 *
 * @param scope tells copies of a message apart that are all to be kept
 */
export function uniqueId(source: Source, message: ReceivedMessage, scope = ""): string {
  const named = namedId(message);
  const identity = named === null ? [message.position, message.transaction] : [named];
  return digest(JSON.stringify([sourceText(source), ...identity, scope]), 16);
}

/** The id that the sender has given the message, which no position equals. null: it has none. */
function namedId({ body }: ReceivedMessage): string | null {
  const id = idIn(body);
  return typeof id === "string" ? `named:${attributeText(id)}` : null;
}
