/** A message or a hook, until its scope ends. */

export interface PendingEffect {
  /** Whether a local transaction was open when it began. */
  readonly isLocal: boolean;
  /** Whether other work ran beside that transaction, and may have begun it instead. */
  readonly isAmbiguous: boolean;
  isUndone: boolean;
}

/** An ORM's object that is older than the scope which has saved it. */
export interface SavedObject {
  readonly object: object;
  readonly model: string;
  readonly fields: readonly string[];
  readonly isReloaded: () => boolean;
}
