/** Databases with `parts: allowed` on a server that the tests of a file share. */

import { onTestFinished } from "vitest";
import type { ServerKind } from "../database-servers.ts";
import { xaHolder } from "../xa-holder.ts";
import { until } from "./cluster.ts";
import { sharedCoordinator, sharedServer } from "../enlist/servers.ts";

export const TAKE = "UPDATE stock SET free = free - 1 WHERE id = 1";
export const STOCK = ["CREATE TABLE stock (id int PRIMARY KEY, free int)", "INSERT INTO stock VALUES (1, 10), (2, 10)"];

export function sharedSites(kind: ServerKind) {
  const [server, coordinator] = [sharedServer(kind), sharedCoordinator()];
  /** @param setUp further statements of the administrator @param account the participant's */
  const site = async (name: string, { setUp = [] as string[], account = "root", flags = {} } = {}) => {
    await server().create(name, ...STOCK, ...setUp);
    onTestFinished(async () => void (await server().sql("", "SET lock_wait_timeout = 60", `DROP DATABASE ${name}`)));
    const database = `${server().urlOf(name, account)}?allowPublicKeyRetrieval=true`;
    const served = await coordinator().serve(name, {
      database,
      parts: "allowed",
      "times.lockWaitMs": "600000",
      ...flags,
    });
    const settled = () =>
      until("nothing is prepared", async () => served.isIdle() && (await server().prepared()).length === 0);
    onTestFinished(() => served.close());
    onTestFinished(settled);
    const holder = async (user = "root", at = name) => {
      const own = await xaHolder(server().urlOf(at, user));
      onTestFinished(own.close);
      return own;
    };
    const free = async () => {
      await settled();
      return (await server().sql(name, "SELECT free FROM stock ORDER BY id FOR UPDATE")).flat().join();
    };
    return { ...served, holder, free, sql: (...texts: string[]) => server().sql(name, ...texts) };
  };
  const waiting = () =>
    until(
      "a statement waits",
      async () => (await server().sql("", "TABLE performance_schema.data_lock_waits")).length > 0,
    );
  return { server, site, waiting };
}
