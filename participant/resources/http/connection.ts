/** Requests to the application. */

import { unescape } from "node:querystring";
import type { z } from "zod";
import { isError, NemconError } from "../../../runtime/errors/index.ts";
import { limits, parseJson, type Json } from "../../../runtime/values/index.ts";
import { charsetOf, decodeText, WrongEncoding } from "../../../runtime/text/index.ts";

/** The application has answered, but not as it should. To ask again does not help. */
export class WrongAnswer extends Error {
  override readonly name = "WrongAnswer";
}

/** The version of the requests and answers (docs/reference/applications.md). */
const FORMAT = 1;
const MOST_LIST_BYTES = 64 * 1024 * 1024;

export class ApplicationConnection {
  private readonly base: string;
  /** It may have a secret, so no error shows it. */
  private readonly query: string;
  private readonly headers: Readonly<Record<string, string>>;

  /** @param url user and password in it are sent as basic authentication, and its query with every request */
  constructor(url: string) {
    // The error of `new URL` has the whole address.
    const parsed = URL.parse(url);
    if (parsed === null)
      throw new NemconError(
        "CONFIG_INVALID",
        "The application's address is not a URL. In a password, write / as %2F, ? as %3F and # as %23.",
      );
    const { origin, pathname, search, username, password } = parsed;
    this.query = search;
    this.base = origin + pathname.replace(/\/$/, "");
    const credentials = Buffer.from(unescape(`${username}:${password}`)).toString("base64");
    this.headers = {
      "content-type": "application/json",
      "nemcon-format": String(FORMAT),
      ...(username + password !== "" && { authorization: `Basic ${credentials}` }),
    };
  }

  /** @param body null: a GET @throws WrongAnswer, or Error if there is no answer yet */
  async request<Answer>(path: string, body: Json, answer: z.ZodType<Answer>, signal: AbortSignal): Promise<Answer> {
    const [method, url] = [body === null ? "GET" : "POST", `${this.base}/${path}`];
    const sent = {
      method,
      headers: this.headers,
      signal,
      redirect: "manual",
      ...(body !== null && { body: JSON.stringify(body) }),
    } as const;
    const response = await fetch(url + this.query, sent).catch((error: Error) => {
      throw new Error(`${method} ${url}: ${isError(error.cause) ? error.cause.message : error.message}`);
    });
    const { ok, status } = response;
    const bytes = await bytesOf(response, url, body === null ? MOST_LIST_BYTES : limits.resultBytesPerBranch);
    if (status >= 500 || status === 408 || status === 429) throw new Error(`${method} ${url} answered ${status}`);
    const { data, error } = answerIn(bytes, response.headers, answer);
    // Applications often give a no, or the other outcome, the status 409.
    if (!ok && (status !== 409 || (data ?? null) === null))
      throw new WrongAnswer(`${method} ${url} answered ${status}`);
    if (error === undefined) return data;
    const [issue] = error.issues;
    throw new WrongAnswer(
      `the answer to ${method} ${url} is not as docs/reference/applications.md says: ${issue?.path.join(".")} ${issue?.message}`,
    );
  }
}

async function bytesOf({ body }: Response, url: string, mostBytes: number): Promise<Uint8Array> {
  const parts: Uint8Array[] = [];
  let bytes = 0;
  for await (const part of (body ?? []) as AsyncIterable<Uint8Array>) {
    bytes += part.length;
    if (bytes > mostBytes) throw new WrongAnswer(`the answer of ${url} is larger than ${mostBytes} bytes`);
    parts.push(part);
  }
  return Buffer.concat(parts);
}

/** Only what is taken from an answer has to be valid text, since any answer confirms a commit. @throws WrongAnswer */
function answerIn<Answer>(
  bytes: Uint8Array,
  headers: Headers,
  answer: z.ZodType<Answer>,
): z.ZodSafeParseResult<Answer> {
  const read = (text: string): z.ZodSafeParseResult<Answer> => answer.safeParse(jsonOf(text));
  const usedOf = (text: string): string => JSON.stringify(read(text).data ?? null);
  try {
    return read(decodeText(bytes, { charset: charsetOf(headers.get("content-type")), usedOf }));
  } catch (thrown) {
    if (!(thrown instanceof WrongEncoding)) throw thrown;
    if (usedOf(Buffer.from(bytes).toString()) === "null") return read("");
    throw new WrongAnswer(`the answer, ${thrown.message}, or name its charset in the Content-Type`);
  }
}

function jsonOf(text: string): unknown {
  try {
    return parseJson(text);
  } catch {
    return null;
  }
}
