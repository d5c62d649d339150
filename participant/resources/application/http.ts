/** Requests to the application over HTTP. */

import type { z } from "zod";
import { isError } from "../../../runtime/base/errors/index.ts";
import { parseJson, type Json } from "../../../runtime/base/values/index.ts";
import { charsetOf, decodeText, WrongEncoding } from "../../../runtime/base/text/index.ts";
import {
  headersFor,
  mostAnswerBytes,
  parseAddress,
  TooLarge,
  validAnswer,
  WrongAnswer,
  type ApplicationConnection,
  type RequestName,
} from "./connection.ts";

export class HttpConnection implements ApplicationConnection {
  private readonly base: string;
  /** It may have a secret, so no error shows it. */
  private readonly query: string;
  private readonly headers: Readonly<Record<string, string>>;

  /** @param url user and password in it are sent as basic authentication, and its query with every request */
  constructor(url: string) {
    const address = parseAddress(url);
    this.query = address.search;
    this.base = address.origin + address.pathname.replace(/\/$/, "");
    this.headers = { "content-type": "application/json", ...headersFor(address) };
  }

  /** @param body null: a GET @throws WrongAnswer, or Error if there is no answer yet */
  async request<Answer>(
    name: RequestName,
    body: Json,
    answer: z.ZodType<Answer>,
    signal: AbortSignal,
  ): Promise<Answer> {
    const [method, url] = [body === null ? "GET" : "POST", `${this.base}/${name}`];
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
    const bytes = await bytesOf(response, url, mostAnswerBytes(name));
    if (status >= 500 || status === 408 || status === 429) throw new Error(`${method} ${url} answered ${status}`);
    if (status === 413) throw new TooLarge(`${method} ${url} answered ${status}`);
    const parsed = answerIn(bytes, response.headers, answer);
    // Applications often give a no, or the other outcome, the status 409.
    if (!ok && (status !== 409 || (parsed.data ?? null) === null))
      throw new WrongAnswer(`${method} ${url} answered ${status}`);
    return validAnswer(parsed, `${method} ${url}`);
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
