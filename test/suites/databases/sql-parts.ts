/** The parts of a participant for an SQL server, without an engine or a coordinator. Each is closed when its test ends. */

import { randomBytes } from "node:crypto";
import { onTestFinished } from "vitest";
import { sqlServerOf } from "../../../participant/open-resource.ts";
import type { DatabaseCall } from "../../../participant/resources/external/branch.ts";
import { ServerConnection } from "../../../participant/resources/sql-common/connections.ts";
import type { SqlDatabaseOptions } from "../../../participant/resources/sql-common/database.ts";
import { Ownership } from "../../../participant/resources/sql-common/ownership.ts";
import { statement, type ConnectionUse, type SqlServer } from "../../../participant/resources/sql-common/server.ts";
import type { SqlOperation } from "../../../runtime/base/values/index.ts";

const NEVER_MS = 3_600_000;

export const newOwner = (): string => randomBytes(11).toString("hex");

export function closing<Part extends { close(): void }>(part: Part): Part {
  onTestFinished(() => part.close());
  return part;
}

/** The options of a participant with a new journal, and what that participant reports. */
export function participantAt(url: string, changed: Partial<SqlDatabaseOptions> = {}) {
  const owner = changed.owner ?? newOwner();
  const warnings: string[] = [];
  const fatal: Error[] = [];
  const journal = {
    generation: 0,
    sequence: 0,
    saveGeneration: async (next: number) => void (journal.generation = next),
  };
  const common: Omit<SqlDatabaseOptions, "server"> = {
    url,
    owner,
    service: owner,
    lockName: owner,
    journal,
    isolation: "read-committed",
    connections: 4,
    lockWaitMs: NEVER_MS,
    statementMs: NEVER_MS,
    convoyMs: NEVER_MS,
    keysKeepMs: NEVER_MS,
    reached: { owner: "none", generation: 0 },
    earlier: { take: () => [], noteOrphans: () => undefined },
    listLost: () => "",
    warn: (text) => warnings.push(text),
    onMisconfigured: (error) => fatal.push(error),
    ...changed,
  };
  const server = changed.server ?? sqlServerOf(common);
  return { options: { ...common, server }, server, owner, journal, warnings, fatal };
}

export function ownershipAt(url: string, changed: Partial<SqlDatabaseOptions> = {}) {
  const participant = participantAt(url, changed);
  return { ...participant, ownership: closing(new Ownership(participant.options)) };
}

export async function sessionOf(server: SqlServer, purpose: ConnectionUse = "own") {
  const connection = closing(new ServerConnection(await server.connect(purpose)));
  /** @returns the values of the last statement's rows, as text */
  const ask = async (...texts: readonly string[]): Promise<string[]> =>
    (await connection.run(...texts.map((text) => statement(text)))).rows.flat().map(String);
  return { connection, run: connection.run, ask };
}

export function sqlOperation(text: string, more: Partial<SqlOperation> = {}): SqlOperation {
  return { kind: "sql", statement: text, parameters: [], expectRows: null, ...more };
}

/** A request to run statements and to vote, or with `work` only to run them. */
export function callOf(transaction: string, texts: readonly string[], act: "prepare" | "work" = "prepare", more = {}) {
  const operations = texts.map((text) => sqlOperation(text));
  return {
    transaction,
    began: 0,
    request: { act, work: null, item: 0 },
    operations,
    ...more,
  } as unknown as DatabaseCall;
}
