/** Services and ORMs on a SQLite participant, in this process, and the rules of any route that need a coordinator. */

import { once } from "node:events";
import { get } from "node:http";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import Database from "better-sqlite3";
import { expect, test, vi } from "vitest";
import { currentScope } from "../../../../node/enlist/core/context.ts";
import { serviceOf } from "../../../../node/enlist/adapters/service.ts";
import { lenderOf } from "../../../../node/enlist/adapters/sqlite/service.ts";
import {
  drizzleDatabase,
  enlistSqlite,
  kyselyDialect,
  prismaAdapter,
  prismaExtension,
} from "../../../../node/enlist/index.ts";
import { patchingHttp, watchWarnings } from "../../../node/enlist/globals.ts";
import { recordingPool, refuse, saying } from "../../../node/enlist/recording.ts";
import { shared } from "../../../support/shared.ts";
import { serveHttp } from "../../../support/http-server.ts";
import { lent, sharedCoordinator, sharedOrms, type Ending, type Untyped } from "../../../support/enlist/servers.ts";

const [coordinator, need] = [
  sharedCoordinator(),
  sharedOrms("kysely", "drizzle-orm/sqlite-proxy", "drizzle-orm/sqlite-core"),
];
const file = shared("file", () => {
  const database = join(coordinator().directory, "file.db");
  const db = new DatabaseSync(database);
  db.exec(
    "CREATE TABLE item (id TEXT PRIMARY KEY); CREATE TABLE line (item TEXT REFERENCES item DEFERRABLE INITIALLY DEFERRED)",
  );
  db.close();
  return coordinator().serve("file", { database });
});
const open = () => new Database(join(coordinator().directory, "file.db"));
const INSERT = "INSERT INTO item VALUES (?)";

function enlisted(options: object = {}) {
  const own = lent(file(), async () => {
    const { client } = file();
    const { rows } = await client.query("file", "SELECT id FROM item ORDER BY id");
    if (rows.length > 0)
      await client.submit({ branches: [{ participant: "file", operations: [{ sql: "DELETE FROM item" }] }] });
    return String(rows);
  });
  const service = patchingHttp(() => enlistSqlite({ ...own.asCaller, open, waitMs: 60_000, ...options }));
  const joined = (end: Ending, work: () => unknown) => own.calling(end, (ticket) => service.join(ticket, work));
  /** Runs the work without a ticket, and with one. */
  const expectRows = async (rows: string, work: () => Promise<void>) => {
    expect([await work(), await own.items()]).toEqual([undefined, rows]);
    expect([...(await joined("commit", work)), await own.items()]).toEqual(["committed", undefined, rows]);
  };
  return {
    ...own,
    service,
    joined,
    expectRows,
    put: (id: string) => service.query(INSERT, [id]),
    borrow: lenderOf(service),
  };
}

const kyselyOf = (on: Parameters<typeof kyselyDialect>[0]): Untyped =>
  new (need("kysely").Kysely)({ dialect: kyselyDialect(on, need("kysely")) });

function drizzleParts() {
  const { sqliteTable, text } = need("drizzle-orm/sqlite-core");
  return {
    item: sqliteTable("item", { id: text() }),
    make: (driver: unknown[]): Untyped => need("drizzle-orm/sqlite-proxy").drizzle(...driver),
  };
}

test("a statement has SQLite's values and errors, and an abort undoes it", async () => {
  const { service, expectRows, put, joined, items } = enlisted();
  await expectRows("a", async () => {
    await put("a");
    await expect(put("a")).rejects.toMatchObject({ name: "SqliteError", code: "SQLITE_CONSTRAINT_PRIMARYKEY" });
    await expect(service.query("SELECT missing")).rejects.toMatchObject({ code: "SQLITE_ERROR" });
    await expect(service.query("BEGIN")).rejects.toThrow("BEGIN is refused");
    expect(await service.query("SELECT ? / 2 a, ? b, x'ff' c", [7, 0.5])).toEqual([
      { a: 3, b: 0.5, c: Buffer.of(255) },
    ]);
    expect(await service.query("SELECT id FROM item")).toEqual([{ id: "a" }]);
  });
  expect([await joined("abort", () => put("a")), await items()]).toEqual([["aborted", []], ""]);
});

test("wrong options and services are refused by name", async () => {
  const { service, asCaller } = enlisted();
  for (const [more, cause] of [
    [{ strikt: true }, "no option"],
    [{ open: undefined }, "add open: () => new Database("],
    [{ route: "own" }, "Only PostgreSQL"],
    [{ client: undefined }, "two options"],
    [{ participant: undefined }, "two options"],
    [{ services: { "http://127.0.0.1:9": "" } }, "A participant in"],
  ] as const)
    expect(() => enlistSqlite({ ...asCaller, open, ...(more as object) })).toThrow(cause);
  for (const address of ["no url", "http://a?secret", "http://me:secret@a", "ws://a", "http://*.a"])
    expect(() => enlistSqlite({ ...asCaller, open, services: { [address]: "a" } })).toThrow(
      /takes origins(?!.*secret)/,
    );
  for (const options of [{ timestampFormat: "other" }, { other: 1 }])
    expect(() => prismaAdapter(service, options as never)).toThrow("only option");
  expect(() => prismaAdapter(undefined as never)).toThrow("pass what enlistSqlite");
  expect(() => kyselyOf({} as never)).toThrow("pass what enlistSqlite");
  expect(() => drizzleDatabase(service, 1 as never)).toThrow("must be a function");
  await expect(service.transact(1 as never)).rejects.toThrow("must be a function");
});

test("strict refuses stray writes, also after a commit, and no reads", async () => {
  const { service, put, joined, items } = enlisted({ strict: true });
  const [, late] = await joined("commit", () => put("a").then(() => service.bind(put)));
  for (const write of [put, late as typeof put]) await expect(write("b")).rejects.toThrow("outside any request");
  expect([await service.query("SELECT 1 a"), await items()]).toEqual([[{ a: 1 }], "a"]);
});

test("Kysely has ids, transactions and savepoints, and several connections at once", async () => {
  const { service, expectRows } = enlisted();
  const kysely = kyselyOf(service);
  const put = (db: Untyped, id: string) => db.insertInto("item").values({ id }).executeTakeFirst();
  await expectRows("a", async () => {
    const db = await kysely.startTransaction().execute();
    expect(await put(db, "a")).toMatchObject({ insertId: expect.any(BigInt), numInsertedOrUpdatedRows: 1n });
    await put(await db.savepoint('s"').execute(), "b");
    await db.rollbackToSavepoint('s"').execute();
    await db.releaseSavepoint('s"').execute();
    expect(await kysely.selectFrom("line").selectAll().execute()).toEqual([]);
    await db.commit().execute();
    await kysely
      .transaction()
      .execute((own: unknown) => put(own, "c").then(refuse))
      .catch(String);
    expect(await kysely.selectFrom("item").selectAll().execute()).toEqual([{ id: "a" }]);
  });
});

test("Drizzle's database belongs to its open transaction, and a batch is atomic", async () => {
  const [{ service, expectRows, joined, items }, { item, make }] = [enlisted(), drizzleParts()];
  const drizzle = drizzleDatabase(service, make);
  const add = (id: string, db = drizzle) => db.insert(item).values({ id });
  await expectRows("c,d", async () => {
    const undone = drizzle.transaction(async (db: Untyped) => {
      await Promise.all([add("a"), add("b", db)]);
      for (const inner of [() => drizzle.transaction(String), () => drizzle.batch([])])
        await expect(inner()).rejects.toMatchObject({ message: saying("within a transaction") });
      db.rollback();
    });
    await expect(undone).rejects.toThrow("Rollback");
    await expect(drizzle.batch([add("b"), add("b")])).rejects.toThrow("UNIQUE");
    expect(await drizzle.batch([add("c"), add("d").returning()])).toMatchObject([{ changes: 1 }, [{ id: "d" }]]);
  });
  await joined("abort", () => drizzle.transaction(() => service.outside(() => add("outside"))));
  expect(await items()).toBe("outside");
});

test("Prisma's adapter ends its transactions itself, and needs the extension in a joined request", async () => {
  const { service, expectRows, joined } = enlisted();
  const adapter = await prismaAdapter(service, { timestampFormat: "unixepoch-ms" }).connect();
  const query = (sql: string, ...args: unknown[]) => ({ sql, args, argTypes: [] });
  const work = async () => {
    const tx = await adapter.startTransaction();
    expect([tx.provider, tx.options, await tx.executeRaw(query(INSERT, "a"))]).toEqual([
      "sqlite",
      { usePhantomQuery: true },
      1,
    ]);
    await tx.createSavepoint("s");
    await tx.executeRaw(query(INSERT, "b"));
    await tx.rollbackToSavepoint("s");
    await tx.executeRaw(query(INSERT, "b"));
    await tx.createSavepoint("s");
    await tx.releaseSavepoint("s");
    await tx.rollbackToSavepoint("s");
    await tx.commit();
    const undone = await adapter.startTransaction();
    await undone.executeRaw(query(INSERT, "c"));
    await undone.rollback();
    await expect(adapter.executeRaw(query(INSERT, "a"))).rejects.toMatchObject({ name: "DriverAdapterError" });
    expect((await adapter.queryRaw(query("SELECT ?", new Date(5)))).rows).toEqual([[5]]);
  };
  await expectRows(
    "a",
    async () => void (await prismaExtension.query.$allOperations({ operation: "create", args: {}, query: work })),
  );
  const read = () => adapter.queryRaw(query("SELECT 1"));
  expect(await joined("commit", read)).toEqual(["aborted", saying("without prismaExtension")]);
  expect(await ((await joined("commit", () => service.bind(read)))[1] as typeof read)()).toMatchObject({ rows: [[1]] });
  await expect(adapter.executeScript()).rejects.toThrow("Migrations are refused");
});

test("the abort's detail has nemcon's refusal, and nothing of the service's own error", async () => {
  const { service, client, borrow } = enlisted();
  const detailOf = async (work: () => unknown) => {
    const tx = await client.begin();
    await tx.on("file").invite((ticket) => service.join(ticket, work).catch(String));
    return JSON.stringify(await tx.commit());
  };
  expect(await detailOf(() => service.query("DROP TABLE item").catch(String))).toContain("DROP is refused");
  expect(await detailOf(() => service.transact(String).catch(String))).toContain("commit alone");
  expect(await detailOf(() => borrow().then((db) => db.run("BEGIN").then(() => db.release())))).toContain("left open");
  for (const work of [() => Promise.reject(new Error("secret")), () => client.query("file", "SELECT secret")])
    expect(await detailOf(work)).toMatch(/aborted(?!.*secret)/);
});

test("no work runs with a used ticket, or if the participant can't be reached", async () => {
  const [{ service, calling }, work] = [enlisted(), vi.fn<() => void>()];
  const [, used] = await calling("abort", async (ticket) => ticket);
  await expect(service.join(String(used), work)).rejects.toBeInstanceOf(Error);
  expect([(await enlisted({ participant: "nobody" }).joined("commit", work))[0], work.mock.calls]).toEqual([
    "aborted",
    [],
  ]);
});

test.for([
  ["commit", "a,b,late"],
  ["abort", ""],
] as const)("a second service and late work follow the %s", async ([end, rows]) => {
  const [{ service, calling, put, items }, second] = [enlisted(), enlisted()];
  let late: unknown;
  const work = async () => {
    await Promise.all([put("a"), second.put("b")]);
    expect(currentScope()?.mayHaveInvited).toBe(true);
    return service.bind(() => service.transact(() => put("late")).catch(String));
  };
  await calling(end, async (ticket) => ((late = (await service.join(ticket, work))()), service.query("SELECT 1")));
  await late;
  expect(await items()).toBe(rows);
});

test("transact runs again after a driver's conflict, and only the late work of a committed run follows", async () => {
  const [{ service, put, items, client }, warnings] = [enlisted(), watchWarnings()];
  const join = vi.spyOn(client, "join");
  expect([
    await service.transact(() => currentScope()?.mayHaveInvited, { attempts: Infinity }),
    join.mock.calls,
    warnings(),
  ]).toMatchObject([{ value: true }, [], []]);
  const late: (() => Promise<unknown>)[] = [];
  const work = async () => {
    const run: number = late.push(service.bind(() => put(`late ${run}`)));
    await put(String(run));
    if (run === 1) throw Object.assign(new Error(), { code: "40001" });
    if (run === 3) await service.query("INSERT INTO line VALUES ('none')");
    if (run === 4) await refuse();
  };
  expect([
    await service.transact(work, { attempts: Infinity }),
    await service.transact(work, { attempts: Infinity }),
    await service.transact(work, { attempts: Infinity }).catch(String),
  ]).toMatchObject([{ kind: "committed" }, { kind: "aborted" }, "Error: no"]);
  for (const write of late) await write().catch(String);
  expect(await items()).toBe("2,late 2");
});

/** The callee inserts the path `/ID`, and answers 500 for `/fail`. */
async function withCallee() {
  const savedFetch = fetch;
  const url = await serveHttp((request, response) =>
    on.service.middleware(request, response, () =>
      on.put(request.url!.slice(1)).then(() => response.writeHead(request.url === "/fail" ? 500 : 200).end(), String),
    ),
  );
  const on = enlisted({ services: { [url]: "file" } });
  const call = (id: string, ticket?: string | null, by = fetch) =>
    by(`${url}/${id}`, { headers: ticket ? { "nemcon-ticket": ticket } : {} }).then(({ status }) => status, String);
  return { ...on, url, call, savedFetch };
}

test("a call gets a ticket of its own, unless the work has asked for one", async () => {
  const { service, joined, call, items } = await withCallee();
  const work = async () => (await call("a", currentScope()?.ticket), void call("b", "foreign"));
  expect([await joined("abort", work), await items()]).toEqual([["aborted", undefined], ""]);
  await joined("commit", work);
  await service.transact((tx) => tx.on("file").invite((ticket) => call("c", ticket)));
  expect([await call("d"), await items()]).toEqual([200, "a,b,c,d"]);
});

test("a call that fails or can't carry a ticket fails its request, and no further call is sent", async () => {
  const { joined, call, items, savedFetch } = await withCallee();
  expect(await joined("commit", () => call("fail").then(() => call("a")))).toEqual(["aborted", saying("answered 500")]);
  expect(await joined("commit", () => call("a", null, savedFetch))).toEqual([
    "aborted",
    saying("can't carry a ticket"),
  ]);
  expect(await items()).toBe("");
});

test("a late call is sent only after a commit", async () => {
  const { service, joined, call, items } = await withCallee();
  for (const end of ["commit", "abort"] as const)
    await ((await joined(end, () => service.bind(call)))[1] as typeof call)(end);
  expect(await items()).toBe("commit");
});

test("only a write to another spelling of a named origin is refused", async () => {
  const [url, other] = [
    await serveHttp((_, response) => response.end()),
    await serveHttp((_, response) => response.end()),
  ];
  const { service } = enlisted({ services: { [url.replace("http://127.0.0.1", "https://localhost")]: "file" } });
  const method = "POST";
  expect(await service.transact(() => fetch(url).then(() => fetch(other, { method })))).toMatchObject({
    kind: "committed",
  });
  await expect(service.transact(() => fetch(url, { method }))).rejects.toThrow(`POST ${url}/ would commit alone`);
});

test("node:http gets a ticket too, also in the request of a pool that has no client", async () => {
  const { url, calling, items } = await withCallee();
  const work = async () => (await once(get(`${url}/a`), "response"))[0].resume().statusCode;
  const service = serviceOf(recordingPool().pool);
  expect([await calling("abort", (ticket) => service.join(ticket, work)), await items()]).toEqual([
    ["aborted", 200],
    "",
  ]);
});

test("transact throws a refusal as it is, and the error of a part that can't join", async () => {
  const { service, client, put } = enlisted();
  await expect(service.transact(() => service.query("DROP TABLE item"))).rejects.toMatchObject({
    reason: "INVALID_REQUEST",
  });
  vi.spyOn(client, "join").mockImplementationOnce(refuse);
  expect(await service.transact(() => put("a")).catch(String)).toBe("Error: no");
});

test("late work of a run that was repeated does not follow the next run's commit, even if it had no part", async () => {
  const { service, put, items } = enlisted();
  const late: (typeof put)[] = [];
  const conflict = () => Promise.reject(Object.assign(new Error(), { code: "40001" }));
  await service.transact(
    async (tx) => late.push(service.bind(put)) === 1 && tx.on("file").invite(conflict).catch(String),
    { attempts: Infinity },
  );
  for (const [run, write] of late.entries()) await write(String(run)).catch(String);
  expect(await items()).toBe("1");
});
