/** Ties a request without a ticket to the transactions that its code begins (docs/operate/operations.md#finding-an-order). */

import type { ServerResponse } from "node:http";

import { originOf, TRANSACTION_HEADER } from "../../../runtime/base/values/index.ts";
import type { ServedRequest } from "../core/context.ts";
import { addHeaders, type FetchContext } from "./exchange.ts";
import { addToHead } from "./held-response.ts";
import type { NodeExchange } from "./serve-own.ts";

export function servedByNode({ request, response }: NodeExchange): ServedRequest {
  // Routers change the URL.
  const target = request.originalUrl ?? request.url;
  let last = "";
  return {
    origin: () =>
      response.writableEnded || response.destroyed
        ? null
        : originOf(`${request.method} ${target}`, "", String(request.headers["traceparent"] ?? "")),
    noteTransaction: (transaction) => {
      if (last === "") nameInHead(response, () => last);
      last = transaction;
    },
  };
}

/** Koa removes all headers for its error page, so a header that is set earlier would be lost. */
function nameInHead(response: ServerResponse, transaction: () => string): void {
  const writeHead = response.writeHead.bind(response) as (...given: unknown[]) => ServerResponse;
  response.writeHead = (...given: unknown[]) => {
    if (!response.headersSent)
      addToHead(given, [TRANSACTION_HEADER, transaction()], (header) => response.setHeader(...header));
    return writeHead(...given);
  };
}

/** `finish` is to be called when the handler has answered. */
export function servedByFetch(context: FetchContext): ServedRequest & { finish(): void } {
  const { raw } = context.req;
  let [last, isOver] = ["", false];
  return {
    origin: () =>
      isOver ? null : originOf(`${raw.method} ${new URL(raw.url).pathname}`, "", raw.headers.get("traceparent") ?? ""),
    noteTransaction: (transaction) => void (last = transaction),
    finish: () => {
      isOver = true;
      // The response of an upgrade can't be copied.
      if (last !== "" && (context.res?.status ?? 0) >= 200) addHeaders(context, { [TRANSACTION_HEADER]: last });
    },
  };
}
