/**
 * What one scope does through one pool. All its loans share one database transaction, in which the service's own
 * (local) transactions are savepoints. A rollback to a savepoint would undo other loans' writes, and their locks do not
 * exclude each other, so loans take turns: one local transaction or one statement at a time.
 */

import { isStronger, type IsolationName } from "../../../runtime/databases/sql/index.ts";
import { warnOnce } from "../warnings.ts";
import { withoutContext } from "../core/context.ts";
import { enclosingMarks, markSender, startingMark, type LocalMark } from "../effects/local-context.ts";
import { AMBIGUOUS_EFFECT, LocalEffects } from "../effects/local-effects.ts";
import { currentBranch } from "../effects/promise-branch.ts";
import { SurvivorWatch } from "../effects/survivors.ts";
import { hasSnapshot, oldSnapshot, SnapshotWatch, tooWeak } from "./isolation.ts";
import { invalid, type EnlistOptions } from "../options.ts";
import type { Characteristics, Loan, DriverStatement, PartRoute } from "../core/ports.ts";
import type { TransactionScope } from "../core/scope-ports.ts";

/** How long a write waits for a local transaction that does nothing, in milliseconds. */
const STUCK_MS = 2_000;
/** How long a read of a table that the local transaction has changed waits for it, before it runs beside it. */
const READ_WAITS_MS = 100;
const CONTROLS: ReadonlySet<string> = new Set(["commit", "rollback", "savepoint"]);
const SCHEMA_CHANGE =
  "A joined request changes the schema, and an abort undoes that. Code that creates its tables once, at its first use, would not create them again: run it before the first request.";

interface LocalTransaction {
  readonly loan: Loan;
  readonly effects: LocalEffects;
  /** The tables that its statements name as their targets, in lower case. */
  readonly written: Set<string>;
  /** One of them that another loan has read since; null: none. */
  seen: string | null;
  /** The level that it names; null: none. */
  isolation: IsolationName | null;
}

export class PoolPart {
  readonly route: PartRoute;
  private readonly scope: TransactionScope;
  private readonly stuckMs: number;
  private readonly snapshot: SnapshotWatch;
  /** Whether a local transaction has raised the level, and the part has not tried to return from that. */
  private isRaised = false;
  private loans = 0;
  private readonly notes = {};
  /** The loans that are not released, each with whether it was borrowed beside another. */
  private readonly lent = new Map<Loan, boolean>();
  /** One for each loan that has rolled something back. */
  private readonly watches = new Set<SurvivorWatch>();
  /** The mark of each loan's latest local transaction. */
  private readonly marks = new WeakMap<Loan, LocalMark>();
  /** Whether work was rolled back whose code has no mark. */
  private hasUndoneUnmarked = false;
  private unfinishedSteps = 0;
  private local: LocalTransaction | null = null;
  private localEnded = Promise.withResolvers<void>();
  private tail: Promise<unknown> = Promise.resolve();

  constructor(scope: TransactionScope, route: PartRoute, options: EnlistOptions) {
    this.scope = scope;
    this.route = route;
    this.stuckMs = options.waitMs ?? STUCK_MS;
    this.snapshot = new SnapshotWatch(route, options);
  }

  /** A loan belongs to this scope, in whatever context it is used. */
  borrow(): Loan {
    const endHold = this.scope.hold();
    let last: Promise<unknown> = Promise.resolve();
    const inOrder = (work: () => Promise<unknown>): Promise<unknown> => {
      const result = last.then(work);
      last = result.catch(() => undefined);
      return result;
    };
    const period = { from: (this.loans += 1), to: Number.POSITIVE_INFINITY, isDestroyed: false };
    const watch = new SurvivorWatch();
    const announceBegin = (): void => {
      if (this.marks.get(loan)?.state !== "unused" && this.local?.loan !== loan) this.marks.set(loan, markSender());
    };
    const loan: Loan = {
      period,
      notes: this.notes,
      connection: this.route.connection,
      run: (statement) => {
        if (this.local?.loan === loan && CONTROLS.has(statement.meaning.kind)) this.local.effects.noteController();
        if (statement.meaning.kind === "begin") announceBegin();
        const result = inOrder(() => this.run(statement, loan));
        watch.note(statement, result);
        if (watch.mayHaveSurvivors) this.watches.add(watch);
        return result;
      },
      announceBegin,
      announceRelease: () => void this.lent.delete(loan),
      release: (isDestroyed) => {
        this.lent.delete(loan);
        Object.assign(period, { to: this.loans, isDestroyed });
        void inOrder(() => this.release(loan, isDestroyed).finally(endHold));
      },
    };
    const mark = startingMark();
    if (mark?.state === "unused") this.marks.set(loan, mark);
    this.lent.set(loan, this.lent.size > 0);
    return loan;
  }

  /**
   * To be called for each new effect. Without a mark, the running code is taken to be inside the open local transaction,
   * unless there is a sign of other work: a second loan, or a statement for which the transaction's own code is waiting.
   */
  openLocal(): { readonly effects: LocalEffects; readonly isAlone: boolean } | null {
    if (this.outlivesRollback) this.refuse(AMBIGUOUS_EFFECT);
    if (this.local === null) return null;
    const { effects, loan } = this.local;
    if (effects.place !== "unknown") return { effects, isAlone: effects.place === "inside" };
    return { effects, isAlone: this.lent.size === 1 && this.lent.get(loan) === false && this.unfinishedSteps === 0 };
  }

  get mayHaveSurvivors(): boolean {
    return this.watches.values().some((watch) => watch.mayHaveSurvivors);
  }

  /** Whether the running code began within work that has been rolled back since. */
  private get outlivesRollback(): boolean {
    if (enclosingMarks().some(({ state }) => state === "undone")) return true;
    return this.hasUndoneUnmarked && currentBranch().isAbandoned;
  }

  async end(): Promise<void> {
    await this.tail;
    await this.route.end();
  }

  private async run(statement: DriverStatement, loan: Loan): Promise<unknown> {
    const { route, scope } = this;
    const { meaning, facts } = statement;
    const own = this.local?.loan === loan ? this.local : null;
    switch (meaning.kind) {
      case "refused":
        throw this.refuse(meaning.why);
      case "begin":
        if (own === null) await this.inTurn(() => this.begin(loan, meaning));
        else await this.reachIsolation(meaning);
        if (meaning.isReadOnly) await this.step(() => route.setReadOnly());
        return statement.resultOf("BEGIN");
      case "characteristics":
        if (own !== null) own.isolation = meaning.isolation ?? own.isolation;
        await this.reachIsolation(meaning);
        if (own !== null && meaning.isReadOnly) await this.step(() => route.setReadOnly());
        return statement.resultOf("SET");
      case "commit":
        return statement.resultOf(own === null || (await this.finish(own, true)) ? "COMMIT" : "ROLLBACK");
      case "rollback":
        // A failed scope rolls back as a whole, and a ROLLBACK that throws would hide the cause.
        if (own !== null) await this.finish(own, false).catch((thrown: unknown) => scope.fail(thrown));
        return statement.resultOf("ROLLBACK");
      case "savepoint":
        if (own === null) throw this.refuse("A savepoint outside a transaction is refused: send BEGIN first.");
        return this.savepoint(statement, own);
      case "write":
        if (facts.verb === "CREATE" || facts.verb === "ALTER")
          warnOnce("NEMCON_SCHEMA_CHANGE", SCHEMA_CHANGE, "", this.scope.transactionId);
        break;
      case "read":
        break;
    }
    const asked = own?.isolation ?? null;
    if (this.isRaised && this.expectsLatest) await this.lowerIsolation();
    const mayBeStale = this.snapshot.note(facts, {
      asked,
      transaction: own ?? statement,
      isBeside: own !== this.local,
      hasOutsideLock: scope.mayHoldOutsideLock,
    });
    if (mayBeStale) await this.avoidStaleRead();
    for (const table of facts.writes) own?.written.add(table);
    return own ? this.step(() => route.within(statement, loan)) : this.autocommit(statement, loan);
  }

  private async savepoint(statement: DriverStatement, local: LocalTransaction): Promise<unknown> {
    const { savepoint } = statement.facts;
    if (savepoint?.action === "rollback") {
      this.refuseIfWritesWereRead(local);
      this.hasUndoneUnmarked = true;
    }
    const result = await this.step(() => this.route.within(statement, local.loan));
    if (savepoint && !local.effects.noteSavepoint(savepoint)) throw this.refuse(AMBIGUOUS_EFFECT);
    return result;
  }

  /** The open local transaction may be waiting for a read, as when its function uses the pool. So reads pass it. */
  private async autocommit(statement: DriverStatement, loan: Loan): Promise<unknown> {
    while (statement.meaning.kind === "read" && this.local !== null) {
      const { local } = this;
      const changed = (): string | undefined =>
        local.written.values().find((table) => statement.facts.names.has(table));
      if (changed() !== undefined && (await this.scope.waitFor(this.localEnded.promise, READ_WAITS_MS))) continue;
      local.seen ??= changed() ?? null;
      const passed = await this.step(() => this.route.beside(statement, loan));
      if (passed !== null) return passed.result;
      break;
    }
    return this.inTurn(() => this.step(() => this.route.alone(statement, loan)));
  }

  /** Calls `start` at a moment when no local transaction is open. */
  private async inTurn<T>(start: () => Promise<T>): Promise<T> {
    while (this.local !== null)
      if (!(await this.scope.waitFor(this.localEnded.promise, this.stuckMs)))
        throw this.scope.refuse(
          "A write waits for an open local transaction of the same request, which does not go on. In a joined request they share one connection: run the write in that transaction, or after it.",
        );
    return start();
  }

  private async begin(loan: Loan, asked: Characteristics): Promise<void> {
    const mark = this.marks.get(loan);
    if (mark !== undefined) mark.state = "open";
    this.local = {
      loan,
      effects: new LocalEffects(mark),
      written: new Set(),
      seen: null,
      isolation: asked.isolation,
    };
    if (asked.isolation !== null) await this.reachIsolation(asked);
    return this.step(() => this.route.begin());
  }

  /** @returns whether it has committed */
  private async finish(local: LocalTransaction, isCommit: boolean): Promise<boolean> {
    const ending = this.step(async () => {
      if (isCommit) return this.route.commit();
      await this.route.rollback();
      return false;
    });
    this.local = null;
    this.localEnded.resolve();
    this.localEnded = Promise.withResolvers();
    const hasCommitted = await ending.catch(() => false);
    const mark = this.marks.get(local.loan);
    if (mark !== undefined) mark.state = hasCommitted || !mark.hasCallback ? "ended" : "undone";
    if (hasCommitted) return true;
    this.hasUndoneUnmarked ||= mark?.state !== "undone";
    this.refuseIfWritesWereRead(local);
    if (!local.effects.undo()) throw this.refuse(AMBIGUOUS_EFFECT);
    return ending;
  }

  private async release(loan: Loan, isDestroyed: boolean): Promise<void> {
    if (this.local?.loan !== loan) return;
    if (isDestroyed) await this.finish(this.local, false).catch((thrown: unknown) => this.scope.fail(thrown));
    else this.refuse("A connection was released with a local transaction left open. Send COMMIT or ROLLBACK first.");
  }

  private refuseIfWritesWereRead({ seen }: LocalTransaction): void {
    if (seen !== null)
      throw this.refuse(
        `A local transaction rolls back changes of ${seen} that another connection of the same request has read. In a joined request they share one connection: run that read in the transaction, or before it.`,
      );
  }

  private async reachIsolation({ isolation }: Characteristics): Promise<void> {
    const { route } = this;
    if (isolation !== null && isolation !== route.isolation && route.refusesOtherLevels === true)
      throw this.refuse(
        `The request asks for the isolation level ${isolation}, and its connection has ${route.isolation}. Give the pool that level.`,
      );
    if (isolation === null || !isStronger(isolation, route.isolation)) return;
    this.isRaised = route.poolIsolation !== undefined;
    await this.step(async () => route.changeIsolation?.(isolation));
    if (isStronger(isolation, route.isolation)) throw this.refuse(tooWeak(isolation, route.isolation));
  }

  /** Whether neither the pool nor the open local transaction needs a snapshot. */
  private get expectsLatest(): boolean {
    return !hasSnapshot(this.route.poolIsolation) && !hasSnapshot(this.local?.isolation ?? undefined);
  }

  private async lowerIsolation(): Promise<void> {
    this.isRaised = false;
    await this.step(async () => this.route.changeIsolation?.("read committed"));
  }

  private async avoidStaleRead(): Promise<void> {
    const { route } = this;
    if (this.expectsLatest) await this.lowerIsolation();
    if (hasSnapshot(route.isolation)) throw this.refuse(oldSnapshot(route.isolation, this.scope.mayHoldOutsideLock));
  }

  /** A scope that has closed can no longer roll back. */
  private refuse(why: string): Error {
    return this.scope.isClosed ? invalid(why) : this.scope.refuse(why);
  }

  /** Runs after all earlier steps. */
  private step<T>(work: () => Promise<T>): Promise<T> {
    const { scope } = this;
    const isLate = scope.isClosed;
    const result = this.tail.then(() => {
      if (scope.failure !== null) throw scope.fail(scope.failure);
      if (isLate) throw invalid("This connection was borrowed by a joined request that has ended. Borrow a new one.");
      return withoutContext(work);
    });
    const finish = (): void => void (this.unfinishedSteps -= 1);
    this.unfinishedSteps += 1;
    this.tail = result.then(finish, finish);
    return scope.track(result);
  }
}
