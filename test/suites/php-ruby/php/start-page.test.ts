import { test } from "vitest";
import { CREATE_LARAVEL_PROJECT, isFrameworkMissing } from "../../../support/frameworks/launch.ts";
import { StartPage } from "../../../support/manual/start-page.ts";
import * as manual from "../../../support/manual/sections.ts";

/** Only `create-project` has a stand-in, since it would ask a registry. */
const OFFLINE_COMPOSER = `${CREATE_LARAVEL_PROJECT}
composer() { if [ $1 = create-project ]; then create_project $4; else command composer "$@"; fi; }`;

test.skipIf(isFrameworkMissing("laravel"))(
  "the start page for Laravel commits an order, and aborts another",
  async () => {
    const page = await StartPage.open(manual.laravelStart, ["php"], [8000, 8001]);
    await page.terminal.run(OFFLINE_COMPOSER);
    await page.run("composer create-project");
    await page.run("CREATE TABLE");
    await page.save("stock/routes/web.php");
    await page.save("orders/routes/web.php");
    await page.start("nemcon serve", [8000, 8001]);
    await page.expectOutput("curl");
    await page.expectRows("SELECT");
    await page.expectCause(8000);
  },
);
