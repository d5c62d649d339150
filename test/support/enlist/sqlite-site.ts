/** A coordinator and two SQLite participants as processes, so that the test's process can be the application of `shop`. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import Database from "better-sqlite3";
import { connect } from "../../../node/client/index.ts";
import { freePorts } from "../../../runtime/host/process/ports.ts";
import { eventually, main, Server } from "../processes/processes.ts";

/** The driver's own name for this type can't stand in a declaration. */
export interface JudgeConnection extends Database.Database {}

export type Site = Awaited<ReturnType<typeof openSite>>;

/** @param command runs the participant `shop` */
export async function openSite(schema: string, command = main) {
  const directory = mkdtempSync(join(tmpdir(), "nemcon-site-"));
  const [address = "", ...others] = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
  const own = ["--directory", join(directory, "c"), "--times-vote-ms", "200000"];
  const coordinator = new Server("c", address, ["coordinator", "--node", "c", ...own]);
  const participant = (name: string, tables: string) => {
    const file = join(directory, `${name}.db`);
    new Database(file).exec(tables).close();
    return new Server(name, others.pop()!, [
      "participant",
      "--node",
      name,
      "--database",
      file,
      "--coordinators",
      address,
    ]);
  };
  const shop = Object.assign(participant("shop", schema), { command });
  const other = participant("other", "CREATE TABLE sale (id)");
  const servers = [coordinator, shop, other];
  const client = connect(address, { defaultTimeoutMs: 200_000 });
  const start = async () => {
    await Promise.all(servers.filter(({ isAlive }) => !isAlive).map((server) => server.start()));
    for (const name of ["shop", "other"])
      await eventually(`${name} answers`, () => client.query(name, "SELECT 1").then(Boolean, () => false));
  };
  await start();
  const file = join(directory, "shop.db");
  const judge: JudgeConnection = new Database(file, { timeout: 60_000 });
  const rows = (sql: string) => judge.prepare<[], unknown[]>(sql).raw().all();
  const isPrepared = () => rows("SELECT 1 FROM nemcon_held").length > 0;
  const settled = () => eventually("nothing is prepared", async () => !isPrepared());

  /** Leaves the statement prepared at `shop`. @returns what lets it commit */
  const inDoubt = async (sql: string) => {
    const tx = await client.begin({ timeoutMs: 200_000 });
    await tx.on("shop").sql(sql);
    await tx.on("other").sql("INSERT INTO sale VALUES (1)");
    const blocker = new Database(join(directory, "other.db"), { timeout: 60_000 }).exec("BEGIN IMMEDIATE");
    const outcome = tx.commit();
    await eventually("the branch is prepared", async () => isPrepared());
    return async () => {
      blocker.close();
      return (await outcome).kind;
    };
  };
  const close = async () => {
    client.close();
    judge.close();
    await Promise.all(servers.map((server) => server.kill()));
    rmSync(directory, { recursive: true, force: true });
  };
  return { directory, file, address, client, coordinator, shop, judge, rows, start, settled, inDoubt, close };
}
