/** Enlisted services of 0.13.3 and of today, beside the servers of either release, over the same journals. */

import { pathToFileURL } from "node:url";
import { Pool } from "pg";
import { describe, expect, onTestFinished, test } from "vitest";
import * as Orm from "../../orm/index.ts";
import { sharedOrms, sharedServer, type Untyped } from "../integration/databases/enlist/servers.ts";
import { ReleaseCluster } from "../released/data/cluster.ts";
import { releaseOf } from "../released/data/release.ts";
import { temporaryDirectory } from "../runtime/journal/journals.ts";
import { isMissing } from "../support/database-servers.ts";

const SCHEMA = ["CREATE TABLE stock (id int PRIMARY KEY, sold int)", "INSERT INTO stock VALUES (1, 0)"];
const PARTICIPANTS = ["own", "branch", "maria"] as const;

async function sell(pool: Untyped): Promise<void> {
  const db = await (pool instanceof Pool ? pool.connect() : pool.getConnection());
  try {
    await db.query("BEGIN");
    const result = await db.query("SELECT sold FROM stock");
    await db.query(`UPDATE stock SET sold = ${(result.rows ?? result[0])[0].sold + 1}`);
    await db.query("COMMIT");
  } finally {
    db.release();
  }
}

describe.skipIf(isMissing("postgres") || isMissing("mariadb"))("on every route", () => {
  const [postgres, mariadb, need] = [sharedServer("postgres"), sharedServer("mariadb"), sharedOrms("mysql2/promise")];
  const serverOf = (name: string) => (name === "maria" ? mariadb() : postgres());

  test("libraries of both releases commit and abort, through an upgrade and a downgrade", async () => {
    const [released, today] = [await releaseOf("b8111e54"), await releaseOf(null)];
    for (const name of PARTICIPANTS) await serverOf(name).create(name, ...SCHEMA);
    const databases = {
      own: postgres().urlOf("own"),
      branch: postgres().urlOf("branch"),
      maria: `${mariadb().urlOf("maria")}?collation=utf8mb4_unicode_ci`,
    };
    const cluster = await ReleaseCluster.open({ directory: temporaryDirectory(), coordinators: ["c"], databases });
    onTestFinished(() => cluster.kill());
    let sold = 0;
    for (const servers of [released, today, released]) {
      await cluster.start(cluster.servers, servers.command);
      for (const library of [released, today]) {
        const { enlist } = (await import(
          new URL("../orm/index.ts", pathToFileURL(library.command)).href
        )) as typeof Orm;
        const client = library.connect(cluster.addresses, { defaultTimeoutMs: 60_000 });
        onTestFinished(() => client.close());
        const callees = PARTICIPANTS.map((participant) => {
          const url = serverOf(participant).urlOf(participant);
          const pool =
            participant === "maria" ? need("mysql2/promise").createPool(url) : new Pool({ connectionString: url });
          onTestFinished(() => pool.end());
          const service = enlist(pool, { client, participant, route: participant === "own" ? "own" : "branch" });
          return { participant, call: (ticket: string) => service.join(ticket, () => sell(pool)) };
        });
        for (const name of PARTICIPANTS)
          await cluster.until(`${name} answers`, () => client.query(name, "SELECT 1").then(Boolean, () => false));
        const order = (isCancelled: boolean) =>
          client.transact(async (tx) => {
            for (const { participant, call } of callees) await tx.on(participant).invite(call);
            if (isCancelled) throw new Error("cancelled");
          });
        await expect(order(true)).rejects.toThrow("cancelled");
        expect(await order(false)).toMatchObject({ kind: "committed" });
        sold += 1;
        for (const name of PARTICIPANTS)
          expect(await serverOf(name).sql(name, "SELECT sold FROM stock FOR UPDATE"), name).toEqual([[String(sold)]]);
      }
      await Promise.all(cluster.servers.map((server) => server.kill()));
    }
  });

  test("libraries of both releases find each other's keys, through an upgrade and a downgrade", async () => {
    const [released, today] = [await releaseOf("b8111e54"), await releaseOf(null)];
    const databases = { home: postgres().urlOf("home"), other: postgres().urlOf("other") };
    for (const name of Object.keys(databases)) await postgres().create(name, ...SCHEMA);
    const cluster = await ReleaseCluster.open({ directory: temporaryDirectory(), coordinators: ["c"], databases });
    onTestFinished(() => cluster.kill());
    let steps = 0;
    for (const [coordinator, participants] of [
      [released, released],
      [today, released],
      [today, today],
      [released, today],
    ] as const) {
      for (const server of cluster.servers)
        await cluster.start([server], (server.name === "c" ? coordinator : participants).command);
      for (const library of [released, today]) {
        const { enlist } = (await import(
          new URL("../orm/index.ts", pathToFileURL(library.command)).href
        )) as typeof Orm;
        const client = library.connect(cluster.addresses, { defaultTimeoutMs: 60_000 });
        const home = new Pool({ connectionString: databases.home });
        const other = new Pool({ connectionString: databases.other });
        const { transact } = enlist(home, { client, participant: "home" });
        const { join } = enlist(other);
        const works: Parameters<typeof transact>[0][] = [
          () => sell(home),
          (tx) => tx.on("other").invite((ticket) => join(ticket, () => sell(other))),
          (tx) => tx.on("other").sql("UPDATE stock SET sold = sold + 1"),
        ];
        for (const name of Object.keys(databases))
          await cluster.until(`${name} answers`, () => client.query(name, "SELECT 1").then(Boolean, () => false));
        steps += 1;
        for (let step = 1; step <= steps; step += 1)
          for (const [at, work] of works.entries()) {
            const outcome = await transact((tx) => Promise.resolve(work(tx)).then(() => steps), {
              key: `${step}-${at}`,
            });
            expect(outcome, `work ${at} in step ${steps}`).toMatchObject({ kind: "committed", value: step });
          }
        await Promise.all([home.end(), other.end()]);
        client.close();
      }
      expect(await postgres().sql("home", "SELECT sold FROM stock")).toEqual([[String(steps)]]);
      expect(await postgres().sql("other", "SELECT sold FROM stock")).toEqual([[String(2 * steps)]]);
      await Promise.all(cluster.servers.map((server) => server.kill()));
    }
  });

  test.each(["c", "left", "right"])(
    "deadlocks end without a timeout while %s is of the earlier release",
    async (old) => {
      const [released, today] = [await releaseOf("b8111e54"), await releaseOf(null)];
      const databases = { left: postgres().urlOf(`left_${old}`), right: postgres().urlOf(`right_${old}`) };
      for (const name of Object.keys(databases)) await postgres().create(`${name}_${old}`, ...SCHEMA);
      const cluster = await ReleaseCluster.open({ directory: temporaryDirectory(), coordinators: ["c"], databases });
      onTestFinished(() => cluster.kill());
      for (const server of cluster.servers)
        await cluster.start([server], (server.name === old ? released : today).command);
      const client = today.connect(cluster.addresses, { defaultTimeoutMs: 60_000 });
      onTestFinished(() => client.close());
      const callees = Object.entries(databases).map(([participant, connectionString]) => {
        const pool = new Pool({ connectionString });
        onTestFinished(() => pool.end());
        const { join } = Orm.enlist(pool);
        return {
          participant,
          call: (ticket: string) => join(ticket, () => pool.query("UPDATE stock SET sold = sold + 1")),
        };
      });
      for (const name of Object.keys(databases))
        await cluster.until(`${name} answers`, () => client.query(name, "SELECT 1").then(Boolean, () => false));
      const [older, younger] = [await client.begin(), await client.begin()];
      const call = (tx: typeof older, at: number) => tx.on(callees[at]!.participant).invite(callees[at]!.call);
      await Promise.all([call(older, 0), call(younger, 1)]);
      const losing = call(younger, 0).then(
        () => younger.commit(),
        () => younger.abort(),
      );
      await call(older, 1);
      expect([await older.commit(), await losing]).toMatchObject([
        { kind: "committed" },
        { reason: "CONFLICT", detail: expect.stringContaining("which began earlier") },
      ]);
    },
  );
});
