/** Spring on MySQL calls Django on PostgreSQL, which calls Rails on SQLite, with shared journals and TLS to MySQL too. */

import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { isFrameworkMissing } from "../../node/enlist/frameworks/launch.ts";
import { LONG_TEST_MS } from "../../support/counts.ts";
import { isMissing } from "../../support/database-servers.ts";
import { keyedOrders } from "../proxy/keyed-orders.ts";
import { Services } from "../proxy/recipes.ts";
import { ServedSidecars } from "../proxy/served.ts";

const CHAIN = ["spring-mysql", "django", "rails-sqlite"] as const;

describe.skipIf(isMissing("mysql") || isMissing("postgres") || isFrameworkMissing("rails"))(
  "an order over three kinds of database",
  () => {
    const group = new ServedSidecars();
    const services = new Services(CHAIN, group);
    const { send, ordersOf, expectWholeThroughKills } = keyedOrders(services);
    beforeAll(() => services.start(), 900_000);
    afterAll(() => services.close());

    test("commits once, and fails as a whole", async () => {
      const statuses = [await send("a", CHAIN), await send("a", CHAIN), await send("a-x", CHAIN, "RAISE")];
      expect(statuses, group.all.map(({ said }) => said).join("")).toEqual([200, 200, 500]);
      await expect.poll(() => ordersOf(CHAIN, "a")).toEqual([["a"], ["a"], ["a"]]);
    });

    test("is neither split nor doubled while each kind of process is killed", { timeout: LONG_TEST_MS }, () =>
      expectWholeThroughKills(CHAIN, [...group.servers, services.mysql!, services.postgres]),
    );
  },
);
