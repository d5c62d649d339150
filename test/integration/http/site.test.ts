/** A page with a server of its own: for this machine alone, and it ends although browsers have it open. */

import { once } from "node:events";
import { connect } from "node:net";
import { Hono } from "hono";
import { streamSSE } from "hono/streaming";
import { expect, test } from "vitest";
import { freePorts } from "../../../runtime/host/process/ports.ts";
import { serveSite } from "../../../runtime/api/http/index.ts";

test("a page is reached at one address of this machine, until it is closed", async () => {
  const [port = 0] = await freePorts(1);
  const routes = new Hono().get("/state", (context) =>
    streamSSE(context, async (stream) => {
      await stream.writeSSE({ data: "open" });
      await new Promise<void>((resolve) => stream.onAbort(resolve));
    }),
  );
  const site = await serveSite(port, { title: "", script: "cluster" }, routes);
  // A page of somebody else could otherwise show this one's buttons as its own.
  const { headers } = await fetch(`http://127.0.0.1:${port}/`);
  expect(headers.get("content-security-policy")).toContain("frame-ancestors 'none'");
  const events = (await fetch(`http://127.0.0.1:${port}/state`)).body!.getReader();
  expect(new TextDecoder().decode((await events.read()).value)).toBe("data: open\n\n");
  // All addresses of the machine lead to a server that was not given one. Only Linux has this one everywhere.
  const host = process.platform === "linux" ? "127.0.0.2" : "::1";
  await expect(once(connect({ host, port }), "connect"), host).rejects.toThrow("ECONNREFUSED");
  let isOpen = true;
  events.read().catch(() => (isOpen = false));
  site.close();
  await expect.poll(() => isOpen, { message: "the browser is still connected" }).toBe(false);
});
