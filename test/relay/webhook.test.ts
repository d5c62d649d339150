/** What a webhook's answer means for a message: it has it, refuses it, or can't take it now. */

import { createServer, type Server } from "node:http";
import { afterEach, beforeEach, expect, test } from "vitest";
import { openTarget } from "../../relay/index.ts";

let server: Server;
let url: string;
/** What the server answers, and the bodies that it got. */
let answer: { status: number; headers?: Record<string, string> };
let bodies: string[];

beforeEach(async () => {
  bodies = [];
  server = createServer((request, response) => {
    let body = "";
    request.on("data", (part: Buffer) => (body += part.toString()));
    request.on("end", () => {
      bodies.push(`${request.method} ${body}`);
      response.writeHead(request.url === "/moved" ? 200 : answer.status, answer.headers).end();
    });
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const address = server.address();
  url = `http://127.0.0.1:${typeof address === "object" ? address?.port : 0}/orders`;
});
afterEach(() => {
  server.closeAllConnections();
  server.close();
});

async function deliver(): Promise<void> {
  const source = { participant: "shop", topic: "orders" };
  const target = await openTarget(url, { source, onTrouble: () => undefined });
  const message = {
    position: 7,
    key: "",
    body: { id: 1 },
    transaction: "t",
    committedAt: new Date(0),
    wasParked: false,
  };
  await target.deliver([message], new AbortController().signal);
}

test("a 204 takes the event", async () => {
  answer = { status: 204 };
  await deliver();
  expect(bodies).toHaveLength(1);
});

test("a 422 refuses it, with a reason for the person who looks at parked messages", async () => {
  answer = { status: 422 };
  const error = await deliver().catch((thrown: unknown) => thrown);
  expect(error).toMatchObject({ message: expect.stringMatching(/refused the message at 7: it answered 422/) });
  expect(error).not.toHaveProperty("reason");
});

test.each([
  [301, { location: "/moved" }, /answered 301 .* the address that it names: \/moved/],
  [503, { "retry-after": "2" }, /answered 503/],
  [401, {}, /answered 401/],
])("a %i is no delivery, and the event comes again", async (status, headers, message) => {
  answer = { status, headers };
  await expect(deliver()).rejects.toMatchObject({
    reason: "PEER_UNREACHABLE",
    message: expect.stringMatching(message),
  });
  // No redirection is followed, which would send a GET without the event.
  expect(bodies).toEqual([expect.stringMatching(/^POST .*"id":"7"/)]);
});

test("Retry-After is in seconds", async () => {
  answer = { status: 503, headers: { "retry-after": "2" } };
  await expect(deliver()).rejects.toMatchObject({ retryAfterMs: 2_000 });
});

test("a receiver that is down is waited for", async () => {
  server.close();
  await expect(deliver()).rejects.toMatchObject({ reason: "PEER_UNREACHABLE", retryable: true });
});
