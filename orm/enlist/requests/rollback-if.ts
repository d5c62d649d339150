/** The option `rollbackIf`, for services that report failures with a status below 500. */

import * as zlib from "node:zlib";

import { propertyOf } from "../../properties.ts";
import { warnOnce } from "../../warnings.ts";
import { invalid, type JoinedResponse } from "../options.ts";
import type { TransactionScope } from "../core/scope-ports.ts";

/** A handler's whole response, as it would be sent. */
export interface EncodedResponse {
  readonly status: number;
  /** @param name in lower case @returns "": there is no such header */
  header(name: string): string;
  bytes(): Buffer;
}

const GRAPHQL_KEYS: ReadonlySet<string> = new Set(["data", "errors", "extensions"]);
const GRAPHQL_ERRORS =
  "A joined request has answered with GraphQL errors, and its writes commit unless the caller aborts. To roll such requests back, give enlist the option rollbackIf: hasGraphqlErrors.";

/** For the option `rollbackIf`: whether the body is a GraphQL result with errors, or a batch with such a result. */
export function hasGraphqlErrors({ body }: JoinedResponse): boolean {
  if (!body.includes('"errors"')) return false;
  try {
    return [JSON.parse(body) as unknown].flat().some(isFailedResult);
  } catch {
    return false;
  }
}

function isFailedResult(result: unknown): boolean {
  const errors = propertyOf(result, "errors");
  return (
    Array.isArray(errors) && errors.length > 0 && Object.keys(result as object).every((key) => GRAPHQL_KEYS.has(key))
  );
}

/** Marks the scope for rollback if the option says so, and fails it if the option can't be evaluated. */
export function examineResponse(scope: TransactionScope, response: EncodedResponse): void {
  const { rollbackIf } = scope.home.options;
  if (scope.failure !== null || scope.rollbackMark !== null) return;
  if (rollbackIf === undefined) return warnOfGraphqlErrors(response);
  try {
    const verdict: unknown = rollbackIf(decoded(response));
    if (verdict instanceof Promise) throw invalid("The option rollbackIf must return a boolean, and not a promise.");
    if (verdict) scope.setRollbackOnly();
  } catch (thrown) {
    scope.fail(thrown);
  }
}

function warnOfGraphqlErrors(response: EncodedResponse): void {
  // A 4xx status already tells the caller of the failure.
  if (response.status >= 400 || !response.header("content-type").includes("json")) return;
  try {
    if (hasGraphqlErrors(decoded(response))) warnOnce("NEMCON_GRAPHQL_ERRORS", GRAPHQL_ERRORS);
  } catch {
    // A body that can't be decoded must not fail a request for the sake of a warning.
  }
}

/** The body is decoded only for a predicate that reads it. */
function decoded(response: EncodedResponse): JoinedResponse {
  let body: string | undefined;
  return {
    status: response.status,
    get body() {
      body ??= decompressed(response.bytes(), response.header("content-encoding").toLowerCase()).toString();
      return body;
    },
  };
}

/** Compression middleware comes after nemcon's, so a held body may be compressed already. */
function decompressed(bytes: Buffer, encoding: string): Buffer {
  if (bytes.length === 0 || encoding === "" || encoding === "identity") return bytes;
  if (encoding === "gzip" || encoding === "deflate") return zlib.unzipSync(bytes);
  if (encoding === "br") return zlib.brotliDecompressSync(bytes);
  if (encoding === "zstd") return zlib.zstdDecompressSync(bytes);
  throw invalid(`The option rollbackIf can't read a response with the Content-Encoding ${encoding}.`);
}
