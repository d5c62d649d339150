import { test } from "vitest";
import { StartPage } from "../../support/manual/start-page.ts";
import * as manual from "../../support/manual/sections.ts";

test("the start page for Django commits an order, and aborts another", async () => {
  const page = await StartPage.open(manual.djangoStart, ["python"], [8000, 8001]);
  await page.run("pip install");
  await page.run("django-admin startproject");
  await page.save("stock/stock/urls.py");
  await page.save("orders/orders/urls.py");
  await page.start("nemcon serve", [8000, 8001]);
  await page.expectOutput("curl");
  await page.expectRows("SELECT");
  await page.expectCause(8000);
});
