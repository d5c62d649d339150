/** Checks that a replica's login could take over: otherwise a lack would show only when the holder fails. */

import type { ParticipantConfig } from "../runtime/host/config/index.ts";
import { NemconError } from "../runtime/base/errors/index.ts";
import type { Log } from "../runtime/base/telemetry/logs/index.ts";
import { databaseKindOf } from "../runtime/base/values/index.ts";
import { hasNodeRow, unownedServer } from "./database-probes.ts";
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
export async function takeoverObstacle(config: ParticipantConfig, isStandby: boolean): Promise<string | null> {
  if (databaseKindOf(config.database) === "application") return null;
  try {
    return (await findingsFor(config, isStandby)).find(({ verdict }) => verdict === "failed")?.detail ?? null;
  } catch (error) {
    // The login has worked if the server refuses a statement, as for a table that the first holder has yet to create.
    return error instanceof Refusal
      ? null
      : `The database of ${config.node} gives no new session: ${(error as Error).message}`;
  }
}

/** @param isStandby whether another replica serves the database, which must show that */
async function findingsFor(config: ParticipantConfig, isStandby = false): Promise<Finding[]> {
  const server = unownedServer(config);
  const connection = new ServerConnection(await server.connect("own"));
  try {
    // A role that may not read the table is reported by its rights.
    const isOther =
      isStandby && !(await hasNodeRow(connection, server, `participant = '${config.node}'`).catch(() => true));
    if (!isOther) return (await server.takeoverRights?.(connection.run, config.node)) ?? [];
    return [
      {
        name: "settings",
        verdict: "failed",
        detail: `${config.node} has never served the database to which this process connects. Check its address.`,
      },
    ];
  } finally {
    connection.end();
  }
}
