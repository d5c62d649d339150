/**
 * The coordinator's side of receipts (participant/tables/receipts.ts). It adds them to each interactive transaction that
 * takes messages, so that no package has to, and compares them before it gives a consumer messages.
 */

import { isDeepStrictEqual } from "node:util";
import { assert, type Answer, type NodeId } from "../../protocols/index.ts";
import type { Clock } from "../../runtime/engine/index.ts";
import { NemconError } from "../../runtime/base/errors/index.ts";
import {
  limits,
  packWork,
  RETRIES_LANE,
  unpackResults,
  type BranchOperation,
  type MessagesRequest,
  type Receipt,
  type ReceiptOperation,
  type ReceiptsRequest,
  type TakeOperation,
} from "../../runtime/base/values/index.ts";
import type { Coordinator } from "../coordinator.ts";
import type { ExecutedWork, OpenTransaction } from "../transactions/open-transactions.ts";

export interface ReceiptsOptions {
  readonly coordinator: Pick<Coordinator, "engine" | "interactive" | "openTransactions">;
  readonly clock: Pick<Clock, "nowMs">;
  /** Asks a participant that has a link. */
  readonly receipts: (node: NodeId, request: ReceiptsRequest) => Promise<readonly Receipt[]>;
}

type ConsumerAt = Pick<MessagesRequest, "participant" | "topic" | "consumer">;
type Batch = ConsumerAt & Pick<TakeOperation, "lane" | "after" | "through" | "inbox">;

interface Taking {
  readonly batches: Batch[];
  /** By sender: how many calls there have done nothing but take messages. */
  readonly takes: Map<NodeId, number>;
  kept?: Promise<void>;
}

/** The homes of a consumer whose receipts have agreed, each with its node, which a restore renames. */
interface Agreement {
  readonly untilMs: number;
  readonly homes: Map<string, NodeId>;
}

/** How often the receipts of a consumer that reads are compared. Each of its batches compares them too. */
const COMPARE_MS = 5_000;
const WORK_MS = 2_000;
/** How many lanes an error names. */
const MOST_NAMED = 8;

export class Receipts {
  private readonly options: ReceiptsOptions;
  private readonly takings = new WeakMap<OpenTransaction, Taking>();
  /** The oldest first. */
  private readonly agreements = new Map<string, Agreement>();

  constructor(options: ReceiptsOptions) {
    this.options = options;
  }

  /**
   * To be called after work. A subscription gets its receipt at once, before its application has any message.
   *
   * @returns null: there is nothing to wait for
   */
  noteWork(transaction: string, participant: string, operations: readonly BranchOperation[]): Promise<void> | null {
    const { openTransactions, engine } = this.options.coordinator;
    const open = operations.some(isTaking) ? openTransactions.get(transaction) : undefined;
    if (open === undefined) return null;
    const node = engine.services.nodeOf(participant);
    const batches = batchesIn(engine.services.serviceOf(node), operations);
    const taking = this.takings.getOrInsertComputed(open, () => ({ batches: [], takes: new Map() }));
    if (operations.every(isTaking)) taking.takes.set(node, (taking.takes.get(node) ?? 0) + 1);
    taking.batches.push(...batches.filter(({ inbox }) => inbox === undefined));
    const inboxes = batches.flatMap((batch) => (batch.inbox === undefined ? [] : { batch, home: batch.inbox }));
    // The next read must not list these retries again.
    if (inboxes.some(({ batch }) => batch.lane === RETRIES_LANE)) open.isReadBack = true;
    return inboxes.length === 0 ? null : this.keepAll(open, inboxes, "inbox");
  }

  /** To be called before a commit, when all homes are known. @returns null: it has taken no messages */
  beforeCommit(transaction: string): Promise<void> | null {
    const { openTransactions } = this.options.coordinator;
    const open = openTransactions.get(transaction);
    const taking = open && this.takings.get(open);
    if (open === undefined || taking === undefined || openTransactions.isBusy(open)) return taking?.kept ?? null;
    return (taking.kept ??= this.keepAtHomes(open, taking));
  }

  private async keepAtHomes(open: OpenTransaction, { batches, takes }: Taking): Promise<void> {
    const { services } = this.options.coordinator.engine;
    const worked = [...open.branches].flatMap(([node, { answered }]) =>
      answered > (takes.get(node) ?? 0) ? services.serviceOf(node) : [],
    );
    const receipts = [];
    for (const batch of batches)
      for (const home of worked.length > 0 ? worked : await this.onlyHomeOf(batch)) receipts.push({ batch, home });
    await this.keepAll(open, receipts, worked.length > 1 || batches.length > 1 ? "shared" : "alone");
  }

  /** A batch without any work would be a gap in the receipts of its consumer's only home. */
  private async onlyHomeOf(consumer: ConsumerAt): Promise<string[]> {
    const { homes } = this.agreements.get(nameOf(consumer)) ?? (await this.look(consumer));
    return homes.size === 1 ? [...homes.keys()] : [];
  }

  /** Never rejects: it aborts the transaction instead. */
  private async keepAll(
    open: OpenTransaction,
    receipts: readonly { readonly batch: Batch; readonly home: string }[],
    effects: ReceiptOperation["effects"],
  ): Promise<void> {
    for (const { batch, home } of receipts)
      try {
        const name = nameOf(batch);
        const noted = await this.exchange(open.id, batch, home, batch.after < batch.through ? "note" : null, effects);
        if (noted.kind !== "done") return void this.agreements.delete(name);
        this.agreements.get(name)?.homes.set(home, this.options.coordinator.engine.services.nodeOf(home));
      } catch (thrown) {
        // A participant of 0.27.0 can't read the operation, and its branch goes on.
        if (NemconError.is(thrown, "OPERATION_FAILED") && thrown.details["abortReason"] === "STATEMENT_FAILED")
          continue;
        return this.abort(
          open.id,
          `${home} has not stored the consumer's position: ${NemconError.from(thrown).message}`,
        );
      }
  }

  /** Asks the home, and tells the sender. @param act null: the home is only asked @throws NemconError */
  private async exchange(
    transaction: string,
    { participant, topic, consumer, lane, after, through }: Batch,
    home: string,
    act: "note" | "settle" | null,
    effects: ReceiptOperation["effects"],
  ): Promise<ExecutedWork> {
    const receipt = {
      kind: "receipt",
      topic,
      consumer,
      lane,
      after,
      through: act === "note" ? through : 0,
      effects,
    } as const;
    const run = (at: string, operation: ReceiptOperation): Promise<ExecutedWork> =>
      this.options.coordinator.interactive.execute(transaction, at, packWork([operation]), WORK_MS, false, "");
    const kept = await run(home, { ...receipt, act: "keep", other: participant, found: 0 });
    if (kept.kind !== "done" || act === null) return kept;
    const [found, isProven, sends] = unpackResults(kept.result)[0]?.rows[0] ?? [];
    // A second run would send its messages again, and their consumers would not know them.
    const noted = effects === "alone" && sends === 1n ? "shared" : effects;
    const told = act === "note" ? noted : isProven === 1n ? effects : "unproven";
    return run(participant, { ...receipt, act, other: home, found: Number(found), effects: told });
  }

  /**
   * Takes a consumer back to where its homes are. If one can't be asked, its own batches are refused later.
   *
   * @throws NemconError CONSUMER_STOPPED
   */
  async compare(consumer: ConsumerAt): Promise<void> {
    const { clock, coordinator } = this.options;
    const { services } = coordinator.engine;
    // No such consumer exists, and its name is not to be kept.
    if (Math.max(consumer.topic.length, consumer.consumer.length) > limits.nameLength) return;
    const name = nameOf(consumer);
    for (const [oldest, { untilMs }] of this.agreements) {
      if (untilMs > clock.nowMs()) break;
      this.agreements.delete(oldest);
    }
    if (
      this.agreements
        .get(name)
        ?.homes.entries()
        .every(([home, node]) => services.nodeOf(home) === node)
    )
      return;
    this.agreements.delete(name);
    const first = await this.look(consumer);
    // A commit between the two questions is no difference.
    const again = first.differing.length === 0 ? first : await this.look(consumer);
    const lasting = again.differing.filter((each) => first.differing.some((other) => isDeepStrictEqual(each, other)));
    const settled: (string[] | null)[] = [];
    for (const receipt of lasting) settled.push(await this.settle(consumer, receipt));
    const stops = settled.flatMap((each) => each ?? []);
    if (stops.length > 0)
      throw stopped(consumer, stops, first.isAnswered && again.isAnswered && !settled.includes(null));
    if (again.isWhole) this.agreements.set(name, { untilMs: clock.nowMs() + COMPARE_MS, homes: again.homes });
  }

  /** @returns the sender's notes that differ from their homes' receipts */
  private async look({ participant: sender, topic, consumer }: ConsumerAt) {
    const { services } = this.options.coordinator.engine;
    const ask = (at: string, of: string): Promise<readonly Receipt[] | null> =>
      this.options.receipts(services.nodeOf(at), { sender: of, topic, consumer }).catch(unlessBug);
    const notes = await ask(sender, "");
    const homes = new Map(notes?.map(({ home }) => [home, services.nodeOf(home)]));
    const kept = new Map(await Promise.all(homes.keys().map(async (home) => [home, await ask(home, sender)] as const)));
    const differing = (notes ?? []).filter(({ home, lane, position }) => {
      const receipts = kept.get(home);
      return receipts && (receipts.find((each) => each.lane === lane)?.position ?? 0) !== position;
    });
    return { homes, differing, isWhole: notes !== null, isAnswered: kept.values().every((each) => each !== null) };
  }

  /** @returns why the consumer has to stop, if it has to; null: it is not known */
  private async settle(consumer: ConsumerAt, { home, lane }: Receipt): Promise<string[] | null> {
    const { interactive, openTransactions } = this.options.coordinator;
    const { id } = interactive.begin("", { timeoutMs: WORK_MS });
    Object.assign(openTransactions.get(id) ?? {}, { isReadBack: true });
    const settled = await this.exchange(id, { ...consumer, lane, after: 0, through: 0 }, home, "settle", "alone").catch(
      unlessBug,
    );
    assert(settled?.kind !== "ended", "no work of a settling is the last");
    if (settled?.kind === "aborted") return settled.reason === "STATEMENT_REFUSED" ? [settled.detail] : null;
    if (settled === null) {
      this.abort(id, `${home} could not be asked for its receipt.`);
      return null;
    }
    const { outcome } = await new Promise<Answer>((resolve) => interactive.commit(id, WORK_MS, resolve));
    return outcome === "committed" ? [] : null;
  }

  private abort(transaction: string, detail: string): void {
    const { interactive, openTransactions } = this.options.coordinator;
    if (openTransactions.get(transaction) !== undefined) interactive.abort(transaction, () => undefined, detail);
  }
}

/** A rewind ends the comparison of all lanes and homes, so the error says if it does not name all that they lack. */
function stopped({ topic, consumer }: ConsumerAt, stops: readonly string[], isComplete: boolean): NemconError {
  const sentences = [`The consumer ${consumer} of ${topic} has stopped.`];
  if (!isComplete) sentences.push("Not all of its receipts could be compared, so start it again before you rewind it.");
  if (stops.length > MOST_NAMED)
    sentences.push(`It lacks messages in ${stops.length} lanes, of which only ${MOST_NAMED} are named here.`);
  return new NemconError("CONSUMER_STOPPED", [...sentences, ...stops.slice(0, MOST_NAMED)].join(" "));
}

function isTaking(operation: BranchOperation): boolean {
  return operation.kind === "take" || (operation.kind === "parked" && operation.state === "done");
}

/** The retries of one call share a receipt. */
function batchesIn(participant: string, operations: readonly BranchOperation[]): Batch[] {
  const batches = new Map<string, Batch>();
  for (const operation of operations.filter(isTaking)) {
    const retried = operation.kind === "parked" && {
      ...operation,
      lane: RETRIES_LANE,
      after: 0,
      through: operation.position,
    };
    const batch = operation.kind === "take" ? operation : retried;
    if (batch === false) continue;
    const name = `${batch.lane} ${nameOf({ ...batch, participant })}`;
    batches.set(name, { ...batch, participant, after: batches.get(name)?.after ?? batch.after });
  }
  return [...batches.values()];
}

function nameOf({ participant, topic, consumer }: ConsumerAt): string {
  return JSON.stringify([participant, topic, consumer]);
}

function unlessBug(thrown: unknown): null {
  if (NemconError.is(thrown)) return null;
  throw thrown;
}
