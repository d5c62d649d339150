/** A shop's form in a real browser, with each framework and with sessions in and beside its database. */

import { randomUUID } from "node:crypto";
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { isFrameworkMissing } from "../../support/frameworks/launch.ts";
import { openBrowser, whyNoBrowser } from "../../support/chromium.ts";
import { inSoak } from "../../support/counts.ts";
import { isMissing } from "../../support/database-servers.ts";
import { Services } from "../../support/stacks/recipes.ts";
import { at } from "../../support/processes/sidecars.ts";

const SHOPS = ["rails-sqlite", "laravel-sqlite", "spring", "django"] as const;
const IN_SOAK = ["rails-postgres", "laravel-postgres"] as const;
const shops = inSoak ? [...SHOPS, ...IN_SOAK] : SHOPS;
const storesOf = (shop: string): string[] => [
  "server",
  "database",
  ...(shop === "django" ? ["cached"] : []),
  ...(inSoak && shop !== "spring" ? ["cookie"] : []),
];
const LOSES_ONCE = "DO $$ BEGIN IF nextval('tries') % 2 = 1 THEN RAISE SQLSTATE '40001'; END IF; END $$";
const isAbsent = isMissing("postgres") || isFrameworkMissing("rails") || isFrameworkMissing("laravel");

describe.skipIf(isAbsent || whyNoBrowser !== null)("a form", () => {
  const services = new Services([...shops, "go"]);
  let browser: Browser;
  // A new page costs a process, so the tests share one.
  let page: Page;

  beforeAll(async () => {
    [browser] = await Promise.all([openBrowser(), services.start()]);
    page = await browser.newPage();
    await services.postgres.sql("go", "CREATE SEQUENCE tries");
  });
  afterAll(() => Promise.all([browser.close(), services.close()]));

  describe.each(shops.flatMap((shop) => storesOf(shop).map((store) => [shop, store] as const)))(
    "of %s, with the sessions' store %s",
    (shop, store) => {
      // The first store of each shop is the one with which it starts.
      if (store !== "server") beforeAll(() => services.restartWith(shop, { SESSIONS: store }));

      async function fillCart(): Promise<void> {
        await page.context().clearCookies();
        await page.goto(`${at(services.portOf(shop))}/shop/add`);
      }

      /** The handler saves the order, and calls a service. @returns the cart, the message, and the rows of both */
      async function order(steps: readonly string[], ofCallee: readonly string[] = []): Promise<string> {
        const name = randomUUID();
        const save = `INSERT INTO orders VALUES ('${name}')`;
        const call = `CALL ${services.addressAt(shop, "go")}/orders ${JSON.stringify({ steps: [save, ...ofCallee] })}`;
        const all = steps.map((step) => (step === "CALL" ? call : step));
        await page.fill("[name=steps]", JSON.stringify([save, ...all]));
        await Promise.all([page.waitForEvent("load"), page.click("[type=submit]")]);
        const shown = await page.locator("#cart, #message").allTextContents();
        const rows = [await services.orders(shop), await services.orders("go")];
        return [...shown, rows.map((each) => each.filter((other) => other === name).length).join("")].join(" | ");
      }

      test("that is refused after a call shows its message, keeps its cart, and leaves no row", async () => {
        await fillCart();
        expect([
          await order(["CALL", "REFUSE Sold out."]),
          await order(["CALL", "REJECT Your card is declined."]),
          await order(["CALL", "EMPTY CART"]),
        ]).toEqual(["1 | Sold out. | 00", "1 | Your card is declined. | 00", "0 | Placed. | 11"]);
      });

      // After a failed call Python refuses all SQL, also that of a session, and keeps only a response with a rollback.
      test.skipIf(shop === "django" && /database|cached/.test(store))(
        "shows its message also if the service that it calls has aborted",
        async () => {
          await fillCart();
          expect([
            await order(["CALL", "REFUSE Sold out."], ["REFUSE No."]),
            await order(["CALL", `${shop === "django" ? "REFUSE" : "REJECT"} Try later.`], ["RAISE"]),
          ]).toEqual(["1 | Sold out. | 00", "1 | Try later. | 00"]);
        },
      );

      test("is placed by a rerun, which finds the cart that the first run has emptied", async () => {
        await fillCart();
        expect(await order(["EMPTY CART", "RENEW", "CALL"], [LOSES_ONCE])).toBe("0 | Placed. | 11");
      });
    },
  );
});
