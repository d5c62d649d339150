/**
 * Messages and after-commit work are not in the database, so no rollback there undoes them. Each local transaction
 * therefore keeps a list of those that began while it was open.
 */

import type { StatementFacts } from "../../../runtime/databases/sql/index.ts";
import { enclosingMarks, type LocalMark } from "./local-context.ts";
import type { PendingEffect } from "../core/effect-ports.ts";
import { currentBranch } from "./promise-branch.ts";

export const AMBIGUOUS_EFFECT =
  "A local transaction rolls back, and a message or after-commit work may belong to it or to other work that ran beside it. Around send, afterCommit and onAbort, run statements one at a time: use a loop in place of Promise.all. If the ORM hides its transactions, as Drizzle does, make these calls after the transaction.";

export class LocalEffects {
  private readonly effects: PendingEffect[] = [];
  private readonly savepoints: { readonly name: string | null; readonly effectsBefore: number }[] = [];
  private readonly mark: LocalMark | null;
  /** The paths of the effects that began in a branch of a Promise.all, which may have run beside the transaction. */
  private readonly branches = new Map<PendingEffect, string>();
  private controllingBranch = "";
  /** The effects whose code lacks the mark, and so may be other work. */
  private readonly unmarked = new Set<PendingEffect>();

  constructor(mark: LocalMark | null = null) {
    this.mark = mark;
  }

  /** Where the running code is, as seen from the innermost savepoint, or else from the transaction. */
  get place(): "inside" | "beside" | "unknown" {
    if (this.mark?.hasCallback !== true) return "unknown";
    if (!this.isMarked) return "beside";
    return this.savepoints.length === 0 ? "inside" : "unknown";
  }

  private get isMarked(): boolean {
    return this.mark !== null && enclosingMarks().includes(this.mark);
  }

  add(effect: PendingEffect): void {
    this.effects.push(effect);
    if (!this.isMarked) this.unmarked.add(effect);
    const path = this.place === "unknown" ? currentBranch().path : "";
    if (path !== "") this.branches.set(effect, path);
  }

  /** To be called by the code that sends a statement of transaction control. */
  noteController(): void {
    if (this.branches.size > 0) this.controllingBranch = currentBranch().path;
  }

  /** To be called when the database has accepted the statement. @returns as `undo` */
  noteSavepoint({ action, name }: NonNullable<StatementFacts["savepoint"]>): boolean {
    const { savepoints, effects } = this;
    if (action === "set") {
      savepoints.push({ name, effectsBefore: effects.length });
      return true;
    }
    const at = name === null ? -1 : savepoints.findLastIndex((each) => each.name === name);
    const found = savepoints[at];
    // The database compares names more loosely than this.
    if (found === undefined) return action === "release" || effects.length === 0;
    savepoints.length = action === "release" ? at : at + 1;
    return action === "release" || this.undo(found.effectsBefore);
  }

  /** @returns false: one of the effects may not belong to the work that is undone */
  undo(from = 0): boolean {
    const undone = this.effects.splice(from);
    for (const effect of undone) effect.isUndone = true;
    return !undone.some((effect) => effect.isAmbiguous || this.unmarked.has(effect) || this.isOfOtherBranch(effect));
  }

  private isOfOtherBranch(effect: PendingEffect): boolean {
    return this.branches.has(effect) && this.branches.get(effect) !== this.controllingBranch;
  }
}
