/** A message or a hook, until its scope ends. */

export interface PendingEffect {
  /** Whether a local transaction was open when it began. */
  readonly isLocal: boolean;
  /** Whether other work ran beside that transaction, and may have begun it instead. */
  readonly isAmbiguous: boolean;
  isUndone: boolean;
}

/** One call that saves an ORM's object. */
export interface SavedObject {
  readonly object: object;
  readonly model: string;
  readonly fields: readonly string[];
  /** Whether the object has got its earlier values back, and was not loaded again since. */
  readonly isRewound: boolean;
  readonly rewind: () => void;
}
