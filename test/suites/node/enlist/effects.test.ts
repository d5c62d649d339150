/** `atomic`, `send` and the hooks of ORMs, beyond what the steps of test/contract/cases/8-effects.yaml can express. */

import Database from "better-sqlite3";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { TransactionAborted } from "../../../../node/client/index.ts";
import { enlist, enlistSqlite, kyselyDialect, type Service } from "../../../../node/enlist/index.ts";
import { patchingHttp, watchWarnings } from "../../../node/enlist/globals.ts";
import { refuse } from "../../../node/enlist/recording.ts";
import { isMissing } from "../../../support/database-servers.ts";
import { serveHttp } from "../../../support/http-server.ts";
import { runExample } from "./examples.ts";
import { sharedRoutes } from "./routes.ts";
import { sharedOrms, takeMessages, type Untyped } from "../../../support/enlist/servers.ts";
import * as manual from "../../../support/manual/sections.ts";

describe.skipIf(isMissing("postgres"))("effects", () => {
  const { shop, open } = sharedRoutes();
  const need = sharedOrms("knex", "kysely", "sequelize", "typeorm");
  const endOf = async ({ client, asCaller, items }: Pick<ReturnType<typeof shop>, "client" | "asCaller" | "items">) => [
    await items(),
    ...(await takeMessages(client, asCaller.participant)),
  ];

  describe.each(["own", "branch", "sqlite"] as const)("on the route %s", (route) => {
    test("one handler serves requests with and without a ticket, and its failed work leaves nothing", async () => {
      const own = open(route);
      const { service, put, calling } = own;
      const handle = (id: string, end: () => unknown = () => id) =>
        service
          .atomic(() =>
            put(id)
              .then(() => service.send("events", id))
              .then(end),
          )
          .catch(() => "caught");
      expect([await handle("plain"), await handle("failed", refuse)]).toEqual(["plain", "caught"]);
      expect(await calling("commit", (ticket) => service.join(ticket, () => handle("joined")))).toEqual([
        "committed",
        "joined",
      ]);
      await calling("abort", (ticket) => service.join(ticket, () => handle("aborted")));
      const [outcome] = await calling("commit", (ticket) => service.join(ticket, () => handle("half", refuse)));
      expect([outcome, ...(await endOf(own))]).toEqual(["aborted", "joined,plain", "plain", "joined"]);
    });

    test("client.join reuses the request's join, and its messages keep their order", async () => {
      const own = open(route);
      const { service, client, put, calling } = own;
      const handle = async (ticket: string) => {
        const publish = (body: number) => client.join(ticket, (tx) => tx.on(tx.participant).send("events", body));
        await put("lamp");
        await publish(1);
        await service.send("events", 2);
        await publish(3);
      };
      await calling("commit", (ticket) => service.join(ticket, () => handle(ticket)));
      expect(await endOf(own)).toEqual(["lamp", 1, 2, 3]);
    });
  });

  test.for(["knex", "sqlite"])("a rollback in %s drops the messages of both ways to send", async (orm) => {
    const own = open(orm === "knex" ? "own" : "sqlite");
    const kysely = need("kysely");
    const db =
      "url" in own
        ? need("knex")({ client: "pg", connection: own.url })
        : new kysely.Kysely({ dialect: kyselyDialect(own.service, kysely) });
    onTestFinished(() => db.destroy());
    const service = orm === "knex" ? enlist(db, own.asCaller) : own.service;
    await service.transact(async (tx) => {
      for (const id of ["invalid", "first", "invalid", "last"]) {
        const work = async () => {
          await tx.on(own.asCaller.participant).send("events", id);
          await service.send("events", id.length);
          if (id === "invalid") throw new Error(id);
        };
        await (orm === "knex" ? db.transaction(work) : db.transaction().execute(work)).catch(String);
      }
    });
    expect(await endOf(own)).toEqual(["", "first", 5, "last", 4]);
  });

  function enlisted(options = {}) {
    const own = shop();
    return { ...own, ...own.enlisted({ ...own.asCaller, ...options }) };
  }

  test("a rollback aborts if the message may be that of other work", async () => {
    const own = enlisted();
    const { service, local, put, pool } = own;
    const send = () => service.send("events", 1);
    const works = [
      () => local((db) => Promise.all([put("a", db), Promise.resolve().then(send)]).then(refuse)),
      () => local(() => own.borrowing(send).then(refuse)),
      () => pool.connect().then((other) => local(async () => other.release() ?? send().then(refuse))),
      () =>
        local((db) =>
          db
            .query("SAVEPOINT a")
            .then(() => own.borrowing(send))
            .then(() => db.query("ROLLBACK TO a")),
        ),
    ];
    for (const work of works) await expect(service.atomic(() => work().catch(String))).rejects.toThrow("ran beside it");
    await service.atomic(() => Promise.all([local(send), local(send)]));
    expect(await endOf(own)).toEqual(["", 1, 1]);
  });

  test.for(["pg", "knex", "sequelize", "sqlite"])(
    "without a ticket, %s takes atomic and hooks only outside its transaction",
    async (orm) => {
      const { service, transaction } = plainly(orm);
      const calls = () =>
        Promise.all(
          [service.atomic(() => "done"), (async () => service.afterCommit(String))()].map((each) => each.catch(String)),
        );
      await service.join(undefined, async () => {
        const refusal = expect.stringContaining("has a local transaction open");
        await transaction(async () => {
          expect(await calls()).toEqual([refusal, refusal]);
          expect(await service.outside(calls)).toEqual(["done", undefined]);
        });
        await transaction(refuse).catch(String);
        expect(await calls()).toEqual(["done", undefined]);
      });
    },
  );

  function plainly(orm: string): { service: Service; transaction: Untyped } {
    if (orm === "sqlite") {
      const { service } = open("sqlite");
      const db = new (need("kysely").Kysely)({ dialect: kyselyDialect(service, need("kysely")) });
      return { service, transaction: (work: unknown) => db.transaction().execute(work) };
    }
    const { service, local, url, asCaller } = enlisted();
    if (orm === "pg") return { service, transaction: local };
    const db =
      orm === "knex"
        ? need("knex")({ client: "pg", connection: url })
        : new (need("sequelize").Sequelize)(url, { logging: false });
    onTestFinished(() => (db.destroy ?? db.close).call(db));
    return { service: enlist(db, asCaller), transaction: (work: unknown) => db.transaction(work) };
  }

  test("under an Idempotency-Key no success hides a rollback, and a route can ignore the header", async () => {
    const user = ({ url }: { url: string }) => url !== "/exempt" && "ann";
    const { service, put, items } = enlisted({ idempotency: { user } });
    const warnings = watchWarnings();
    const origin = await serveHttp((request, response) =>
      service.middleware(request, response, async () => {
        if (request.url === "/exempt") await service.transact(() => put("hook"));
        else await put("order").then(() => service.atomic(refuse).catch(String));
        if (request.url === "/meant") service.setRollbackOnly();
        response.writeHead(request.url === "/declined" ? 402 : 201).end();
      }),
    );
    const statuses = [];
    for (const path of ["/hidden", "/declined", "/meant", "/exempt"])
      statuses.push((await fetch(origin + path, { method: "POST", headers: { "idempotency-key": path } })).status);
    expect([statuses, await items()]).toEqual([[500, 402, 201, 201], "hook"]);
    expect(warnings()).toEqual([expect.stringContaining("work of atomic")]);
  });

  test.for(["send", "afterCommit"])("the %s of a branch that outlives its local rollback aborts", async (call) => {
    const own = enlisted();
    const { service, local, put } = own;
    const hook = vi.fn<(...given: unknown[]) => void>();
    const effect = () => (call === "send" ? service.send("events", 1) : service.afterCommit(hook));
    const during = () => local((db) => Promise.all([put("a", db).then(refuse), put("b", db).then(effect)]));
    const after = () => local((db) => Promise.all([put("a", db), put("b", db).then(refuse)])).catch(effect);
    for (const work of [during, after])
      await expect(service.atomic(() => work().catch(String))).rejects.toThrow("use a loop");
    await service.atomic(() => local((db) => put("a", db).then(refuse)).catch(effect));
    await service.drain();
    expect([(await endOf(own)).length - 1, hook.mock.calls.length]).toEqual(call === "send" ? [1, 0] : [0, 1]);
  });

  test("a keyed request with an unknown outcome gets a 503, and its repeat the response without a second message", async () => {
    const own = enlisted({ idempotency: { user: () => "ann" } });
    const { service, client } = own;
    watchWarnings();
    const transact = client.transact.bind(client);
    vi.spyOn(client, "transact").mockImplementationOnce(
      async (...given) => ({ ...(await transact(...given)), kind: "unknown" }) as Untyped,
    );
    const origin = await serveHttp((request, response) =>
      service.middleware(request, response, () => service.send("events", 1).then(() => response.writeHead(201).end())),
    );
    const init = { method: "POST", headers: { "idempotency-key": crypto.randomUUID() } };
    const post = async () => (await fetch(origin, init)).status;
    expect([await post(), await post(), ...(await endOf(own))]).toEqual([503, 201, "", 1]);
  });

  test.for([
    [["shop"], [201, 201]],
    [undefined, [503, 201]],
  ] as const)(
    "a keyed request's dependent calls commit once, with the option shared %s",
    async ([shared, statuses]) => {
      watchWarnings();
      const callee = enlisted();
      const add = async () => callee.put(String(await callee.value("SELECT count(*) FROM item")));
      const serve = ({ middleware }: Service, work: () => Promise<unknown>) =>
        serveHttp((request, response) =>
          middleware(request, response, () =>
            work().then(
              () => response.writeHead(201).end(),
              () => response.writeHead(500).end(),
            ),
          ),
        );
      const url = await serve(callee.service, add);
      const { service, items } = patchingHttp(() =>
        enlisted({ services: { [url]: "shop" }, idempotency: { user: () => "ann", shared } }),
      );
      const origin = await serve(service, () => fetch(`${url}/first`).then(() => fetch(`${url}/second`)));
      const init = { method: "POST", headers: { "idempotency-key": crypto.randomUUID() } };
      const post = async () => (await fetch(origin, init)).status;
      expect([await post(), await post(), await items()]).toEqual([...statuses, "0,1"]);
    },
  );

  test("send is refused outside a transaction", async () => {
    const { service, local, joined } = enlisted();
    const send = () => service.send("events", 1).catch(String);
    const [, late] = await joined("commit", () => service.bind(send));
    const refusals = [send(), service.atomic(() => service.outside(send)), (late as typeof send)()];
    await local(async () => refusals.push(send()));
    for (const refusal of refusals) expect(await refusal).toContain("Put service.atomic around");
  });

  test.for<[string, Untyped[], object?]>([
    ["JSON has no form", ["events", undefined]],
    ["no option delay.", ["events", 1, { delay: 5 }]],
    ["The option at", ["events", 1, { at: "" }]],
    ["nobody", ["events", 1, { at: "nobody" }]],
    ["needs two options", ["events", 1], { client: undefined }],
  ])("no work commits without its message: %s", async ([cause, [topic, body, more], options]) => {
    const { service, put, joined, items } = enlisted(options);
    const ended = await joined("commit", () => put("lamp").then(() => service.send(topic, body, more).catch(String)));
    expect([...ended, await items()]).toEqual(["aborted", expect.stringContaining(cause), ""]);
  });

  test("a message has the body of the time of its call, and its delay", async () => {
    const own = enlisted();
    const body = { id: 2n ** 70n, at: new Date(0) };
    await own.service.atomic(async () => {
      await own.service.send("events", "later", { delayMs: 3_600_000 });
      await own.service.send("events", body);
      body.id = 0n;
    });
    expect(await endOf(own)).toEqual(["", { id: 2n ** 70n, at: "1970-01-01T00:00:00.000Z" }]);
  });

  test("many messages, and more bytes than one call takes, keep their order", async () => {
    const own = enlisted();
    const bodies = Array.from({ length: 260 }, (_, at) => String(at).padEnd(at < 240 ? 0 : 250_000));
    await own.service.atomic(() => Promise.all(bodies.map((body) => own.service.send("events", body))));
    expect((await endOf(own)).slice(1).map(Number)).toEqual(bodies.map(Number));
  });

  test("a transaction of the client's own, in outside, is not the request's", async () => {
    const own = enlisted();
    const alone = async () => {
      await own.service.send("events", "dropped");
      await own.service.outside(() => own.client.transact((tx) => tx.on("shop").send("events", "alone")));
    };
    await own.joined("abort", () => own.local(alone));
    expect(await endOf(own)).toEqual(["", "alone"]);
  });

  test("nothing commits after a failed operation of client.join, or ahead of a message", async () => {
    const { service, client, calling } = enlisted();
    const careless = (ticket: string) =>
      client.join(ticket, async (tx) => void tx.on("shop").sql("SELECT missing").catch(String)).catch(String);
    expect(await calling("commit", (ticket) => service.join(ticket, () => careless(ticket)))).toContain("aborted");
    await expect(service.transact((tx) => service.send("events", 1).then(() => tx.commit()))).rejects.toThrow(
      "before the messages",
    );
  });

  test("atomic throws for any outcome but a commit, and takes no key", async () => {
    const { service, client } = enlisted();
    const ending = (kind: string) =>
      enlistSqlite({
        client: { ...client, transact: async () => ({ kind, transaction: "t" }) as Untyped },
        participant: "shop",
        open: () => new Database(),
      }).atomic(String);
    await expect(ending("aborted")).rejects.toBeInstanceOf(TransactionAborted);
    await expect(ending("unknown")).rejects.toMatchObject({
      reason: "DEADLINE_EXCEEDED",
      details: { transaction: "t" },
    });
    await expect(service.atomic(String, { key: "1" } as object)).rejects.toThrow("no option key");
  });

  test("hooks run in order and past a failure, and are no lock that a snapshot would miss", async () => {
    const { service, joined, value } = enlisted({ isolation: "repeatable read" });
    const warnings = watchWarnings();
    const seen: unknown[] = [];
    service.onAbort(() => seen.push("never"));
    service.afterCommit(() => seen.push("at once"));
    await joined("commit", () => {
      service.afterCommit(async () => seen.push(await value("SELECT 1")));
      service.afterCommit(refuse);
      service.afterCommit(() => seen.push(2));
      return value("SELECT count(*) FROM item");
    });
    await service.drain();
    expect([seen, warnings()]).toEqual([["at once", 1, 2], [expect.stringContaining("afterCommit has failed")]]);
  });

  test.for([
    ["commit", "1"],
    ["abort", "0"],
  ] as const)("the manual's cache has only committed rows: %s", async ([end, expected]) => {
    const { service, joined, value, put } = enlisted();
    const rates = {
      cached: null as unknown,
      findActiveTaxRates: () => value("SELECT count(*) FROM item"),
      updateActiveTaxRates: async () => (rates.cached = await rates.findActiveTaxRates()),
    };
    await runExample(manual.cachesRecipe, {
      service,
      app: { get: () => rates },
      TaxRateService: null,
      RequestContext: { empty: String },
    });
    const [, meanwhile] = await joined(end, () => put("tax").then(rates.updateActiveTaxRates));
    await service.drain();
    expect([meanwhile, rates.cached]).toEqual(["0", expected]);
  });

  test("Sequelize's afterCommit waits for the decision", async () => {
    const { url, calling } = shop();
    const sequelize = new (need("sequelize").Sequelize)(url, { logging: false });
    onTestFinished(() => sequelize.close());
    const service = enlist(sequelize);
    const hook = vi.fn<(...given: unknown[]) => void>();
    const work = (name: string) =>
      sequelize
        .transaction(async (own: Untyped) => own.afterCommit((given: unknown) => hook(name, given === own)))
        .then(() => hook.mock.calls.length);
    expect(await work("plain")).toBe(1);
    for (const end of ["abort", "commit"] as const)
      expect(await calling(end, (ticket) => service.join(ticket, () => work(end)))).toContain(1);
    await service.drain();
    expect(hook.mock.calls).toEqual([
      ["plain", true],
      ["commit", true],
    ]);
  });

  test("TypeORM's subscribers hear the decision, and can query through their event", async () => {
    const { url, calling } = shop();
    const source = await new (need("typeorm").DataSource)({ type: "postgres", url }).initialize();
    onTestFinished(() => source.destroy());
    const service = enlist(source);
    const heard: string[] = [];
    const hear =
      (what: string) =>
      async ({ manager, queryRunner }: Untyped) => {
        if (!queryRunner.isTransactionActive)
          heard.push(`${queryRunner.data.id}: ${what}, ${(await manager.query("TABLE item")).length}`);
      };
    source.subscribers.push({ afterTransactionCommit: hear("commit"), afterTransactionRollback: hear("rollback") });
    const work = (id: string) =>
      source.transaction((manager: Untyped) => {
        manager.queryRunner.data = { id };
        return manager.transaction(() => manager.query("INSERT INTO item VALUES ($1)", [id]));
      });
    await work("plain");
    for (const end of ["abort", "commit"] as const)
      await calling(end, (ticket) => service.join(ticket, () => work(end))).then(service.drain);
    expect(heard).toEqual(["plain: commit, 1", "abort: rollback, 1", "commit: commit, 2"]);
  });
});
