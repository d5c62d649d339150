/**
 * Makes sure, before any other connection is used, that this process is the only one that serves its participant on the
 * server, that sessions of earlier processes have ended, and that journal and database belong together (protocols §A.15).
 */

import { NemconError, newerFormatText } from "../../../runtime/errors/index.ts";
import { Refusal } from "../sqlite/index.ts";
import { ServerConnection } from "./connections.ts";
import type { JournalTables } from "./journal-tables.ts";
import { statement, type RunStatements, type SqlServer } from "./sql-server.ts";

export interface OwnershipOptions {
  readonly server: SqlServer;
  /** Only letters, digits, `_` and `-`, like `service`: both are written into statements. */
  readonly owner: string;
  readonly service: string;
  readonly journal: Pick<JournalTables, "generation" | "saveGeneration">;
  /** The first connection has failed in a way that waiting does not mend. */
  readonly onMisconfigured: (error: NemconError) => void;
}

/**
 * The format of nemcon's tables on the server, and of the names of prepared transactions. A later one is the
 * `generation` of the row of `nodes` whose owner is `format`; no such row means 1.
 */
const SERVER_FORMAT = 1;

export class Ownership {
  /** Why the server can't prepare transactions; null: it can. Known once a connection was made. */
  cannotPrepare: string | null = null;
  private readonly options: OwnershipOptions;
  /** The connection that holds the lock. */
  private holder: ServerConnection | null = null;
  private claiming: Promise<ServerConnection> | null = null;
  /** All connections whose sessions may still be there, closed ones too. */
  private readonly connections = new Set<ServerConnection>();
  private isClosed = false;

  constructor(options: OwnershipOptions) {
    this.options = options;
  }

  /** Runs short statements on the connection that holds the lock. */
  readonly run: RunStatements = async (...statements) => {
    if (this.holder?.isOpen !== true) this.claiming ??= this.claim().finally(() => (this.claiming = null));
    const holder = (await this.claiming) ?? this.holder;
    if (holder === null) throw new Error("there is no connection");
    return holder.run(...statements);
  };

  async connect(purpose: "branches" | "other"): Promise<ServerConnection> {
    // The server may have been replaced since the last look, before the connection with the lock has noticed it.
    await this.run(statement("SELECT 1"));
    return this.open(purpose);
  }

  /** Ends sessions whose connection was lost, and compares the generations. @throws Error if they differ */
  async check(): Promise<void> {
    await this.endLostSessions(this.run);
    await this.compare(this.run);
  }

  /** To be called after commits: a copy of the database from before them is noticed from now on. */
  async advance(run = this.run): Promise<void> {
    const { server, owner, journal } = this.options;
    const next = journal.generation + 1;
    const where = `owner = '${owner}' AND generation IN (${next - 1}, ${next})`;
    await run(statement(`UPDATE ${server.tables.nodes} SET generation = ${next} WHERE ${where}`));
    if (!this.isClosed) journal.saveGeneration(next);
  }

  close(): void {
    this.isClosed = true;
    this.closeAll();
  }

  private closeAll(): void {
    for (const connection of this.connections) connection.close();
  }

  private async open(purpose: "branches" | "other"): Promise<ServerConnection> {
    const connection = this.isClosed ? null : new ServerConnection(await this.options.server.connect(purpose));
    if (connection === null || this.isClosed) {
      connection?.close();
      throw new Error("the participant is stopping");
    }
    this.connections.add(connection);
    return connection;
  }

  private async claim(): Promise<ServerConnection> {
    const { server, service, onMisconfigured } = this.options;
    this.closeAll();
    try {
      const holder = await this.open("other");
      const { run, id } = holder;
      await this.endLostSessions(run);
      if (!(await server.lock(run)))
        throw new Error(
          `another process serves ${service} on it. Stop that process; if its machine is gone, end its sessions on the server.`,
        );
      const earlier = (await server.sessions(run)).filter((session) => session !== id);
      await this.terminate(run, earlier);
      if (earlier.length > 0 && (await server.sessions(run)).some((session) => session !== id))
        throw new Error(`earlier sessions of ${service} have not ended yet.`);
      this.cannotPrepare = await server.setUp(run);
      await this.checkFormat(run);
      await this.compare(run);
      await this.advance(run);
      return (this.holder = holder);
    } catch (error) {
      this.closeAll();
      if (error instanceof NemconError && this.holder === null && !this.isClosed) onMisconfigured(error);
      throw error;
    }
  }

  private async endLostSessions(run: RunStatements): Promise<void> {
    const lost = [...this.connections].filter(({ isOpen }) => !isOpen);
    if (lost.length === 0) return;
    const sessions = await this.options.server.sessions(run);
    // A server that has restarted gives out the same numbers again.
    const isUsed = (session: number): boolean =>
      this.connections.values().some(({ id, isOpen }) => isOpen && id === session);
    await this.terminate(
      run,
      sessions.filter((session) => lost.some(({ id }) => id === session) && !isUsed(session)),
    );
    for (const connection of lost) this.connections.delete(connection);
  }

  private async terminate(run: RunStatements, sessions: readonly number[]): Promise<void> {
    for (const session of sessions)
      await run(this.options.server.terminate(session)).catch((error: unknown) => {
        // The session has ended by itself meanwhile.
        if (!(error instanceof Refusal)) throw error;
      });
  }

  private async checkFormat(run: RunStatements): Promise<void> {
    const { server, service } = this.options;
    const { nodes } = server.tables;
    const [row] = (await run(statement(`SELECT generation FROM ${nodes} WHERE owner = 'format'`))).rows;
    const format = Number(row?.[0] ?? SERVER_FORMAT);
    if (format <= SERVER_FORMAT) return;
    const what = `The table ${nodes} in the database of ${service}`;
    throw new NemconError("JOURNAL_FORMAT", newerFormatText(what, format, SERVER_FORMAT));
  }

  /** The database's generation is raised first, so a crash leaves it ahead by one at most. */
  private async compare(run: RunStatements): Promise<void> {
    const { server, owner, service, journal } = this.options;
    const { nodes } = server.tables;
    const [row] = (await run(statement(`SELECT generation FROM ${nodes} WHERE owner = '${owner}'`))).rows;
    if (row === undefined) await run(statement(`INSERT INTO ${nodes} VALUES ('${owner}', '${service}', 0)`));
    const [theirs, ours] = [Number(row?.[0] ?? 0), journal.generation];
    if (theirs === ours || theirs === ours + 1) return;
    this.closeAll();
    const what =
      theirs < ours
        ? `it is an older copy of the database that ${service} has served, or another database, so committed transactions may be missing`
        : `the journal of ${service} is an older copy, which may lack votes`;
    throw new Error(
      `${what}. To go on nevertheless, end the prepared transactions named nc1:${owner}:… by hand, compare the data, and run: UPDATE ${nodes} SET generation = ${ours} WHERE owner = '${owner}' (docs/databases.md).`,
    );
  }
}
