/** A participant's outbox, put together. */

import { setTimeout as sleep } from "node:timers/promises";
import type { ParticipantConfig } from "../../runtime/host/config/index.ts";
import type { NodeHost } from "../../runtime/server/index.ts";
import { databaseKindOf } from "../../runtime/base/values/index.ts";
import { linkedCoordinators, type OpenResource } from "../open-resource.ts";
import type { DefinedOperations } from "../operations/defined-operations.ts";
import { isRepeatable } from "../tables/index.ts";
import { OutboxMover } from "./mover.ts";
import { OwnSubmits } from "./own-submits.ts";
import { OutboxRestores } from "./restores.ts";
import { OutboxTable, type OutboxQuery } from "./table.ts";

const QUERY_MS = 30_000;

/** @returns null: the participant has no outbox */
export function outboxTableOf(
  { database, outbox }: Pick<ParticipantConfig, "database" | "outbox">,
  query: OutboxQuery,
): OutboxTable | null {
  const kind = databaseKindOf(database);
  return outbox === "" || kind === "application" ? null : new OutboxTable(kind, outbox, query);
}

/** The mover closes with its node, so only the active replica has one. @returns null: the participant has no outbox */
export function openOutbox(
  host: NodeHost,
  config: ParticipantConfig,
  { resource, queries, outage, server }: OpenResource,
  defined: Pick<DefinedOperations, "lend">,
): OutboxMover | null {
  const table = outboxTableOf(config, (operation, limits) => queries.query({ operation, limits, timeoutMs: QUERY_MS }));
  if (table === null) return null;
  const submits = host.closing(new OwnSubmits(config.node, () => linkedCoordinators(host), host.security));
  const mover = new OutboxMover({
    table,
    restores: new OutboxRestores(resource.tables),
    commit: (statements, operations) =>
      statements.length === 0
        ? submits.commit(operations)
        : defined.lend(statements, (lent) => submits.commit([lent, ...operations])),
    isRepeatable: (message) => isRepeatable(resource.tables, message),
    isUp: () => outage() === null,
    replacements: () => server?.replacements ?? 0,
    nowMs: () => performance.now(),
    pause: (pauseMs, signal) => sleep(pauseMs, undefined, { signal, ref: false }).catch(() => undefined),
    log: host.log,
  });
  return host.closing(mover);
}
