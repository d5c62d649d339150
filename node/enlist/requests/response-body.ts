/** Reads the body of a handler's response, for the option `rollbackIf` and for GraphQL's errors. */

import * as zlib from "node:zlib";

import { propertyOf } from "../properties.ts";
import { invalid } from "../options.ts";

/** A handler's whole response, as it would be sent. */
export interface EncodedResponse {
  readonly status: number;
  /** @param name in lower case @returns "": there is no such header */
  header(name: string): string;
  bytes(): Buffer;
}

const GRAPHQL_KEYS: ReadonlySet<string> = new Set(["data", "errors", "extensions"]);

/** Whether the body is a GraphQL result with errors, or a batch with such a result. */
export function hasGraphqlErrors(response: EncodedResponse): boolean {
  if (!response.header("content-type").includes("json")) return false;
  try {
    const body = plainBodyOf(response);
    return body.includes('"errors"') && [JSON.parse(body.toString()) as unknown].flat().some(isFailedResult);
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

/** Compression middleware comes after nemcon's, so a held body may be compressed already. @throws if it can't be read */
export function plainBodyOf(response: EncodedResponse): Buffer {
  const [bytes, encoding] = [response.bytes(), response.header("content-encoding").toLowerCase()];
  if (bytes.length === 0 || encoding === "" || encoding === "identity") return bytes;
  if (encoding === "gzip" || encoding === "deflate") return zlib.unzipSync(bytes);
  if (encoding === "br") return zlib.brotliDecompressSync(bytes);
  if (encoding === "zstd") return zlib.zstdDecompressSync(bytes);
  throw invalid(`The option rollbackIf can't read a response with the Content-Encoding ${encoding}.`);
}
