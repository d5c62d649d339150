/** Reads the whole body of a request, and leaves it for the application's parsers. */

import type { IncomingMessage } from "node:http";

export type PeekedBody = Buffer | "too-large" | "consumed" | "cut-off";

/** A stream that was read to its end can't be read again. So the chunks are noted on their way into its buffer. */
export function peekNodeBody(request: IncomingMessage, maxBytes: number): Promise<PeekedBody> {
  if (request.readableDidRead || (request.readableFlowing === true && !request.readableEnded))
    return Promise.resolve("consumed");
  if (request.destroyed && !request.readableEnded) return Promise.resolve("cut-off");
  const { promise, resolve } = Promise.withResolvers<PeekedBody>();
  const chunks = bufferedIn(request);
  let bytes = chunks[0]?.length ?? 0;
  const push = request.push.bind(request);
  const finish = (body: PeekedBody): void => {
    request.push = push;
    // The rest is discarded, since a client may read no response until it has sent all.
    if (body === "too-large") request.resume();
    resolve(body);
  };
  const check = (isComplete: boolean): void => {
    if (bytes > maxBytes) finish("too-large");
    else if (isComplete) finish(Buffer.concat(chunks));
  };
  request.push = (chunk: Buffer | string | null, encoding) => {
    push(chunk, encoding);
    const added = typeof chunk === "string" ? Buffer.from(chunk, encoding) : chunk;
    if (added !== null) chunks.push(added);
    bytes += added?.length ?? 0;
    check(added === null);
    return true;
  };
  request.once("close", () => resolve("cut-off"));
  check(request.complete);
  // The requests of HTTP/2 and of test tools deliver nothing until they are asked.
  if (!request.complete) request.read(0);
  return promise;
}

/** What has arrived while earlier middleware was waiting. */
function bufferedIn(request: IncomingMessage): Buffer[] {
  if (request.readableLength === 0) return [];
  const buffered = request.read(request.readableLength) as Buffer | string;
  const encoding = request.readableEncoding ?? undefined;
  request.unshift(buffered, encoding);
  return [typeof buffered === "string" ? Buffer.from(buffered, encoding) : buffered];
}

export async function peekFetchBody(request: Request, maxBytes: number): Promise<PeekedBody> {
  if (request.bodyUsed) return "consumed";
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  try {
    // To cancel the clone would wait until the original is cancelled too.
    for await (const chunk of request.clone().body?.values({ preventCancel: true }) ?? []) {
      bytes += (chunk as Uint8Array).length;
      if (bytes > maxBytes) return "too-large";
      chunks.push(chunk as Uint8Array);
    }
  } catch {
    return "cut-off";
  }
  return Buffer.concat(chunks);
}
