/** All six stacks on the production set-up, each under a sidecar without a database. */

import { randomUUID } from "node:crypto";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { isFrameworkMissing } from "../support/frameworks/launch.ts";
import { isMissing } from "../support/database-servers.ts";
import { keyedOrders } from "../support/stacks/keyed-orders.ts";
import { Services } from "../support/stacks/recipes.ts";
import { ServedSidecars } from "../support/stacks/served.ts";

const STACKS = ["spring", "django", "go", "rails-postgres", "laravel-postgres", "node"] as const;

describe.skipIf(isMissing("postgres") || isFrameworkMissing("rails") || isFrameworkMissing("laravel"))(
  "in front of nemcon serve with TLS",
  () => {
    const group = new ServedSidecars();
    const services = new Services(STACKS, group);
    beforeAll(() => services.start());
    afterAll(() => services.close());

    const { send, ordersOf } = keyedOrders(services);

    test.for(STACKS)("a chain of all stacks that begins at %s commits once, and fails as a whole", async (first) => {
      const chain = [...STACKS.slice(STACKS.indexOf(first)), ...STACKS.slice(0, STACKS.indexOf(first))];
      const name = randomUUID();
      const statuses = [await send(name, chain), await send(name, chain), await send(`${name}-x`, chain, "RAISE")];
      expect(statuses, group.all.map(({ said }) => said).join("")).toEqual([200, 200, 500]);
      await expect.poll(() => ordersOf(chain, name)).toEqual(chain.map(() => [name]));
    });
  },
);
