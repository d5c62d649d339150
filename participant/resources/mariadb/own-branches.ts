/**
 * Tells the prepared branches of this database from those of its original, or its copy, on the same server. XA names
 * belong to the whole server, and a copy of the journal gives the same names (protocols §A.14).
 */

import { ServerRefusal, statement, type RunStatements } from "../sql-common/server.ts";

/** The row of nemcon_nodes with a checksum of the name under which the database was first served. A copy inherits it. */
const HOME = "home";
/** The errors of NOWAIT in MariaDB and in MySQL. */
const LOCKED = new Set([1205, 3572]);

/** Sessions have no name. Each takes a lock that names its owner and its number. */
export const sessionLock = (owner: string, id: string): string => `CONCAT('nemcon ${owner} ', ${id})`;

export function sessionsOf(owner: string, where: "here" | "elsewhere"): string {
  return `SELECT id FROM information_schema.processlist WHERE IS_USED_LOCK(${sessionLock(owner, "id")}) = id
    AND CRC32(db) ${where === "here" ? "=" : "<>"} CRC32(DATABASE())`;
}

export const hex = (text: string): string => `X'${Buffer.from(text).toString("hex")}'`;

/** The two parts of an xid hold 64 bytes each, and XA RECOVER lists them joined. */
export function xid(name: string): string {
  return `${hex(name.slice(0, 64))}, ${hex(name.slice(64))}`;
}

/** Of the whole server. */
export async function preparedNames(run: RunStatements): Promise<string[]> {
  return (await run(statement("XA RECOVER"))).rows.map((row) => String(row[3]));
}

export class OwnBranches {
  /** All that have served this database. The participant ends no branch of another owner. */
  private readonly owners: Set<string>;
  private isCopy = false;

  constructor(owner: string) {
    this.owners = new Set([owner]);
  }

  async setUp(run: RunStatements): Promise<void> {
    const { rows } = await run(statement("SELECT owner, generation = CRC32(DATABASE()) FROM nemcon_nodes"));
    for (const [owner] of rows) if (/^\w+$/.test(String(owner))) this.owners.add(String(owner));
    const home = rows.find(([owner]) => owner === HOME);
    this.isCopy = home?.[1] === 0n;
    if (home === undefined)
      await run(statement(`INSERT IGNORE INTO nemcon_nodes VALUES ('${HOME}', '', CRC32(DATABASE()))`));
  }

  /** Leaves out the names that may stand for a branch of an original or a copy. */
  async among(run: RunStatements, names: readonly string[]): Promise<string[]> {
    const own: string[] = [];
    for (const [owner, group] of Map.groupBy(names, (name) => name.split(":")[1] ?? "")) {
      const needsProof = this.owners.has(owner) && (await this.isShared(run, owner));
      for (const name of group)
        if (!needsProof || (await holdsMark(run, owner, name.slice(`nc1:${owner}:`.length)))) own.push(name);
    }
    return own;
  }

  private async isShared(run: RunStatements, owner: string): Promise<boolean> {
    return this.isCopy || (await run(statement(sessionsOf(owner, "elsewhere")))).rows.length > 0;
  }
}

/** A branch locks its mark in its own database until it ends. No dump has that row. */
async function holdsMark(run: RunStatements, owner: string, id: string): Promise<boolean> {
  const select = `SELECT 1 FROM nemcon_marks WHERE owner = '${owner}' AND id = _ascii ${hex(id)} COLLATE ascii_bin`;
  const locking = statement(`${select} FOR UPDATE NOWAIT`);
  try {
    // MariaDB has the same error for a lock on the table, which the plain SELECT meets first.
    await run(statement(select), locking);
    return false;
  } catch (error) {
    if (error instanceof ServerRefusal && error.statement === locking && LOCKED.has(error.errorNumber ?? 0))
      return true;
    throw error;
  }
}
