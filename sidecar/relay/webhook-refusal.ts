/** The start of a refusal's body, for the reason of a parked message. Operators see that, and it must show no secret. */

import { unescape } from "node:querystring";
import { withoutTokens } from "./target.ts";

/** The most that is read, and the most characters that are shown. */
const [MOST_BYTES, MOST_SHOWN] = [16_384, 300];
/** How long the body may take after the status, in milliseconds. */
const BODY_MS = 1_000;
const HIDDEN = "…";

/** What a request carries that may be a secret, in the forms in which a receiver may repeat it. */
export function secretsIn(url: string, headerValues: readonly string[]): string[] {
  const { pathname, search, searchParams } = new URL(url);
  const plain = [
    ...headerValues,
    ...searchParams.values(),
    ...search
      .slice(1)
      .split("&")
      .map((pair) => pair.slice(pair.indexOf("=") + 1)),
    ...pathname.split("/").filter((part) => withoutTokens(`a/${part}`) !== `a/${part}`),
  ].flatMap((each) => [each, unescape(each)]);
  const forms = plain.flatMap((each) => {
    const json = JSON.stringify(each).slice(1, -1);
    return [each, encodeURIComponent(each.toWellFormed()), json, json.replaceAll("/", "\\/")];
  });
  return [...new Set(forms)].filter((each) => each !== "");
}

/** @returns one line of text; empty: the body is empty or no text */
export async function startOfBody({ body }: Response, secrets: readonly string[]): Promise<string> {
  if (body === null) return "";
  const { bytes, isWhole } = await firstBytes(body);
  if (bytes.includes(0)) return "";
  const text = new TextDecoder().decode(bytes, { stream: !isWhole });
  const line = withoutSecrets(text, secrets, isWhole)
    .replaceAll(/[\s\p{Cc}\p{Cf}]+/gu, " ")
    .trim();
  return line.length > MOST_SHOWN ? `${line.slice(0, MOST_SHOWN).toWellFormed()}${HIDDEN}` : line;
}

/** Secrets may overlap, so all are found before any is replaced. */
function withoutSecrets(text: string, secrets: readonly string[], isWhole: boolean): string {
  const isSecret = new Uint8Array(text.length);
  for (const secret of secrets) {
    for (const { index } of text.matchAll(new RegExp(`(?=${RegExp.escape(secret)})`, "gi")))
      isSecret.fill(1, index, index + secret.length);
    if (isWhole) continue;
    // The text may end within a secret.
    for (let at = Math.max(0, text.length - secret.length); at < text.length; at += 1)
      if (secret.startsWith(text.slice(at))) isSecret.fill(1, at);
  }
  return Array.from(isSecret, (is, at) => (is === 0 ? text[at] : isSecret[at - 1] === 1 ? "" : HIDDEN)).join("");
}

/** The status is the answer, whatever becomes of the body. */
async function firstBytes(body: ReadableStream<Uint8Array>): Promise<{ bytes: Buffer; isWhole: boolean }> {
  const reader = body.getReader();
  const chunks: Uint8Array[] = [];
  let [size, isWhole, isLate] = [0, false, false];
  const end = (): Promise<void> => reader.cancel().catch(() => undefined);
  const timer = setTimeout(() => {
    isLate = true;
    void end();
  }, BODY_MS);
  while (size < MOST_BYTES) {
    const next = await reader.read().catch(() => null);
    isWhole = next?.done === true && !isLate;
    if (next?.value === undefined) break;
    chunks.push(next.value);
    size += next.value.length;
  }
  clearTimeout(timer);
  await end();
  return { bytes: Buffer.concat(chunks, Math.min(size, MOST_BYTES)), isWhole };
}
