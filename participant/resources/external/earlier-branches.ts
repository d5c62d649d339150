/**
 * Ends the branches that the journals before a restore have left prepared in the database. Any of them may have voted
 * yes, also one that the copy does not know, so each waits until a coordinator tells its decision.
 */

import type { Decision, TransactionId } from "../../../protocols/index.ts";
import type { InheritedBranch } from "./inheritance.ts";
import { unavailable } from "./resource.ts";

/** A branch that the database lists as prepared under another owner than this journal's. */
export interface ForeignBranch {
  readonly owner: string;
  readonly transaction: TransactionId;
  /** What an operator finds it by in the database. */
  readonly name: string;
  /** @param redo of its vote; null: the copy lacks it @returns false: it has not ended, or not by this call */
  end(decision: Decision, redo: Uint8Array | null): Promise<boolean>;
}

export interface EarlierBranchesOptions {
  /** The owners of the earlier journals. */
  readonly owners: readonly string[];
  readonly inherited: readonly InheritedBranch[];
  /** @returns null: no coordinator tells a decision */
  readonly ask: (transaction: TransactionId) => Promise<Decision | null>;
  readonly warn: (message: string) => void;
  /** The keys, messages and locks of a branch have ended the other way than its rows. */
  readonly onOutsideWrite: (transaction: TransactionId, detail: string) => void;
}

/** A branch of this participant that is prepared in its database, and that its journal does not know. */
export interface Orphan extends Pick<ForeignBranch, "transaction" | "name"> {
  /** When this process first saw it, in calendar milliseconds. */
  readonly sinceMs: number;
  /** Whether its journal was replaced by a restore: then it ends when a coordinator tells its decision. */
  readonly isInherited: boolean;
}

export class EarlierBranches {
  /** As of the last scan. */
  orphans: readonly Orphan[] = [];
  private readonly options: EarlierBranchesOptions;
  private isEnding = false;

  constructor(options: EarlierBranchesOptions) {
    this.options = options;
  }

  /**
   * Begins to end those of earlier journals, and does not wait: a silent coordinator must not hold up the scan. To be
   * called after each scan. @returns the others
   */
  take(branches: readonly ForeignBranch[]): ForeignBranch[] {
    const isEarlier = ({ owner }: ForeignBranch): boolean => this.options.owners.includes(owner);
    if (!this.isEnding) void this.endAll(branches.filter(isEarlier));
    return branches.filter((branch) => !isEarlier(branch));
  }

  /** @param branches all that other journals of this participant have left prepared, as a scan has found them */
  noteOrphans(branches: readonly ForeignBranch[]): void {
    const seen = new Map(this.orphans.map(({ name, sinceMs }) => [name, sinceMs]));
    this.orphans = branches.map(({ owner, transaction, name }) => {
      const isInherited = this.options.owners.includes(owner);
      return { transaction, name, isInherited, sinceMs: seen.get(name) ?? Date.now() };
    });
  }

  private async endAll(branches: readonly ForeignBranch[]): Promise<void> {
    this.isEnding = true;
    for (const branch of branches)
      await this.end(branch).catch((error: unknown) =>
        this.options.warn(`The end of ${branch.name} is repeated until it is confirmed. ${unavailable(error)}`),
      );
    this.isEnding = false;
  }

  private async end(branch: ForeignBranch): Promise<void> {
    const { inherited, ask, warn, onOutsideWrite } = this.options;
    const { transaction, name } = branch;
    const known = inherited.find((each) => each.transaction === transaction);
    const decision = known?.isDecided === true ? known.did : await ask(transaction);
    if (decision === null)
      return warn(
        `${name} was prepared with a journal that is lost, and keeps its locks until a coordinator tells its decision. If nemcon tx show ${transaction} will never tell one, end it manually in the database, in the same way as at its other participants (docs/operate/recovery.md#a-lost-journal).`,
      );
    if (!(await branch.end(decision, known === undefined ? null : Buffer.from(known.redo, "base64")))) return;
    const ended = `${name}, prepared with a journal that is lost, was ${decision === "commit" ? "committed" : "rolled back"} as decided.`;
    if (known !== undefined && known.did !== decision)
      onOutsideWrite(
        transaction,
        `${ended} Its keys, messages and locks, if it had any, were ${known.did === "commit" ? "stored" : "dropped"} at the restore, by --decision ${known.did}.`,
      );
    else if (known === undefined && decision === "commit")
      warn(`${ended} Its keys, messages and locks, if it had any, are lost.`);
    else warn(ended);
  }
}
