/** Spring on MySQL calls Django on PostgreSQL, which calls Rails on SQLite, with shared journals and TLS to MySQL too. */

import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { isFrameworkMissing } from "../../../support/frameworks/launch.ts";
import { isMissing } from "../../../support/database-servers.ts";
import { keyedOrders } from "../../../support/stacks/keyed-orders.ts";
import { Services } from "../../../support/stacks/recipes.ts";
import { ServedSidecars } from "../../../support/stacks/served.ts";

const CHAIN = ["spring-mysql", "django", "rails-sqlite"] as const;

describe.skipIf(isMissing("mysql") || isMissing("postgres") || isFrameworkMissing("rails"))(
  "an order over three kinds of database",
  () => {
    const group = new ServedSidecars();
    const services = new Services(CHAIN, group);
    const { send, ordersOf, expectWholeThroughKills } = keyedOrders(services);
    beforeAll(() => services.start());
    afterAll(() => services.close());

    test("commits once, and fails as a whole", async () => {
      const statuses = [await send("a", CHAIN), await send("a", CHAIN), await send("a-x", CHAIN, "RAISE")];
      expect(statuses, group.all.map(({ said }) => said).join("")).toEqual([200, 200, 500]);
      await expect.poll(() => ordersOf(CHAIN, "a")).toEqual([["a"], ["a"], ["a"]]);
    });

    test("is neither split nor doubled while each kind of process is killed", () =>
      expectWholeThroughKills(CHAIN, [...group.servers, services.mysql!, services.postgres]));
  },
);
