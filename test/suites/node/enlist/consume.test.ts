/** `service.consume`: the handler's own writes commit with its position, and only its own failures count against a message. */

import { randomUUID } from "node:crypto";
import { describe, expect, test, vi } from "vitest";
import type { ConsumerNotice, HandlingFailure } from "../../../../node/client/index.ts";
import type { Service } from "../../../../node/enlist/index.ts";
import { freePorts } from "../../../../runtime/host/process/ports.ts";
import { patchingHttp, watchWarnings } from "../../../node/enlist/globals.ts";
import { isMissing } from "../../../support/database-servers.ts";
import { serveHttp } from "../../../support/http-server.ts";
import { until } from "../../../support/databases/cluster.ts";
import { runExample } from "./examples.ts";
import { sharedRoutes } from "./routes.ts";
import { takeMessages } from "../../../support/enlist/servers.ts";
import * as manual from "../../../support/manual/sections.ts";

async function topicWith(service: Service, ...bodies: string[]) {
  const topic = `t${randomUUID()}`;
  await service.atomic(() => Promise.all(bodies.map((body) => service.send(topic, body))));
  const stop = new AbortController();
  return {
    topic,
    stop,
    options: {
      as: "packer",
      signal: stop.signal,
      attempts: 1,
      onFailure: vi.fn<(failure: HandlingFailure) => void>(),
      onNotice: vi.fn<(notice: ConsumerNotice) => void>(),
    },
  };
}

describe.skipIf(isMissing("postgres"))("service.consume", () => {
  const { shop, open } = sharedRoutes();

  test("the manual's consumer gets what its handler has sent", async () => {
    const own = shop();
    const { service, pool, value } = own.enlisted(own.asCaller);
    const stop = new AbortController();
    for (const id of ["a", "b"]) await runExample(manual.sending, { service, pool, id });
    const consuming = runExample(manual.consuming, { service, pool, signal: stop.signal });
    await until("both are copied", async () => (await value("SELECT count(*) FROM item")) === "4");
    stop.abort();
    await consuming;
    expect(await own.items()).toBe("a,b,copy of a,copy of b");
  });

  test("a backlog that needs too many tickets is handled in smaller batches, without a failure", async () => {
    const { service, client, asCaller } = open("sqlite");
    const { topic, stop, options } = await topicWith(service, "a", "b", "c", "d", "e");
    const sizes: number[] = [];
    await service.consume(topic, { ...options, timeoutMs: 200_000 }, async (messages, tx) => {
      sizes.push(messages.length);
      for (let call = 0; call < 22 * messages.length; call += 1)
        await tx.on(asCaller.participant).invite((ticket) => client.join(ticket, async () => null));
      if (messages.at(-1)?.body === "e") stop.abort();
    });
    expect([sizes, options.onFailure.mock.calls]).toEqual([[5, 2, 2, 1], []]);
  });

  test.for(["own", "branch", "sqlite"] as const)(
    "on the route %s a failed batch leaves no row or message",
    async (route) => {
      const { service, put, items, client, asCaller } = open(route);
      const { topic, stop, options } = await topicWith(service, "a", "bad", "c");
      await service.consume<string>(topic, options, async (messages) => {
        for (const { body } of messages) {
          await put(body).then(() => service.send("events", body));
          if (body === "bad") throw new Error(body);
          if (body === "c") stop.abort();
        }
      });
      expect([await items(), await takeMessages(client, asCaller.participant)]).toEqual(["a,c", ["a", "c"]]);
      expect(options.onFailure).toHaveBeenLastCalledWith(expect.objectContaining({ from: 2, reason: "Error: bad" }));
    },
  );

  test("a consumer without a handler, a client or a participant is refused", async () => {
    const { enlisted, asCaller } = shop();
    const options = { as: "packer", at: "shop" };
    await expect(enlisted(asCaller).service.consume("t", options, null as never)).rejects.toThrow("message handler");
    for (const half of [{ client: asCaller.client }, { participant: "shop" }])
      await expect(enlisted(half).service.consume("t", options, async () => {})).rejects.toThrow("needs two options");
  });

  test("a batch's second call sees the first one's writes, and the rerun is no failure", async () => {
    const own = shop();
    watchWarnings();
    const { service } = own.enlisted(own.asCaller);
    const callee = own.enlisted(own.asCaller);
    const { topic, stop, options } = await topicWith(service, "a", "b");
    const add = async () => callee.put(String(await callee.value("SELECT count(*) FROM item")));
    await service.consume(topic, options, async (messages, tx) => {
      for (const _ of messages) await tx.on("shop").invite((ticket) => callee.service.join(ticket, add));
      service.afterCommit(() => stop.abort());
    });
    expect([options.onFailure.mock.calls, await own.items()]).toEqual([[], "0,1"]);
  });

  test("a commit that is refused for the handler's own fault parks the message", async () => {
    const { service, put, items } = open("own");
    const { topic, stop, options } = await topicWith(service, "a");
    options.onNotice.mockImplementation(() => stop.abort());
    await service.consume(topic, options, async (_messages, tx) => {
      await put("a");
      await tx.on("shop").invite(async () => "nobody joins");
    });
    expect([options.onNotice.mock.lastCall?.[0].kind, await items()]).toEqual(["parked", ""]);
  });

  test("an abort before the handler parks nothing, though its reason lasts", async () => {
    const { service, put, items, client } = open("own");
    const { topic, stop, options } = await topicWith(service, "a");
    const transact = client.transact.bind(client);
    vi.spyOn(client, "transact").mockImplementationOnce(() =>
      transact((tx) => tx.on("shop").invite(async () => "nobody joins")),
    );
    options.onFailure.mockImplementation(() => stop.abort());
    await service.consume(topic, options, () => put("a").then(() => stop.abort()));
    expect([options.onFailure.mock.calls, await items()]).toEqual([[], "a"]);
  });

  test("a pool that can't connect parks nothing", async () => {
    const own = shop();
    const url = Object.assign(new URL(own.url), { search: "?options=-c role=missing" }).href;
    const { service, pool, put } = own.enlisted(own.asCaller, { connectionString: url });
    const { topic, stop, options } = await topicWith(service, "a");
    const transact = vi.spyOn(own.client, "transact");
    const consuming = service.consume(topic, options, () => put("a").then(() => stop.abort()));
    await until(
      "it has tried three times",
      () => transact.mock.calls.length > 2 || options.onFailure.mock.calls.length > 0,
    );
    expect(options.onFailure).not.toHaveBeenCalled();
    pool.options.connectionString = own.url;
    await consuming;
    expect(await own.items()).toBe("a");
  });

  test("no outage within the handler counts as an attempt, and under an Idempotency-Key each is a 503", async () => {
    const own = shop();
    watchWarnings();
    const down = `127.0.0.1:${(await freePorts(1))[0]}`;
    const without = own.enlisted(own.asCaller, { connectionString: `postgres://nobody@${down}/shop` });
    const callee = await serveHttp((request, response) =>
      without.service.middleware(request, response, () => response.end()),
    );
    const services = { [`http://${down}`]: "shop", [callee]: "shop" };
    const { service, put, value } = patchingHttp(() =>
      own.enlisted({ ...own.asCaller, services, idempotency: { user: () => "ann" } }),
    );
    const outages = [
      () => without.put("b"),
      () => fetch(`http://${down}`),
      () => fetch(callee),
      () => value("SELECT pg_terminate_backend(pg_backend_pid())"),
    ];
    for (const outage of outages) {
      const origin = await serveHttp((request, response) =>
        service.middleware(request, response, () => outage().catch(() => response.writeHead(500).end())),
      );
      expect((await fetch(origin, { method: "POST", headers: { "idempotency-key": "1" } })).status).toBe(503);
    }
    const { topic, stop, options } = await topicWith(service, "a");
    options.onFailure.mockImplementation(() => stop.abort());
    await service.consume(topic, options, () => outages.shift()?.() ?? put("a").then(() => stop.abort()));
    expect([options.onFailure.mock.calls, await own.items()]).toEqual([[], "a"]);
  });

  test("a handler that hangs gets its signal, and its message is parked", async () => {
    const { service, put, items } = open("own");
    const { topic, stop, options } = await topicWith(service, "a");
    options.onNotice.mockImplementation(({ kind }) => kind === "parked" && stop.abort());
    await service.consume(topic, { ...options, timeoutMs: 600 }, async (_messages, _tx, signal) => {
      await put("a");
      await new Promise((resolve) => signal.addEventListener("abort", resolve));
    });
    expect([await items(), options.onFailure.mock.lastCall?.[0].reason]).toEqual([
      "",
      expect.stringContaining("600 ms"),
    ]);
  });

  test("a timeout behind a locked row is no failure of the message", async () => {
    const { service, put, items, client } = open("own");
    const { topic, stop, options } = await topicWith(service, "a");
    const holder = await client.begin();
    await holder.on("shop").sql("INSERT INTO item VALUES ('a')");
    options.onFailure.mockImplementation(() => stop.abort());
    let runs = 0;
    await service.consume(topic, { ...options, timeoutMs: 600 }, async () => {
      runs += 1;
      if (runs === 2) await holder.abort();
      await put("a");
      service.afterCommit(() => stop.abort());
    });
    expect(options.onFailure).not.toHaveBeenCalled();
    expect(await items()).toBe("a");
  });
});
