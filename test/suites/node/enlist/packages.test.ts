/** What rests on other packages' private members. test/suites/node/versions.ts also runs this file with other versions. */

import { readFileSync } from "node:fs";
import { describe, expect, onTestFinished, test } from "vitest";
import { enlist, prismaExtension } from "../../../../node/enlist/index.ts";
import { TESTED_VERSIONS } from "../../../../node/enlist/packages/members.ts";
import { watchWarnings } from "../../../node/enlist/globals.ts";
import { saying } from "../../../node/enlist/recording.ts";
import { shared } from "../../../support/shared.ts";
import { isMissing } from "../../../support/database-servers.ts";
import { lent, sharedCoordinator, sharedOrms, sharedServer, type Untyped } from "../../../support/enlist/servers.ts";

interface Library {
  readonly root: Untyped;
  readonly write: (sql: string) => Promise<unknown>;
  /** Asks the replica, if the library has one. */
  readonly read: (sql: string) => Promise<unknown[]>;
  readonly close: () => Promise<unknown>;
}

const need = sharedOrms("knex", "sequelize", "typeorm");
const ITEM = "CREATE TABLE item (id varchar(20) PRIMARY KEY)";
const ITEMS = "SELECT id FROM item ORDER BY id";
const insert = (id: string) => `INSERT INTO item VALUES ('${id}')`;
const dialectOf = (url: string) => (url.startsWith("mysql") ? "mysql" : "postgres");

/** Each has one connection. Its replica is a database that stays empty, like one that lags. */
const LIBRARIES = {
  "the driver": (url): Library => {
    const isMysql = dialectOf(url) === "mysql";
    const root = isMysql
      ? need("mysql2/promise").createPool({ uri: url, connectionLimit: 1 })
      : new (need("pg").Pool)({ connectionString: url, max: 1 });
    const read = async (sql: string) => (await root.query(sql))[isMysql ? 0 : "rows"];
    return { root, read, write: read, close: () => root.end() };
  },
  Knex: (url): Library => {
    const isMysql = dialectOf(url) === "mysql";
    const root = need("knex")({
      client: isMysql ? "mysql2" : "pg",
      connection: url,
      pool: { min: 0, max: 1 },
      log: { warn: String },
    });
    const read = async (sql: string) => (await root.raw(sql))[isMysql ? 0 : "rows"];
    return { root, read, write: read, close: () => root.destroy() };
  },
  Sequelize: (url): Library => {
    const replication = { write: {}, read: [{ database: "lagging" }] };
    const root = new (need("sequelize").Sequelize)(url, {
      logging: false,
      pool: { max: 1 },
      replication,
      keepDefaultTimezone: true,
      dialectOptions: { flags: "" },
    });
    return {
      root,
      read: (sql) => root.query(sql, { type: "SELECT" }),
      write: (sql) => root.query(sql),
      close: () => root.close(),
    };
  },
  TypeORM: async (url): Promise<Library> => {
    const replication = { master: { url }, slaves: [{ url: new URL("lagging", url).href }] };
    const root = await new (need("typeorm").DataSource)({
      type: dialectOf(url),
      poolSize: 1,
      replication,
    }).initialize();
    const on = (mode: string) => (sql: string) => {
      const runner = root.createQueryRunner(mode);
      return runner.query(sql).finally(() => runner.release());
    };
    return { root, read: on("slave"), write: on("master"), close: () => root.destroy() };
  },
} satisfies Record<string, (url: string) => unknown>;

test("the manual and the errors name the versions that the tests run", () => {
  const read = (path: string) => readFileSync(new URL(`../../../../${path}`, import.meta.url), "utf8");
  const { dependencies } = JSON.parse(read("test/node/enlist/packages/package.json"));
  for (const [name, { oldest, newest }] of Object.entries(TESTED_VERSIONS)) {
    expect(dependencies[name]).toBe(newest);
    expect(read("node/enlist/README.md").replaceAll(/ +/g, " ")).toContain(`| \`${name}\` | ${oldest} | ${newest} |`);
  }
});

function sharedDatabase(kind: "postgres" | "mariadb") {
  const server = sharedServer(kind);
  const coordinator = sharedCoordinator();
  const name = `packages_${kind}`;
  const participant = shared(name, async () => {
    for (const database of [name, "lagging"]) await server().create(database, ITEM);
    const database = server().urlOf(name) + (kind === "mariadb" ? "?collation=utf8mb4_unicode_ci" : "");
    return coordinator().serve(name, { database });
  });
  return async (library: keyof typeof LIBRARIES) => {
    const url = server().urlOf(name).replace("mariadb:", "mysql:");
    const opened = await LIBRARIES[library](url);
    onTestFinished(() =>
      opened.close().then(
        () => undefined,
        () => undefined,
      ),
    );
    const takeItems = async () => (await server().sql(name, "DELETE FROM item RETURNING id")).flat().toSorted().join();
    return { ...opened, ...lent(participant(), takeItems), url, name };
  };
}

function testEachLibrary(open: ReturnType<typeof sharedDatabase>, route: "own" | "branch"): void {
  const names = Object.keys(LIBRARIES) as (keyof typeof LIBRARIES)[];

  test.for(names)(`on the route ${route}, %s reads its own writes, and closes after its late work`, async (library) => {
    const { root, read, write, close, client, asCaller, calling, items, name } = await open(library);
    const service = enlist(root, { ...asCaller, route });
    const work = (ticket: string) =>
      service.join(ticket, async () => {
        await write(insert("a"));
        expect(await read(ITEMS)).toHaveLength(1);
        return service.bind(write);
      });
    const [, aborted] = await calling("abort", work);
    expect(aborted).toEqual(expect.any(Function));
    // A cluster of mysql2 removes a server after five failures.
    for (let count = 0; count < 6; count += 1)
      await expect((aborted as typeof write)(insert("b"))).rejects.toThrow("has not committed");
    await write(insert("plain"));
    expect([(await read(ITEMS)).length, await items()]).toEqual([/Sequelize|TypeORM/.test(library) ? 0 : 1, "plain"]);
    const tx = await client.begin();
    const late = await tx.on(name).invite(work);
    const writing = late(insert("late"));
    await client.query(name, "SELECT 1");
    await Promise.all([writing, close(), tx.commit()]);
    expect(await items()).toBe("a,late");
  });
}

describe.skipIf(isMissing("mariadb"))("on MariaDB", () => {
  testEachLibrary(sharedDatabase("mariadb"), "branch");
});

describe.skipIf(isMissing("postgres"))("on PostgreSQL", () => {
  const open = sharedDatabase("postgres");
  testEachLibrary(open, "own");
  testEachLibrary(open, "branch");

  test.for(["the driver", "Knex", "Sequelize"] as const)(
    "%s learns a decision while its pool is full",
    async (library) => {
      const { root, client, calling, name } = await open(library);
      const service = enlist(root);
      const told = Promise.withResolvers<string>();
      const tx = await client.begin();
      await tx.on(name).invite((ticket) => service.join(ticket, () => service.afterDecision(told.resolve)));
      const waiting = (ticket: string) => service.join(ticket, () => tx.commit().then(() => told.promise));
      expect(await calling("abort", waiting)).toEqual(["aborted", "committed"]);
    },
  );

  test.for([
    ["Knex", "client", "acquireConnection"],
    ["Sequelize", "connectionManager", "getConnection"],
  ] as const)(
    "a framework's wrapper of %s runs for joined connections, and can't lend others",
    async ([library, owner, method]) => {
      const { root, write, calling, items } = await open(library);
      const acquire = root[owner][method].bind(root[owner]);
      let tenant = "";
      root[owner][method] = async () => {
        if (tenant === "foreign") return {};
        const connection = await acquire();
        await connection.query(`SET app.tenant = '${tenant}'`);
        return connection;
      };
      const service = enlist(root);
      const asTenant = (name: string) => (ticket: string) =>
        service.join(ticket, () => {
          tenant = name;
          return write("INSERT INTO item VALUES (current_setting('app.tenant'))");
        });
      for (const end of ["commit", "abort"] as const) await calling(end, asTenant(end));
      expect(await calling("commit", asTenant("foreign"))).toEqual(["aborted", saying("not from the enlisted pool")]);
      expect(await items()).toBe("commit");
    },
  );

  test("Knex still joins after it has replaced its pool", async () => {
    const { root, write, calling, items } = await open("Knex");
    const service = enlist(root);
    await root.destroy();
    root.initialize();
    for (const end of ["commit", "abort"] as const)
      await calling(end, (ticket) => service.join(ticket, () => write(insert(end))));
    expect(await items()).toBe("commit");
  });

  test("Sequelize follows the decision with prependSearchPath", async () => {
    const { root, calling, items } = await open("Sequelize");
    root.options.dialectOptions = { prependSearchPath: true };
    const service = enlist(root);
    for (const end of ["commit", "abort"] as const) {
      const work = async (transaction: unknown) => void (await root.query(insert(end), { transaction }));
      const call = (ticket: string) => service.join(ticket, () => root.transaction(work));
      expect((await calling(end, call))[1]).toBeUndefined();
    }
    expect(await items()).toBe("commit");
  });

  test.for([
    ["the driver", (root: Untyped) => root, "Client"],
    ["Knex", (root: Untyped) => root.client.pool, "_executeEventHandlers"],
    ["Sequelize", (root: Untyped) => root.connectionManager, "_connect"],
    ["TypeORM", (root: Untyped) => root.driver, "obtainSlaveConnection"],
  ] as const)(
    "enlist names a missing private member of %s, and the tested versions",
    async ([library, ownerIn, member]) => {
      const { root } = await open(library);
      ownerIn(root)[member] = undefined;
      expect(() => enlist(root)).toThrow(new RegExp(`${member}.*tested versions are \\d`));
    },
  );

  test("Prisma's adapter is recognised, and an unknown adapter or Drizzle is warned of", async () => {
    const { root, write, calling } = await open("the driver");
    const service = enlist(root);
    const adapter = await new (need("@prisma/adapter-pg").PrismaPg)(root).connect();
    const send = () => adapter.executeRaw({ sql: insert("a"), args: [], argTypes: [] });
    const joined = (work: () => unknown) => calling("abort", (ticket) => service.join(ticket, work));
    const extended = (query: () => Promise<unknown>) =>
      joined(() => prismaExtension.query.$allOperations({ operation: "create", args: {}, query }));
    const warnings = watchWarnings();
    expect(await joined(send)).toEqual(["aborted", saying("without prismaExtension")]);
    expect([await extended(send), warnings()]).toEqual([["aborted", 1], []]);
    await extended(() => write(insert("a")));
    expect(warnings()).toEqual([saying("version of @prisma/adapter-pg")]);
  });
});
