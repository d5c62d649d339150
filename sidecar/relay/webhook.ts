/**
 * Webhooks: each message is a POST with a CloudEvent, as "HTTP 1.1 Web Hooks for Event Delivery" of CloudEvents and
 * Standard Webhooks say. A receiver may get an event more than once.
 */

import { STATUS_CODES } from "node:http";
import type { ReceivedMessage } from "../../node/client/index.ts";
import { cloudEvent, uniqueId } from "./event.ts";
import {
  refuseUnused,
  withoutTokens,
  type Answer,
  type Lane,
  type Source,
  type Target,
  type TargetOptions,
} from "./target.ts";
import { WebhookHeaders } from "./webhook-headers.ts";
import { secretsIn, startOfBody } from "./webhook-refusal.ts";

/** How long a receiver may take for one event, in milliseconds. */
const ANSWER_MS = 30_000;
/** The longest pause that a receiver may ask for, in milliseconds: a day. */
const LONGEST_PAUSE_MS = 86_400_000;

/**
 * What a status other than 2xx means. All that are not here are waited for, also 406, 411, 414 and 415: they are about
 * what all requests have in common, and would park the whole topic.
 */
const statuses: Readonly<Record<number, "refused" | "final">> = {
  400: "refused",
  409: "refused",
  410: "final",
  413: "refused",
  422: "refused",
};

/** With these a receiver asks for patience, so they never cost a message an attempt. */
const BUSY_STATUSES: ReadonlySet<number> = new Set([429, 503]);

/** Its Retry-After is about the sender's rate. That of any other status may be about one tenant or shard. */
const TOO_MANY_REQUESTS = 429;

export class Webhook implements Target {
  readonly most = 20;
  readonly address: string;
  readonly hidden: string;
  private readonly url: string;
  private readonly source: Source;
  private readonly headers: WebhookHeaders;
  private readonly isAtOnce: boolean;
  /** A Retry-After that holds for all lanes and keys. */
  private pause = { untilMs: 0, why: "" };

  /** @throws NemconError USAGE */
  constructor(url: URL, { source, access = {}, isAtOnce = false }: TargetOptions) {
    refuseUnused(access, ["credentialsFile", "authorityFile", "certificateFile", "keyFile"], "a webhook");
    this.address = url.origin + url.pathname;
    this.hidden = url.username + url.search;
    this.url = this.address + url.search;
    this.source = source;
    this.isAtOnce = isAtOnce;
    this.headers = new WebhookHeaders(url, access);
  }

  /** A receiver need not answer anything but events. */
  check(): Promise<{ readonly kind: "accepted" }> {
    return Promise.resolve({ kind: "accepted" });
  }

  async deliver(message: ReceivedMessage, _lane: Lane, signal: AbortSignal): Promise<Answer> {
    const leftMs = Math.ceil(this.pause.untilMs - performance.now());
    if (leftMs > 0) return { kind: "unavailable", why: this.pause.why, retryAfterMs: leftMs, isRateLimit: true };
    const body = cloudEvent(this.source, message);
    const headers = this.headers.of(`msg_${uniqueId(this.source, message)}`, body);
    try {
      const response = await fetch(this.url, {
        method: "POST",
        // A client that follows a redirection may send a GET without the event.
        redirect: "manual",
        headers,
        body,
        signal: AbortSignal.any([signal, AbortSignal.timeout(ANSWER_MS)]),
      });
      const answer = this.answerOf(response, message);
      if (answer.kind === "refused") {
        const said = await startOfBody(response, secretsIn(this.url, this.headers.secretsOf(headers)));
        return said === "" ? answer : { ...answer, why: `${answer.why}: ${said}` };
      }
      // The status is the answer, whatever becomes of the body.
      await response.body?.cancel().catch(() => undefined);
      return answer;
    } catch (thrown) {
      const cause = thrown instanceof Error && thrown.cause instanceof Error ? thrown.cause : thrown;
      const what = cause instanceof Error ? cause.message : String(cause);
      return {
        kind: "unavailable",
        why: `${withoutTokens(this.address)} gave no answer${what === "" ? "" : ` (${what})`}`,
        mayBeMessage: !isUnreachable(cause),
      };
    }
  }

  close(): Promise<void> {
    return Promise.resolve();
  }

  private answerOf({ ok, status, headers }: Response, { position }: ReceivedMessage): Answer {
    if (ok) return { kind: "accepted" };
    const address = withoutTokens(this.address);
    // The receiver's own status text may repeat a secret.
    const answered = `answered ${status} ${STATUS_CODES[status] ?? ""}`.trim();
    const kind = statuses[status] ?? "unavailable";
    if (kind === "final") return { kind, why: `${address} ${answered}: it wants no more events` };
    const location = URL.parse(headers.get("location") ?? "", this.address);
    const elsewhere =
      location === null || !headers.has("location")
        ? ""
        : `; give the relay the address that it names: ${withoutTokens(location.origin + location.pathname)}`;
    const retryAfterMs = retryAfterOf(headers);
    const why = `${address} ${answered}${elsewhere}`;
    if (kind === "refused") return { kind, why: `${address} refused the message at ${position}: it ${answered}` };
    const isRateLimit = status === TOO_MANY_REQUESTS;
    const holdsOnlyKey = this.isAtOnce && !isRateLimit;
    if (retryAfterMs > 0 && !holdsOnlyKey) this.pause = { untilMs: performance.now() + retryAfterMs, why };
    const mayBeMessage = retryAfterMs === 0 && !BUSY_STATUSES.has(status);
    return { kind, why, retryAfterMs, holdsOnlyKey, mayBeMessage, isRateLimit };
  }
}

/** Whether a request failed before the receiver could see its message. */
function isUnreachable(cause: unknown): boolean {
  if (cause instanceof AggregateError) return cause.errors.every(isUnreachable);
  const { syscall, code } = (cause ?? {}) as NodeJS.ErrnoException;
  return syscall === "connect" || syscall === "getaddrinfo" || code === "UND_ERR_CONNECT_TIMEOUT";
}

/** Seconds or a date (RFC 9110, 10.2.3). A date is compared with the receiver's own clock, which may differ from ours. */
function retryAfterOf(headers: Headers): number {
  const text = headers.get("retry-after") ?? "";
  const ms = /^[\d.]+$/.test(text)
    ? Number(text) * 1_000
    : timeOf(text) - (timeOf(headers.get("date") ?? "") || Date.now());
  return ms > 0 ? Math.min(Math.ceil(ms), LONGEST_PAUSE_MS) : 0;
}

/** The oldest form of an HTTP date names no zone, and means GMT. @returns NaN: it is no date */
function timeOf(text: string): number {
  if (!/^[A-Z]/.test(text)) return Number.NaN;
  return Date.parse(text.endsWith("GMT") ? text : `${text} GMT`);
}
