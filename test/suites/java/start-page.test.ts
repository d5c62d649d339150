import { expect, onTestFinished, test } from "vitest";
import { isMissing, startServer } from "../../support/database-servers.ts";
import { pageOf } from "../../support/manual/page.ts";
import { StartPage } from "../../support/manual/start-page.ts";
import * as manual from "../../support/manual/sections.ts";

const FOR_TESTS =
  "<dependency><groupId>org.springframework.boot</groupId><artifactId>spring-boot-starter-restclient-test</artifactId></dependency>";

test.skipIf(isMissing("postgres"))(
  "the start page for Spring commits an order, and aborts another, as its test in the README does",
  async () => {
    const postgres = await startServer("postgres");
    onTestFinished(() => postgres.close());
    const page = await StartPage.open(manual.springStart, ["java/pom.xml", "java/src"], [8000, 8001]);
    const { hostname, port, username } = new URL(postgres.urlOf("postgres"));
    // Short-lived programs take half the CPU time with the simple compiler alone.
    await page.terminal.run(`export PGHOST=${hostname} PGPORT=${port} PGUSER=${username} SERVER_ADDRESS=127.0.0.1
      export JAVA_TOOL_OPTIONS="-XX:TieredStopAtLevel=1 -XX:+UseSerialGC"`);
    await page.run("mvn --quiet -f");
    const pom = page.block("<project>");
    await page.terminal.save(pom, "pom.xml");
    await page.run("CREATE DATABASE");
    await page.save("src/main/java/stock/Stock.java");
    await page.save("src/main/java/orders/Orders.java");
    await page.start("nemcon serve", [8000, 8001]);
    await page.expectOutput("curl");
    await page.expectRows("SELECT * FROM");
    await page.expectCause(8000);

    await postgres.create("orders_test", "CREATE TABLE orders (count int)");
    await page.terminal.save(pageOf("java/README.md#testing")("OrdersTest"), "src/test/java/orders/OrdersTest.java");
    await page.terminal.save(pom.replace("<dependencies>", `$&${FOR_TESTS}`), "pom.xml");
    const testing = `TEST_DATABASE_URL=${postgres.urlOf("orders_test")} SPRING_DATASOURCE_URL=jdbc:postgresql://$server/orders_test`;
    expect(await page.terminal.run(`unset CLASSPATH; ${testing} mvn --batch-mode test`)).toContain(
      "Tests run: 3, Failures: 0, Errors: 0",
    );
  },
);
