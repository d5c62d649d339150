/** What the resource needs from a transport to the application, and what both transports send. */

import { unescape } from "node:querystring";
import type { z } from "zod";
import type { Decision, TransactionId } from "../../../protocols/index.ts";
import { NemconError } from "../../../runtime/base/errors/index.ts";
import { limits } from "../../../runtime/base/values/index.ts";
import type { JsonCall } from "./statements.ts";

export type RequestName = "prepare" | Decision | "branches";

export type ApplicationRequest = Readonly<{
  transaction: TransactionId;
  branch: string;
  operations: readonly JsonCall[];
}>;

export interface ApplicationConnection {
  /** @param body null for `branches` @throws WrongAnswer, or Error if there is no answer yet */
  request<Answer>(
    name: RequestName,
    body: ApplicationRequest | null,
    answer: z.ZodType<Answer>,
    signal: AbortSignal,
  ): Promise<Answer>;
  close?(): void;
}

/** The application has answered, but not as it should. To ask again does not help. */
export class WrongAnswer extends Error {
  override readonly name = "WrongAnswer";
}

/** The application's server has answered with its status for a request that is too large. */
export class TooLarge extends WrongAnswer {}

/** The version of the requests and answers (docs/reference/applications.md). */
const FORMAT = 1;
const MOST_LIST_BYTES = 64 * 1024 * 1024;

export function mostAnswerBytes(name: RequestName): number {
  return name === "branches" ? MOST_LIST_BYTES : limits.resultBytesPerBranch;
}

/** The error of `new URL` would show the whole address. @throws NemconError CONFIG_INVALID */
export function parseAddress(url: string): URL {
  const parsed = URL.parse(url);
  if (parsed !== null) return parsed;
  throw new NemconError(
    "CONFIG_INVALID",
    "The application's address is not a URL. In a password, write / as %2F, ? as %3F and # as %23.",
  );
}

/** The headers of every request. The address's user and password are sent as basic authentication. */
export function headersFor({ username, password }: URL): Record<string, string> {
  const credentials = Buffer.from(unescape(`${username}:${password}`)).toString("base64");
  return {
    "nemcon-format": String(FORMAT),
    ...(username + password !== "" && { authorization: `Basic ${credentials}` }),
  };
}

/** @param request names the request in the error @throws WrongAnswer */
export function validAnswer<Answer>({ data, error }: z.ZodSafeParseResult<Answer>, request: string): Answer {
  if (error === undefined) return data;
  const [issue] = error.issues;
  throw new WrongAnswer(
    `the answer to ${request} is not as docs/reference/applications.md says: ${issue?.path.join(".")} ${issue?.message}`,
  );
}
