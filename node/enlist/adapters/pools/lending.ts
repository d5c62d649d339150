/**
 * Lends stand-ins in place of a pool's connections. The scope is chosen when a connection is borrowed: a later query may
 * run in the context of the request that released it.
 */

import { currentContext, currentScope, withoutContext } from "../../core/context.ts";
import { addHook, type AfterDecision } from "../../effects/after-decision.ts";
import { noteRelease, watchTransactions } from "../../effects/plain-transactions.ts";
import type { Lender, Loan, PoolDriver } from "../../core/ports.ts";
import type { EnlistedPool, TransactionScope } from "../../core/scope-ports.ts";
import { readOnlyLoan, refusesWrites } from "../../core/strict.ts";
import { delayShutdown, drain, hasWaitingWork, holdShutdown } from "../../core/waiting-work.ts";

/** Runs what the service does to each connection that it borrows, such as setting the request's tenant. */
export type AcquireHooks = (standIn: object, loan: Loan) => void;

const OTHER_CONNECTION =
  "A wrapper around the ORM's method for borrowing has returned a connection that is not from the enlisted pool. Let it return what the original method returns.";

export class Lending {
  private readonly pool: EnlistedPool;
  private readonly lender: Lender;
  private readonly driver: PoolDriver;
  private readonly loans = new WeakMap<object, Loan>();
  private readonly scopes = new WeakMap<object, TransactionScope>();
  /** The real connections of work that has waited for a commit. A shutdown waits until they are released. */
  private readonly late = new WeakMap<object, () => void>();

  constructor(pool: EnlistedPool, lender: Lender, driver: PoolDriver) {
    this.pool = pool;
    this.lender = lender;
    this.driver = driver;
  }

  /** @param take borrows a real connection @returns null: the running work is not joined, so the pool serves it */
  lend(take: () => Promise<object>, hooks?: AcquireHooks): Promise<object> | null {
    const context = currentContext();
    if (refusesWrites(this.pool.options, context))
      return readOnlyLoan(this.lender, this.driver, context, this.pool.options.strict === true).then((loan) =>
        this.standIn(loan, hooks),
      );
    if (context?.kind !== "scope") {
      const open = context?.openTransactions;
      if (open === undefined && this.pool.options.client === undefined) return null;
      return take().then((connection) => watchTransactions(connection, open, this.driver.dialect));
    }
    const lent = context
      .borrow(this.pool)
      .then((loan) => (loan ? this.standIn(loan, hooks, context) : this.takeLate(take)));
    return context.isClosed ? delayShutdown(this.pool, lent) : lent;
  }

  isStandIn(connection: object): boolean {
    return this.loans.has(connection);
  }

  /** Makes an ORM's after-commit hook wait for the decision. @returns false: the connection is not joined, so it is due now */
  defersHook(connection: unknown, hook: AfterDecision): boolean {
    const scope = this.scopes.get(connection as object);
    if (scope !== undefined) addHook(this.pool, scope, "an after-commit hook", hook);
    return scope !== undefined;
  }

  /** @returns false: it is a real connection, which has to go back to its pool */
  release(connection: object, isDestroyed: boolean): boolean {
    noteRelease(connection);
    this.late.get(connection)?.();
    const loan = this.loans.get(connection);
    if (loan !== undefined && !isDestroyed) this.driver.noteReturn?.(connection, loan);
    loan?.release(isDestroyed);
    return loan !== undefined;
  }

  /** Calls an ORM's method for borrowing, which a framework may have wrapped, and checks that it has reached `lend`. */
  throughWrappers(acquire: () => Promise<object>, giveBack: (connection: object) => unknown): Promise<object> {
    const scope = currentScope();
    if (scope === undefined) return acquire();
    if (scope.isClosed) return delayShutdown(this.pool, acquire());
    const checked = async (): Promise<object> => {
      const connection = await acquire();
      if (this.isStandIn(connection)) return connection;
      const refusal = scope.refuse(OTHER_CONNECTION);
      await giveBack(connection);
      throw refusal;
    };
    return checked().finally(scope.hold());
  }

  /** Keeps the pool open until the work has ended. */
  readonly delayShutdown = (work: Promise<unknown>): void => void delayShutdown(this.pool, work);

  /** @returns the pool's method for closing, which first waits for work that waits for a decision */
  afterDrain(close: (...given: unknown[]) => unknown): (...given: unknown[]) => unknown {
    return (...given) => (hasWaitingWork(this.pool) ? drain(this.pool).then(() => close(...given)) : close(...given));
  }

  private standIn(loan: Loan, hooks: AcquireHooks | undefined, scope?: TransactionScope): object {
    const standIn = this.driver.standIn(loan);
    this.loans.set(standIn, loan);
    if (scope !== undefined) this.scopes.set(standIn, scope);
    try {
      hooks?.(standIn, loan);
    } catch (thrown) {
      loan.release(false);
      throw thrown;
    }
    return standIn;
  }

  private async takeLate(take: () => Promise<object>): Promise<object> {
    const connection = await withoutContext(take);
    this.late.set(connection, holdShutdown(this.pool));
    return connection;
  }
}
