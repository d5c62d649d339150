/** An effect follows the local transaction of its own code, or aborts, also where no statements overlap. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { describe, expect, onTestFinished, test } from "vitest";
import { enlist, prismaExtension, type Service } from "../../../../node/enlist/index.ts";
import { refuse } from "../../../node/enlist/recording.ts";
import { shared } from "../../../support/shared.ts";
import { isMissing } from "../../../support/database-servers.ts";
import { nodeOrms } from "../../../support/orms.ts";
import { sharedOrms, takeMessages } from "../../../support/enlist/servers.ts";
import { sharedShops } from "../../../support/enlist/shop.ts";

type Local = (work: () => Promise<unknown>) => Promise<unknown>;

/** Prisma's client takes seconds to generate. */
const WITH_CALLBACK = ["knex", "sequelize", "typeorm", "prisma"];

describe.skipIf(isMissing("postgres"))("the code of a local transaction", () => {
  const shop = sharedShops()("shop");
  const need = sharedOrms("kysely", "drizzle-orm/node-postgres", "knex", "sequelize", "typeorm");
  const generated = shared("prisma-client", async () => {
    const folder = mkdtempSync(join(tmpdir(), "nemcon-prisma-"));
    await nodeOrms(folder, "model item {\n  id String @id\n}");
    return { file: join(folder, "generated", "client.ts"), close: () => rmSync(folder, { recursive: true }) };
  });

  async function connect(orm: string): Promise<{ service: Service; local: Local }> {
    const { url, asCaller, enlisted } = shop();
    const { service, pool, local } = enlisted(asCaller);
    if (orm === "pg") return { service, local };
    if (orm === "drizzle")
      return {
        service,
        local: (work) => need("drizzle-orm/node-postgres").drizzle({ client: pool }).transaction(work),
      };
    if (orm === "prisma") {
      // Prisma takes only a pool of its own copy of pg.
      const own = new (need("pg").Pool)({ connectionString: url });
      onTestFinished(() => own.end());
      const adapter = new (need("@prisma/adapter-pg").PrismaPg)(own);
      const db = new (need(generated().file).PrismaClient)({ adapter }).$extends(prismaExtension).$extends({});
      return { service: enlist(own, asCaller), local: (work) => db.$transaction(work) };
    }
    if (orm === "kysely") {
      const db = new (need(orm).Kysely)({ dialect: new (need(orm).PostgresDialect)({ pool }) });
      return { service, local: (work) => db.transaction().execute(work) };
    }
    const db = await withOwnPool(orm, url);
    onTestFinished(() => (db.destroy ?? db.close).call(db));
    const manually: Local = async (work) => {
      const transaction = await db.transaction();
      await work().then(
        () => transaction.commit(),
        () => transaction.rollback(),
      );
    };
    return { service: enlist(db, asCaller), local: orm === "manual knex" ? manually : (work) => db.transaction(work) };
  }

  function withOwnPool(orm: string, url: string) {
    if (orm === "sequelize") return new (need(orm).Sequelize)(url, { logging: false });
    if (orm === "typeorm") return new (need(orm).DataSource)({ type: "postgres", url }).initialize();
    return need("knex")({ client: "pg", connection: url });
  }

  const sent = () => takeMessages(shop().client, "shop");

  describe.for(["pg", "kysely", "drizzle", "manual knex", ...WITH_CALLBACK])("with %s", (orm) => {
    test("its rollback does not drop the message of a branch beside it", async () => {
      const { service, local } = await connect(orm);
      const begun = Promise.withResolvers<void>();
      const hasSent = Promise.withResolvers<void>();
      const failing = async () => {
        begun.resolve();
        await hasSent.promise.then(refuse);
      };
      const beside = async () => {
        await begun.promise;
        await service.send("events", 1);
        hasSent.resolve();
      };
      const both = service.atomic(() => Promise.all([local(failing).catch(String), beside()]));
      await expect(both).rejects.toThrow("use a loop");
    });

    test("its rollback does not drop the message of work that has begun before it", async () => {
      const { service, local } = await connect(orm);
      const begun = Promise.withResolvers<void>();
      const work = async () => {
        const earlier = begun.promise.then(() => service.send("events", 1));
        await local(async () => {
          begun.resolve();
          await earlier.then(refuse);
        }).catch(String);
      };
      await expect(service.atomic(work)).rejects.toThrow("ran beside it");
    });

    test.for(["service", "tx"])("a branch that outlives its rollback commits no message of %s.send", async (way) => {
      const { service, local } = await connect(orm);
      const outcome = service.transact(async (tx) => {
        const undone = Promise.withResolvers<void>();
        const survivor = async () => {
          await undone.promise;
          await (way === "tx" ? tx.on("shop") : service).send("events", 1);
        };
        await local(() => Promise.all([survivor(), nextTurn().then(refuse)])).catch(String);
        undone.resolve();
        await nextTurn();
      });
      await expect(outcome).rejects.toThrow("use a loop");
    });

    test("it may wait for other things, and later work may send in parallel", async () => {
      const { service, local } = await connect(orm);
      const send = async (body: string) => {
        await nextTurn();
        await service.send("events", body);
      };
      const work = async () => {
        // These hide their transactions' code, so they have to send after a transaction that may roll back.
        const isUnseen = orm === "drizzle" || orm === "manual knex";
        await local(() => (isUnseen ? nextTurn() : send("undone")).then(refuse)).catch(String);
        await Promise.all([send("a"), send("b")]);
        await local(() => Promise.all([send("c"), send("d")]));
      };
      await Promise.all([service.atomic(work), nextTurn()]);
      expect(await sent()).toEqual(["a", "b", "c", "d"]);
    });
  });

  test.for(["pg", "kysely", ...WITH_CALLBACK])("with %s it may be a branch as a whole", async (orm) => {
    const { service, local } = await connect(orm);
    const failing = () => local(() => service.send("events", 1).then(refuse)).catch(String);
    await service.atomic(() => Promise.all([nextTurn(), failing()]));
    expect(await sent()).toEqual([]);
  });

  test.for([
    ["BEGIN; SET LOCAL lock_timeout = 5", true],
    ["/* job */ BEGIN", true],
    ["BEGIN; COMMIT AND CHAIN", true],
    ["BEGIN; SELECT 1; COMMIT", false],
    ["DO $$\nBEGIN END $$; SELECT '; BEGIN'", false],
  ] as const)("without a ticket, %j leaves a transaction open: %s", async ([text, isOpen]) => {
    const { service, local } = shop().enlisted(shop().asCaller);
    const ended = await service
      .join(undefined, () => local(async () => service.afterCommit(String), text))
      .catch(String);
    expect(ended.includes("has a local transaction open")).toBe(isOpen);
  });

  test.for(WITH_CALLBACK)("parallel callbacks of %s keep their own messages, also in bound jobs", async (orm) => {
    const { service, local } = await connect(orm);
    const queue = Promise.withResolvers<() => Promise<void>>();
    const worked = queue.promise.then((job) => job());
    const failing = async () => {
      queue.resolve(service.bind(() => service.send("events", "undone")));
      await worked.then(refuse);
    };
    await service.atomic(() => Promise.allSettled([local(failing), local(() => service.send("events", "kept"))]));
    expect(await sent()).toEqual(["kept"]);
  });

  test.for(["pg", "kysely", ...WITH_CALLBACK])(
    "with %s it can't call atomic in a job, while other jobs can",
    async (orm) => {
      const { service, local } = await connect(orm);
      const attempt = () => service.atomic(() => "done").catch(String);
      const begun = Promise.withResolvers<void>();
      const otherJob = begun.promise.then(attempt);
      await local(async () => {
        begun.resolve();
        expect([await otherJob, await service.outside(attempt)]).toEqual(["done", "done"]);
        expect(await attempt()).toContain("has a local transaction open");
      });
      expect(await attempt()).toBe("done");
    },
  );
});
