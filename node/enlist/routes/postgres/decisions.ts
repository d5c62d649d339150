/** Learns the decisions of prepared parts from PostgreSQL itself, since a callee need not know any coordinator. */

import { NemconError } from "../../../../runtime/base/errors/index.ts";
import { propertyOf } from "../../properties.ts";
import { pollDecision } from "../../core/decision.ts";
import type { Lender } from "../../core/ports.ts";
import { textRows, type PgConnection } from "./driver.ts";

interface ExtraConnection extends PgConnection {
  end(): Promise<void>;
}

export interface DecisionLender extends Pick<Lender, "take" | "give"> {
  /** Whether the service has closed the pool. */
  isEnded?(): boolean;
  /** Opens a connection with the pool's settings, which does not count towards the pool's size. */
  connectExtra?(): Promise<object>;
}

export interface AskedPart {
  /** Its `txid_current()`. */
  readonly number: string;
  /** By `performance.now()`, before it had that number. */
  readonly joinedMs: number;
  /** Whether the server has confirmed its PREPARE. Without that, a crash may give the number to another transaction. */
  isDurable: boolean | Promise<boolean>;
}

/** The age of the participants' oldest session, in milliseconds. No session outlives a crash. */
const OLDEST_SESSION = `SELECT (extract(epoch FROM now() - min(backend_start)) * 1000)::text FROM pg_stat_activity
  WHERE application_name ~ '^nemcon [0-9a-f]{22}$'`;
/** How long a question waits for a connection of the pool, in milliseconds. */
const POOL_WAIT_MS = 100;
/** The SQLSTATE for a transaction number that the server has not reached, as after a failover that lost the part. */
const FUTURE_NUMBER = "22023";

export class PgDecisions {
  private readonly lender: DecisionLender;
  /** Questions take turns, so that they use one connection at most, however many parts wait. */
  private lastQuestion: Promise<unknown> = Promise.resolve();
  private questions = 0;
  private extra: ExtraConnection | null = null;

  constructor(lender: DecisionLender) {
    this.lender = lender;
  }

  /** Waits until the decision is applied. @throws if it can never be learned */
  async hasCommitted(part: AskedPart, transaction: string): Promise<boolean> {
    const poll = (ask: () => Promise<boolean | null>): Promise<boolean> =>
      pollDecision({
        transaction,
        ask,
        isPermanent: (error) => this.lender.isEnded?.() === true || propertyOf(error, "code") === FUTURE_NUMBER,
      });
    const hasCommitted = await poll(async () => {
      const status = await this.askInTurn("SELECT txid_status($1)", [part.number]);
      return status === "in progress" ? null : status === "committed";
    });
    if (!hasCommitted || (await part.isDurable)) return hasCommitted;
    // The part's age is taken after the answer, so a slow question can't make a new session seem older than the part.
    if (await poll(async () => Number(await this.askInTurn(OLDEST_SESSION, [])) > performance.now() - part.joinedMs))
      return true;
    throw new NemconError(
      "NOT_ACTIVE",
      "The PREPARE got no answer, and PostgreSQL may have crashed or failed over since.",
    );
  }

  private askInTurn(sql: string, values: string[]): Promise<string | undefined> {
    this.questions += 1;
    const answer = this.lastQuestion
      .then(() => this.ask(sql, values))
      .finally(() => {
        this.questions -= 1;
        if (this.questions === 0) this.closeExtra();
      });
    this.lastQuestion = answer.catch(ignore);
    return answer;
  }

  private async ask(sql: string, values: string[]): Promise<string | undefined> {
    const connection = this.extra ?? (await this.connect());
    const isPooled = connection !== this.extra;
    // A pool does not listen to a lent connection, whose error would end the process.
    connection.on("error", ignore);
    try {
      const rows = await textRows(connection, sql, values);
      connection.off("error", ignore);
      if (isPooled) this.lender.give(connection, false);
      return rows[0]?.[0];
    } catch (thrown) {
      if (isPooled) this.lender.give(connection, true);
      else this.closeExtra();
      throw thrown;
    }
  }

  /** The pool may be full of requests that wait for a lock, which is released only once this question is answered. */
  private async connect(): Promise<PgConnection> {
    const taking = this.lender.take() as Promise<PgConnection>;
    if (this.lender.connectExtra === undefined) return taking;
    const late = Promise.withResolvers<null>();
    const timer = setTimeout(late.resolve, POOL_WAIT_MS, null);
    const pooled = await Promise.race([taking, late.promise]).finally(() => clearTimeout(timer));
    if (pooled !== null) return pooled;
    // A server that has no room for another connection can still be asked through the pool.
    this.extra = (await this.lender.connectExtra().catch(() => null)) as ExtraConnection | null;
    if (this.extra === null) return taking;
    taking.then((unused) => this.lender.give(unused, false)).catch(ignore);
    return this.extra.on("error", ignore);
  }

  private closeExtra(): void {
    this.extra?.end().catch(ignore);
    this.extra = null;
  }
}

function ignore(): void {}
