import { test } from "vitest";
import { isFrameworkMissing } from "../../../support/frameworks/launch.ts";
import { StartPage } from "../../../support/manual/start-page.ts";
import * as manual from "../../../support/manual/sections.ts";

/** `rails new` would ask a registry for gems. Here it takes Debian's, and leaves out three for development and Windows. */
const OFFLINE_RAILS_NEW = `rails() {
  command rails "$@" --skip-bundle --skip-listen && sed -i -E '/byebug|tzinfo-data/d' $2/Gemfile &&
    (cd $2 && bundle install --local --quiet)
}`;

test.skipIf(isFrameworkMissing("rails"))("the start page for Rails commits an order, and aborts another", async () => {
  const page = await StartPage.open(manual.railsStart, ["ruby"], [8000, 8001]);
  await page.terminal.run(OFFLINE_RAILS_NEW);
  await page.run("rails new");
  await page.run("CREATE TABLE");
  await page.save("stock/app/controllers/items_controller.rb");
  await page.save("orders/app/controllers/orders_controller.rb");
  await page.start("nemcon serve", [8000, 8001]);
  await page.expectOutput("curl");
  await page.expectRows("SELECT");
  await page.expectCause(8000);
});
