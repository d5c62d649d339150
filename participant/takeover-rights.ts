/** Checks that a replica's login could take over: otherwise a lack would show only when the holder fails. */

import type { ParticipantConfig } from "../runtime/config/index.ts";
import { NemconError } from "../runtime/errors/index.ts";
import type { Log } from "../runtime/logs/index.ts";
import { databaseKindOf } from "../runtime/values/index.ts";
import { unownedServer } from "./database-probes.ts";
import { ServerConnection } from "./resources/sql-common/connections.ts";
import type { Finding } from "./resources/sql-common/server.ts";
import { Refusal } from "./sql/refusal.ts";

/** @throws NemconError DATABASE_UNUSABLE if this replica could not end the branches of the one that serves */
export async function checkTakeoverRights(config: ParticipantConfig, log: Pick<Log, "warn">): Promise<void> {
  // A replica also starts while its database is away, or does not have nemcon's tables yet.
  const findings = await findingsFor(config).catch(() => []);
  const failures = findings.filter(({ verdict }) => verdict === "failed").map(({ detail }) => detail);
  if (failures.length > 0) throw new NemconError("DATABASE_UNUSABLE", failures.join(" "));
  for (const { detail } of findings) log.warn(detail);
}

/** @returns why this process could not take over the database now; null: it could */
export async function takeoverObstacle(config: ParticipantConfig): Promise<string | null> {
  if (databaseKindOf(config.database) === "application") return null;
  try {
    return (await findingsFor(config)).find(({ verdict }) => verdict === "failed")?.detail ?? null;
  } catch (error) {
    // The login has worked if the server refuses a statement, as for a table that the first holder has yet to create.
    return error instanceof Refusal
      ? null
      : `The database of ${config.node} gives no new session: ${(error as Error).message}`;
  }
}

async function findingsFor(config: ParticipantConfig): Promise<Finding[]> {
  const server = unownedServer(config);
  const connection = new ServerConnection(await server.connect("own"));
  try {
    return (await server.takeoverRights?.(connection.run, config.node)) ?? [];
  } finally {
    connection.end();
  }
}
