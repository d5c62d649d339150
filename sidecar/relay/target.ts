/** Where a topic's messages are carried to. Each other system has a file of its own. */

import type { ReceivedMessage } from "../../node/client/index.ts";
import { NemconError } from "../../runtime/base/errors/index.ts";
import type { Lane } from "./positions.ts";
import type { Source } from "./source.ts";

export type { Lane, Source };

export interface Target {
  /** For people, and for the consumer's name: without user, password and query. */
  readonly address: string;
  /** What else of the URL says who gets the messages. It may be secret. "": nothing. null: the kind of URL has none. */
  readonly hidden: string | null;
  /** How many messages are delivered in one transaction. */
  readonly most: number;
  /** Whether it knows a repeat only of the last parked message. Default: false. */
  readonly retriesAlone?: boolean;
  /** Looks at the other system before the first message. */
  check(): Promise<Exclude<Answer, { readonly kind: "refused" }>>;
  /** A message that the other system has already may come again, for example after a crash. Never throws. */
  deliver(message: ReceivedMessage, lane: Lane, signal: AbortSignal): Promise<Answer>;
  close(): Promise<void>;
}

/** `why` is a sentence for people, without its full stop and without secrets. */
export type Answer =
  | { readonly kind: "accepted" }
  /** About this message: it is parked after its attempts. */
  | { readonly kind: "refused"; readonly why: string }
  /** About the system, or unknown: the relay waits. mayBeMessage: a message that breaks its handler gets this answer too. */
  | {
      readonly kind: "unavailable";
      readonly why: string;
      readonly retryAfterMs?: number;
      readonly mayBeMessage?: boolean;
      /** Whether other keys may be sent before `retryAfterMs` is over. Default: false. */
      readonly holdsOnlyKey?: boolean;
      /** Whether the sender is too fast, which another relay would be too. Default: false. */
      readonly isRateLimit?: boolean;
    }
  /** About the address: the relay stops, and the messages stay. */
  | { readonly kind: "final"; readonly why: string };

/** How the relay and the other system prove who they are. */
export interface Access {
  /** Of the user in the URL. */
  readonly password?: string;
  readonly token?: string;
  readonly headers?: readonly (readonly [name: string, value: string])[];
  /** For signatures: several while one replaces another. */
  readonly secrets?: readonly string[];
  readonly credentialsFile?: string;
  readonly authorityFile?: string;
  readonly certificateFile?: string;
  readonly keyFile?: string;
}

export interface TargetOptions {
  readonly source: Source;
  readonly access?: Access;
  /** Whether messages of different keys may overtake each other. */
  readonly isAtOnce?: boolean;
}

const flags: Readonly<Record<keyof Access, string>> = {
  password: "--password-env",
  token: "--token-env",
  headers: "--header-env",
  secrets: "--secret-env",
  credentialsFile: "--credentials",
  authorityFile: "--tls-authority",
  certificateFile: "--tls-certificate",
  keyFile: "--tls-key",
};

/** A setting about security is never ignored. @throws NemconError USAGE */
export function refuseUnused(access: Access, unused: readonly (keyof Access)[], system: string): void {
  const given = unused.find((name) => access[name] !== undefined);
  if (given !== undefined)
    throw new NemconError(
      "USAGE",
      `${flags[given]} is not supported for ${system}: leave it out (docs/use/brokers.md#relays).`,
    );
}

/** Many services put a webhook's secret into its path. */
export function withoutTokens(text: string): string {
  return text.replaceAll(/(?<=[^/]\/)[^/\s"]{20,}/g, (part) => (/[\dA-Z]/.test(part) ? "…" : part));
}
