/**
 * Tickets in MySQL (protocols §A.24). A row of nemcon_tickets is `unused`, then `joined`, and its part keeps it locked
 * until the decision. The part's own commit makes it `committed`, and the participant makes it `aborted`. A second row has
 * what the service reads.
 */

import { mysql } from "../../../runtime/databases/sql/index.ts";
import { isMissingTable, Refusal } from "../../sql/refusal.ts";
import type { PartState } from "../external/part-states.ts";
import { numberOf, partId, transactionOf } from "../external/parts.ts";
import {
  ServerRefusal,
  statement,
  type Finding,
  type NewTicket,
  type RunStatements,
  type ServerTickets,
  type SqlServerOptions,
} from "../sql-common/server.ts";
import { hiddenReadsIn } from "./hidden-reads.ts";
import { ascii, deletionOf, type OwnedRow } from "./marks.ts";
import { hex, preparedNames } from "./own-branches.ts";
import { grantForStoredCode, RENEW_RIGHTS, servesOthers, ticketNeedsOf, TICKETS_TABLE } from "./ticket-needs.ts";
import {
  fenceOf,
  IS_STATE_ROW,
  partName,
  PLACE,
  scriptIdOf,
  scriptOf,
  unlocked,
  USER_NAME,
  type TicketSetting,
} from "./ticket-script.ts";
import { unsafeTargetsIn } from "./unsafe-tables.ts";

/** How long the lists of unsafe tables and hidden reads, and a missing right, are believed, in milliseconds. */
const LOOK_AGAIN_MS = 2_000;
/** A row stays at least so long after its decision, since services learn the outcome from it. */
const KEEP_MS = 60_000;
const ROWS_AT_ONCE = 500;
/** The errors of a missing right on a table, and of a missing table. */
const UNUSABLE_TABLE: ReadonlySet<unknown> = new Set([1142, 1146]);
const IS_OPEN = "state IN ('unused', 'joined')";
/** After the server's restart, InnoDB lists a prepared part's lock on its ticket only once somebody has asked for that row. */
const REVEAL_HOLDERS = "SELECT id FROM nemcon_tickets WHERE state = 'joined' FOR SHARE SKIP LOCKED";
const UNSAFE_TABLES = "FROM information_schema.tables WHERE engine <> 'InnoDB' AND table_schema";
const SYSTEM_SCHEMAS = "'mysql', 'sys', 'information_schema', 'performance_schema'";
/** Tells a package that it need not look after the snapshot. */
const LOCKS_READS = "level serializable";

export class MysqlTickets implements ServerTickets {
  readonly areOffered: boolean;
  private readonly options: Pick<SqlServerOptions, "owner" | "warn">;
  private readonly isMysql: () => boolean;
  /** null: no service can join. */
  private setting: Omit<TicketSetting, "given"> | null = null;
  /** Whether a session may be older than a grant that parts need. */
  private hasLackedRights = false;
  /** Those of this database, and the tables and views that lead to them. */
  private unsafeTables: readonly string[] = [];
  private hiddenReads: readonly string[] | null = null;
  private lookedMs = Number.NEGATIVE_INFINITY;
  /** The parts that a look has found prepared with a free fence, and that nobody has tried to end since. */
  private readonly handedOver = new Set<string>();
  private ended: { readonly rows: readonly OwnedRow[]; readonly listedMs: number } | null = null;

  constructor({ owner, warn, hasParts = false }: SqlServerOptions, isMysql: () => boolean) {
    this.options = { owner, warn };
    this.areOffered = hasParts;
    this.isMysql = isMysql;
  }

  get canBeJoined(): boolean {
    return this.setting !== null;
  }

  /** For statements that need a right on the whole server or database. */
  withLatestRights(run: RunStatements): RunStatements {
    return this.hasLackedRights ? (...statements) => run(...RENEW_RIGHTS, ...statements) : run;
  }

  /** Any user may end a prepared transaction. */
  otherRole(): Promise<null> {
    return Promise.resolve(null);
  }

  async inspect(run: RunStatements): Promise<Finding> {
    return (await ticketNeedsOf(run, this.isMysql())).finding;
  }

  /** Creates the table if it is missing, or warns of what keeps services from joining. */
  async setUp(run: RunStatements): Promise<void> {
    if (!this.areOffered) return;
    const { finding, hasTable } = await ticketNeedsOf(this.withLatestRights(run), this.isMysql());
    if (finding.verdict !== "ok") {
      [this.setting, this.lookedMs, this.hasLackedRights] = [null, performance.now(), this.isMysql()];
      return this.options.warn(finding.detail);
    }
    if (!hasTable) {
      await run(statement(TICKETS_TABLE));
      // The right to create the table does not include its use.
      return this.setUp(run);
    }
    await run(statement(REVEAL_HOLDERS));
    const elsewhere = `EXISTS (SELECT 1 ${UNSAFE_TABLES} NOT IN (DATABASE(), ${SYSTEM_SCHEMAS}))`;
    const [[place, user, hasUnsafe] = []] = (await run(statement(`SELECT ${PLACE}, ${USER_NAME}, ${elsewhere}`))).rows;
    const isForAll = await servesOthers(this.withLatestRights(run));
    const grant = await grantForStoredCode(run);
    if (grant !== null && this.setting?.locksReads !== true) this.options.warn(grant);
    this.hasLackedRights ||= !isForAll;
    this.setting = {
      place: String(place),
      user: isForAll ? null : String(user),
      hasUnsafeTables: Number(hasUnsafe) === 1,
      locksReads: grant !== null,
    };
    this.lookedMs = Number.NEGATIVE_INFINITY;
  }

  async give(run: RunStatements, tickets: readonly NewTicket[]): Promise<"declined" | void> {
    try {
      return await this.insert(run, tickets);
    } catch (error) {
      if (!(error instanceof ServerRefusal && UNUSABLE_TABLE.has(error.errorNumber))) throw error;
      // The table is made again, or the holders work through the coordinator.
      [this.setting, this.lookedMs] = [null, Number.NEGATIVE_INFINITY];
      return this.insert(run, tickets);
    }
  }

  private async insert(run: RunStatements, tickets: readonly NewTicket[]): Promise<"declined" | void> {
    if (performance.now() - this.lookedMs > LOOK_AGAIN_MS) await this.lookAgain(run);
    const { setting, unsafeTables, hiddenReads } = this;
    if (setting === null) return "declined";
    const { owner } = this.options;
    const hasUnsafeTables = setting.hasUnsafeTables || unsafeTables.length > 0;
    const settingOf = ({ id, locksReads = false }: NewTicket): TicketSetting => ({
      ...setting,
      hasUnsafeTables,
      locksReads: locksReads || setting.locksReads || hiddenReads === null,
      given: numberOf(id),
    });
    const rows = tickets.flatMap((ticket) => {
      const own = settingOf(ticket);
      const { first, last, abandon, outcome } = scriptOf(owner, ticket.id, own);
      const names = [...unsafeTables, ...(own.locksReads || hiddenReads === null ? [LOCKS_READS] : hiddenReads)].join(
        "\n",
      );
      return [
        [owner, scriptIdOf(ticket.id), ticket.hash, "unused", first, last, abandon, outcome, names],
        [owner, ticket.id, "", "unused", "", "", "", "", ""],
      ];
    });
    await run(statement(`INSERT INTO nemcon_tickets VALUES ${rows.map((row) => `(${row.map(hex).join()})`).join()}`));
    for (const ticket of tickets)
      if (numberOf(ticket.id) === 2) await this.rewriteFirst(run, ticket, settingOf(ticket));
  }

  /** The first ticket of a branch may be used last, so it too has to know of the second. */
  private async rewriteFirst(run: RunStatements, second: NewTicket, setting: TicketSetting): Promise<void> {
    const id = partId(transactionOf(second.id), 1);
    // A lock on its state would make a service that joins just now take it for used.
    const { rows } = await run(
      statement(`SELECT 1 FROM nemcon_tickets WHERE ${this.among([id])} AND state = 'unused'`),
    );
    if (rows.length === 0) return;
    const { first, last } = scriptOf(this.options.owner, id, setting);
    const script = this.among([scriptIdOf(id)]);
    await run(statement(`UPDATE nemcon_tickets SET first = ${hex(first)}, last = ${hex(last)} WHERE ${script}`));
  }

  private async lookAgain(run: RunStatements): Promise<void> {
    const { setting } = this;
    const hasNewRights = async ({ user, locksReads }: NonNullable<typeof setting>): Promise<boolean> =>
      (user !== null && (await servesOthers(this.withLatestRights(run)))) ||
      (locksReads && (await grantForStoredCode(run)) === null);
    if (setting === null || (await hasNewRights(setting))) await this.setUp(run);
    if (this.setting === null) return;
    this.unsafeTables = await unsafeTargetsIn(this.withLatestRights(run), mysql());
    this.hiddenReads = await hiddenReadsIn(this.withLatestRights(run));
    this.lookedMs = performance.now();
  }

  async release(run: RunStatements, id: string): Promise<boolean> {
    const deletion = `DELETE own, script FROM ${unlocked(this.among([id]))} LEFT JOIN nemcon_tickets script
      ON script.owner = own.owner AND script.id = ${ascii(scriptIdOf(id))} WHERE own.state = 'unused'`;
    return (await run(statement(deletion))).rowsAffected > 0;
  }

  async look(run: RunStatements, ids: readonly string[]): Promise<PartState[]> {
    // The list comes first: a fence that is free afterwards proves that the part's prepare has returned.
    const listed = new Set(await preparedNames(run));
    const from = `FROM nemcon_tickets FORCE INDEX (PRIMARY) WHERE ${this.among(ids)}`;
    // MySQL 9.6 has no SHA1. The column needs its alias, since the driver misreads a name of more than 250 bytes.
    const fences = ids.map((id) => `WHEN ${ascii(id)} THEN ${fenceOf(partName(this.options.owner, id))}`);
    const isFenced = `state = 'joined' AND NOT IS_FREE_LOCK(CASE id ${fences.join(" ")} END)`;
    const { rows } = await run(
      statement(`(SELECT id, IF(${isFenced}, 'fenced', state) AS fact ${from})
        UNION ALL (SELECT id, 'unlocked' ${from} FOR UPDATE SKIP LOCKED)`),
    );
    const facts = new Set(rows.map(([id, fact]) => `${String(fact)} ${String(id)}`));
    return ids.map((id): PartState => {
      const name = partName(this.options.owner, id);
      if (facts.has(`unused ${id}`)) return { kind: "unused" };
      if (facts.has(`fenced ${id}`)) return { kind: "working" };
      if (facts.has(`aborted ${id}`)) return { kind: "rolled-back" };
      if (!facts.has(`joined ${id}`)) return { kind: "gone" };
      // The name alone proves nothing, since it belongs to the whole server.
      if (facts.has(`unlocked ${id}`)) return { kind: "rolled-back" };
      if (!listed.has(name)) return { kind: "working" };
      this.handedOver.add(name);
      return { kind: "prepared" };
    });
  }

  /** Whether a look has proved that this part is prepared here, and has left its session. It answers once. */
  takeProof(name: string): boolean {
    return this.handedOver.delete(name);
  }

  async withdraw(run: RunStatements, id: string): Promise<"withdrawn" | "held" | "gone"> {
    const name = partName(this.options.owner, id);
    this.handedOver.delete(name);
    // This comes first, since the table of tickets may wait behind a dump's FLUSH TABLES, which waits for the part.
    if (await cancelStatementOf(this.withLatestRights(run), name)) return "held";
    try {
      if ((await abortUnlocked(run, this.among([id]))) > 0) return "withdrawn";
      const { rows } = await run(statement(`SELECT state FROM nemcon_tickets WHERE ${this.among([id])}`));
      const [[state = "committed"] = []] = rows;
      if (state === "committed") return "gone";
      return state === "aborted" ? "withdrawn" : "held";
    } catch (error) {
      if (isMissingTable(error)) return "gone";
      throw error;
    }
  }

  /** A part of an earlier journal has no branch that withdraws its ticket, and its service waits for the outcome. */
  async noteRollback(run: RunStatements, name: string): Promise<void> {
    const [, owner = "", id = ""] = name.split(":");
    if (this.setting === null || owner === this.options.owner) return;
    await abortUnlocked(run, `owner = ${ascii(owner)} AND id = ${ascii(id)}`);
  }

  async ids(run: RunStatements): Promise<string[] | null> {
    if (this.setting === null) return null;
    const { rows } = await run(
      statement(
        `SELECT id FROM nemcon_tickets WHERE owner = '${this.options.owner}' AND ${IS_OPEN} AND ${IS_STATE_ROW}`,
      ),
    );
    return rows.flat().map(String);
  }

  /** Deletes the rows that had ended at the previous listing, and ends the tickets of this participant's earlier journals. */
  async tidy(run: RunStatements): Promise<void> {
    if (this.setting === null || (this.ended !== null && performance.now() - this.ended.listedMs < KEEP_MS)) return;
    const { owner } = this.options;
    const over = this.ended?.rows ?? [];
    this.ended = { rows: [], listedMs: performance.now() };
    for (let at = 0; at < over.length; at += ROWS_AT_ONCE)
      await run(deletionOf(over.slice(at, at + ROWS_AT_ONCE), "nemcon_tickets"));
    const earlier = await run(
      statement(`SELECT other.owner FROM nemcon_nodes own JOIN nemcon_nodes other USING (participant)
        WHERE own.owner = '${owner}' AND other.owner <> own.owner AND participant <> ''`),
    );
    for (const other of earlier.rows.flat())
      await abortUnlocked(run, `owner = ${ascii(String(other))} AND ${IS_STATE_ROW}`);
    const { rows } = await run(statement(`SELECT owner, id FROM nemcon_tickets WHERE NOT ${IS_OPEN}`));
    this.ended = {
      rows: rows.flatMap(([each, id]) =>
        [scriptIdOf(String(id)), String(id)].map((key) => ({ owner: String(each), id: key })),
      ),
      listedMs: performance.now(),
    };
  }

  private among(ids: readonly string[]): string {
    return `owner = '${this.options.owner}' AND id IN (${ids.map(ascii).join()})`;
  }
}

/**
 * Never ends the part's connection: a driver may open a new one, on which the handler's writes would commit alone.
 *
 * @returns whether the part was running a statement
 */
async function cancelStatementOf(run: RunStatements, name: string): Promise<boolean> {
  const holder = `IS_USED_LOCK(${fenceOf(name)})`;
  const { rows } = await run(
    statement(`SELECT 1 FROM information_schema.processlist WHERE id = ${holder}
      AND info NOT LIKE 'XA %' AND info NOT LIKE 'DO RELEASE%'`),
  );
  if (rows.length > 0) await run(statement(`KILL QUERY ${holder}`)).catch(unlessRefusal);
  return rows.length > 0;
}

/** @returns how many tickets it has ended */
async function abortUnlocked(run: RunStatements, condition: string): Promise<number> {
  return (await run(statement(`UPDATE ${unlocked(condition)} SET own.state = 'aborted' WHERE own.${IS_OPEN}`)))
    .rowsAffected;
}

function unlessRefusal(error: unknown): void {
  if (!(error instanceof Refusal)) throw error;
}
