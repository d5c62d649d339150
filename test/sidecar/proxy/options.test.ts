/** The proxy's flags, and the requests that they make atomic. */

import type { IncomingMessage } from "node:http";
import { expect, test } from "vitest";
import { readProxy, type ProxyFlags } from "../../../sidecar/proxy/options.ts";
import { finalAnswerTo } from "../../../sidecar/proxy/hops.ts";
import { AtomicPaths } from "../../../sidecar/proxy/atomic-paths.ts";

const proxy = "[::]:80=app:3000";

test.each<[ProxyFlags, string]>([
  [{ atomic: ["/"] }, "need --proxy"],
  [{ call: ["1=a@http://a"] }, "need --proxy"],
  [{ proxy, keyUser: "Cookie" }, "need --atomic"],
  [{ proxy, atomicAtOnce: 2 }, "need --atomic"],
  ...["80=3000", "a:1", "a:1=b:2=c:3", "a:1=http://b:2", "a:1=b:70000", "a:0=b:1"].map((each): [ProxyFlags, string] => [
    { proxy: each },
    "two addresses",
  ]),
  [{ proxy: "a:1=a:1" }, "twice"],
  ...["orders", "/orders/*", "/orders/:id", "/{id}", "/a,/b", "POST /a", ""].map((each): [ProxyFlags, string] => [
    { proxy, atomic: [each] },
    "no pattern",
  ]),
  ...["a@http://a", "1=http://a", "1=a@a:80", "1=a@http://a/b", "1=a@http://u:p@a", "70000=a@http://a"].map(
    (each): [ProxyFlags, string] => [{ proxy, call: [each] }, "PORT="],
  ),
  [{ proxy, call: ["1=a@http://a", "1=b@http://b"] }, "twice"],
  [{ proxy, atomic: ["/"], keyUser: "a,b" }, "one header"],
  [{ proxy, atomic: ["/"], keyTenant: "a,b" }, "one header"],
  [{ proxy, keyTenant: "none" }, "need --atomic"],
  [{ proxy: "a:1=127.0.0.1:2", call: ["2=a@http://a"] }, "a free port"],
  [{ proxyMaxBytes: 1 }, "need --proxy"],
  [{ plain: ["none"] }, "need --proxy"],
  [{ proxy, plain: ["/a/*"] }, "no pattern"],
  [{ proxy, atomic: ["/"], atomicExcept: ["/a/*"] }, "no pattern"],
  [{ proxy, atomic: ["/a", "/b/c"], atomicExcept: ["/b"] }, "excepts nothing"],
  [{ proxy, atomic: ["/a"], atomicExcept: ["/a/"] }, "excepts nothing"],
])("%j is refused", (flags, why) => {
  expect(() => readProxy(flags)).toThrow(why);
});

test("flags are read, and without them there is no proxy", () => {
  expect(readProxy({})).toBeNull();
  expect(readProxy({ proxy, atomic: ["/"], call: ["7501=stock@https://stock/"], keyUser: "X-Key" })).toMatchObject({
    listen: "[::]:80",
    callees: [{ port: 7501, participant: "stock", origin: new URL("https://stock") }],
    keyUser: "x-key",
  });
});

test.each<[string[] | undefined, string, Record<string, string>, number | undefined]>([
  [undefined, "POST /orders", {}, undefined],
  [["none"], "POST /orders", {}, 403],
  [["/admin"], "DELETE /orders", {}, 403],
  [["/admin"], "POST /admin/users", {}, undefined],
  [["none"], "GET /orders", {}, undefined],
  [["none"], "POST /orders", { "nemcon-context": "none" }, undefined],
  [["none"], "POST /orders", { "nemcon-ticket": "a~b" }, undefined],
  [undefined, "POST /orders", { "nemcon-context": "readonly" }, 500],
])("with --plain %j, the proxy refuses %s with %j by the status %s", (plain, line, headers, status) => {
  const [method, url] = line.split(" ");
  const options = readProxy({ proxy, ...(plain && { plain }) })!;
  expect(finalAnswerTo({ method, url, headers } as IncomingMessage, options.plain)?.status).toBe(status);
});

const routes = new AtomicPaths(["/Orders/", "/caf%C3%A9"]);

test.each([
  "/orders",
  "/orders.json?a=b",
  "/ORDERS/1",
  "//orders",
  "//host/orders",
  "/%6frders",
  "/a/../orders",
  "/a/%2e%2e/orders",
  "/orders/../a",
  "/;a/orders",
  "/a/..;b/orders",
  "\\orders",
  "http://host/orders",
  "/caf%c3%a9",
])("%s is atomic for each method that may write", (target) => {
  const methods = ["POST", "PUT", "PATCH", "DELETE", "MKCOL", "GET", "HEAD", "OPTIONS"];
  expect(methods.filter((method) => routes.has(method, target))).toEqual(methods.slice(0, 5));
});

test.each(["/", "/order", "/a/orders", "/a?next=/../orders", "http://orders/", "/%"])("%s is not atomic", (target) => {
  expect([routes.has("POST", target), new AtomicPaths(["/"]).has("POST", target)]).toEqual([false, true]);
});

test.each([
  ["/admin", false],
  ["/admin/photos?a=b", false],
  ["/admin.json", false],
  ["/admin.v2/a", true],
  ["/administrators", true],
  ["/admin/orders/1", true],
  ["/admin/../orders", true],
  ["//admin/orders", true],
])("with an exception, %s is atomic: %s", (target, isAtomic) => {
  expect(new AtomicPaths(["/", "/admin/orders"], ["/admin/"]).has("POST", target)).toBe(isAtomic);
});
