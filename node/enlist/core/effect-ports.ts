/** A message or a hook, until its scope ends. */

export interface PendingEffect {
  /** Whether a local transaction was open when it began. */
  readonly isLocal: boolean;
  /** Whether other work ran beside that transaction, and may have begun it instead. */
  readonly isAmbiguous: boolean;
  isUndone: boolean;
}
