/**
 * Makes sure, before any other connection is used, that this process is the only one that serves its participant on the
 * server, that sessions of earlier processes have ended, and that journal and database belong together (protocols §A.15).
 *
 * A row of `nodes` whose `owner` begins with `held` has the latest incarnation that has served the database. One that
 * begins with `lost` has the journal row up to which lost commits were reported; earlier releases ignore it. One that
 * begins with `next` is written before each new generation: a higher generation shows that an earlier release has
 * served since, and may have deleted marks beyond `row-`. With a binary log, one that begins with `del.` counts the
 * deletions of marks. Each also deletes a mark of that owner with its number, so such a mark that is left shows a
 * replay that has skipped a commit; earlier releases ignore both.
 */

import { randomUUID } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import { NemconError, newerFormatText } from "../../../runtime/base/errors/index.ts";
import { isMissingTable, Refusal } from "../../sql/refusal.ts";
import { ServerConnection } from "./connections.ts";
import { Continuity, Discontinuity, type ContinuityOptions, type Generation } from "./continuity.ts";
import { statement, type ConnectionUse, type RunStatements } from "./server.ts";

export interface OwnershipOptions extends ContinuityOptions {
  /** Only one process may hold the lock of this name. */
  readonly lockName: string;
  /** With a shared journal: this incarnation, which ends the sessions of earlier ones. Default: they have to end first. */
  readonly incarnation?: number | undefined;
  /** The first connection has failed in a way that waiting does not mend. */
  readonly onMisconfigured: (error: NemconError) => void;
}

/**
 * The format of nemcon's tables on the server, and of the names of prepared transactions. A later one is the
 * `generation` of the row of `nodes` whose owner is `format`; no such row means 1.
 */
const SERVER_FORMAT = 1;

/** How long sessions that were told to end are waited for, in tries of so many milliseconds. */
const [END_TRIES, END_MS] = [50, 10];

/** The server has accepted the login, and its version, settings or rights allow no safe transactions. */
export class UnfitServer extends NemconError {}

export class Ownership {
  /** Why the server can't prepare transactions; null: it can. Known once a connection was made. */
  cannotPrepare: string | null = null;
  private readonly options: OwnershipOptions;
  /** The name of a second lock of the holder. A connection that sees it has reached the same server and database. */
  private beacon = "";
  /** The connection that holds the lock. */
  private holder: ServerConnection | null = null;
  private claiming: Promise<ServerConnection> | null = null;
  /** All connections whose sessions may still be there, closed ones too. */
  private readonly connections = new Set<ServerConnection>();
  private readonly continuity: Continuity;
  /** Whether the last claim has failed although the server answered. */
  private isUnusable = false;
  private isClosed = false;

  constructor(options: OwnershipOptions) {
    this.options = options;
    this.continuity = new Continuity(options);
  }

  /** Whether the generation has to rise even if nothing has committed. */
  get mustAdvance(): boolean {
    return this.continuity.mustAdvance || this.options.journal.hasNewReceipts === true;
  }

  /** Why a server that answers is not used; empty: it is used, or does not answer. */
  get outageCause(): "replaced" | "unusable" | "" {
    if (this.continuity.isReplaced) return "replaced";
    return this.isUnusable ? "unusable" : "";
  }

  get replacements(): number {
    return this.continuity.replacements;
  }

  /** The generation that a replaced database has not reached; null: the database is not replaced. */
  get lackedGeneration(): Generation | null {
    const { owner, journal } = this.options;
    return this.continuity.isReplaced ? { owner, generation: journal.generation } : null;
  }

  /** The connection that holds the lock. It is for short statements. */
  async held(): Promise<ServerConnection> {
    if (this.holder?.isOpen === true) return this.holder;
    return (this.claiming ??= this.claim().finally(() => (this.claiming = null)));
  }

  readonly run: RunStatements = async (...statements) => (await this.held()).run(...statements);

  /** @throws Error if the address leads to another server than that of the connection with the lock */
  async connect(purpose: ConnectionUse): Promise<ServerConnection> {
    const holder = await this.held();
    const connection = await this.open(purpose);
    try {
      if (await this.options.server.isLocked(connection.run, this.beacon)) return connection;
      // Fails if the server has restarted, and the connection with the lock has not noticed it yet.
      await holder.run(statement("SELECT 1"));
      throw new Error(
        `its address now leads to another server, which may be an older copy, while ${this.options.service} is still connected to the first. To move, stop the first server, or restart the participant.`,
      );
    } catch (error) {
      connection.close();
      throw error;
    }
  }

  /** Runs a read after `check`. While the check has nothing to do, both share one round trip. */
  readonly readChecked: RunStatements = async (...statements) => {
    const { server, owner } = this.options;
    const holder = await this.held();
    if (server.readOnly !== undefined && this.connections.values().every(({ isOpen }) => isOpen)) {
      const all = [server.sessionId, this.continuity.numberQuery(owner), server.readOnly, ...statements];
      const results = await holder.runEach(all).catch((error: unknown) => {
        if (error instanceof Refusal) return [];
        throw error;
      });
      const [session, generation = Number.NaN] = results.map(({ rows }) => Number(rows[0]?.[0]));
      // A pooler that gives out its sessions in turn may answer a second question from the right one.
      if (session !== undefined) this.checkSession(holder, session);
      const read = results.at(-1);
      const isWritable = results[2]?.rows.length === 0;
      if (read !== undefined && isWritable && this.continuity.agreesWith(generation)) return read;
    }
    await this.check();
    return this.run(...statements);
  };

  /** Ends sessions whose connection was lost, and compares the generations. @throws Error if they differ */
  async check(): Promise<void> {
    const holder = await this.held();
    this.checkSession(holder, Number((await holder.run(this.options.server.sessionId)).rows[0]?.[0]));
    await this.leaveOldPrimary(holder.run);
    await this.endLostSessions(holder.run);
    await this.continuity.compare(holder.run).catch((error: unknown) => {
      // Sessions outlive a dropped schema, and in MariaDB a dropped database. The next claim sets it up and compares it.
      if (error instanceof Discontinuity || isMissingTable(error)) this.closeAll();
      throw error;
    });
  }

  /**
   * To be called after commits: a copy of the database from before them is noticed from now on. Not before a peer has
   * confirmed the journal: an older copy of it would raise the generation past that of the true one.
   */
  async advance(): Promise<void> {
    await this.continuity.advance((await this.held()).run, () => this.isClosed);
  }

  close(): void {
    this.isClosed = true;
    this.closeAll();
  }

  /** A pooler can begin to share sessions while its connections stay open. @throws Error */
  private checkSession(holder: ServerConnection, session: number): void {
    if (session === holder.id) return;
    this.closeAll();
    throw new Error("a connection has got another session, as from a pooler in transaction mode.");
  }

  /** @throws Error if the server is read-only and the address leads to a writable one, which the next claim reaches */
  private async leaveOldPrimary(run: RunStatements): Promise<void> {
    if (!(await this.isReadOnly(run))) return;
    const other = await this.open("own").catch(() => null);
    if (other === null) return;
    try {
      if ((await this.isReadOnly(other.run)) || (await this.options.server.isLocked(other.run, this.beacon))) return;
    } finally {
      other.close();
    }
    this.closeAll();
    throw new Error("it has become read-only. The participant moves to the server to which its address leads now.");
  }

  private async isReadOnly(run: RunStatements): Promise<boolean> {
    const { readOnly } = this.options.server;
    return readOnly !== undefined && (await run(readOnly)).rows.length > 0;
  }

  private closeAll(): void {
    for (const connection of this.connections) connection.close();
  }

  private async open(purpose: ConnectionUse): Promise<ServerConnection> {
    const connection = this.isClosed ? null : new ServerConnection(await this.options.server.connect(purpose));
    if (connection === null || this.isClosed) {
      connection?.close();
      throw new Error("the participant is stopping");
    }
    this.connections.add(connection);
    return connection;
  }

  private async claim(): Promise<ServerConnection> {
    const { server, service, lockName, onMisconfigured } = this.options;
    this.closeAll();
    try {
      const holder = await this.open("own");
      const { run, id } = holder;
      // A replica may still be applying what it has received, so a comparison would report commits as lost.
      if (await this.isReadOnly(run))
        throw new Error(
          "it is read-only, as a replica is. The participant waits until the server takes writes, or its address leads to the primary.",
        );
      const cannotPrepare = await this.inspect(run);
      await this.endLostSessions(run);
      await this.fence(holder);
      if (!(await server.lock(run, lockName)))
        throw new Error(
          `another process serves ${service} on it. Stop that process; if its machine is gone, end its sessions on the server.`,
        );
      const earlier = (await server.sessions(run)).filter((session) => session !== id);
      await this.terminate(run, earlier);
      if (earlier.length > 0 && (await server.sessions(run)).some((session) => session !== id))
        throw new Error(`earlier sessions of ${service} have not ended yet.`);
      await server.setUp(run);
      await this.checkFormat(run);
      await this.continuity.compareAnew(run);
      this.beacon = randomUUID();
      await server.lock(run, this.beacon);
      this.cannotPrepare = cannotPrepare;
      this.isUnusable = false;
      return (this.holder = holder);
    } catch (error) {
      this.isUnusable = error instanceof NemconError || this.connections.values().some(({ isOpen }) => isOpen);
      this.closeAll();
      if (error instanceof NemconError && this.holder === null && !this.isClosed) onMisconfigured(error);
      throw error;
    }
  }

  /**
   * A replica that was paused keeps its sessions, and would roll back its successor's branches as orphans. So the
   * successor notes its incarnation and ends those sessions. Every later session of the earlier replica fails here, or
   * does not see the beacon (protocols §A.19).
   */
  private async fence({ run, id }: ServerConnection): Promise<void> {
    const { server, incarnation, service } = this.options;
    if (incarnation === undefined) return;
    const { nodes } = server.tables;
    const owner = `held${this.options.owner.slice(0, 18)}`;
    await server.setUp(run);
    if ((await this.continuity.numberOf(run, owner)) === null)
      await run(statement(`INSERT INTO ${nodes} VALUES ('${owner}', '', 0)`));
    await run(
      statement(
        `UPDATE ${nodes} SET generation = ${incarnation} WHERE owner = '${owner}' AND generation < ${incarnation}`,
      ),
    );
    if ((await this.continuity.numberOf(run, owner)) !== incarnation)
      throw new Error(
        `a later replica of ${service} has served it. Either that replica is still active, or the journal's store has lost rows (docs/operate/recovery.md#a-restored-store).`,
      );
    const others = async (): Promise<number[]> => (await server.sessions(run)).filter((session) => session !== id);
    await this.terminate(run, await others());
    for (let left = END_TRIES; left > 0 && (await others()).length > 0; left -= 1) await delay(END_MS);
  }

  /** @returns why the server can't prepare @throws NemconError if it is of no use as it is */
  private async inspect(run: RunStatements): Promise<string | null> {
    const { findings, cannotPrepare } = await this.options.server.inspect(run);
    const failures = findings.filter(({ verdict }) => verdict === "failed").map(({ detail }) => detail);
    if (failures.length > 0) throw new UnfitServer("DATABASE_UNUSABLE", failures.join(" "));
    for (const { verdict, detail } of findings) if (verdict === "warning") this.options.warn(detail);
    return cannotPrepare;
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
      await run(...this.options.server.terminate(session)).catch((error: unknown) => {
        // The session has ended by itself meanwhile.
        if (!(error instanceof Refusal)) throw error;
      });
  }

  private async checkFormat(run: RunStatements): Promise<void> {
    const { server, service } = this.options;
    const { nodes } = server.tables;
    const format = (await this.continuity.numberOf(run, "format")) ?? SERVER_FORMAT;
    if (format <= SERVER_FORMAT) return;
    const what = `The table ${nodes} in the database of ${service}`;
    throw new NemconError("JOURNAL_FORMAT", newerFormatText(what, format, SERVER_FORMAT));
  }
}
