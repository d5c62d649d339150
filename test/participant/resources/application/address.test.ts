/** User, password and query of an application's address are sent, and are in no error. */

import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { z } from "zod";
import { HttpConnection } from "../../../../participant/resources/application/http.ts";
import { limits } from "../../../../runtime/base/values/index.ts";

test.each([
  ["an error", 500, 0],
  ["a wrong answer", 200, 0],
  ["too long an answer", 200, limits.resultBytesPerBranch + 1],
])("they are sent, and %s does not show them", async (_what, status, bytes) => {
  const asked: unknown[] = [];
  const server = createServer(({ url, headers }, response) => {
    asked.push(url, headers.authorization);
    response.writeHead(status).end(Buffer.alloc(bytes));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  const { port } = server.address() as AddressInfo;
  const connection = new HttpConnection(`http://ada:hush%@127.0.0.1:${port}/tx/?code=hush`);
  await expect(connection.request("prepare", {}, z.object({}), new AbortController().signal)).rejects.toMatchObject({
    message: expect.not.stringContaining("hush"),
  });
  expect(asked).toEqual(["/tx/prepare?code=hush", `Basic ${btoa("ada:hush%")}`]);
});

test("an address that is no URL is refused with a reason", () => {
  expect(() => new HttpConnection("http://ada:hush/hush@127.0.0.1/")).toThrow(
    expect.objectContaining({ reason: "CONFIG_INVALID", message: expect.not.stringContaining("hush") }),
  );
});
