/** Participants with one journal's id on one server: on a copy of the database, or under another login. */

import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { sqlServerOf } from "../../../participant/open-resource.ts";
import type { DatabaseCall } from "../../../participant/resources/external/branch.ts";
import { PostgresTickets } from "../../../participant/resources/postgres/tickets.ts";
import { ServerConnection } from "../../../participant/resources/sql-common/connections.ts";
import { SqlDatabase } from "../../../participant/resources/sql-common/database.ts";
import { statement } from "../../../participant/resources/sql-common/server.ts";
import { hashOfTicket } from "../../../runtime/base/values/index.ts";
import { byTier } from "../../support/counts.ts";
import {
  allServerKinds,
  isMissing,
  isPostgres,
  serverKinds,
  startServer,
  type DatabaseServer,
  type ServerKind,
} from "../../support/database-servers.ts";
import { callee } from "../../support/enlist/callee.ts";
import { Switchboard } from "./switchboard.ts";
import { ExternalCluster, until } from "../../support/databases/cluster.ts";

const TABLE = "CREATE TABLE entry (name VARCHAR(60))";

const nothing = (): undefined => undefined;

function optionsFor(url: string, name: string) {
  const times = { lockWaitMs: 20_000, statementMs: 20_000, convoyMs: 20_000 };
  return {
    ...times,
    url,
    owner: name.padEnd(22, "x"),
    isolation: "read-committed",
    connections: 4,
    warn: nothing,
  } as const;
}

async function serving(url: string, name: string, times = {}): Promise<SqlDatabase> {
  const common = { ...optionsFor(url, name), ...times };
  const database = new SqlDatabase({
    ...common,
    server: sqlServerOf(common),
    service: name,
    lockName: name,
    keysKeepMs: 60_000,
    journal: { generation: 0, sequence: 0, saveGeneration: async () => undefined },
    reached: { owner: "none", generation: 0 },
    earlier: { take: () => [], noteOrphans: nothing },
    listLost: () => "",
    onMisconfigured: nothing,
  });
  onTestFinished(() => database.close());
  await until("it has the lock", () => database.prepared().then(Boolean, () => false));
  return database;
}

const insert = (transaction: string, isOnePhase = false) =>
  ({
    transaction,
    began: 0,
    request: { act: "prepare", work: new Uint8Array(0), isOnePhase },
    operations: [{ kind: "sql", statement: "INSERT INTO entry VALUES (?)", parameters: [transaction], expectRows: 1 }],
  }) as unknown as DatabaseCall;

for (const kind of byTier<readonly ServerKind[]>({ quick: serverKinds, ci: serverKinds, soak: allServerKinds }))
  describe.skipIf(isMissing(kind))(`on ${kind}`, () => {
    let server: DatabaseServer;
    beforeAll(async () => void (server = await startServer(kind)));
    afterAll(() => server.close());

    test.for(["running", "down"])(
      "a copy ends no session and no branch of its original, which is %s",
      async (state) => {
        const [production, staging] = [`production_${state}`, `staging_${state}`];
        await server.create(production, TABLE);
        let original = await serving(server.urlOf(production), state);
        await original.execute(insert("prepared"));
        original.close();
        // Beside a running original the copy has none of nemcon's rows, like a dump from an earlier release.
        const copied = isPostgres(kind) || state === "running" ? [] : ["nemcon_marks", "nemcon_nodes"];
        await server.create(
          staging,
          TABLE,
          ...copied.map((table) => `CREATE TABLE ${table} LIKE ${production}.${table}`),
        );
        if (copied.length > 0)
          await server.sql(staging, `INSERT INTO nemcon_nodes SELECT * FROM ${production}.nemcon_nodes`);
        if (state === "running")
          await (original = await serving(server.urlOf(production), state)).execute(insert("open", true));

        const first = await serving(server.urlOf(staging), state);
        await first.execute(insert("own"));
        first.close();
        const copy = await serving(server.urlOf(staging), state);
        expect.soft(await copy.prepared()).toEqual(["own"]);
        expect.soft(await copy.execute(insert("prepared"))).toMatchObject({ vote: "no" });
        for (const _ of [1, 2]) expect(await copy.end("prepared", "abort")).toMatchObject({ did: "abort" });

        if (state === "down")
          await (original = await serving(server.urlOf(production), state)).execute(insert("open", true));
        expect(await original.prepared()).toEqual(["prepared"]);
        await Promise.all([
          original.end("open", "commit"),
          original.end("prepared", "commit"),
          copy.end("own", "commit"),
        ]);
        const names = async (database: string) =>
          (await server.sql(database, "SELECT name FROM entry ORDER BY 1")).flat();
        expect([await names(production), await names(staging)]).toEqual([["open", "prepared"], ["own"]]);
      },
    );

    if (!isPostgres(kind)) {
      test("a replica under another user is told if it could not end the holder's sessions", async () => {
        const recover = kind === "mysql" ? ", XA_RECOVER_ADMIN" : "";
        await server.create(
          "shop",
          "CREATE USER other",
          "GRANT ALL ON shop.* TO other",
          `GRANT PROCESS${recover} ON *.* TO other`,
        );
        await serving(server.urlOf("shop"), "a");
        const replica = sqlServerOf(optionsFor(server.urlOf("shop", "other"), "doctor"));
        const connection = new ServerConnection(await replica.connect("own"));
        onTestFinished(() => connection.close());
        expect(await replica.takeoverRights?.(connection.run, "a")).toMatchObject([{ verdict: "warning" }]);
        await server.sql("", `GRANT CONNECTION${kind === "mysql" ? "_" : " "}ADMIN ON *.* TO other`);
        expect(await replica.takeoverRights?.(connection.run, "a")).toEqual([]);
      });

      test("a lock on a copy's table of marks is not taken for the lock of a branch", async () => {
        for (const name of ["first", "second"]) await server.create(name, TABLE);
        const original = await serving(server.urlOf("first"), "locked");
        const copy = await serving(server.urlOf("second"), "locked", { lockWaitMs: 1 });
        await original.execute(insert("t"));
        const dump = new ServerConnection(await sqlServerOf(optionsFor(server.urlOf("second"), "dump")).connect("own"));
        onTestFinished(() => dump.close());
        await dump.run(statement("LOCK TABLES nemcon_marks WRITE"));
        await expect(copy.prepared()).rejects.toThrow("Lock wait timeout");
      });
      return;
    }

    test("a vote does not join what two claims have seen, since they may be of two servers", async () => {
      await server.create("votes");
      const database = await serving(server.urlOf("votes"), "votes");
      const sessions = "FROM pg_stat_activity WHERE datname = 'votes' AND application_name LIKE 'nemcon%'";
      await database.tickets?.give("t/1", hashOfTicket("ticket"));
      const service = await callee(server.urlOf("votes"));
      await service.db.query(await service.join("ticket"));
      // oxlint-disable-next-line typescript/unbound-method -- it is called with its object below
      const { look } = PostgresTickets.prototype;
      const paused = vi.spyOn(PostgresTickets.prototype, "look");
      onTestFinished(() => paused.mockRestore());
      paused.mockImplementationOnce(async function (this: PostgresTickets, ...given) {
        const states = await look.apply(this, given);
        await server.sql("", `SELECT pg_terminate_backend(pid, 60000) ${sessions}`);
        await until("it has a new claim", () => database.prepared().then(Boolean, () => false));
        return states;
      });
      await expect(database.tickets?.look(["t/1"])).rejects.toThrow("connection was lost");
      expect(await database.tickets?.look(["t/1"])).toEqual([{ kind: "prepared" }]);
    });

    /** Two logins that are members of a third, which owns nemcon's tables. */
    async function logins(name: string): Promise<[string, string, string]> {
      const roles = `CREATE ROLE ${name} LOGIN; CREATE ROLE ${name}_1 LOGIN IN ROLE ${name}; CREATE ROLE ${name}_2 LOGIN IN ROLE ${name}`;
      await server.create(
        name,
        roles,
        TABLE,
        `GRANT ALL ON entry TO ${name}`,
        `GRANT CREATE ON DATABASE ${name} TO ${name}`,
      );
      return [server.urlOf(name, name), server.urlOf(name, `${name}_1`), server.urlOf(name, `${name}_2`)];
    }

    test("a member of the role that has prepared a branch ends it, and any other login is told what it lacks", async () => {
      const [group, member, sibling] = await logins("app");
      const first = await serving(group, "app");
      for (const each of ["commit", "abort"]) await first.execute(insert(each));
      first.close();
      const [address, other] = [await Switchboard.to(server.port), await startServer(kind)];
      onTestFinished(() => other.close());
      await other.create("app", "CREATE ROLE app_1 LOGIN");
      const second = await serving(address.in(member), "app");
      address.port = other.port;
      await expect(second.end("commit", "commit")).rejects.toThrow("another server");
      address.port = server.port;
      for (const each of ["commit", "abort"] as const) expect(await second.end(each, each)).toEqual({ did: each });
      await second.execute(insert("later"));
      second.close();
      const third = await serving(sibling, "app");
      const refusal = await third.end("later", "commit").then(() => "", String);
      await server.sql("", /GRANT.*/.exec(refusal)?.[0] ?? "missing");
      await third.end("later", "commit");
      expect(await server.sql("app", "TABLE entry ORDER BY 1")).toEqual([["commit"], ["later"]]);
    });

    test("a replica that could not end the holder's branches does not start, until the logins share a role", async () => {
      const [group, member, sibling] = await logins("shop");
      await server.create("store");
      (await serving(group, "b")).close();
      const holder = await serving(member, "a");
      const cluster = await ExternalCluster.start();
      const start = () => cluster.serveUnlinked("a", { database: sibling, journal: server.urlOf("store") });
      await expect(start()).rejects.toMatchObject({
        reason: "DATABASE_UNUSABLE",
        message: expect.stringContaining("SET role"),
      });
      holder.close();
      await server.sql("", "ALTER ROLE shop_1 SET role = shop", "ALTER ROLE shop_2 SET role = shop");
      await serving(member, "a");
      await start();
      expect(cluster.said).not.toContain("could not end the branches");
      for (const login of ["shop_1", "shop_2"]) expect(cluster.said).toContain(`GRANT pg_signal_backend TO ${login}`);
    });
  });
