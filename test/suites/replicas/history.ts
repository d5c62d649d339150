/** What callers asked and were told, with the times of call and return. The models are in linearizable/. */

/** `unanswered`: the call may take effect at any later time. */
export type Call =
  /** answer: `open`, `committed`, `aborted` or `unanswered` */
  | { readonly model: "transaction"; readonly object: string; readonly kind: "commit" | "abort" | "read" }
  /** answer: `open`, the id of the transaction that has used the key, or `unanswered` */
  | { readonly model: "key"; readonly object: string; readonly kind: "submit" | "read" }
  /** answer: `done`, `refused` or `unanswered` */
  | {
      readonly model: "lock";
      readonly object: string;
      readonly kind: "acquire" | "release" | "read" | "write-at-home" | "write-elsewhere";
    };

export interface Answer {
  readonly answer: string;
  readonly holder?: string;
  readonly token?: number;
  readonly keepMs?: number;
}

export type Operation = Call & Answer & { readonly callUs: number; readonly returnUs: number };

const nowUs = (): number => Math.round(performance.now() * 1_000);

export class History {
  readonly operations: Operation[] = [];

  /** Call this before the request is sent, and what it returns after the answer. A call without effect may be left out. */
  begin(): (operation: Call & Answer) => void {
    const callUs = nowUs();
    return (operation) => void this.operations.push({ ...operation, callUs, returnUs: nowUs() });
  }
}
