/** A program's values that nemcon stores as JSON: messages, and what a transaction with a key returns. */

import { checkName, checkTime, NemconError } from "../../errors/index.ts";
import { jsonOfProgram } from "./digits.ts";
import type { MessageOperation } from "../values.ts";

interface WrittenMessage extends Partial<Pick<MessageOperation, "key" | "delayMs">> {
  readonly topic: string;
  readonly body: unknown;
}

/** @throws NemconError INVALID_REQUEST */
export function toMessageOperation({ topic, key = "", body, delayMs = 0 }: WrittenMessage): MessageOperation {
  checkName(topic, "The topic of a message");
  checkTime(delayMs, "The option delayMs");
  if (key !== "") checkName(key, "The key of a message");
  return { kind: "message", topic, key, body: jsonOf(body, `a message for ${topic}`), delayMs };
}

/** @throws NemconError INVALID_REQUEST */
export function jsonOf(value: unknown, what: string): string {
  let text: string | undefined;
  try {
    text = jsonOfProgram(value);
  } catch (cause) {
    throw new NemconError("INVALID_REQUEST", `The value of ${what} can't be written as JSON.`, { cause });
  }
  if (text !== undefined) return text;
  throw new NemconError("INVALID_REQUEST", `The value of ${what} is ${typeof value}, which JSON has no form for.`);
}
