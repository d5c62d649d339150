/** The module for Go as the caller who begins transactions. */

import { describe, expect, test } from "vitest";
import { testCallers } from "../../contract/callers.ts";
import { testDrawnPrograms } from "../../contract/drawn-programs.ts";
import { byTier } from "../../support/counts.ts";
import { isMissing } from "../../support/database-servers.ts";
import { buildGo } from "../../support/stacks/go/build.ts";

for (const kind of (["postgres", "mysql"] as const).slice(0, byTier({ quick: 1, ci: 1, soak: 2 })))
  describe.skipIf(isMissing(kind))(`on ${kind}`, () => {
    const shop = testCallers(buildGo, kind, { overlaps: true });
    const add = (name: string) => `INSERT INTO item VALUES ('${name}')`;
    const call = (...steps: string[]) => `CALL ${shop().originOf("stock")}/ ${JSON.stringify({ steps })}`;
    const outcomeOf = async (...steps: string[]) => ({
      ...(await shop().transact(steps)),
      items: await shop().takeItems(),
    });

    testDrawnPrograms(shop, {
      call: { ordinary: ["Calls", "a client with Transport"], others: ["Calls without a context", "DefaultClient"] },
      task: { ordinary: ["none", "goroutines", "errgroup"], others: [] },
      connection: { ordinary: ["the pool", "a local transaction", "GORM"], others: ["no context", "a second pool"] },
      result: { ordinary: ["a struct"], others: ["a map of any"] },
      endings: ["rollback-only"],
    });

    test.for([
      ["a statement with the context that Transact has got", () => `GIVEN ${add("b")}`, "that the function gets"],
      ["a call with that context", () => `GIVEN ${call(add("b"))}`, "that the function gets"],
      ["a call without a context", () => `UNKNOWN ${call(add("b"))}`, "NewRequestWithContext"],
    ] as const)("%s is refused, also if the work ignores that", async ([, step, words]) => {
      expect(await outcomeOf(add("a"), `TRY ${step()}`)).toMatchObject({
        detail: expect.stringContaining(words),
        items: "",
      });
    });

    test("a response of gRPC behind the middleware counts by its trailer", async () => {
      expect(await outcomeOf(add("a"), call(add("b"), "GRPC 0"))).toMatchObject({ items: "orders.a stock.b" });
      expect(await outcomeOf(add("a"), call(add("b"), "GRPC 13"))).toMatchObject({ ended: "NOT_JOINED", items: "" });
    });
  });
