/**
 * The caller and the holders that work through the coordinator share one database session at each participant. This
 * finds a statement that means something else there than on a connection of its own (protocols §A.18).
 */

import type { Cause } from "../../../protocols/index.ts";
import {
  factsOf,
  isHarmlessSetting,
  levelRequestIn,
  likelyDialectOf,
  postgres,
  settingChanges,
  type SavepointControl,
  type StatementFacts,
} from "../../../runtime/databases/sql/index.ts";
import {
  isList,
  isNativeError,
  LOCAL_TRANSACTION,
  unpackResults,
  type BranchOperation,
  type SqlOperation,
} from "../../../runtime/base/values/index.ts";

/** Who sends work: a holder by the hash of its ticket, or the caller. */
export type Party = string;
export const CALLER: Party = "";

export type Interference = Pick<Cause, "reason" | "detail">;

/** A setting's latest assignment. `text` is the statement with its parameters. */
interface Assignment {
  readonly party: Party;
  readonly text: string;
}

interface Savepoint {
  readonly name: string | null;
  readonly settings: ReadonlyMap<string, Assignment>;
}

/** Such a table outlasts its local transaction here, and hides an ordinary table of the same name. */
const TEMPORARY = /^CREATE (?:LOCAL )?TEMP(?:ORARY)? TABLE (?:IF NOT EXISTS )?"?(\w+).* ON COMMIT (?:DROP|DELETE)\b/is;

export class SharedBranch {
  private latest: Party = CALLER;
  private latestInserter: Party | null = null;
  /** Those that the latest party has set since another one has worked, the latest last. */
  private savepoints: Savepoint[] = [];
  private settings = new Map<string, Assignment>();
  /** The settings at the start of the latest local transaction of an enlisted service. */
  private beforeLocal: ReadonlyMap<string, Assignment> = new Map();
  private wantedBeforeLocal: readonly [string, string][] = [];
  /** The enlisted service that has created each temporary table, by its name. */
  private readonly temporary = new Map<string, Party>();
  /** The text of each party's latest assignment, by `PARTY NAME`. */
  private readonly wanted = new Map<string, string>();

  /** Takes the calls that have succeeded, in their order. @returns why the transaction must abort; null: it goes on */
  add(party: Party, operations: readonly BranchOperation[]): Interference | null {
    for (const operation of operations) {
      // The participant itself refuses to roll back over messages and locks.
      if (operation.kind !== "sql" && operation.kind !== "call") continue;
      if (party !== this.latest) this.savepoints = [];
      const found = operation.kind === "sql" ? this.addStatement(party, operation) : this.foreignSetting(party);
      if (found !== null) return found;
      if (operation.kind === "call") this.latestInserter = party;
      this.latest = party;
    }
    return null;
  }

  private addStatement(party: Party, { statement, parameters, native }: SqlOperation): Interference | null {
    // By this query an enlisted service learns which settings it has to set.
    if (native !== undefined && levelRequestIn(statement) !== null) return null;
    if (native !== undefined) this.followLocalTransaction(party, statement);
    const facts = factsOf(statement, likelyDialectOf(statement));
    if (facts.savepoint !== null) return this.addSavepoint(facts.savepoint);
    if (facts.settings.length > 0) {
      const text = withoutComments(statement) + JSON.stringify(parameters, withBigints);
      for (const { name, isReset } of settingChanges(facts.settings, isList(parameters) ? parameters : []))
        if (name === null || !isHarmlessSetting(name)) this.assign(party, name ?? "a setting", isReset ? null : text);
      return null;
    }
    const table = this.foreignTable(party, facts, native === undefined ? "" : statement);
    if (table !== undefined)
      return {
        reason: "STATEMENT_REFUSED",
        detail: `A statement would use the temporary table ${table} of another call in this transaction. Use an ordinary table.`,
      };
    const asksLastId =
      facts.asksLastId ?? (native !== undefined && facts.calls.includes("currval") ? "currval()" : null);
    const lookingBack =
      ((this.latestInserter ?? party) === party ? null : asksLastId) ??
      (this.latest === party ? null : facts.asksLastResult);
    if (lookingBack !== null)
      return {
        reason: "CONFLICT",
        detail: `${lookingBack} would answer for a statement of another service in this transaction. Use RETURNING, or call the services one after the other.`,
      };
    if (facts.mayInsert || facts.calls.includes("nextval")) this.latestInserter = party;
    return this.foreignSetting(party);
  }

  /** @returns another party's temporary table that the statement uses */
  private foreignTable(party: Party, { verb, reads, writes }: StatementFacts, nativeText: string): string | undefined {
    const created = verb === "CREATE" ? TEMPORARY.exec(withoutComments(nativeText))?.[1]?.toLowerCase() : undefined;
    if (created !== undefined && !this.temporary.has(created)) this.temporary.set(created, party);
    return [...reads, ...writes].find((table) => (this.temporary.get(table) ?? party) !== party);
  }

  /** An enlisted service sets its local settings back before its local transaction ends. */
  private followLocalTransaction(party: Party, statement: string): void {
    if (statement === LOCAL_TRANSACTION.begin) {
      this.beforeLocal = new Map(this.settings);
      this.wantedBeforeLocal = [...this.wanted].filter(([key]) => key.startsWith(`${party} `));
    }
    if (statement !== LOCAL_TRANSACTION.end) return;
    for (const key of this.wanted.keys()) if (key.startsWith(`${party} `)) this.wanted.delete(key);
    for (const [key, text] of this.wantedBeforeLocal) this.wanted.set(key, text);
    for (const [name, assignment] of this.settings) {
      if (assignment.party !== party) continue;
      const before = this.beforeLocal.get(name);
      if (before === undefined) this.settings.delete(name);
      else this.settings.set(name, before);
    }
  }

  private addSavepoint({ action, name }: SavepointControl): Interference | null {
    const at = this.savepoints.findLastIndex((each) => each.name === name);
    const savepoint = this.savepoints[at];
    if (action === "set") this.savepoints.push({ name, settings: new Map(this.settings) });
    else if (action === "release") this.savepoints.length = Math.max(0, at);
    else if (savepoint === undefined)
      return {
        reason: "STATEMENT_REFUSED",
        detail:
          "ROLLBACK TO would also undo the work of another service in this transaction, which came after the savepoint. Call services one after the other, and outside of savepoints.",
      };
    else {
      this.savepoints.length = at + 1;
      this.settings = new Map(savepoint.settings);
    }
    return null;
  }

  /** @param text null: the setting gets its default again */
  private assign(party: Party, name: string, text: string | null): void {
    this.settings.set(name, { party, text: text ?? "" });
    this.wanted.set(`${party} ${name}`, text ?? "");
  }

  private foreignSetting(party: Party): Interference | null {
    for (const [name, { party: setter, text }] of this.settings) {
      const wanted = this.wanted.get(`${party} ${name}`);
      // What the caller sets holds for its whole transaction, unless a holder has set another value.
      if (setter === party || text === (wanted ?? (setter === CALLER ? text : ""))) continue;
      return {
        reason: "STATEMENT_REFUSED",
        detail: `A statement would run with ${name} as another service in this transaction has set it. Call services one after the other, and let each set its own value, or SET LOCAL it to DEFAULT before it returns.`,
      };
    }
    return null;
  }
}

/** The statement that a holder has not sent by itself, but implied. */
export function localControl(act: "begin" | "end"): SqlOperation {
  return { kind: "sql", statement: LOCAL_TRANSACTION[act], parameters: [], expectRows: null, native: "query" };
}

/** Whether work that has a result has run. A native statement has one also if it has failed, or was only described. */
export function hasRun([first]: readonly BranchOperation[], result: Uint8Array): boolean {
  if (first?.kind !== "sql" || first.native === undefined) return true;
  return first.native !== "prepare" && !unpackResults(result).some(isNativeError);
}

function withoutComments(statement: string): string {
  return postgres
    .tokensOf(statement)
    .map(({ text }) => text)
    .join(" ");
}

function withBigints(_: string, value: unknown): unknown {
  return typeof value === "bigint" ? String(value) : value;
}
