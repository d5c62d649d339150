/** What a participant tells the console and monitoring systems: its database, its consumers and locks, and its branches. */

import type * as proto from "../proto/gen/index.ts";
import { didOf, type TransactionId } from "../protocols/index.ts";
import type { Metric, Sample } from "../runtime/base/telemetry/metrics/index.ts";
import {
  hasOutlivedCoordinator,
  KeptAnswer,
  MOST_DESCRIBED,
  orphanedTransactions,
  type DescribedRole,
  type FindRequest,
  type FoundTransaction,
  type OperatedNode,
} from "../runtime/server/operator/index.ts";
import { locksOfBranches } from "./branch-locks.ts";
import type { ConsumerLag, Messaging } from "./messaging/messaging.ts";
import type { OpenResource } from "./open-resource.ts";

export interface DescriptionOptions extends Pick<OpenResource, "resource" | "outage" | "server"> {
  readonly operated: OperatedNode;
  readonly messaging: Pick<Messaging, "lags">;
  /** As `databaseKindOf` names it. */
  readonly kind: string;
}

interface OwnTables extends Required<Pick<proto.DescribeResponse, "topics" | "locks" | "hasMore">> {
  readonly consumers: ConsumerLag[];
}

/** How long the key that was read for a transaction is kept, in milliseconds. */
const KEY_READING_MS = 60_000;

export class ParticipantDescription implements DescribedRole {
  readonly operated: OperatedNode;
  private readonly options: DescriptionOptions;
  private readonly tables = new KeptAnswer(() => this.readTables());
  private readonly keyReadings = new Map<TransactionId, { atMs: number; commits: Promise<FoundTransaction[]> }>();

  constructor(options: DescriptionOptions) {
    this.options = options;
    this.operated = options.operated;
  }

  describe(): proto.DescribeResponse {
    const { outage, server } = this.options;
    // Released consoles know an application by this name.
    const kind = this.options.kind === "application" ? "http" : this.options.kind;
    const down = outage();
    const database =
      down === null
        ? { kind, ...server?.capacity }
        : { kind, outage: down.why, outageMs: down.forMs, outageCause: server?.outageCause ?? "" };
    return { database, ...this.tables.get() };
  }

  private readTables(): OwnTables {
    const { messaging, resource } = this.options;
    const more = MOST_DESCRIBED + 1;
    const lists = [
      messaging.lags(more),
      resource.tables.topics.largest(more),
      resource.tables.leases("", more),
    ] as const;
    const [consumers, topics, locks] = lists;
    return {
      consumers: consumers.slice(0, MOST_DESCRIBED),
      topics: topics.slice(0, MOST_DESCRIBED),
      locks: locks.slice(0, MOST_DESCRIBED),
      hasMore: lists.some(({ length }) => length === more),
    };
  }

  metrics(): Metric[] {
    const { outage, server } = this.options;
    const isUp = outage() === null;
    const { connections, serverConnections, preparedSlots } = (isUp ? server?.capacity : undefined) ?? {};
    const { consumers } = this.tables.get();
    const each = (valueOf: (lag: ConsumerLag) => number): Sample[] =>
      consumers.map((lag) => ({ labels: { topic: lag.topic, consumer: lag.consumer }, value: valueOf(lag) }));
    return [
      gauge("nemcon_database_up", "Whether the participant's database or application is available.", one(Number(isUp))),
      gauge(
        "nemcon_database_free_connections",
        "Free connections in the participant's pool, and on the database server.",
        [...one(connections?.free, { of: "pool" }), ...one(serverConnections?.free, { of: "server" })],
      ),
      gauge("nemcon_database_prepared_slots", "PostgreSQL's max_prepared_transactions.", one(preparedSlots?.size)),
      gauge(
        "nemcon_database_free_prepared_slots",
        "How many more transactions PostgreSQL can prepare.",
        one(preparedSlots?.free),
      ),
      gauge(
        "nemcon_consumer_lag_messages",
        "Messages that a consumer has not handled yet.",
        each(({ behind }) => behind),
      ),
      gauge(
        "nemcon_consumer_lag_seconds",
        "The age of the oldest message that a consumer has not handled yet.",
        each(({ oldestMs }) => oldestMs / 1_000),
      ),
      gauge(
        "nemcon_parked_messages",
        "Messages that a consumer could not handle.",
        each(({ parked }) => parked),
      ),
    ];
  }

  *candidates({ key }: FindRequest): Generator<TransactionId> {
    yield* this.operated.engine.liveIds();
    if (key !== "") for (const { transaction } of this.options.resource.tables.keys.usersOf(key)) yield transaction;
  }

  listed(transaction: TransactionId, { key, state }: FindRequest): FoundTransaction | null {
    const found = this.open(transaction, key) ?? this.committedWith(key, transaction);
    return found !== null && [found.key, ""].includes(key) && [found.state, ""].includes(state) ? found : null;
  }

  readKeys({ transaction, key, state }: FindRequest): Promise<FoundTransaction[]> {
    if (!["", "committed"].includes(state)) return Promise.resolve([]);
    if (transaction === "") return this.commitsBy("key", key);
    // A transaction's page asks every few seconds.
    for (const [oldest, { atMs }] of this.keyReadings)
      if (performance.now() - atMs > KEY_READING_MS || this.keyReadings.size > MOST_DESCRIBED)
        this.keyReadings.delete(oldest);
    const reading = this.keyReadings.get(transaction) ?? {
      atMs: performance.now(),
      commits: this.commitsBy("transaction", transaction),
    };
    this.keyReadings.set(transaction, reading);
    return reading.commits;
  }

  private async commitsBy(field: "key" | "transaction", wanted: string): Promise<FoundTransaction[]> {
    const { engine, node } = this.operated;
    const uses = await this.options.resource.tables.keys.search(field, wanted);
    return uses.map((use) => ({ ...use, state: "committed", participants: [engine.services.serviceOf(node)] }));
  }

  async find(transaction: TransactionId): Promise<FoundTransaction | null> {
    const locks = await locksOfBranches({ ...this.options, engine: this.operated.engine }, [transaction]);
    const open = this.open(transaction);
    if (open === null) return this.orphaned(transaction) ?? this.ended(transaction);
    return { ...open, ...locks.get(transaction) };
  }

  /** @param wanted a key that is looked for */
  private open(transaction: TransactionId, wanted = ""): FoundTransaction | null {
    const { engine, node, isConvoy, wasCommitted } = this.operated;
    const live = engine.live(transaction);
    if (live === undefined) return null;
    const { state, participants, heuristic } = live.view;
    const { key = "", caller = "" } = this.options.resource.keyOf(transaction, wanted) ?? {};
    return {
      transaction,
      state,
      protocol: live.protocol,
      participants: [...engine.services.names([...new Set([...participants, node])])],
      startedAtMs: live.sinceMs,
      key,
      caller,
      did: heuristic?.did ?? "",
      detail: heuristic?.report ?? "",
      isConvoy: isConvoy?.(transaction) === true,
      wasCommitted: wasCommitted?.(transaction) === true,
      hasOutlivedCoordinator: hasOutlivedCoordinator(engine, transaction),
    };
  }

  private orphaned(transaction: TransactionId): FoundTransaction | null {
    const found = orphanedTransactions(this.operated).find((each) => each.transaction === transaction);
    if (found === undefined) return null;
    const { state, locks, detail } = found;
    return { transaction, state, locks, detail, locksUnknown: "Ask the database." };
  }

  /** A participant keeps an outcome only until the coordinator has closed the id. */
  private ended(transaction: TransactionId): FoundTransaction | null {
    const kept = this.operated.engine.outcomes.get(transaction);
    if (kept === undefined) return null;
    const { outcome: state, reason, detail } = kept.closed;
    const did = state === "heuristic" ? (MANUALLY[didOf(detail)] ?? "") : "";
    // A branch that was only told to abort does not know why.
    const why = reason === null || reason === "CANCELLED" ? "" : reason;
    const wasCommitted = this.operated.wasCommitted?.(transaction) === true;
    return {
      transaction,
      state,
      protocol: kept.protocol,
      endedAtMs: kept.atMs,
      reason: why,
      detail,
      did,
      wasCommitted,
    };
  }

  private committedWith(key: string, transaction: TransactionId): FoundTransaction | null {
    const { engine, node } = this.operated;
    const user = this.options.resource.tables.keys.usersOf(key).find((each) => each.transaction === transaction);
    return user === undefined
      ? null
      : { ...user, key, state: "committed", participants: [engine.services.serviceOf(node)] };
  }
}

const MANUALLY: Readonly<Record<string, string>> = { committed: "commit", "rolled back": "abort" };

function gauge(name: string, help: string, samples: readonly Sample[]): Metric {
  return { name, type: "gauge", help, samples };
}

function one(value: number | undefined, labels: Sample["labels"] = {}): Sample[] {
  return value === undefined ? [] : [{ labels, value }];
}
