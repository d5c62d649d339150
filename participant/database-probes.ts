/** What a process asks a participant's database before it makes a new journal, or offers to take one over. */

import { setTimeout as delay } from "node:timers/promises";
import type { ParticipantConfig } from "../runtime/host/config/index.ts";
import { NemconError } from "../runtime/base/errors/index.ts";
import { isEmpty, journalFile } from "../runtime/journal/index.ts";
import { databaseKindOf } from "../runtime/base/values/index.ts";
import { sqlServerOf } from "./open-resource.ts";
import { ServerConnection } from "./resources/sql-common/connections.ts";
import { servedBeforeText, type Generation } from "./resources/sql-common/continuity.ts";
import { statement, type SqlServer } from "./resources/sql-common/server.ts";
import { isMissingTable } from "./sql/refusal.ts";

/** No participant has this owner, so none takes these sessions for its own. */
export const PROBE_OWNER = "doctor";
/** How long a silent database delays the start of a process with a new journal. */
const ANSWER_MS = 5_000;

/**
 * A new journal knows no keys, votes or messages, and a new coordinator would accept it. So a replica makes none if the
 * database was served under another one. @returns null: it was not @throws if the database gives no answer
 */
export async function whyNoNewJournal(config: ParticipantConfig, isServedTogether: boolean): Promise<string | null> {
  const { node: service } = config;
  if (!(await wasServed(unownedServer(config), service))) return null;
  const afresh = isServedTogether
    ? "docs/operate/deployment.md#one-command says how to start afresh."
    : "To begin with an empty journal, start it once on a new directory without `journal`, and move the new journal in (docs/operate/deployment.md#moving-in-and-out).";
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
  throw new NemconError(
    "CONFIG_INVALID",
    `${config.directory} has no journal. ${why} If the folder is lost, run the same nemcon serve once with --restore.`,
  );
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
  return hasNodeRow(connection, server, condition).finally(() => connection.close());
}

export async function hasNodeRow(connection: ServerConnection, server: SqlServer, condition: string): Promise<boolean> {
  try {
    const { rows } = await connection.run(statement(`SELECT 1 FROM ${server.tables.nodes} WHERE ${condition}`));
    return rows.length > 0;
  } catch (error) {
    if (isMissingTable(error)) return false;
    throw error;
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
  return sqlServerOf({ url, owner: PROBE_OWNER, warn: () => undefined, ...times, isolation, connections });
}
