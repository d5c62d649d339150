/** Looks at a participant's outbox table without starting the participant. */

import type { ParticipantConfig } from "../../runtime/config/index.ts";
import { databaseKindOf } from "../../runtime/values/index.ts";
import { PROBE_OWNER } from "../database-probes.ts";
import { sqlServerOf } from "../open-resource.ts";
import { ServerConnection } from "../resources/sql-common/connections.ts";
import { openReader } from "../resources/sqlite/query.ts";
import { outboxTableOf } from "./index.ts";
import type { OutboxQuery } from "./table.ts";

const BUSY_MS = 1_000;

/** @returns why the table can't be used; null: it can, or there is no outbox. @throws if the database gives no answer */
export async function examineOutbox(config: ParticipantConfig): Promise<string | null> {
  const { database: url, node: service, isolation, connections, times } = config;
  const examine = async (query: OutboxQuery): Promise<string | null> =>
    (await outboxTableOf(config, query)?.whyUnfit()) ?? null;
  if (databaseKindOf(url) === "sqlite") {
    const reader = openReader(url, BUSY_MS);
    return examine((operation) => Promise.resolve(reader.query(operation))).finally(() => reader.close());
  }
  const options = { url, service, owner: PROBE_OWNER, warn: () => undefined, ...times, isolation, connections };
  const server = sqlServerOf(options);
  const connection = new ServerConnection(await server.connect("queries"));
  return examine((operation) => connection.run(server.translate(operation, "queries"))).finally(() =>
    connection.close(),
  );
}
