/** The same enlisted service on the own route, the branch route and SQLite, for the tests of one file. */

import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import Database from "better-sqlite3";
import { enlistSqlite } from "../../../../node/enlist/index.ts";
import { shared } from "../../../support/shared.ts";
import { lent, sharedCoordinator } from "../../../support/enlist/servers.ts";
import { sharedShops } from "../../../support/enlist/shop.ts";

export function sharedRoutes() {
  const shop = sharedShops()("shop");
  const coordinator = sharedCoordinator();
  const file = shared("decided", () => {
    const database = join(coordinator().directory, "decided.db");
    const db = new DatabaseSync(database);
    db.exec("CREATE TABLE item (id TEXT PRIMARY KEY)");
    db.close();
    return coordinator().serve("decided", { database });
  });

  function open(route: "own" | "branch" | "sqlite", max = 10) {
    if (route !== "sqlite") {
      const own = shop();
      const { service, put, value, joined } = own.enlisted({ ...own.asCaller, route }, { max });
      return { ...own, service, put, joined, count: async () => Number(await value("SELECT count(*) FROM item")) };
    }
    const openFile = () => new Database(join(coordinator().directory, "decided.db"));
    const judge = enlistSqlite({ client: file().client, participant: "decided", open: openFile });
    const own = lent(file(), async () =>
      (await judge.query("DELETE FROM item RETURNING id"))
        .map(({ id }) => id as string)
        .toSorted()
        .join(),
    );
    const service = enlistSqlite({ ...own.asCaller, open: openFile });
    const put = async (id: string) => void (await service.query("INSERT INTO item VALUES (?)", [id]));
    return { ...own, service, put, count: async () => (await service.query("SELECT id FROM item")).length };
  }

  return { shop, open };
}
