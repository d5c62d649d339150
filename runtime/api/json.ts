/**
 * Values, outcomes and states of transactions as JSON, without loss: an integer past 2^53 is
 * `{"integer":"9223372036854775807"}`, a blob `{"blob":"<base64>"}`, and a real number that JSON would show as an
 * integer or can't show is `{"real":1}` or `{"real":"-Infinity"}`. `runtime/api/document` reads the same forms.
 */

import { parseJson, valueToJson, type Json, type OperationResult } from "../base/values/index.ts";
import type { TransactionOutcome } from "./outcome.ts";
import type { TransactionStatus } from "./transactions.ts";

export { valueToJson, type Json };

export function resultsToJson(results: readonly OperationResult[]): Json {
  return results.map(({ rowsAffected, columns, rows, types, unlocked }) => ({
    rowsAffected,
    columns,
    ...(types && { types }),
    rows: rows.map((row) => row.map(valueToJson)),
    ...(unlocked && { unlocked }),
  }));
}

export function outcomeToJson(outcome: TransactionOutcome): Readonly<Record<string, Json>> {
  const { transaction, kind } = outcome;
  const json = { transaction, outcome: kind };
  switch (kind) {
    case "committed": {
      const { heuristic, detail, results, returned } = outcome;
      const branches = Object.entries(results).map(([participant, own]) => ({
        participant,
        results: resultsToJson(own),
      }));
      return {
        ...json,
        ...(detail === undefined ? {} : { detail }),
        ...(heuristic ? { heuristic } : {}),
        ...(branches.length === 0 ? {} : { branches }),
        ...(returned !== undefined && { value: storedValue(returned) }),
      };
    }
    case "aborted": {
      const { reason, detail, participant, retryable, sqlState, errorNumber, constraint } = outcome;
      return {
        ...json,
        ...whyJson(reason, detail),
        ...(participant === null ? {} : { participant }),
        retryable,
        ...(sqlState !== undefined && { sqlState }),
        ...(errorNumber !== undefined && { errorNumber }),
        ...(constraint !== undefined && { constraint }),
      };
    }
    case "unknown":
      return { ...json, ...whyJson("", outcome.detail) };
    case "forgotten":
      return json;
    default:
      return kind satisfies never;
  }
}

export function statusToJson(status: TransactionStatus): Readonly<Record<string, Json>> {
  const { transaction, protocol, state, participants, startedAt, endedAt, settled, key, caller } = status;
  return {
    transaction,
    protocol,
    state,
    ...(state === "heuristic" ? { settled } : {}),
    ...whyJson(status.reason, status.detail),
    participants,
    ...(key !== undefined && { key }),
    ...(caller !== undefined && { caller }),
    startedAt: startedAt?.toISOString() ?? null,
    endedAt: endedAt?.toISOString() ?? null,
  };
}

function whyJson(reason: string, detail: string): Readonly<Record<string, Json>> {
  return { ...(reason === "" ? {} : { reason }), ...(detail === "" ? {} : { detail }) };
}

/** A caller by gRPC may store any text. */
function storedValue(text: string): Json {
  try {
    return parseJson(text);
  } catch {
    return text;
  }
}
