/** Prisma with its adapter for MySQL, set up as docs/use/orms.md says. */

import { mkdtempSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { enlist, prismaExtension, type EnlistOptions } from "../../../node/enlist/index.ts";
import { patchingHttp, watchWarnings } from "../../node/enlist/globals.ts";
import { saying } from "../../node/enlist/recording.ts";
import { shared } from "../../support/shared.ts";
import { isMissing } from "../../support/database-servers.ts";
import { serveHttp } from "../../support/http-server.ts";
import { nodeOrms } from "../../support/orms.ts";
import { carelessCaller, takeMessages, type Untyped } from "../../support/enlist/servers.ts";
import { sharedSites } from "../../support/databases/xa-site.ts";

const MODELS = `
model stock {
  id    Int    @id
  free  Int
  sales sale[]
}
model sale {
  id      Int       @id @default(autoincrement())
  name    String    @unique
  stockId Int       @default(1)
  stock   stock     @relation(fields: [stockId], references: [id])
  note    Json?
  price   Decimal?  @db.Decimal(8, 2)
  at      DateTime?
}
model log {
  id Int @id
}`;
const SALE = `CREATE TABLE sale (id int AUTO_INCREMENT PRIMARY KEY, name varchar(20) NOT NULL UNIQUE,
  stockId int NOT NULL DEFAULT 1, note json, price decimal(8, 2), at datetime(3))`;
const PATIENT = { maxWait: 1e6, timeout: 1e6 };
const LEVELS = ["REPEATABLE READ", "READ COMMITTED"] as const;

const project = shared("prisma-mysql", async () => {
  const folder = mkdtempSync(join(tmpdir(), "nemcon-prisma-"));
  if (!isMissing("mysql") || !isMissing("mariadb")) await nodeOrms(folder, MODELS, "mysql");
  return { need: createRequire(join(folder, "main.js")), close: () => rmSync(folder, { recursive: true }) };
});

const take = (db: Untyped, id = 1) => db.stock.update({ where: { id }, data: { free: { decrement: 1 } } });
const sell = (db: Untyped, name: string) => db.sale.create({ data: { name } });

interface ShopOptions {
  readonly setUp?: string[];
  readonly flags?: Record<string, string>;
  readonly pool?: object;
  readonly adapter?: object;
  /** Its options besides `client` and `participant`. Default: a callee, which has no options at all. */
  readonly asCaller?: EnlistOptions;
}

/** Each shop's pool has one connection, unless the test says otherwise. */
function sharedShops(kind: "mysql" | "mariadb") {
  const { server, site, waiting } = sharedSites(kind);
  const shop = async (database: string, { setUp = [], flags = {}, ...options }: ShopOptions = {}) => {
    const own = await site(database, { setUp: [SALE, ...setUp], flags });
    const { need } = project();
    const { client, name, free, sql } = own;
    const address = { host: "127.0.0.1", port: server().port, user: "root", database, connectTimeout: 1e6 };
    const pool = need("mariadb").createPool({ ...address, connectionLimit: 1, acquireTimeout: 1e6, ...options.pool });
    onTestFinished(() => pool.end());
    const service = patchingHttp(() =>
      enlist(pool, options.asCaller && { client, participant: name, ...options.asCaller }),
    );
    const adapter = new (need("@prisma/adapter-mariadb").PrismaMariaDb)(pool, options.adapter);
    const bare = new (need("./generated/client.ts").PrismaClient)({ adapter, transactionOptions: PATIENT });
    const calling = carelessCaller(client, name);
    /** @returns the outcome, and the value or the error of the work */
    const joined = (end: "commit" | "abort", work: () => unknown) =>
      calling(end, (ticket) => service.join(ticket, work));
    const state = async () => `${await free()} ${(await sql("SELECT name FROM sale ORDER BY id")).join()}`.trim();
    return { ...own, pool, service, bare, prisma: bare.$extends(prismaExtension), joined, state };
  };
  return { server, shop, waiting };
}

describe.skipIf(isMissing("mysql"))("on MySQL", () => {
  const { server, shop, waiting } = sharedShops("mysql");

  const WORK: Record<string, (prisma: Untyped) => Promise<unknown>> = {
    "single operations": async (prisma) => [await take(prisma), await sell(prisma, "a")],
    "an interactive transaction": (prisma) =>
      prisma.$transaction(async (db: Untyped) => [await take(db), await sell(db, "a")]),
    "a batch": (prisma) => prisma.$transaction([take(prisma), sell(prisma, "a")]),
    "a nested write": (prisma) =>
      prisma.stock.update({ where: { id: 1 }, data: { free: 9, sales: { create: { name: "a" } } } }),
    "transactions that roll back": async (prisma) => {
      await prisma.$transaction([take(prisma, 2), sell(prisma, "b"), sell(prisma, "b")]).catch(String);
      await prisma.$transaction(async (db: Untyped) => {
        await take(db);
        await db.$transaction((inner: Untyped) => take(inner, 2).then(() => take(inner, 3))).catch(String);
      });
      await sell(prisma, "a");
      expect(await sell(prisma, "a").catch((error: Untyped) => error.code)).toBe("P2002");
    },
  };

  test.for(Object.keys(WORK))("a callee follows its caller's decision with %s", async (how) => {
    const warnings = watchWarnings();
    const { prisma, joined, state } = await shop(how.replaceAll(" ", "_"));
    const work = async () => void (await WORK[how]!(prisma));
    expect([await joined("abort", work), await state()]).toEqual([["aborted", undefined], "10,10"]);
    expect([await joined("commit", work), await state()]).toEqual([["committed", undefined], "9,10 a"]);
    expect(warnings()).toEqual([]);
  });

  test.for([
    ["prepared statements", {}],
    ["plain text", { useTextProtocol: true, database: "same_plain_text" }],
  ] as const)("operations give what they give without a ticket, as %s", async ([how, adapter]) => {
    const { prisma, joined, state } = await shop(`same_${how.replace(" ", "_")}`, { adapter });
    const data = { id: 1, name: "it's ?", note: { a: [1, null] }, price: "1.50", at: new Date(1e12) };
    const work = async () => [
      await prisma.stock.findMany(),
      await prisma.sale.create({ data }),
      await prisma.sale.createMany({ data: [data, { id: 2, name: "b" }], skipDuplicates: true }),
      await prisma.sale.upsert({ where: { name: "b" }, create: { name: "b" }, update: { note: "c", stockId: 2 } }),
      await prisma.stock.updateMany({ where: { sales: { some: { name: "b" } } }, data: { free: 3 } }),
      await prisma.sale.updateMany({ where: { id: { gt: 0 } }, data: { price: 2 }, limit: 1 }),
      await prisma.stock.findMany({ include: { sales: { orderBy: { id: "desc" }, take: 1 }, _count: true } }),
      await prisma.sale.findMany({ cursor: { id: 1 }, skip: 1, orderBy: { name: "desc" } }),
      await Promise.all([1, 2].map((id) => prisma.sale.findUnique({ where: { id } }))),
      await prisma.sale.groupBy({ by: "stockId", _sum: { price: true }, orderBy: { stockId: "asc" } }),
      await prisma.sale.count({ where: { note: { path: "$.a[0]", equals: 1 } } }),
      await prisma.$executeRaw`UPDATE stock SET free = ${4} WHERE id = ${1}`,
      await prisma.$queryRaw`SELECT free FROM stock WHERE id = ${1} FOR UPDATE`,
      await prisma.sale.delete({ where: { id: 2 } }),
    ];
    const [, inPart] = await joined("abort", work);
    expect(await state()).toBe("10,10");
    expect(inPart).toEqual(await work());
  });

  test.for(LEVELS)("at %s, a decrement waits for another part, and an overwrite runs again", async (level) => {
    const pool = { connectionLimit: 3, initSql: `SET SESSION TRANSACTION ISOLATION LEVEL ${level}` };
    const { prisma, service, client, name, free } = await shop(level.replace(" ", "_").toLowerCase(), {
      pool,
      asCaller: {},
    });
    const runsBehindHolder = async (work: () => Promise<unknown>) => {
      const holder = await client.begin();
      await holder.on(name).invite((ticket) => service.join(ticket, () => take(prisma)));
      let runs = 0;
      const outcome = service.transact(() => ((runs += 1), work()), { attempts: 2 });
      await waiting();
      await holder.commit();
      return [(await outcome).kind, runs, await free()];
    };
    expect(await runsBehindHolder(() => take(prisma))).toEqual(["committed", 1, "8,10"]);
    const overwrite = async () => {
      const read = await prisma.stock.findUnique({ where: { id: 1 } });
      await prisma.stock.update({ where: { id: 1 }, data: { free: read.free - 1 } });
    };
    expect(await runsBehindHolder(overwrite)).toEqual(["committed", 2, "6,10"]);
  });

  test("a caller with an idempotency key commits its rows, its callee's and its message once, or none", async () => {
    const stock = await shop("stock");
    const stockUrl = await serveHttp((request, response) =>
      stock.service.middleware(request, response, () => take(stock.prisma).then(() => response.end())),
    );
    const asCaller = { services: { [stockUrl]: "stock" }, idempotency: { user: () => "ann" } };
    const { prisma, service, client, state } = await shop("orders", { asCaller, pool: { connectionLimit: 2 } });
    const url = await serveHttp((request, response) =>
      service.middleware(request, response, async () => {
        await prisma.$transaction(async (db: Untyped) => {
          await sell(db, "a");
          await (service as Untyped).send("events", "sold");
        });
        await fetch(stockUrl, { method: "POST" });
        response.writeHead(Number(request.url?.slice(1))).end();
      }),
    );
    const post = async (status: number) => {
      const headers = { "idempotency-key": `order-${status}` };
      const response = await service.outside(() => fetch(`${url}/${status}`, { method: "POST", headers }));
      return [response.status, response.headers.has("idempotent-replayed"), await state(), await stock.free()];
    };
    expect(await post(500)).toEqual([500, false, "10,10", "10,10"]);
    expect(await post(201)).toEqual([201, false, "10,10 a", "9,10"]);
    expect(await post(201)).toEqual([201, true, "10,10 a", "9,10"]);
    expect(await takeMessages(client, "orders")).toEqual(["sold"]);
  });

  test("a batch without a ticket stays out of a part, also in the same tick", async () => {
    const { prisma, service, joined, state } = await shop("ticks", { pool: { connectionLimit: 2 } });
    const batch = (name: string) => Promise.resolve().then(() => prisma.$transaction([sell(prisma, name)]));
    await joined("abort", () => Promise.all([batch("joined"), service.outside(() => batch("plain"))]));
    expect(await state()).toBe("10,10 plain");
  });

  test("after a failed request, the pool's only connection commits a plain write", async () => {
    const { prisma, pool, joined, state, sql, holder, client, service, name } = await shop("failures");
    const other = await holder();
    const failures: Record<string, () => Promise<unknown>> = {
      throws: () => Promise.reject(new Error("sold out")),
      "throws within": () => prisma.$transaction((db: Untyped) => take(db, 3)),
      refused: () => prisma.$executeRaw`COMMIT AND CHAIN`,
      cut: async () => {
        const [{ id }] = await pool.query("SELECT CONNECTION_ID() AS id");
        await sql(`KILL CONNECTION ${id}`);
        await take(prisma, 2).catch(String);
      },
      deadlock: async () => {
        // The server rolls back the transaction that has written less.
        const rows = Array.from({ length: 50 }, (_, at) => `('other ${at}')`);
        await other.sql("BEGIN", `INSERT INTO sale (name) VALUES ${rows.join()}`, "DELETE FROM stock WHERE id = 2");
        const lost = take(prisma, 2).catch(String);
        await waiting();
        await other.sql("DELETE FROM stock WHERE id = 1", "ROLLBACK");
        await lost;
      },
    };
    for (const [how, fail] of Object.entries(failures)) {
      const [outcome] = await joined("commit", () => take(prisma).then(fail));
      await sell(prisma, how);
      expect([outcome, await state()]).toEqual(["aborted", `10,10 ${how}`]);
      await sql("DELETE FROM sale");
    }
    const tx = await client.begin();
    const repeated = await tx.on(name).invite(async (ticket) => {
      await service.join(ticket, () => take(prisma));
      return service.join(ticket, () => take(prisma)).catch(String);
    });
    await sell(prisma, "repeated");
    await tx.abort();
    expect([repeated, await state()]).toEqual([saying("in use, used"), "10,10 repeated"]);
  });

  test("a transaction that Prisma's timeout ends is undone, and the request goes on", async () => {
    const { prisma, joined, state } = await shop("timeouts");
    const expiring = async (db: Untyped) => {
      await take(db);
      for (;;) await db.stock.count();
    };
    const work = async () => {
      const code = await prisma.$transaction(expiring, { timeout: 50 }).catch((error: Untyped) => error.code);
      await sell(prisma, "a");
      return code;
    };
    expect([await joined("commit", work), await state()]).toEqual([["committed", "P2028"], "10,10 a"]);
  });

  test("what a part can't do aborts by name, also if the handler hides the error", async () => {
    const setUp = ["CREATE TABLE log (id int PRIMARY KEY) ENGINE = MyISAM", "CREATE PROCEDURE settle() COMMIT"];
    const { prisma, bare, joined, state, sql } = await shop("refusals", { setUp });
    const at = (isolationLevel: string) => () =>
      prisma.$transaction((db: Untyped) => db.sale.count(), { isolationLevel });
    const raw = (text: string) => () => prisma.$executeRawUnsafe(text);
    const refusals: [() => Promise<unknown>, string][] = [
      [() => prisma.log.create({ data: { id: 1 } }), "The table log is not InnoDB's"],
      [at("Serializable"), "isolation level serializable, and its connection has repeatable read"],
      [at("ReadCommitted"), "isolation level read committed"],
      [() => bare.sale.count(), "without prismaExtension"],
      [() => prisma.$transaction(() => prisma.$transaction([take(prisma, 2)])), "open local transaction"],
      [raw("XA END 'a'"), "XA"],
      [raw("SET autocommit = 1"), "SET"],
      [raw("USE mysql"), "USE"],
      [raw("LOCK TABLES stock WRITE"), "LOCK"],
      [raw("TRUNCATE sale"), "TRUNCATE"],
      [raw("CREATE TEMPORARY TABLE own (id int)"), "CREATE"],
      [raw("DO GET_LOCK('a', 0)"), "GET_LOCK"],
      [raw("DO RELEASE_ALL_LOCKS()"), "RELEASE_ALL_LOCKS"],
      [raw("DO 1; COMMIT"), "several statements"],
      [raw("CALL settle()"), "procedure"],
      [raw("SELECT id FROM stock UNION SELECT id FROM sale"), "UNION"],
    ];
    for (const [work, words] of refusals)
      expect(await joined("commit", () => take(prisma).then(() => work().catch(String)))).toEqual([
        "aborted",
        saying(words),
      ]);
    expect([await state(), await sql("TABLE log")]).toEqual(["10,10", []]);
    expect(await joined("commit", at("RepeatableRead"))).toEqual(["committed", 0]);
  });

  test("a caller's own work runs again at serializable where a view would show it an old snapshot", async () => {
    const setUp = ["CREATE VIEW total AS SELECT sum(free) AS n FROM stock"];
    const { prisma, service, sql } = await shop("own_view", { setUp, asCaller: {} });
    let runs = 0;
    const outcome = await service.transact(
      async () => {
        await prisma.sale.count();
        if ((runs += 1) <= 2) await sql("UPDATE stock SET free = free + 5 WHERE id = 2");
        await take(prisma);
        return Number((await prisma.$queryRawUnsafe("SELECT n FROM total"))[0].n);
      },
      { attempts: Infinity },
    );
    expect([outcome, runs]).toMatchObject([{ kind: "committed", value: 29 }, 2]);
  });

  test("a join that locks its tables by name asks for a rerun once the snapshot is old, and a single table does not", async () => {
    const { prisma, joined } = await shop("named_locks");
    const [read, query] = ["SELECT id FROM sale", (text: string) => prisma.$queryRawUnsafe(text)];
    const inTurn = async (db: Untyped, ...texts: string[]) => {
      for (const text of texts) await db.$queryRawUnsafe(text);
    };
    for (const text of [
      "SELECT count(*) FROM stock s LEFT JOIN sale ON TRUE FOR UPDATE OF s",
      "SELECT count(*) FROM stock s USE INDEX FOR ORDER BY (PRIMARY), sale FOR SHARE OF s",
      "SELECT (SELECT count(*) FROM (stock s, stock other) FOR UPDATE OF s NOWAIT)",
      "(SELECT count(*) FROM stock s STRAIGHT_JOIN sale) FOR UPDATE OF s",
    ]) {
      const inOne = () => prisma.$transaction((db: Untyped) => inTurn(db, read, text));
      expect(await joined("commit", inOne), text).toEqual(["committed", undefined]);
      for (const first of [read, text])
        expect(await joined("commit", () => inTurn(prisma, first, text)), text).toEqual([
          "aborted",
          saying("FOR UPDATE OF"),
        ]);
    }
    const single = `SELECT s.id, EXISTS (SELECT 1 FROM stock, sale) FROM stock s USE INDEX FOR JOIN (PRIMARY)
      WHERE s.id IN (1, 3) ORDER BY 1, 2 FOR UPDATE OF s`;
    expect(await joined("commit", () => query(read).then(() => query(single)))).toMatchObject([
      "committed",
      [{ id: 1 }],
    ]);
  });

  /** @returns a call of a handler behind the middleware, which gives the status and the header Nemcon-Failure */
  async function callOf({ service, client, name }: Untyped, handler: () => Promise<unknown>) {
    const url = await serveHttp((request, response) =>
      service.middleware(request, response, () =>
        handler().then(
          () => response.end(),
          () => response.writeHead(500).end(),
        ),
      ),
    );
    return async () => {
      const tx = await client.begin();
      const response: Response = await tx
        .on(name)
        .invite((ticket: string) => fetch(url, { method: "POST", headers: { "Nemcon-Ticket": ticket } }));
      await tx.commit();
      return `${response.status} ${response.headers.get("Nemcon-Failure")}`;
    };
  }

  test.for(["before", "during", "after"] as const)("a connection cut %s a statement is an outage", async (when) => {
    const own = await shop(`cut_${when}`);
    const { prisma, pool, sql, holder, state } = own;
    const other = await holder();
    const call = await callOf(own, async () => {
      await sell(prisma, "a");
      const [{ id }] = await pool.query("SELECT CONNECTION_ID() AS id");
      await other.sql("BEGIN", "DELETE FROM stock");
      const blocked = when === "during" ? take(prisma).catch(String) : null;
      if (blocked !== null) await waiting();
      await sql(`KILL CONNECTION ${id}`);
      await blocked;
      await other.sql("ROLLBACK");
      if (when === "before") await take(prisma);
    });
    expect([await call(), await state()]).toEqual([expect.stringMatching(/^500 RESOURCE_FAILED/), "10,10"]);
  });

  test("each right that the service's user lacks is reported in the server's words", async () => {
    onTestFinished(async () => void (await server().sql("", "DROP USER clerk")));
    const setUp = ["CREATE USER clerk", "GRANT SELECT, UPDATE ON stock TO clerk"];
    const own = await shop("rights", { setUp, pool: { user: "clerk" } });
    const call = await callOf(own, () => take(own.prisma));
    expect(await call()).toMatch(/^500 TICKET_REFUSED .*nemcon doctor.*SELECT command denied .*nemcon_tickets/);
    await own.sql("GRANT SELECT ON nemcon_tickets TO clerk");
    expect(await call()).toMatch(/^500 INVALID_REQUEST .*nemcon doctor.*command denied/);
    await own.sql("GRANT UPDATE (state) ON nemcon_tickets TO clerk");
    expect(await call()).toMatch(/^500 INVALID_REQUEST .*nemcon doctor.*INSERT command denied .*nemcon_marks/);
    await own.sql("GRANT INSERT ON nemcon_marks TO clerk");
    expect([await call(), await own.state()]).toEqual(["200 null", "9,10"]);
  });

  test("without the participant's setting, the refusal names it", async () => {
    const { prisma, joined, state } = await shop("unset", { flags: { parts: "refused" } });
    expect(await joined("commit", () => take(prisma))).toEqual(["aborted", saying("parts: allowed")]);
    await sell(prisma, "plain");
    expect(await state()).toBe("10,10 plain");
  });
});

describe.skipIf(isMissing("mariadb"))("on MariaDB", () => {
  const { shop } = sharedShops("mariadb");

  test("a joined request is refused by name, and other requests work", async () => {
    const { prisma, joined, state } = await shop("maria");
    expect(await joined("commit", () => take(prisma))).toEqual(["aborted", saying("MariaDB can lose the commit")]);
    await sell(prisma, "plain");
    expect(await state()).toBe("10,10 plain");
  });
});
