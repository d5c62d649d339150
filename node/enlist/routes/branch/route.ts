/** The route `branch`: local transactions are savepoints at the participant, which undoes a failed statement itself. */

import type { IsolationName, StatementFacts } from "../../../../runtime/databases/sql/index.ts";
import type { Loan, DriverStatement, PartRoute } from "../../core/ports.ts";
import type { BranchSession } from "./session.ts";

export interface BranchLevel extends Pick<PartRoute, "isolation" | "poolIsolation"> {
  /** Asks the participant for another level. @returns the level that the branch has then */
  readonly change?: (level: IsolationName) => Promise<IsolationName>;
}

export interface BranchRouteOptions extends BranchLevel, Pick<PartRoute, "connection"> {
  readonly session: BranchSession;
  /** What a statement's `runOn` takes. */
  readonly target: object;
  /** The tables whose changes no rollback undoes, in lower case. */
  readonly lasting?: ReadonlySet<string>;
}

export class BranchRoute implements PartRoute {
  isolation: IsolationName;
  readonly poolIsolation: IsolationName | undefined;
  readonly connection: object | null;
  protected readonly session: BranchSession;
  private readonly change: BranchLevel["change"];
  private readonly target: object;
  private readonly lasting: ReadonlySet<string>;
  private isReadOnly = false;
  /** A function that another loan has called during the local transaction; null: none. It may have written. */
  private calledBeside: string | null = null;
  private readonly senders = new LatestLoan();
  private readonly inserters = new LatestLoan();

  constructor({
    isolation,
    poolIsolation,
    change,
    connection,
    session,
    target,
    lasting = new Set(),
  }: BranchRouteOptions) {
    this.isolation = isolation;
    this.poolIsolation = poolIsolation;
    this.change = change;
    this.connection = connection;
    this.session = session;
    this.target = target;
    this.lasting = lasting;
  }

  readonly hasCommitted = (): Promise<boolean> => this.session.hasCommitted();

  async changeIsolation(level: IsolationName): Promise<void> {
    this.isolation = (await this.change?.(level)) ?? this.isolation;
  }

  alone(statement: DriverStatement, loan: Loan): Promise<unknown> {
    return this.send(statement, loan);
  }

  begin(): Promise<void> {
    this.isReadOnly = false;
    this.calledBeside = null;
    return this.session.local.begin();
  }

  async setReadOnly(): Promise<void> {
    this.isReadOnly = true;
  }

  async within(statement: DriverStatement, loan: Loan): Promise<unknown> {
    const { savepoint, verb } = statement.facts;
    if (savepoint?.action === "rollback") this.checkUndo();
    if (this.isReadOnly && writes(statement) && verb !== "SET")
      throw this.session.scope.refuse("A write in a READ ONLY transaction is refused.");
    return this.send(statement, loan);
  }

  async beside(statement: DriverStatement, loan: Loan): Promise<{ readonly result: unknown } | null> {
    if (writes(statement)) return null;
    this.calledBeside ??= statement.facts.calls[0] ?? null;
    return { result: await this.send(statement, loan) };
  }

  async commit(): Promise<boolean> {
    await this.session.local.end(false);
    return true;
  }

  async rollback(): Promise<void> {
    this.checkUndo();
    await this.session.local.end(true);
  }

  end(): Promise<void> {
    return this.session.leave();
  }

  protected async send(statement: DriverStatement, loan: Loan): Promise<unknown> {
    const { facts } = statement;
    if (this.lasting.size > 0 && writes(statement)) this.checkUndoable(facts);
    const asked =
      (this.inserters.isOvertaken(loan) ? facts.asksLastId : null) ??
      (this.senders.isOvertaken(loan) ? facts.asksLastResult : null);
    if (asked !== null)
      throw this.session.scope.refuse(
        `${asked} would answer for another connection. In a joined request they share one session: use the statement's own result.`,
      );
    this.senders.note(loan);
    if (facts.mayInsert || facts.calls.includes("last_insert_id")) this.inserters.note(loan);
    return statement.runOn(this.target);
  }

  private checkUndoable({ names }: StatementFacts): void {
    const table = names.values().find((name) => this.lasting.has(name));
    if (table !== undefined)
      throw this.session.scope.refuse(
        `A write uses the table ${table}, whose changes no abort would undo. Give it ENGINE = InnoDB, or write in service.outside.`,
      );
  }

  private checkUndo(): void {
    if (this.calledBeside !== null)
      throw this.session.scope.refuse(
        `A local transaction would roll back what ${this.calledBeside}() may have written on another connection of the same request. Call it before or after the transaction.`,
      );
  }
}

/** A locking read counts, since it has to wait for the open local transaction. */
function writes({ meaning, facts }: DriverStatement): boolean {
  return meaning.kind === "write" || (meaning.kind === "read" && facts.hasLockingClause);
}

class LatestLoan {
  private readonly all = new WeakSet<Loan>();
  private latest: Loan | null = null;

  note(loan: Loan): void {
    this.all.add((this.latest = loan));
  }

  isOvertaken(loan: Loan): boolean {
    return this.latest !== loan && this.all.has(loan);
  }
}
