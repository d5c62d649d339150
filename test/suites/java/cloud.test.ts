/** The starter beside Spring Cloud and Druid's wall: on Spring Boot 3 with PostgreSQL, and on Spring Boot 4 with MySQL. */

import { once } from "node:events";
import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { delimiter, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { Pool } from "pg";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { enlist } from "../../../node/enlist/index.ts";
import { startPuppet, type Puppet } from "../../contract/puppet.ts";
import { coveredWith } from "../../support/counts.ts";
import { ownFolder } from "../../support/programs.ts";
import { isMissing, startServer, type DatabaseServer } from "../../support/database-servers.ts";
import { javaLibraries, javaOrms, javaStarter, runIn } from "../../support/orms.ts";
import { at, placesFor, Sidecars } from "../../support/processes/sidecars.ts";

const SCHEMA = [
  "CREATE TABLE sale (id varchar(9) PRIMARY KEY)",
  "CREATE TABLE shelf (id int, above_id int)",
  "INSERT INTO shelf VALUES (1, NULL), (2, 1), (3, 1), (4, 2)",
];
const LOSE = "CREATE FUNCTION lose() RETURNS int LANGUAGE plpgsql AS 'BEGIN RAISE serialization_failure; END'";
const BY_ADDRESS = ["RestClient", "RestTemplate", "WebClient", "interface", "own-RestClient", "own-WebClient"];
const BY_NAME = ["Feign", "balanced-RestClient", "balanced-RestTemplate", "balanced-WebClient"];

const places = await placesFor(["stock", "boot-3", "boot-4"]);

describe.skipIf(isMissing("postgres"))("Spring Cloud", () => {
  const group = new Sidecars();
  let postgres: DatabaseServer;
  let closeStock: () => Promise<void>;

  beforeAll(async () => {
    [postgres] = await Promise.all([startServer("postgres"), group.start()]);
    await postgres.create("stock", "CREATE TABLE reserved (n int)");
    const pool = new Pool({ connectionString: postgres.urlOf("stock") });
    const { middleware } = enlist(pool);
    const stock = createServer((request, response) => {
      const end = () => response.end();
      middleware(request, response, () => pool.query("INSERT INTO reserved VALUES (1)").then(end, end));
    });
    closeStock = () => (stock.close(), pool.end());
    await once(stock.listen(places.stock.application, "127.0.0.1"), "listening");
    await group.add(places.stock, { database: postgres.urlOf("stock"), callees: {}, args: [] }).start();
  });

  afterAll(async () => {
    await Promise.all([closeStock(), group.close()]);
    await postgres.close();
  });

  for (const [stack, kind] of [
    ["boot-3", "postgres"],
    ["boot-4", "mysql"],
  ] as const)
    describe.skipIf(isMissing(kind))(`on ${stack} with ${kind}`, () => {
      const place = places[stack];
      let server: DatabaseServer;
      let shop: Puppet;
      const shareOf = (ways: readonly string[]) => coveredWith(stack, ["boot-3", "boot-4"], ways);

      beforeAll(async () => {
        const folder = join(group.directory, `${stack}-classes`);
        mkdirSync(folder);
        const source = fileURLToPath(new URL("Cloud.java", import.meta.url));
        const compiled = javaOrms(folder, [source], true, stack);
        server = kind === "postgres" ? postgres : await startServer(kind);
        await server.create("shop", ...SCHEMA, ...(kind === "postgres" ? [LOSE] : []));
        const { host, username } = new URL(server.urlOf("shop"));
        const instances = "spring.cloud.discovery.client.simple.instances";
        const properties = Object.entries({
          "logging.level.root": "warn",
          "server.address": "127.0.0.1",
          "server.port": place.application,
          "server.tomcat.basedir": ".",
          "spring.datasource.type": "com.alibaba.druid.pool.DruidDataSource",
          "spring.datasource.url": `jdbc:${kind === "postgres" ? "postgresql" : kind}://${host}/shop`,
          "spring.datasource.username": username,
          "spring.jpa.properties.hibernate.tenant_identifier_resolver": "cloud.Cloud$Tenants",
          stock: at(place.calls["stock"]),
          [`${instances}.stock[0].uri`]: at(place.calls["stock"]),
          [`${instances}.direct[0].uri`]: at(places.stock.application),
        }).map(([name, value]) => `--${name}=${value}`);
        const command = [...(await compiled), "-Ddruid.filters=stat,wall", "cloud.Cloud", ...properties] as const;
        const args = [
          "--atomic",
          "/orders",
          "--atomic-attempts=1000",
          "--atomic-timeout-ms",
          "60s",
          ...(kind === "mysql" ? ["--parts", "allowed"] : []),
        ];
        shop = await startPuppet(command, folder, { NEMCON_URL: at(place.local) });
        const callees = { stock: places.stock.application };
        const sidecar = group.add(place, { database: server.urlOf("shop"), callees, args });
        await sidecar.start();
        return async () => {
          await Promise.all([shop.close(), sidecar.kill()]);
          if (server !== postgres) await server.close();
        };
      });

      /** The sales and the reservations, and after a bar the application's log. */
      async function state(): Promise<string> {
        const rows = [
          await server.sql("shop", "SELECT id FROM sale"),
          await postgres.sql("stock", "SELECT 'reserved' FROM reserved"),
        ];
        return `${rows.flat(2).join(" ")}|${await (await fetch(`${shop.origin}/log`)).text()}`;
      }

      async function expectState(path: string, status: number, expected: string): Promise<void> {
        await Promise.all([server.sql("shop", "DELETE FROM sale"), postgres.sql("stock", "DELETE FROM reserved")]);
        await fetch(`${shop.origin}/log`, { method: "DELETE" });
        const response = await fetch(at(place.front) + path, { method: "POST" });
        const said = await response.text();
        expect(response.status, `${path} ${said}`).toBe(status);
        await expect.poll(async () => [...(await server.prepared()), ...(await postgres.prepared())]).toEqual([]);
        await expect.poll(state, { message: path }).toBe(expected);
      }

      test.for([...shareOf(BY_ADDRESS), ...BY_NAME])("a call by %s follows its order", async (way) => {
        await expectState(`/orders/${way}?then=answer`, 200, "a reserved|");
        await expectState(`/orders/${way}?then=refuse`, 200, "|");
      });

      test.for(shareOf(BY_NAME))("a local rollback around a call by %s is refused", (way) =>
        expectState(`/orders/${way}?then=undo`, 500, "|"),
      );

      test.runIf(kind === "postgres").for(BY_NAME)("a request runs again after a call by %s", (way) =>
        expectState(`/orders/${way}?then=conflict`, 200, "a reserved|run, run"),
      );

      test.for(["POST", "GET"])(
        "a %s that the load balancer sends past the sidecar aborts its order",
        async (method) => {
          await expectState(`/orders/direct-${method}?then=answer`, 500, "|ignored");
          await expectState(`/plain/direct-${method}?then=answer`, 200, "a reserved|");
        },
      );

      test.for([
        ["afterCommit under SUPPORTS follows the commit", "supports", "a|sold 1", "|"],
        ["afterCommit under NOT_SUPPORTED follows the commit", "not_supported", "a|sold 1", "|"],
        [
          "afterCommit has the ThreadLocals and the MDC of its commit",
          "thread",
          "a|north northern north, south southern south",
          "|",
        ],
        ["afterCommit loads lazy associations", "lazy", "a|1 of 2", "|"],
        ["a guarded update passes the wall", "guarded", "a1|", "|"],
        ["the wall checks the application's statements", "injection", "a|injection violation", "|injection violation"],
      ] as const)("%s, as without a ticket", async ([, way, committed, aborted]) => {
        await expectState(`/plain/${way}?then=answer`, 200, committed);
        await expectState(`/orders/${way}?then=answer`, 200, committed);
        await expectState(`/orders/${way}?then=refuse`, 200, aborted);
      });

      test("the SQL of afterCommit is refused by name if Hibernate's tenant can't be restored", () =>
        expectState("/orders/hidden-tenant?then=answer", 200, "a|TaskDecorator"));
    });
});

test("an old Spring Boot, and a library without one of the starter's hooks, are refused by name", async () => {
  const [folder, old, starter] = [ownFolder(), await javaLibraries("too-old"), await javaStarter()];
  const main = "public static void main(String[] none) { org.springframework.boot.SpringApplication.run(Main.class); }";
  writeFileSync(join(folder, "Main.java"), `public class Main { ${main} }`);
  await runIn(folder, ["javac", "-J-XX:TieredStopAtLevel=1", "-proc:none", "-cp", old, "Main.java"]);
  const start = (...path: string[]) =>
    runIn(folder, ["java", "-XX:TieredStopAtLevel=1", "-cp", [".", starter, ...path].join(delimiter), "Main"]);
  await expect(start(old)).rejects.toThrow("nemcon needs Spring Boot 3.5 or newer, and this application has 2.7.18.");
  const hibernate = join(
    dirname(old),
    readdirSync(dirname(old)).find((file) => file.startsWith("hibernate"))!,
  );
  await expect(start(hibernate, await javaLibraries("boot-3"))).rejects.toThrow(/nemcon relies on org.hibernate.\S+#/);
  const current = dirname(await javaLibraries("boot-3"));
  const withoutJdbc = readdirSync(current).filter((file) => !file.startsWith("spring-jdbc"));
  await expect(start(...withoutJdbc.map((file) => join(current, file)))).rejects.toThrow("spring-jdbc, also in an");
});
