/** An application's work that follows its response, of which it tells its sidecar (docs/internals/packages.md#work-after-the-response). */

/** `discarded`: the client does not get the response, since the request runs again or the proxy answers by itself. */
export type ResponseFate = "committed" | "aborted" | "discarded";

export interface PendingWork {
  /** Resolves when the application has closed its connection. */
  readonly done: Promise<void>;
  /** Lets the application go on. To be called once, before `tell`. */
  accept(): void;
  tell(fate: ResponseFate): void;
}

/** @param context of the request whose response the work is about; null: it needs no fate @returns false: no such request is known */
export type TakePendingWork = (work: PendingWork, context: string | null) => boolean;
