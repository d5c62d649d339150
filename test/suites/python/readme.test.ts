/** The manual's examples for Python. */

import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { ownFolder, programOf, startService } from "../../support/programs.ts";
import { isMissing, startServer, type DatabaseServer } from "../../support/database-servers.ts";
import { pythonOrms, runIn } from "../../support/orms.ts";
import { pageOf } from "../../support/manual/page.ts";
import { expectRules, stockOn } from "../../support/enlist/stock.ts";
import * as manual from "../../support/manual/sections.ts";

const root = fileURLToPath(new URL("../../../", import.meta.url));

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
    const take = pageOf(manual.pythonSetUp, manual.pythonLocksRecipe);
    const [python] = await pythonOrms();
    mkdirSync(join(folder, "node_modules"));
    symlinkSync(root, join(folder, "node_modules", "nemcon"));
    const [installed, tests] = [join(folder, "installed"), join(root, "python", "tests")];
    const PATH = [dirname(python), process.env["PATH"]].join(delimiter);
    await runIn(folder, ["sh", "-c", `${take("pip install").trim()} --target installed`], { PATH });
    writeFileSync(join(folder, "test_page.py"), programOf(new URL("services/python_page.py", import.meta.url), take));
    const messaging = programOf(
      new URL("services/python_messaging_page.py", import.meta.url),
      pageOf(manual.pythonEffects),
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
        SQLITE_FOLDER: folder,
        PYTHONPATH: [installed, tests].join(delimiter),
      },
    );
    expect(await orders.sql("TABLE sale ORDER BY id")).toEqual([["a"], ["b"]]);
    expect(await cluster.messages("orders", "placed")).toEqual([{ item: "lamp" }]);
  });

  test.for(["SQLAlchemy", "Django"])("%s commits and rolls back with its caller", async (orm) => {
    const program = join(import.meta.dirname, "services", `with_${orm.toLowerCase()}.py`);
    const shop = await stockOn(server);
    await expectRules(shop, startService(ownFolder(), [...(await pythonOrms()), "-B", program, shop.url]), orm);
  });
});
