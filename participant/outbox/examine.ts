/** Looks at a participant's outbox table without starting the participant. */

import type { ParticipantConfig } from "../../runtime/host/config/index.ts";
import { databaseKindOf } from "../../runtime/base/values/index.ts";
import { PROBE_OWNER } from "../database-probes.ts";
import { sqlServerOf } from "../open-resource.ts";
import { ServerConnection } from "../resources/sql-common/connections.ts";
import { openReader } from "../resources/sqlite/queries/query.ts";
import { outboxTableOf } from "./index.ts";
import type { OutboxQuery, OutboxTable } from "./table.ts";

const BUSY_MS = 1_000;

export interface OutboxTrouble {
  /** Unless the table is `unfit`, its rows are moved. */
  readonly kind: "unfit" | "parked" | "unordered";
  readonly detail: string;
}

/** @returns null: nothing is wrong, or there is no outbox. @throws if the database gives no answer */
export async function examineOutbox(config: ParticipantConfig): Promise<OutboxTrouble | null> {
  const { database: url, node: service, isolation, connections, times } = config;
  const examine = (query: OutboxQuery): Promise<OutboxTrouble | null> => troubleOf(outboxTableOf(config, query));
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

async function troubleOf(table: OutboxTable | null): Promise<OutboxTrouble | null> {
  if (table === null) return null;
  const why = await table.whyUnfit();
  if (why !== null) return { kind: "unfit", detail: why };
  const { parkedRows } = await table.survey();
  if (parkedRows === 0) return table.disorder === null ? null : { kind: "unordered", detail: table.disorder };
  const rows = parkedRows === 1 ? "1 parked row" : `${parkedRows} parked rows`;
  const detail = `The outbox ${table.name} has ${rows}, and the participant's log says why. ${table.remedy}`;
  return { kind: "parked", detail };
}
