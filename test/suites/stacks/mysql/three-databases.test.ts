/** Spring on MySQL calls Django on PostgreSQL, which calls Rails on SQLite or Go, with shared journals and TLS to MySQL too. */

import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { isFrameworkMissing } from "../../../support/frameworks/launch.ts";
import { isMissing } from "../../../support/database-servers.ts";
import { keyedOrders } from "../../../support/stacks/keyed-orders.ts";
import { Services } from "../../../support/stacks/recipes.ts";
import { ServedSidecars } from "../../../support/stacks/served.ts";
import { sampled } from "../../../support/counts.ts";

describe
  .skipIf(isMissing("mysql") || isMissing("postgres") || isFrameworkMissing("rails"))
  .for(sampled(["rails-sqlite", "go"] as const))("an order over three databases that ends at %s", (last) => {
  const CHAIN = ["spring-mysql", "django", last] as const;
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
});
