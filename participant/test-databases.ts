/** Keeps a database usable for clusters whose journals are temporary: those of parallel test files, and of killed runs. */

import { setTimeout as delay } from "node:timers/promises";
import type { ParticipantConfig } from "../runtime/host/config/index.ts";
import { unownedServer } from "./database-probes.ts";
import { sqlServerOf } from "./open-resource.ts";
import { ServerConnection } from "./resources/sql-common/connections.ts";
import { statement } from "./resources/sql-common/server.ts";
import { Refusal } from "./sql/refusal.ts";

const SET_UP_LOCK = "nemcon_set_up";
const LOOK_MS = 20;

/** Creates nemcon's tables under a lock, since participants that create them at the same time fail each other. */
export async function setUpInTurn(config: ParticipantConfig): Promise<void> {
  const server = unownedServer(config);
  const connection = new ServerConnection(await server.connect("own"));
  try {
    while (!(await server.lock(connection.run, SET_UP_LOCK))) await delay(LOOK_MS);
    await server.setUp(connection.run);
  } finally {
    connection.close();
  }
}

/** Rolls back the prepared branches of coordinators whose names have this prefix, unless their participant is connected. */
export async function rollBackAbandoned(config: ParticipantConfig, coordinatorPrefix: string): Promise<void> {
  const { database: url, isolation, connections, times } = config;
  const server = unownedServer(config);
  const connection = new ServerConnection(await server.connect("own"));
  try {
    // MariaDB also lists the branches of its other databases, whose participants have no sessions in this one.
    const { rows } = await connection.run(statement(`SELECT owner FROM ${server.tables.nodes}`));
    for (const name of await server.prepared(connection.run)) {
      const [, owner, id] = /^nc1:(\w+):([\w./-]+)$/.exec(name) ?? [];
      if (owner === undefined || id?.startsWith(coordinatorPrefix) !== true) continue;
      if (!rows.some(([each]) => each === owner)) continue;
      const owned = sqlServerOf({ url, owner, warn: () => undefined, ...times, isolation, connections });
      if ((await owned.sessions(connection.run)).length > 0) continue;
      await server.finish(connection.run, name, "abort").catch((error: unknown) => {
        // A parallel test file may be rolling back the same branch.
        if (!(error instanceof Refusal)) throw error;
      });
    }
  } finally {
    connection.close();
  }
}
