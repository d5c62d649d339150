/** Looks at what a participant needs, without starting one and without changing its database. */

import { NemconError } from "../runtime/base/errors/index.ts";
import type { ParticipantConfig } from "../runtime/host/config/index.ts";
import { databaseKindOf } from "../runtime/base/values/index.ts";
import { PROBE_OWNER } from "./database-probes.ts";
import { DefinedOperations } from "./operations/defined-operations.ts";
import { parameterNamesFor, sqlServerOf } from "./open-resource.ts";
import { ServerConnection } from "./resources/sql-common/connections.ts";
import { unavailable } from "./resources/external/resource.ts";
import { type Finding, type Inspection, type RunStatements, type SqlServer } from "./resources/sql-common/server.ts";
import { Application } from "./resources/application/index.ts";

export interface Examination extends Inspection {
  /** Why the database gave no answer, which may pass; null: it has answered. */
  readonly unreachable: string | null;
}

/** Connects to the server or the application of a participant. @throws NemconError if it will not let one in */
export async function examineDatabase(config: ParticipantConfig): Promise<Examination> {
  const { database: url, node: service, isolation, connections, times } = config;
  const common = { url, service, owner: PROBE_OWNER, warn: () => undefined };
  try {
    if (databaseKindOf(url) === "application") {
      const application = new Application(common);
      await application.prepared().finally(() => application.close());
      return { findings: [], cannotPrepare: null, unreachable: null };
    }
    const server = sqlServerOf({ ...common, ...times, isolation, connections, hasParts: config.parts === "allowed" });
    const connection = new ServerConnection(await server.connect("own"));
    try {
      const { findings, cannotPrepare } = await server.inspect(connection.run);
      // These two also stand beside other missing rights, so that the owner has to run statements only once.
      const failed = findings.filter(({ verdict }) => verdict === "failed");
      const isFit = cannotPrepare === null && failed.every(({ name }) => name === "rights");
      const tickets = (await ticketFindings(server, connection.run, isFit)).filter(
        ({ verdict }) => verdict !== "ok" || failed.length === 0,
      );
      const notifications = (cannotPrepare === null && (await server.notifications?.inspect?.(connection.run))) || [];
      // An administrator may have taken away the right to read the server's statistics.
      const replication = (await server.replication?.(connection.run).catch(() => [])) ?? [];
      const logReaders = (await server.logReaders?.(connection.run).catch(() => [])) ?? [];
      return {
        findings: [...findings, ...replication, ...logReaders, ...tickets, ...notifications],
        cannotPrepare,
        unreachable: null,
      };
    } finally {
      connection.close();
    }
  } catch (error) {
    if (error instanceof NemconError) throw error;
    return { findings: [], cannotPrepare: null, unreachable: unavailable(error) };
  }
}

async function ticketFindings({ tickets }: SqlServer, run: RunStatements, isFit: boolean): Promise<Finding[]> {
  if (tickets?.areOffered !== true) return [];
  const role = await tickets.otherRole(run);
  if (role === null) return isFit ? [await tickets.inspect(run)] : [];
  const detail = `No service can join with a ticket under this address, whatever rights it gets: the database's participant runs as the role ${role}. Give the service and the participant the same role.`;
  return [{ name: "tickets", verdict: "warning", detail }];
}

/** @throws NemconError if a participant would not start with its file of operations */
export function examineOperations(config: ParticipantConfig): void {
  const { node: participant, operations: file, sql } = config;
  void new DefinedOperations({ participant, file, sql, parameterNames: parameterNamesFor(config) });
}
