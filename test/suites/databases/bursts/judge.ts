/** Runs transactions on databases of its own, without nemcon: one at a time, and each branch in a new session. */

import { createConnection, type UpsertResult } from "mariadb";
import { Client } from "pg";
import type { DrawnBranch, DrawnTransaction } from "./draw.ts";
import type { Server } from "./schemas.ts";

export interface PlainResult {
  readonly rowsAffected: number;
  readonly rows: readonly (readonly unknown[])[];
}

/** By server: the results of a transaction's statements, as text. */
export type Results = Partial<Record<Server, readonly string[]>>;

interface Session {
  run(sql: string): Promise<PlainResult>;
  end(): Promise<void>;
}

export const resultText = ({ rowsAffected, rows }: PlainResult): string =>
  `${rowsAffected} ${JSON.stringify(rows.map((row) => row.map(String)))}`;

async function openSession(server: Server, url: string): Promise<Session> {
  if (server === "postgres") {
    const client = await new Client(url).connect();
    return {
      run: async (text) => {
        const { rowCount, rows } = await client.query({ text, rowMode: "array" });
        return { rowsAffected: rowCount ?? 0, rows };
      },
      end: () => client.end(),
    };
  }
  const connection = await createConnection(`${url.replace(/^mysql/, "mariadb")}?rowsAsArray=true`);
  // In MariaDB even a new session has the FOUND_ROWS() of the one whose thread it takes over.
  await connection.query("SELECT 1 LIMIT 0");
  return {
    run: async (sql) => {
      const answer = await connection.query<unknown[][] | UpsertResult>(sql);
      return Array.isArray(answer)
        ? { rowsAffected: answer.length, rows: answer }
        : { rowsAffected: answer.affectedRows, rows: [] };
    },
    end: () => connection.end(),
  };
}

/** @throws if a statement, an expectation or a deferred rule fails */
async function runBranch(session: Session, { server, statements }: DrawnBranch): Promise<string[]> {
  const results: string[] = [];
  await session.run("BEGIN");
  for (const { sql, expect } of statements) {
    const result = await session.run(sql);
    if (expect !== undefined && result.rowsAffected !== expect.rows) throw new Error(`${sql} has not found its row`);
    results.push(resultText(result));
  }
  if (server === "postgres") await session.run("SET CONSTRAINTS ALL IMMEDIATE");
  return results;
}

/** @returns the transaction's results; or why it has failed, in which case nothing is committed */
export async function replay(
  urlOf: (server: Server) => string,
  { branches }: DrawnTransaction,
  ending: "COMMIT" | "ROLLBACK",
): Promise<Results | string> {
  const sessions = await Promise.all(branches.map(({ server }) => openSession(server, urlOf(server))));
  try {
    const results: Results = {};
    for (const [at, branch] of branches.entries()) results[branch.server] = await runBranch(sessions[at]!, branch);
    await Promise.all(sessions.map((session) => session.run(ending)));
    return results;
  } catch (error) {
    return (error as Error).message;
  } finally {
    await Promise.all(sessions.map((session) => session.end()));
  }
}
