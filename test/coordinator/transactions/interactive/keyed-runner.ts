/** Submits with a key in virtual time, over a runner whose transactions and reads end when a test says so. */

import type { ReadResult, SubmitCall } from "../../../../coordinator/transactions/calls.ts";
import { KeyedSubmits, type KeyedCall } from "../../../../coordinator/transactions/keyed.ts";
import { Timeline } from "../../../../lab/simulate/world/timeline.ts";
import type { AbortReason, Answer } from "../../../../protocols/index.ts";
import { packResults, packWork, unpackWork, type SqlValue } from "../../../../runtime/values/index.ts";
import { KEY, sql, VOTE_MS } from "./stage.ts";

export const stored = (...rows: SqlValue[][]): ReadResult => ({
  kind: "done",
  result: packResults([{ rowsAffected: rows.length, columns: rows.length === 0 ? [] : ["t", "r", "o", "v"], rows }]),
});
export const UNUSED = stored();
export const noAnswer = (reason: AbortReason, detail = "why"): ReadResult => ({ reason, detail });
export const [DOWN, SILENT] = [noAnswer("PARTICIPANT_UNREACHABLE"), noAnswer("TIMEOUT")];
export const resultOf = (node: string): Uint8Array => Buffer.from(node);

export class KeyedRunner {
  readonly timeline = new Timeline();
  readonly tries: { call: SubmitCall; atMs: number; end(answer: Answer): void }[] = [];
  readonly reads: { at: string; work: Uint8Array; timeoutMs: number; caller: string; tell(read: ReadResult): void }[] =
    [];
  /** What each participant says about the key at once; absent: nothing yet; an error: the read is refused. */
  says: Record<string, ReadResult | Error> = {};
  /** Thrown by the next submits; an answer: they end with it at once. */
  atSubmit: Error | Answer | null = null;

  readonly keyed = new KeyedSubmits({
    clock: { nowMs: () => this.timeline.nowMs },
    scheduler: this.timeline,
    voteMs: VOTE_MS,
    runner: {
      submit: (call, onOutcome) => {
        if (this.atSubmit instanceof Error) throw this.atSubmit;
        const id = `t${this.tries.length + 1}`;
        this.tries.push({ call, atMs: this.timeline.nowMs, end: (answer) => onOutcome(answer, id) });
        if (this.atSubmit !== null) onOutcome(this.atSubmit, id);
        return id;
      },
      read: (at, work, timeoutMs, tell, caller) => {
        const said = this.says[at];
        if (said instanceof Error) throw said;
        this.reads.push({ at, work, timeoutMs, caller, tell });
        if (said !== undefined) tell(said);
      },
    },
  });

  /** By default to `a` and `b`, with 1,000 ms. @returns the answers so far, each with its transaction */
  submit(more: Partial<KeyedCall> = {}, nodes = ["a", "b"], statement = "UPDATE"): (Answer & { id: string })[] {
    const told: (Answer & { id: string })[] = [];
    const branches = nodes.map((participant) => ({ participant, work: () => packWork([sql(statement)]) }));
    const call = { id: null, protocol: "2pc", timeoutMs: 1_000, patienceMs: Infinity, key: KEY, branches, ...more };
    this.keyed.submit(call, (answer, id) => told.push({ ...answer, id }));
    return told;
  }

  /** Ends the latest transaction. */
  end(answer: Answer): void {
    this.tries.at(-1)?.end(answer);
  }

  /** The hash of the latest request. */
  get payload(): Uint8Array {
    const { heading } = unpackWork(this.tries.at(-1)?.call.branches[0]?.work() ?? packWork([]));
    return heading.kind === "key" ? heading.payload : new Uint8Array(0);
  }

  /** What a participant says at which the transaction `first` has carried out the latest request. */
  used(node: string): ReadResult {
    return stored(["first", this.payload, resultOf(node), null]);
  }
}
