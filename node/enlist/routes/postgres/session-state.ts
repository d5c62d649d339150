/**
 * What PostgreSQL keeps for a transaction or a session, where the loans of a part have only one of each. Local settings
 * are set back when their local transaction ends. What loans would take from each other is refused.
 */

import { inspect } from "node:util";

import { isHarmlessSetting, settingChanges } from "../../../../runtime/databases/sql/index.ts";
import { invalid } from "../../options.ts";
import type { Loan, DriverStatement } from "../../core/ports.ts";

/** @returns the value of each setting, or "" */
export type SettingsReader = (names: readonly string[]) => Promise<readonly string[]>;

export class SessionState {
  /** Whether the session has taken advisory locks, which no rollback releases. */
  hasLocks = false;
  private readonly read: SettingsReader;
  /** The settings that functions of the database set locally. Any statement may have called one. */
  private readonly ofFunctions: readonly string[];
  /** The values that settings have between local transactions. */
  private readonly bases = new Map<string, string>();
  private readonly changed = new Set<string>();
  /** The statement that has last set each setting for the session: of each loan, and of all. */
  private readonly wanted = new Map<Loan, Map<string, string>>();
  private readonly inForce = new Map<string, { readonly how: string; readonly isReset: boolean }>();
  private readonly lockHolders = new Map<string, Loan>();
  private readonly writers = new WeakSet<Loan>();
  private lastWriter: Loan | null = null;
  /** The settings that the current local transaction or statement has set for the session. */
  private readonly kept = new Set<string>();

  constructor(read: SettingsReader, ofFunctions: readonly string[]) {
    this.read = read;
    this.ofFunctions = ofFunctions;
  }

  /** To be called before each statement. @throws NemconError INVALID_REQUEST */
  async note(statement: DriverStatement, loan: Loan): Promise<void> {
    for (const name of this.ofFunctions) if (!this.kept.has(name)) this.changed.add(name);
    const changes = settingChanges(statement.facts.settings, statement.values);
    for (const { name, isLocal, isReset } of changes) {
      if (name === null || isLocal === null)
        throw invalid(
          "In a joined request, set_config needs a literal or a parameter as its first and third argument.",
        );
      if (/^(default_)?transaction_(isolation|read_only)$/.test(name))
        throw invalid(`Setting ${name} is refused in a joined request. Use BEGIN or SET TRANSACTION.`);
      if (name === "session_authorization")
        throw invalid("SET SESSION AUTHORIZATION is refused in a joined request. Use SET LOCAL ROLE.");
      if (isLocal) this.changed.add(name);
      else this.noteSessionSetting(name, isReset, statement, loan);
    }
    if (changes.every(({ isLocal }) => isLocal)) this.checkSettings(loan);
    this.checkSharing(statement, loan);
    if (this.changed.size > 0) await this.readBases([...this.changed]);
  }

  /** @returns the values that these settings, among others, have between local transactions */
  async readBases(names: readonly string[]): Promise<ReadonlyMap<string, string>> {
    const unknown = names.filter((name) => !this.bases.has(name));
    const values = unknown.length === 0 ? [] : await this.read(unknown);
    for (const [index, value] of values.entries()) this.bases.set(unknown[index] as string, value);
    return this.bases;
  }

  /** Whether the service has destroyed a connection that had settings or locks, which no later request may inherit. */
  get isDiscarded(): boolean {
    return [...this.wanted.keys(), ...this.lockHolders.values()].some(({ period }) => period?.isDestroyed === true);
  }

  /** The statements that take the local settings back. */
  get undoing(): string[] {
    return restoringSettings([...this.changed], this.bases, true);
  }

  /** To be called when a local transaction, or a statement outside one, has ended. */
  endTransaction(): void {
    for (const name of this.kept) this.bases.delete(name);
    this.changed.clear();
    this.kept.clear();
  }

  private noteSessionSetting(name: string, isReset: boolean, { text, values }: DriverStatement, loan: Loan): void {
    const names = name === "all" ? [...this.changed, ...this.bases.keys(), ...this.inForce.keys()] : [name];
    const [wanted, how] = [this.wanted.get(loan) ?? new Map<string, string>(), text + inspect(values)];
    this.wanted.set(loan, wanted);
    for (const each of names) {
      // RESET ALL leaves the role.
      if (name === "all" && each === "role") continue;
      this.changed.delete(each);
      this.bases.delete(each);
      this.kept.add(each);
      wanted.set(each, how);
      this.inForce.set(each, { how, isReset });
    }
  }

  /** A pool would pass a setting on only from a connection that it has got back. */
  private checkSettings(loan: Loan): void {
    for (const [name, { how, isReset }] of this.inForce) {
      const passesOn = ([{ period }, wanted]: [Loan, Map<string, string>]): boolean =>
        wanted.get(name) === how && period?.isDestroyed === false && period.to < (loan.period?.from ?? 0);
      const own = this.wanted.get(loan)?.get(name);
      if (
        !isHarmlessSetting(name) &&
        (own === undefined ? !isReset && !this.wanted.entries().some(passesOn) : own !== how)
      )
        throw shared(`Two connections have set ${name} differently`, "use SET LOCAL in a transaction");
    }
  }

  private checkSharing({ facts, values, meaning }: DriverStatement, loan: Loan): void {
    const { calls, advisory } = facts;
    if ((calls.includes("lastval") || calls.includes("currval")) && this.writers.has(loan) && this.lastWriter !== loan)
      throw shared("lastval or currval could answer for another connection", "use RETURNING");
    if (meaning.kind === "write" || calls.includes("nextval")) this.writers.add((this.lastWriter = loan));
    // A function of the database may wrap the lock under a name of its own.
    this.hasLocks ||= calls.some((name) => name.includes("advisory_lock"));
    for (const { action, isOfSession, isShared, key } of advisory)
      if (isOfSession && !isShared) this.noteLock(action, key + inspect(values), loan);
  }

  private noteLock(action: "lock" | "unlock", key: string, loan: Loan): void {
    if (action === "unlock") this.lockHolders.delete(key);
    else if ((this.lockHolders.get(key) ?? loan) === loan) this.lockHolders.set(key, loan);
    else throw shared("Two connections take the same advisory lock", "use pg_advisory_xact_lock in a transaction");
  }
}

/** The role comes first, since it may lack the right to set the others. */
export function restoringSettings(names: string[], values: ReadonlyMap<string, string>, isLocal: boolean): string[] {
  const literal = (text = ""): string => `E'${text.replaceAll(/['\\]/g, "$&$&")}'`;
  return [...new Set([...(names.includes("role") ? ["role"] : []), ...names])].map((name) => {
    const value = literal(values.get(name));
    return `SELECT set_config('${name}', ${value}, ${isLocal}) WHERE current_setting('${name}', true) <> ${value}`;
  });
}

function shared(what: string, remedy: string): Error {
  return invalid(`${what}. In a joined request they share one session: ${remedy}.`);
}
