/** The starter as the caller who begins transactions. CI has Boot 3 on MySQL, and the start page has Boot 4 on PostgreSQL. */

import { mkdirSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { beforeAll, describe, expect, test } from "vitest";
import type { Transacted } from "../../contract/caller-shop.ts";
import { testCallers } from "../../contract/callers.ts";
import { testDrawnPrograms } from "../../contract/drawn-programs.ts";
import { byTier } from "../../support/counts.ts";
import { isMissing } from "../../support/database-servers.ts";
import { javaOrms } from "../../support/orms.ts";

const STACKS = [
  ["boot-3", "mysql"],
  ["boot-4", "postgres"],
] as const;
const sources = ["Callers.java", "Drawn.java"].map((file) => fileURLToPath(new URL(file, import.meta.url)));
const add = (name: string) => `INSERT INTO item VALUES ('${name}')`;

for (const [stack, kind] of STACKS.slice(0, byTier({ quick: 1, ci: 1, soak: 2 })))
  describe.skipIf(isMissing(kind))(`on ${stack} with ${kind}`, () => {
    const build = async (folder: string) => {
      mkdirSync(folder);
      return [...(await javaOrms(folder, ["-parameters", ...sources], true, stack)), "callers.Callers"] as const;
    };
    const shop = testCallers(build, kind, {
      overlaps: true,
      misconfigured: byTier({ quick: 1, ci: 1, soak: Number.POSITIVE_INFINITY }),
    });

    beforeAll(async () => {
      await shop().server.sql(
        "orders",
        "CREATE TABLE note (id varchar(50) PRIMARY KEY, text text)",
        "INSERT INTO note VALUES ('first', '')",
      );
    });

    async function order(query: string, ...steps: string[]) {
      const init = { method: "POST", headers: { "Content-Type": "text/plain" }, body: JSON.stringify({ steps }) };
      const ended = (await (await fetch(`${shop().originOf("orders")}/shop?${query}`, init)).json()) as Transacted;
      const items = await shop().takeItems();
      const notes = (
        await shop().server.sql(
          "orders",
          "SELECT concat(id, text) FROM note WHERE concat(id, text) <> 'first' ORDER BY id",
        )
      ).join();
      await shop().server.sql("orders", "DELETE FROM note WHERE id <> 'first'", "UPDATE note SET text = ''");
      return { ...ended, items, notes };
    }

    testDrawnPrograms(shop, {
      call: { ordinary: ["RestClient", "Feign", "WebClient"], others: ["HttpClient"] },
      task: { ordinary: ["none"], others: ["virtual threads", "CompletableFuture", "@Async", "a parallel stream"] },
      connection: { ordinary: ["JdbcTemplate", "JPA in a local transaction"], others: ["a second data source"] },
      result: { ordinary: ["a record", "a response"], others: [] },
      endings: ["500", "rollback-only"],
    });

    test.for(["feign", "rest"])(
      "@Atomic commits an entity with a call by %s to a service's name, once",
      async (how) => {
        const placed = { ended: "committed", value: `${how} in run 1` };
        expect(await order(`how=${how}&id=${how}`, add("b"))).toMatchObject({
          ...placed,
          items: "stock.b",
          notes: how,
        });
        expect(await order(`how=${how}&id=${how}`, add("b"))).toMatchObject({
          ...placed,
          runs: 0,
          items: "",
          notes: "",
        });
      },
    );

    test("it passes a client's exception on, and leaves no entity, although the request has had a connection", async () => {
      expect(await order("how=feign&id=2", add("b"), "STATUS 409")).toMatchObject({
        ended: "own error",
        detail: expect.stringContaining("Conflict"),
        items: "",
        notes: "",
      });
    });

    test("another thread's write to a named service is not sent", async () => {
      expect(await shop().transact([`THREAD CALL ${shop().origins.plain}/`])).toMatchObject({
        detail: expect.stringContaining("would commit alone"),
      });
      expect(shop().plain.requests).toEqual([]);
    });

    test.for(["jdk", "url-connection", "socket"])(
      "a call by a %s client without the interceptor is not sent",
      async (kind) => {
        const call = `UNSEEN ${kind} ${shop().origins.plain}/`;
        expect(await shop().transact([`TRY ${call}`])).toMatchObject({
          detail: expect.stringContaining("adds no ticket"),
        });
        expect(shop().plain.requests).toEqual([]);
        expect(await shop().transact([`OUTSIDE ${call}`, `UNSEEN ${kind} ${shop().origins.outside}/`])).toMatchObject({
          ended: "committed",
        });
        expect(shop().plain.requests).toEqual(["POST /", "POST /"]);
      },
    );

    test("an OkHttp client that is a bean joins, also on a connection that it has used before", async () => {
      const call = `OKHTTP ${shop().originOf("stock")}/ ${JSON.stringify({ steps: [add("b")] })}`;
      const items = [];
      for (const steps of [[call], [call, "RAISE"], [`THREAD ${call}`]]) {
        await shop().transact(steps);
        items.push(await shop().takeItems());
      }
      expect(items).toEqual(["stock.b", "", ""]);
    });

    test("a Feign client with an address of its own is known by its name", async () => {
      expect(await order("how=url&id=8", add("c"))).toMatchObject({ ended: "committed", items: "billing.c" });
    });

    test("the MDC has the id of the response's header", async () => {
      const { hooks, transaction } = await shop().transact(["LOG"]);
      expect(hooks).toBe(`${transaction} ${transaction}`);
    });

    /** @returns a step that loses a conflict in the shop's first run */
    function conflicting(): string {
      shop().plain.handle = async () => [
        400,
        { "Nemcon-Failure": shop().plain.requests.at(-1)?.startsWith("HEAD") ? "TICKET_REFUSED" : "CONFLICT" },
      ];
      return `CALL ${shop().origins.plain}/`;
    }

    test("its rerun has a new entity manager, and passes through @Transactional again", async () => {
      expect(await order("how=feign&id=3", add("b"), conflicting())).toMatchObject({
        value: "3 in run 2",
        items: "stock.b",
        notes: "3",
      });
    });

    test.for([
      ["an open transaction of Spring", "how=within&id=4", "outermost @Transactional"],
      ["a change of an entity from before", "how=early&id=5", "Load that entity"],
      ["a key with a null", "how=feign", "#p0 is null"],
    ])("it refuses %s", async ([, query, words]) => {
      expect(await order(query!, add("b"))).toMatchObject({
        ended: "INVALID_REQUEST",
        detail: expect.stringContaining(words!),
        items: "",
        notes: "",
      });
    });
  });
