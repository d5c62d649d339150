/** What an application's process and the process of its SQLite participants tell each other. */

import type { ConfigInputs } from "../../runtime/host/config/index.ts";
import { NemconError } from "../../runtime/base/errors/index.ts";
import type { Misconfiguration } from "../../runtime/server/index.ts";
import type { SpanEvent } from "./relayed-spans.ts";

export const LEVELS = ["trace", "debug", "info", "warn", "error", "fatal"] as const;
export type Level = (typeof LEVELS)[number];

export type Command =
  | {
      readonly kind: "serve";
      readonly node: string;
      readonly input: ConfigInputs["participant"];
      readonly level: Level | "silent";
      readonly hasSpans: boolean;
      readonly restoreCommand: string | undefined;
      /** For a file whose journal lasts only as long as its node: how the names of such clusters begin. */
      readonly temporaryClusters: string | undefined;
    }
  | { readonly kind: "close" };

export type ChildReport = { readonly node: string } & (
  | { readonly kind: "serving" | "ready" }
  | { readonly kind: "refused" | "fatal"; readonly error: SentError }
  | { readonly kind: "not-ready"; readonly why: Misconfiguration; readonly address: string }
  | { readonly kind: "log"; readonly line: string }
  | { readonly kind: "span"; readonly event: SpanEvent }
);

type SentError = Pick<NemconError, "reason" | "message" | "details">;

export function sentError(thrown: unknown): SentError {
  const { reason, message, details } = NemconError.from(thrown);
  return { reason, message, details };
}

export function receivedError({ reason, message, details }: SentError): NemconError {
  return new NemconError(reason, message, { details });
}
