/** No statement or hook runs as another tenant, whichever requests have used its connection before. */

import { AsyncLocalStorage } from "node:async_hooks";
import type { PoolClient } from "pg";
import { describe, expect, test } from "vitest";
import { SeededRandom } from "../../../../lab/index.ts";
import { watchWarnings } from "../../../node/enlist/globals.ts";
import { firstSeed, inSoak } from "../../../support/counts.ts";
import { isMissing } from "../../../support/database-servers.ts";
import { serveHttp } from "../../../support/http-server.ts";
import { sharedShops } from "../../../support/enlist/shop.ts";

const TENANTS = ["a", "b", "c"];
const KINDS = ["plain", "joined", "aborted", "keyed", "atomic", "rerun"];
const SCHEMA = [
  ...TENANTS.map((name) => `CREATE SCHEMA ${name} CREATE VIEW owner AS SELECT '${name}' AS name`),
  "CREATE TABLE owner AS SELECT unnest('{a,b,c}'::text[]) AS name",
  "ALTER TABLE owner ENABLE ROW LEVEL SECURITY",
  "CREATE POLICY own ON owner USING (name = current_setting('app.tenant'))",
  "CREATE ROLE member; GRANT ALL ON owner TO member",
  "CREATE FUNCTION choose(name text) RETURNS void LANGUAGE plpgsql AS $$ BEGIN EXECUTE format('SET app.chosen = %L', name); END $$",
  "CREATE FUNCTION enter(name text) RETURNS void LANGUAGE plpgsql AS $$ BEGIN EXECUTE 'SET search_path = ' || name; END $$",
];
const WAYS = {
  schemas: (name: string) => `SET search_path = ${name}`,
  "a function": (name: string) => `SELECT public.enter('${name}')`,
  "RESET ALL and schemas": (name: string) => `RESET ALL; SET search_path = ${name}`,
  "row-level security": (name: string) => `SELECT set_config('app.tenant', '${name}', false)`,
};

describe.skipIf(isMissing("postgres"))("three tenants on a pool of two", () => {
  const shop = sharedShops()("shop", SCHEMA);

  test.for([false, true])("a connection is closed only if the service keeps an object on it: %s", async (hasObject) => {
    const { service, pool, value } = shop().enlisted(shop().asCaller, { max: 1 });
    if (hasObject) pool.on("connect", (db) => Object.assign(db, { notes: {} }));
    const before = await value("SELECT pg_backend_pid()");
    await service.atomic(() => pool.query("SELECT public.choose('a')"), { attempts: Infinity });
    expect(await value("SELECT coalesce(current_setting('app.chosen', true), '')")).toBe("");
    expect((await value("SELECT pg_backend_pid()")) !== before).toBe(hasObject);
  });

  test.for(Object.entries(WAYS))("by %s, with the tenant noted on each connection", async ([way, enter]) => {
    const { enlisted, asCaller, calling } = shop();
    const { service, borrowing, pool, value } = enlisted(
      { ...asCaller, idempotency: { user: () => "ann" } },
      { max: 2 },
    );
    watchWarnings();
    const tenant = new AsyncLocalStorage<string>();
    const seen: string[] = [];
    const look = (expected: string) =>
      borrowing(async (db: PoolClient & { tenant?: string }) => {
        if (db.tenant !== tenant.getStore()) await db.query(enter(tenant.getStore()!));
        db.tenant = tenant.getStore()!;
        await db.query("BEGIN");
        if (way === "row-level security") await db.query("SET LOCAL ROLE member");
        seen.push(`${expected} as ${String(await value("SELECT string_agg(name, '') FROM owner", db))}`);
        await db.query("COMMIT");
      });
    const handle = async ([, kind, own = "", other = ""]: string[]) => {
      let conflicts = Number(kind === "rerun");
      const work = async () => {
        await tenant.run(other, look, other);
        await look(own);
        service.afterCommit(() => look(own));
        tenant.run(other, () => service.afterCommit(() => look(other)));
        if (conflicts-- > 0) await pool.query("DO $$ BEGIN RAISE serialization_failure; END $$");
      };
      await tenant.run(own, () =>
        kind === "atomic" || kind === "rerun" ? service.atomic(work, { attempts: Infinity }) : work(),
      );
    };
    const origin = await serveHttp((request, response) =>
      service.middleware(request, response, () => handle(request.url!.split("/")).then(() => response.end())),
    );
    const random = new SeededRandom(firstSeed);
    const anyOf = (all: string[]) => all[Math.floor(random.next() * all.length)]!;
    const kinds = Array.from({ length: inSoak ? 600 : 36 }, () => anyOf(KINDS));
    const waiting = kinds.values();
    const user = async () => {
      for (const kind of waiting) {
        const url = [origin, kind, anyOf(TENANTS), anyOf(TENANTS)].join("/");
        const post = (headers = {}) => fetch(url, { method: "POST", headers });
        if (kind === "joined" || kind === "aborted")
          await calling(kind === "joined" ? "commit" : "abort", (ticket) => post({ "nemcon-ticket": ticket }));
        else await post(kind === "keyed" ? { "idempotency-key": crypto.randomUUID() } : {});
      }
    };
    await Promise.all([user(), user(), user()]);
    await service.drain();
    expect(new Set(seen)).toEqual(new Set(["a as a", "b as b", "c as c"]));
    expect(seen).toHaveLength(kinds.reduce((sum, kind) => sum + ({ aborted: 2, rerun: 6 }[kind] ?? 4), 0));
  });
});
