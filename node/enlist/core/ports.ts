/** What differs between drivers, pools and routes. The rules that they share are in scope.ts and part.ts. */

import type { Dialect, IsolationName, StatementFacts } from "../../../runtime/databases/sql/index.ts";

export interface Characteristics {
  /** null: the statement names none. */
  readonly isolation: IsolationName | null;
  readonly isReadOnly: boolean;
}

/** What a text means for the transaction of the connection that sends it. */
export type StatementMeaning =
  | ({ readonly kind: "begin" | "characteristics" } & Characteristics)
  | { readonly kind: "commit" | "rollback" | "savepoint" }
  /** `read`: it looks like a query, though a function in it may write. */
  | { readonly kind: "read" | "write" }
  | { readonly kind: "refused"; readonly why: string };

/** One call of a driver's `query`. */
export interface DriverStatement {
  readonly text: string;
  readonly values: readonly unknown[];
  readonly facts: StatementFacts;
  readonly meaning: StatementMeaning;
  /** Makes the same call on a real connection. */
  runOn(connection: object): Promise<unknown>;
  /** The driver's result for transaction control, which the database does not get. */
  resultOf(command: "BEGIN" | "SET" | "COMMIT" | "ROLLBACK"): unknown;
}

/** When a loan began and ended, as counts of the loans that its part had made by then. */
export interface LoanPeriod {
  readonly from: number;
  to: number;
  isDestroyed: boolean;
}

/** What stands behind a connection that the service has borrowed. */
export interface Loan {
  /** The real connection, whose parsers and properties the stand-in shows; null: there is none. */
  readonly connection: object | null;
  /** Absent: it shares its session with no other loan. */
  readonly period?: LoanPeriod;
  /** The properties that the service has left on the part's earlier connections, such as their tenant. */
  readonly notes?: Record<PropertyKey, unknown>;
  /** Statements run in the order of the calls. @returns the driver's result @throws the driver's error; NemconError */
  run(statement: DriverStatement): Promise<unknown>;
  /** The service has given it back. `release` follows when the driver has sent what nobody has awaited. */
  readonly announceRelease?: () => void;
  /** For a driver that calls `run` later, in another context: the running code is sending a BEGIN. */
  announceBegin?(): void;
  /** @param isDestroyed the service closes the connection, which rolls back its open transaction */
  release(isDestroyed: boolean): void;
}

export interface PoolDriver {
  readonly dialect: Dialect;
  /** What the ORM takes for a connection. */
  standIn(loan: Loan): object;
  /** To be called when an ORM returns a stand-in to its own pool. */
  noteReturn?(standIn: object, loan: Loan): void;
  /** Makes the later transactions of a real connection read-only, or lets them write again. */
  setReadOnly(connection: object, isReadOnly: boolean): Promise<unknown>;
  /** Whether the database has refused a write because the transaction is read-only. */
  isRefusedWrite(error: unknown): boolean;
  /** Asks on a real connection. @returns a row for each function that may write, with its name */
  writingFunctions(connection: object): Promise<readonly (readonly (string | null)[])[]>;
}

/** A service's pool, without nemcon. */
export interface Lender {
  /** The most connections that it opens; Infinity: there is no limit. */
  size(): number;
  take(): Promise<object>;
  give(connection: object, isBroken: boolean): void;
}

/**
 * Takes a part's statements to the database. Only one method runs at a time, but for `hasCommitted`. A route fails the
 * scope for each error that the service must not catch and go on from.
 */
export interface PartRoute {
  readonly isolation: IsolationName;
  /** The level of a request without a ticket. Absent: the part reads the latest rows at any level. */
  readonly poolIsolation?: IsolationName | undefined;
  /** Whether a weaker level is refused too, since its code would see older rows than it expects. Default: false. */
  readonly refusesOtherLevels?: boolean;
  /** Tries to continue at another level; `isolation` then shows whether it does. Absent: the level is fixed. */
  changeIsolation?(level: IsolationName): Promise<void>;
  readonly connection: object | null;
  /** Runs a statement outside a local transaction. If it fails, nothing of it stays. */
  alone(statement: DriverStatement, loan: Loan): Promise<unknown>;
  begin(): Promise<void>;
  /** Lasts until the local transaction ends. */
  setReadOnly(): Promise<void>;
  /** Runs a statement of the open local transaction. */
  within(statement: DriverStatement, loan: Loan): Promise<unknown>;
  /** Runs another loan's read while a local transaction is open. @returns null: it has to wait for that one's end */
  beside(statement: DriverStatement, loan: Loan): Promise<{ readonly result: unknown } | null>;
  /** Ends the local transaction, also if it throws. @returns false: it was rolled back, for an earlier error */
  commit(): Promise<boolean>;
  rollback(): Promise<void>;
  /** Prepares the part, or rolls it back if the scope has failed. */
  end(): Promise<void>;
  /** Waits for the decision. null: this route can't learn it. */
  readonly hasCommitted: (() => Promise<boolean>) | null;
}
