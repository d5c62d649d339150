/** What clients ask for beside a row in each database: a key, a message, a lock or a fence. Each must take effect once. */

import type { Answer, TransactionId } from "../../protocols/index.ts";
import { packWork, unpackResults, withHeading, type BranchOperation } from "../../runtime/base/values/index.ts";
import { REFUSED_WORK } from "./database.ts";
import type { TakeoverScene } from "./scene.ts";

export interface DrawnRequest {
  readonly key: string | null;
  /** What it does at the participant that keeps messages and locks. */
  readonly extra: BranchOperation | null;
  /** The highest token that a client had been given before it was sent. */
  readonly latestToken: number;
}

export const HOME = "P1";
const LOCK = "leader";
/** Few, so that most keys are used again, also after a takeover. */
const KEYS = 6;

export class TakeoverRequests {
  readonly sent = new Map<TransactionId, DrawnRequest>();
  private readonly scene: TakeoverScene;
  private readonly tokens = new Map<number, TransactionId>();

  constructor(scene: TakeoverScene) {
    this.scene = scene;
  }

  draw(): DrawnRequest {
    const { random, timeline } = this.scene;
    const latestToken = Math.max(0, ...this.tokens.keys());
    const extra = random.pick<BranchOperation | null>([
      null,
      { kind: "message", topic: "sent", key: "", body: "1", delayMs: 0 },
      { kind: "lease", lock: LOCK, holder: `client at ${timeline.nowMs}`, keepMs: 1, token: 0 },
      latestToken < 2 ? null : { kind: "fence", lock: LOCK, at: "", token: latestToken - random.between(0, 1) },
    ]);
    return { key: random.chance(0.25) ? `key-${random.between(1, KEYS)}` : null, extra, latestToken };
  }

  workAt(participant: string, { key, extra }: DrawnRequest): Uint8Array {
    const statement = this.scene.random.chance(0.05) ? REFUSED_WORK : "INSERT";
    const row = { kind: "sql", statement, parameters: [], expectRows: null } as const;
    const work = packWork(participant === HOME && extra !== null ? [extra, row] : [row]);
    return key === null ? work : withHeading({ kind: "key", caller: "", key, payload: Uint8Array.of(1) }, work);
  }

  answered(id: TransactionId, answer: Answer): void {
    const packed = answer.outcome === "committed" ? answer.results.get(HOME) : undefined;
    if (packed === undefined || this.sent.get(id)?.extra?.kind !== "lease") return;
    const token = Number(unpackResults(packed)[0]?.rows[0]?.[0]);
    const first = this.tokens.get(token) ?? id;
    if (first !== id) this.scene.judges.violated("locks", `${first} and ${id} were both given the token ${token}`);
    this.tokens.set(token, id);
    this.scene.count("lock taken");
  }

  /** At rest. @param messages the transactions of the stored messages */
  compare(committed: ReadonlySet<TransactionId>, messages: readonly TransactionId[]): void {
    const { judges } = this.scene;
    const used = new Map<string, TransactionId>();
    for (const [id, { key, extra, latestToken }] of this.sent) {
      const [stored, due] = [
        messages.filter((each) => each === id).length,
        committed.has(id) && extra?.kind === "message",
      ];
      if (stored !== Number(due)) judges.violated("messages", `${id} has ${stored} messages, not ${Number(due)}`);
      if (!committed.has(id)) continue;
      if (extra?.kind === "fence" && extra.token < latestToken)
        judges.violated("locks", `${id} has committed with the token ${extra.token}, after ${latestToken} was given`);
      if (key === null) continue;
      if (used.has(key)) judges.violated("keys", `${used.get(key)} and ${id} have both committed with ${key}`);
      used.set(key, id);
    }
  }
}
