/** What differs between SQL servers: resources/postgres and resources/mariadb implement this, and sql-database.ts uses it. */

import type { Decision, TransactionId } from "../../../protocols/index.ts";
import type { OperationResult, SqlOperation, SqlValue } from "../../../runtime/values/index.ts";

export interface ServerStatement {
  readonly text: string;
  readonly values: readonly SqlValue[];
  /** Whether the server may keep its plan: the text comes again, and no change of a table can change what it means. */
  readonly isReused: boolean;
  /**
   * The first statement of a member of a convoy. Only those may share a plan: literals and the types of parameters depend
   * on settings, which any earlier statement of a member may have changed.
   */
  readonly isFirstOfMember?: boolean;
}

export interface CallerStatement extends ServerStatement {
  /** The first word, in upper case. */
  readonly verb: string;
  /** Whether it may leave a lock or a variable in the session, which then serves no other transaction. */
  readonly changesSession: boolean;
}

/** A statement of nemcon's own. */
export function statement(text: string, ...values: readonly SqlValue[]): ServerStatement {
  return { text, values, isReused: false };
}

export interface ResultLimits {
  /** Rows of one statement. */
  readonly rows: number;
  /** Bytes of all statements together. */
  readonly bytes: number;
}

/** Drivers read a whole row, or a whole result, before it can be counted. Past so many bytes they are not let go on. */
export function mostWireBytes({ bytes }: ResultLimits): number {
  return 4 * bytes + 1024 * 1024;
}

/** One connection of a driver. */
export interface DriverConnection {
  /** The server's number for the session. */
  readonly id: number;
  /**
   * Runs statements in order, and none after one that has failed.
   *
   * @throws Refusal if a statement has failed; any other error leaves unknown what the server has done
   */
  run(statements: readonly ServerStatement[], most: ResultLimits): Promise<OperationResult[]>;
  readonly isOpen: boolean;
  /** Closes the socket at once. */
  close(): void;
}

/** Runs statements on one connection. @returns the result of the last statement */
export type RunStatements = (...statements: readonly ServerStatement[]) => Promise<OperationResult>;

export interface SqlServerOptions {
  readonly url: string;
  /** A hash of cluster and participant: only one process may serve under it. */
  readonly lockName: string;
  /** A hash of cluster, participant and journal, in the names of sessions, branches and marks. */
  readonly owner: string;
  readonly isolation: "read-committed" | "repeatable-read" | "locking-reads";
  readonly connections: number;
  readonly lockWaitMs: number;
  readonly statementMs: number;
  readonly warn: (message: string) => void;
}

/** A session waits for a lock of another session, given by number, or of a prepared branch, given by name. */
export interface ServerLockWait {
  readonly waiter: number;
  readonly holder: number | string;
}

export interface SqlServer {
  /** Whether only the session that prepared a branch can end it, for as long as that session lives. */
  readonly pinsBranches: boolean;
  /** How often `lockWaits` has news, in milliseconds. */
  readonly lockLookMs: number;
  /** What a SELECT ends with in order to lock what it reads; empty: nothing. */
  readonly readLock: string;
  /** The names of nemcon's two tables. */
  readonly tables: { readonly marks: string; readonly nodes: string };
  /** @throws NemconError if no later attempt can succeed before somebody corrects the address or the rights */
  connect(purpose: "branches" | "other"): Promise<DriverConnection>;
  /** Puts a statement into the server's form. @throws Refusal if it could end the branch, or its parameters do not fit */
  translate(operation: Pick<SqlOperation, "statement" | "parameters">): CallerStatement;

  /** Takes the lock of this participant's name, until the session ends. @returns false: another session has it */
  lock(run: RunStatements): Promise<boolean>;
  /** Creates nemcon's tables, and looks at the server's settings. @returns why it can't prepare; null: it can */
  setUp(run: RunStatements): Promise<string | null>;
  /** The sessions of this owner, also those of earlier processes. */
  sessions(run: RunStatements): Promise<number[]>;
  /** The names of all prepared branches. */
  prepared(run: RunStatements): Promise<string[]>;
  lockWaits(run: RunStatements): Promise<ServerLockWait[]>;
  cancel(session: number): ServerStatement;
  terminate(session: number): ServerStatement;

  begin(name: string): readonly ServerStatement[];
  /** What keeps the members of a convoy apart. A row from a statement of `before` is the reason why nothing can. */
  readonly convoy: { readonly before: readonly ServerStatement[]; readonly between: readonly ServerStatement[] };
  /** Ends the branch's work by inserting its mark. */
  mark(name: string, transaction: TransactionId): readonly ServerStatement[];
  prepare(name: string): ServerStatement;
  commitOnePhase(name: string): ServerStatement;
  /** Rolls back a branch that is not prepared, on its own connection. */
  rollBack(run: RunStatements, name: string): Promise<void>;
  /** Ends a prepared branch. @returns false: the server does not know it, which says nothing about its outcome */
  finish(run: RunStatements, name: string, decision: Decision): Promise<boolean>;
  /** Inserts a mark unless it is there. Waits for a branch that has inserted it and has not ended. */
  probeMark(transaction: TransactionId): ServerStatement;
  deleteMarks(transactions: readonly TransactionId[]): ServerStatement;
  readonly beginQuery: readonly ServerStatement[];
}
