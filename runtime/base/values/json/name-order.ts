/**
 * Names in one order: of parameters, of arguments, and in the JSON of messages. Most languages keep them in maps without
 * an order of their own, so that a program which sends a request again may write them in another one.
 */

import { UnreadableBytes } from "../../packing/index.ts";
import { rawJson } from "./digits.ts";
import { packWithoutNotes, positionalPart, unpackWork } from "../packed.ts";
import type { BranchOperation, ParameterValue } from "../values.ts";

/**
 * Packed work without a heading, the same for any order of its names. It has no notes, since a request may be sent again
 * by a release that writes none. Work that can't be read stays as it is.
 */
export function inNameOrder(work: Uint8Array): Uint8Array {
  try {
    return positionalPart(work) ?? packWithoutNotes(unpackWork(work).operations.map(operationInOrder));
  } catch (thrown) {
    // The participant refuses it.
    if (thrown instanceof UnreadableBytes) return work;
    throw thrown;
  }
}

function operationInOrder(operation: BranchOperation): BranchOperation {
  switch (operation.kind) {
    case "sql": {
      const { parameters } = operation;
      if (Array.isArray(parameters)) return operation;
      return { ...operation, parameters: inOrder(parameters as Readonly<Record<string, ParameterValue>>) };
    }
    case "call":
      return { ...operation, arguments: inOrder(operation.arguments) };
    case "message":
      return { ...operation, body: jsonInOrder(operation.body) };
    default:
      return operation;
  }
}

function inOrder<T>(values: Readonly<Record<string, T>>): Record<string, T> {
  return Object.fromEntries(Object.entries(values).toSorted(([a], [b]) => (a < b ? -1 : 1)));
}

/** Numbers keep all their digits: two that differ only past 2^53 are two requests. */
function jsonInOrder(text: string): string {
  if (!text.includes("{")) return text;
  try {
    const json: unknown = JSON.parse(text, (_key, item: unknown, context?: { readonly source?: string }) => {
      if (typeof item === "number") return rawJson(context?.source ?? String(item));
      const isObject = typeof item === "object" && item !== null && !Array.isArray(item);
      return isObject ? inOrder(item as Readonly<Record<string, unknown>>) : item;
    });
    return JSON.stringify(json);
  } catch {
    // No JSON, or nested too deeply to look at.
    return text;
  }
}
