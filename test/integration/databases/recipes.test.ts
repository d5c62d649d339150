/** The manual's examples for Python, and its recipes for Go and Java. */

import { once } from "node:events";
import { mkdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { delimiter, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { Pool } from "pg";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { joinPg } from "../../../orm/index.ts";
import { recipeWith } from "../../orm/recipes.ts";
import { ownFolder, programOf, startService } from "../../orm/service.ts";
import { isMissing, startServer, type DatabaseServer } from "../../support/database-servers.ts";
import { goOrms, javaOrms, pythonOrms, runIn, type CommandLine } from "../../support/orms.ts";
import { pageOf } from "../../system/manual/page.ts";
import { expectRules, stockOn } from "./stock.ts";

const root = fileURLToPath(new URL("../../../", import.meta.url));
const PROGRAMS = [
  "with_sqlalchemy.py",
  "with_django.py",
  "gorm.go",
  "caller.go",
  "Spring.java",
  "Boot.java",
  "Overwrites.java",
];

/** A folder with all programs. The test fails if they leave out an example of the page. */
function project(): string {
  const [folder, take] = [ownFolder(), pageOf("docs/use/python.md#recipes-for-go-and-java")];
  for (const file of PROGRAMS)
    writeFileSync(
      join(folder, file),
      programOf(file, (words) => recipeWith(words) ?? take(words)),
    );
  return folder;
}

test("Spring's guard tells an overwrite from a relative update", async () => {
  const folder = project();
  const java = await javaOrms(folder, ["-d", ".", "Boot.java", "Overwrites.java"]);
  const cases = Object.entries({
    "free = ?, note = coalesce(?, note)": true,
    "free = v.free FROM (VALUES (1, 9)) v (id, free)": true,
    "free = 1, revision = revision + 1, rev = rev + 1, __v = __v + 1": true,
    "free = greatest(free, 5)": false,
    "free = coalesce(free, 0) - ?, note = ?": false,
    "prev = prev + 1": false,
  }).flatMap(([assignments, overwrites]) => [String(overwrites), `UPDATE stock SET ${assignments}`]);
  await expect(runIn(folder, [...java, "stock.Overwrites", ...cases])).resolves.toBeUndefined();
});

describe.skipIf(isMissing("postgres"))("on PostgreSQL", () => {
  let server: DatabaseServer;
  beforeAll(async () => void (server = await startServer("postgres")));
  afterAll(() => server.close());

  /** The stock, a caller's own participant, and the variables that a sidecar would set. */
  async function withOrders() {
    const shop = await stockOn(server);
    const orders = await shop.cluster.bank(server, "orders");
    await orders.sql("CREATE TABLE sale (id text PRIMARY KEY)");
    const sidecar = { NEMCON_URL: `http://${shop.cluster.coordinator.address}`, NEMCON_PARTICIPANT: "orders" };
    return { ...shop, orders, sidecar };
  }

  test("the Python package, installed as its page says, runs the page's examples", async () => {
    const folder = ownFolder();
    const take = pageOf(
      "docs/use/python.md#setting-up#locks-outside-the-database#sentry#begin-a-transaction",
      "docs/reference/tickets.md#explicit-tickets-in-python",
    );
    const [python] = await pythonOrms();
    mkdirSync(join(folder, "node_modules"));
    symlinkSync(root, join(folder, "node_modules", "nemcon"));
    const [installed, tests] = [join(folder, "installed"), join(root, "python", "tests")];
    const PATH = [dirname(python), process.env["PATH"]].join(delimiter);
    await runIn(folder, ["sh", "-c", `${take("pip install").trim()} --target installed`], { PATH });
    writeFileSync(join(folder, "test_page.py"), programOf("python_page.py", take));
    const messaging = programOf(
      "python_messaging_page.py",
      pageOf(
        "docs/use/messaging.md#in-python",
        "docs/use/keys.md#in-python",
        "docs/use/python.md#work-after-the-decision#the-hooks-of-orms",
      ),
    );
    writeFileSync(join(folder, "test_messaging_page.py"), messaging);
    const { cluster, url, orders, sidecar } = await withOrders();
    const flags = ["--quiet", "--exitfirst", "--tb=short", "-p", "no:cacheprovider"];
    await runIn(
      folder,
      [python, "-B", "-m", "pytest", ...flags, "-p", "conftest", "test_messaging_page.py", "test_page.py"],
      {
        ...sidecar,
        DATABASE_URL: url,
        ORDERS_URL: orders.url,
        PYTHONPATH: [installed, tests].join(delimiter),
      },
    );
    expect(await orders.sql("TABLE sale ORDER BY id")).toEqual([["a"], ["b"]]);
    expect(await cluster.messages("orders", "placed")).toEqual([{ item: "lamp" }]);
  });

  test("the caller in Go aborts after a failed call, runs again after a conflict, and uses a key once", async () => {
    const folder = project();
    await runIn(folder, ["go", "build", "caller.go"]);
    const { url, sold, orders, sidecar } = await withOrders();
    const pool = new Pool({ connectionString: url });
    const failures = ["OVERLOADED The pool is exhausted.", "CONFLICT A statement failed."];
    const stock = createServer(({ headers }, response) => {
      const failure = failures.shift();
      if (failure !== undefined) response.writeHead(500, { "Nemcon-Failure": failure });
      const selling = joinPg(pool, headers["nemcon-ticket"], (db) => db.query("INSERT INTO sale VALUES ('a')"));
      void selling.finally(() => response.end());
    });
    await once(stock.listen(0, "127.0.0.1"), "listening");
    onTestFinished(() => (stock.close(), pool.end()));
    const order = () =>
      runIn(folder, ["./caller", `http://127.0.0.1:${(stock.address() as AddressInfo).port}`, "1"], sidecar);
    await expect(order()).rejects.toThrow(/NOT_JOINED.*The pool is exhausted/);
    expect([await sold(), await orders.sql("TABLE sale")]).toEqual([[], []]);
    for (const sales of [["a"], []]) {
      await order();
      expect([await sold(), await orders.sql("TABLE sale")]).toEqual([sales, [["1"]]]);
    }
  });

  test("behind the filter, a Spring Boot request keeps its meaning or aborts with the cause", async () => {
    const folder = project();
    const java = await javaOrms(folder, ["-d", ".", "Boot.java"]);
    const { url, order, sold } = await stockOn(server);
    const port = await startService(folder, [...java, "stock.Boot", url])("", "", "");
    const post = (path: string) => async (ticket?: string) => {
      const headers = ticket === undefined ? {} : { "Nemcon-Ticket": ticket };
      const response = await fetch(`http://127.0.0.1:${port}/${path}`, { method: "POST", headers });
      return `${response.status} ${response.headers.get("Nemcon-Failure") ?? (await response.text())}`;
    };
    for (const path of ["plain", "duplicate", "rollback", "404"]) {
      const plain = await post(path)();
      expect.soft(await sold(), path).toEqual(["a", "b"]);
      expect.soft([...(await order(post(path))), await sold()], path).toEqual([plain, "committed", ["a", "b"]]);
      expect.soft([...(await order(post(path), "abort")), await sold()], path).toEqual([plain, "aborted", []]);
    }
    const causes = {
      503: "503",
      throw: "500 OPERATION_FAILED",
      async: "500 OPERATION_FAILED",
      conflict: "500 CONFLICT",
      setting: "SET LOCAL",
      new: "REQUIRES_NEW",
      serializable: "isolation level",
    };
    for (const [path, cause] of Object.entries(causes))
      expect
        .soft([...(await order(post(path))), await sold()], path)
        .toEqual([expect.stringContaining(cause), "aborted", []]);
    expect([await post("plain")("made up"), await sold()]).toEqual([expect.stringContaining("400 TICKET_REFUSED"), []]);
  });

  const others: Readonly<Record<string, (folder: string) => Promise<CommandLine>>> = {
    SQLAlchemy: async () => [...(await pythonOrms()), "with_sqlalchemy.py"],
    Django: async () => [...(await pythonOrms()), "with_django.py"],
    GORM: (folder) => {
      rmSync(join(folder, "caller.go"));
      return goOrms(folder);
    },
    Spring: async (folder) => [...(await javaOrms(folder, ["Spring.java"])), "Spring"],
  };

  test.for(Object.entries(others))("%s commits and rolls back with its caller", async ([orm, build]) => {
    const folder = project();
    const command = await build(folder);
    const shop = await stockOn(server);
    const sell = startService(folder, [...command, shop.url]);
    await expectRules(shop, sell, orm);
    if (orm !== "Spring") return;
    const ended = await shop.order((ticket) => sell(orm, ticket, "a", "rollback-only"));
    expect([...ended, await shop.sold()]).toEqual([expect.stringContaining("asked for a rollback"), "aborted", []]);
  });
});
