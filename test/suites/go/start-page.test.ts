import { expect, onTestFinished, test } from "vitest";
import { isMissing, startServer } from "../../support/database-servers.ts";
import { pageOf } from "../../support/manual/page.ts";
import { StartPage } from "../../support/manual/start-page.ts";
import * as manual from "../../support/manual/sections.ts";

test.skipIf(isMissing("postgres"))(
  "the start page for Go commits an order, and aborts another, as its test in the README does",
  async () => {
    const postgres = await startServer("postgres");
    onTestFinished(() => postgres.close());
    const page = await StartPage.open(manual.goStart, ["go"], [8000, 8001]);
    await page.terminal.run(`export POSTGRES=${postgres.urlOf("postgres").replace(/\/postgres$/, "")}`);
    await page.run("go mod init");
    await page.run("CREATE DATABASE");
    await page.save("stock/main.go");
    await page.save("orders/main.go");
    await page.start("nemcon serve", [8000, 8001]);
    await page.expectOutput("curl");
    await page.expectRows("SELECT * FROM");
    await page.expectCause(8000);

    await postgres.create("orders_test", "CREATE TABLE orders (count int)");
    await page.terminal.save(pageOf("go/README.md#testing")("main_test.go"), "orders/main_test.go");
    const testing = `TEST_DATABASE_URL=${postgres.urlOf("orders_test")} go test -vet=off ./orders`;
    expect(await page.terminal.run(testing)).toMatch(/^ok/);
  },
);
