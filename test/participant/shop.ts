/** A participant's tables without a participant: a file, its journal, virtual time, and transactions in one call. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import Database from "better-sqlite3";
import { Timeline } from "../../lab/simulate/world/timeline.ts";
import type { Resource, ResourceAnswer, ResourceCall } from "../../runtime/engine/index.ts";
import { NOBODY, readCopy } from "../../runtime/journal/index.ts";
import {
  packWork,
  unpackResults,
  withHeading,
  type BranchOperation,
  type MessageBatch,
  type MessagesRequest,
  type OperationResult,
} from "../../runtime/base/values/index.ts";
import { restoreParticipant } from "../../participant/index.ts";
import type { Messaging, MessagingOptions } from "../../participant/messaging/messaging.ts";
import { SqliteStore } from "../../lab/testing/store.ts";

export class Shop {
  readonly timeline = new Timeline();
  private readonly directory = mkdtempSync(join(tmpdir(), "nemcon-shop-"));
  private readonly file = join(this.directory, "shop.db");
  private readonly store: SqliteStore;
  private opened: ReturnType<SqliteStore["open"]>;
  private transactions = 0;

  /** @param startMs the calendar when virtual time begins. Messages have the real time of their commits */
  constructor(options: Partial<MessagingOptions> = {}, startMs = () => 0) {
    const { timeline } = this;
    const after = (delayMs: number, run: () => void) => timeline.after(delayMs, run);
    this.store = new SqliteStore(this.file, "shop", "CREATE TABLE stock(item TEXT PRIMARY KEY, count INTEGER)", {
      clock: { nowMs: () => timeline.nowMs, calendarMs: () => startMs() + timeline.nowMs },
      scheduler: { after, soon: (run) => void after(0, run) },
      messageBytes: Number.POSITIVE_INFINITY,
      keyBytes: Number.POSITIVE_INFINITY,
      nameBytes: Number.POSITIVE_INFINITY,
      ...options,
    });
    this.opened = this.open();
  }

  private open(): ReturnType<SqliteStore["open"]> {
    const opened = this.store.open();
    opened.resource?.restored();
    return opened;
  }

  private get resource(): Required<Resource> {
    return this.opened.resource as Required<Resource>;
  }

  /** Prepares a branch. @returns its transaction, or why it can't commit */
  prepare(operations: readonly BranchOperation[], key = ""): { readonly id: string; readonly answer: ResourceAnswer } {
    const call = this.callOf(operations, key);
    const id = call.transaction;
    const [answer] = this.resource.execute([call]);
    if (answer === null || answer === undefined) throw new Error("no answer");
    if (answer.kind === "prepared" && answer.vote === "yes")
      this.opened.journal.transact(() => {
        this.resource.confirm([id]);
        return { entries: [], force: true };
      });
    return { id, answer };
  }

  /** Runs the calls of one branch, which stays open. */
  work(calls: readonly (readonly BranchOperation[])[]): unknown[] {
    const call = this.callOf([], "");
    return calls.flatMap((operations, at) =>
      this.resource.execute([{ ...call, request: { act: "work", item: at + 1, work: packWork(operations) } }]),
    );
  }

  /** In one transaction of the journal, and in this order. */
  commit(...ids: readonly string[]): void {
    const calls = ids.map((transaction) => ({
      transaction,
      request: { act: "commit" } as const,
      mayWait: false,
      began: 0,
    }));
    this.opened.journal.transact(() => {
      this.resource.apply(calls);
      return { entries: [], force: true };
    });
    this.resource.applied();
  }

  abort(transaction: string): void {
    this.resource.apply([{ transaction, request: { act: "abort" }, mayWait: false, began: 0 }]);
    this.resource.applied();
  }

  /** Runs a transaction. @returns what its operations returned, or the reason of its abort */
  run(operations: readonly BranchOperation[], key = ""): readonly OperationResult[] | string {
    const { id, answer } = this.prepare(operations, key);
    if (answer.kind !== "prepared" || answer.vote === "no") return "reason" in answer ? answer.reason : answer.kind;
    if (answer.vote === "yes") this.commit(id);
    return unpackResults(answer.result);
  }

  /** Runs many transactions in one turn for their votes, and one for their commits. */
  runAll(works: readonly { readonly operations: readonly BranchOperation[]; readonly key: string }[]): void {
    const calls = works.map(({ operations, key }) => this.callOf(operations, key));
    const answers = this.resource.execute(calls);
    const refused = answers.find((answer) => answer?.kind !== "prepared" || answer.vote !== "yes");
    if (refused !== undefined) throw new Error(`not all vote yes: ${JSON.stringify(refused)}`);
    const ids = calls.map(({ transaction }) => transaction);
    this.opened.journal.transact(() => {
      this.resource.confirm(ids);
      return { entries: [], force: true };
    });
    this.commit(...ids);
  }

  private callOf(operations: readonly BranchOperation[], key: string): ResourceCall {
    this.transactions += 1;
    const transaction = `c.0001.${this.transactions.toString(36).padStart(8, "0")}`;
    const packed = packWork(operations);
    const heading = { kind: "key", caller: "", key, payload: Buffer.from([operations.length]) } as const;
    const work = key === "" ? packed : withHeading(heading, packed);
    return { transaction, request: { act: "prepare", work }, mayWait: false, began: 0 };
  }

  send(topic: string, body: string, { key = "", delayMs = 0 } = {}): readonly OperationResult[] | string {
    return this.run([{ kind: "message", topic, key, body, delayMs }]);
  }

  get messaging(): Messaging {
    const { messaging } = this.store;
    if (messaging === null) throw new Error("the participant is down");
    return messaging;
  }

  /** Reads as a consumer, or all messages without one, through the coordinator c. */
  async read(topic: string, request: Partial<MessagesRequest> = {}): Promise<MessageBatch> {
    const plain = {
      participant: "shop",
      consumer: "",
      lanes: 0,
      after: 0,
      limit: 0,
      waitMs: 0,
      worker: "",
      holdMs: 1_000,
    };
    return this.messaging.deliveries.read({ ...plain, topic, busy: [], ...request }, "c");
  }

  /** The coordinator through which consumers read is gone. */
  disconnect(): void {
    this.messaging.deliveries.disconnected("c");
  }

  /** Lets time pass. */
  async pass(ms: number): Promise<void> {
    this.timeline.promises = 1;
    await this.timeline.run(this.timeline.nowMs + ms);
  }

  /** Like `kill -9`, and a new start. */
  crash(): void {
    this.store.crash();
    this.opened = this.open();
  }

  /**
   * Takes the file into service as if it were a copy from a backup, with `nemcon operator restore`.
   *
   * @param committed branches that are prepared in the copy, and have committed since
   */
  restore(...committed: readonly ReturnType<Shop["prepare"]>[]): void {
    this.store.close();
    const renewal = { cluster: "simulated", node: "shop", reason: "a test", before: NOBODY };
    const prepared = committed.flatMap(({ id: transaction, answer }) =>
      "redo" in answer && answer.redo ? { transaction, redo: answer.redo, isBound: true } : [],
    );
    const commits = new Set(committed.map(({ id }) => id));
    restoreParticipant({ ...readCopy(this.file), prepared }, renewal, commits, () => "{}");
    this.opened = this.open();
  }

  rows(sql: string): unknown[][] {
    const reader = new Database(this.file, { readonly: true });
    try {
      return reader.prepare<[], unknown[]>(sql).raw().all();
    } finally {
      reader.close();
    }
  }

  close(): void {
    this.store.close();
    rmSync(this.directory, { recursive: true });
  }
}
