/** Looks at what a participant needs, without starting one and without changing its database. */

import { setTimeout as delay } from "node:timers/promises";
import { NemconError } from "../runtime/errors/index.ts";
import type { ParticipantConfig } from "../runtime/config/index.ts";
import { isEmpty, journalFile } from "../runtime/journal/index.ts";
import { databaseKindOf } from "../runtime/values/index.ts";
import { DefinedOperations } from "./operations/defined-operations.ts";
import { parameterNamesFor, sqlServerOf } from "./open-resource.ts";
import { ServerConnection } from "./resources/sql-common/connections.ts";
import { servedBeforeText, type Generation } from "./resources/sql-common/continuity.ts";
import { unavailable } from "./resources/external/resource.ts";
import {
  statement,
  type Finding,
  type Inspection,
  type RunStatements,
  type SqlServer,
} from "./resources/sql-common/server.ts";
import { Application } from "./resources/application/index.ts";
import { isMissingTable } from "./sql/refusal.ts";

/** Without the keys that programs of earlier releases do not give. */
type ExaminedConfig = Omit<ParticipantConfig, "names" | "journal" | "address" | "zone" | "probes" | "times"> & {
  readonly times: Omit<ParticipantConfig["times"], "leaseMs">;
};

export interface Examination extends Inspection {
  /** Why the database gave no answer, which may pass; null: it has answered. */
  readonly unreachable: string | null;
}

/** No participant has this owner, so none takes these sessions for its own. */
const OWNER = "doctor";
/** How long a silent database delays the start of a process with a new journal. */
const ANSWER_MS = 5_000;

/** Connects to the server or the application of a participant. @throws NemconError if it will not let one in */
export async function examineDatabase(config: ExaminedConfig): Promise<Examination> {
  const { database: url, node: service, isolation, connections, times } = config;
  const common = { url, service, owner: OWNER, warn: () => undefined };
  try {
    if (databaseKindOf(url) === "application") {
      const application = new Application(common);
      await application.prepared().finally(() => application.close());
      return { findings: [], cannotPrepare: null, unreachable: null };
    }
    const server = sqlServerOf({ ...common, ...times, isolation, connections });
    const connection = new ServerConnection(await server.connect("own"));
    try {
      const { findings, cannotPrepare } = await server.inspect(connection.run);
      const isUsable = cannotPrepare === null && findings.every(({ verdict }) => verdict !== "failed");
      const tickets = await ticketFindings(server, connection.run, isUsable);
      // Also beside other missing rights, so that the owner has to run statements only once.
      const notifications = (cannotPrepare === null && (await server.notifications?.inspect?.(connection.run))) || [];
      // An administrator may have taken away the right to read the server's statistics.
      const replication = (await server.replication?.(connection.run).catch(() => [])) ?? [];
      return {
        findings: [...findings, ...replication, ...tickets, ...notifications],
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

async function ticketFindings({ tickets }: SqlServer, run: RunStatements, isUsable: boolean): Promise<Finding[]> {
  if (tickets === undefined) return [];
  const role = await tickets.otherRole(run);
  if (role === null) return isUsable ? [await tickets.inspect(run)] : [];
  const detail = `No service can join with a ticket under this address, whatever rights it gets: the database's participant runs as the role ${role}. Give the service and the participant the same role.`;
  return [{ name: "tickets", verdict: "warning", detail }];
}

/**
 * A new journal knows no keys, votes or messages, and a new coordinator would accept it. So a replica makes none if the
 * database was served under another one. @returns null: it was not @throws if the database gives no answer
 */
export async function whyNoNewJournal(config: ParticipantConfig, isServedTogether: boolean): Promise<string | null> {
  const { node: service } = config;
  if (!(await wasServed(unownedServer(config), service))) return null;
  const afresh = isServedTogether
    ? "docs/operate/deployment.md#one-command says how to start afresh."
    : "To begin with an empty journal, start it once on a new directory without `journal`, and move the new journal in (docs/operate/replicas.md).";
  return `The database was served by ${service} with a journal that the store does not have. Check the addresses of the store and the database. This replica waits until that journal has moved in: start ${service} once on its directory, with \`journal\`. ${afresh}`;
}

/**
 * The same rule for `nemcon serve` without a store, before it creates any journal. A database that gives no answer must
 * not stop the others: its participant applies the rule when it connects.
 *
 * @throws NemconError CONFIG_INVALID
 */
export async function checkNewJournal(config: ParticipantConfig): Promise<void> {
  if (!(await lacksItsJournal(config))) return;
  const why = servedBeforeText(config.node, unownedServer(config));
  throw new NemconError("CONFIG_INVALID", `${config.directory} has no journal. ${why}`);
}

/** Whether the database was served, but not with a journal in the directory. false: also if it gives no answer. */
export async function lacksItsJournal(config: ParticipantConfig): Promise<boolean> {
  const { node: service, database, directory } = config;
  const kind = databaseKindOf(database);
  if (kind === "sqlite" || kind === "application" || !isEmpty(journalFile(directory))) return false;
  const answer = wasServed(unownedServer(config), service).catch(() => false);
  return Promise.race([answer, delay(ANSWER_MS, false, { ref: false })]);
}

function wasServed(server: SqlServer, service: string): Promise<boolean> {
  return hasNode(server, `participant = '${service}'`);
}

/** Whether the database at this process's address has reached a journal's generation. false: also if it gives no answer. */
export async function hasGeneration(config: ParticipantConfig, { owner, generation }: Generation): Promise<boolean> {
  if (!/^[\w-]+$/.test(owner)) return false;
  return hasNode(unownedServer(config), `owner = '${owner}' AND generation >= ${generation}`).catch(() => false);
}

async function hasNode(server: SqlServer, condition: string): Promise<boolean> {
  const connection = new ServerConnection(await server.connect("own"));
  try {
    const { rows } = await connection.run(statement(`SELECT 1 FROM ${server.tables.nodes} WHERE ${condition}`));
    return rows.length > 0;
  } catch (error) {
    if (isMissingTable(error)) return false;
    throw error;
  } finally {
    connection.close();
  }
}

/** Whether this process can open a session on the participant's server. */
export async function reachesDatabase(config: ParticipantConfig): Promise<boolean> {
  try {
    (await unownedServer(config).connect("own")).close();
    return true;
  } catch {
    return false;
  }
}

export function unownedServer({ database: url, isolation, connections, times }: ParticipantConfig): SqlServer {
  return sqlServerOf({ url, owner: OWNER, warn: () => undefined, ...times, isolation, connections });
}

/** @throws NemconError if a participant would not start with its file of operations */
export function examineOperations(config: ExaminedConfig): void {
  const { node: participant, operations: file, sql } = config;
  void new DefinedOperations({ participant, file, sql, parameterNames: parameterNamesFor(config) });
}
