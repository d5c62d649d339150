/** A body is whole and limited, whether it has a length or comes in chunks. */

import { once } from "node:events";
import { createServer, request, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { describe, expect, onTestFinished, test } from "vitest";
import { limits } from "../../../../runtime/base/values/index.ts";
import { bodyOf } from "../../../../runtime/api/http/exchange.ts";
import { guarded } from "../../../../runtime/api/http/guard.ts";
import { listenerOf } from "../../../../runtime/api/http/listener.ts";

describe.each(["with a length", "in chunks"])("a body %s", (how) => {
  async function echo(body: string, type = "application/json") {
    const app = guarded();
    app.post("/", async (context) => context.text(await bodyOf(context)));
    const server = createServer(listenerOf(app)).listen(0, "127.0.0.1");
    onTestFinished(() => server.close().closeAllConnections());
    await once(server, "listening");
    const bytes = Buffer.from(body);
    const headers = { "content-type": type, ...(how === "with a length" && { "content-length": bytes.length }) };
    const { port } = server.address() as AddressInfo;
    const sent = request({ host: "127.0.0.1", port, method: "POST", headers }).on("error", () => undefined);
    sent.write(bytes.subarray(0, 2));
    const [response] = (await once(sent.end(bytes.subarray(2)), "response")) as [IncomingMessage];
    return { status: response.statusCode, isWhole: (await text(response)) === body };
  }

  test("arrives whole, also if a character is split", async () => {
    expect(await echo('"€ 5"', "Application/JSON; charset=utf-8")).toEqual({ status: 200, isWhole: true });
  });

  test("may be as large as the limit, and no larger", async () => {
    expect(await echo("1".repeat(limits.messageBytes))).toEqual({ status: 200, isWhole: true });
    expect(await echo("1".repeat(limits.messageBytes + 1))).toMatchObject({ status: 413 });
  });

  test("has to be JSON", async () => {
    expect(await echo("{}", "text/plain")).toMatchObject({ status: 415 });
  });
});

test.each([
  ["is taken if its length is 0", "", 200],
  ["is refused with any other length, since any web page may send it", "{}", 415],
])("a POST without a type %s", async (_rule, content, status) => {
  const app = guarded().post("/", (context) => context.text(""));
  const body = Buffer.from(content);
  const headers = { host: "localhost", "content-length": String(body.length) };
  expect((await app.request("/", { method: "POST", headers, body })).status).toBe(status);
});

test.each([
  ["its own page", "https://ops.example", "same-origin", 200],
  ["its own page, if the proxy changes the host", "https://console.example", "same-origin", 200],
  ["a page without TLS under the same name", "http://ops.example", "cross-site", 403],
  ["a page of a neighbouring host", "https://wiki.ops.example", "same-site", 403],
  ["another page in a browser that names only the origin", "https://other.example", "", 403],
])("behind a proxy that ends TLS, %s (%s, %s) gets %i", async (_rule, origin, site, status) => {
  const app = guarded({ scheme: "http", isLocal: false }).post("/", (context) => context.text(""));
  const headers = { host: "ops.example", origin, ...(site !== "" && { "sec-fetch-site": site }) };
  expect((await app.request("/", { method: "POST", headers })).status).toBe(status);
});
