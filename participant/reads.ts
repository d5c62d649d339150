/** Answers queries of committed data, requests for messages and for the open branches, from clients or relayed by a coordinator. */

import type * as proto from "../proto/gen/index.ts";
import { assert, type TransactionId } from "../protocols/index.ts";
import { NemconError, sqlDetailsIn } from "../runtime/base/errors/index.ts";
import {
  batchToProto,
  parkedPlaceFromProto,
  parkedToProto,
  topicsToProto,
  resultToProto,
  queryFromProto,
} from "../runtime/api/grpc/index.ts";
import { services } from "../runtime/net/grpc/index.ts";
import { resultOfCall, type Call, type CallMethod, type CallResult } from "../runtime/net/link/index.ts";
import type { Callers, OperationGroup } from "../runtime/server/index.ts";
import type { orphanedTransactions } from "../runtime/server/operator/index.ts";
import {
  afterTransaction,
  firstPage,
  limits,
  type MessageBatch,
  type OperationResult,
  type SqlOperation,
} from "../runtime/base/values/index.ts";
import type { Messaging } from "./messaging/messaging.ts";
import type { ResultLimits } from "./sql/results.ts";
import { Refusal } from "./sql/refusal.ts";
import type { SqliteResource } from "./resources/sqlite/index.ts";
import type { Participant } from "./participant.ts";

type ReadMethod = Exclude<CallMethod, "operator">;

const DEFAULT_MS = 10_000;

export interface ReadOptions {
  /** The node's own name, and the service name that clients use. */
  readonly names: readonly string[];
  readonly participant: Participant;
  /** Branches that another journal has prepared in the database. Default: none. */
  readonly orphaned?: () => ReturnType<typeof orphanedTransactions>;
  readonly resource: Pick<SqliteResource, "locks" | "tables">;
  /** As `locksOfBranches`. */
  readonly locksOf: (transactions: readonly TransactionId[]) => Promise<ReadonlyMap<TransactionId, proto.BranchStatus>>;
  readonly queries: {
    /** @throws Refusal */
    query(request: { operation: SqlOperation; limits: ResultLimits; timeoutMs: number }): Promise<OperationResult>;
  };
  readonly messaging: Pick<Messaging, "deliveries" | "leases" | "topics" | "parked" | "receipts">;
  readonly limits: ResultLimits;
  /** Whether callers may send statements of their own. */
  readonly allowsSql: boolean;
  readonly callers: Pick<Callers, "mayRun">;
}

/** What a caller has to be allowed for each request; null: nothing beyond what its own server has checked. */
const groupOf: Readonly<Record<ReadMethod, OperationGroup | null>> = {
  query: "sql",
  "list-branches": null,
  "await-lock": "locks",
  "read-messages": "messages",
  "free-messages": "messages",
  "list-topics": "messages",
  "list-parked": "messages",
};

export class ReadRequests {
  private readonly options: ReadOptions;

  constructor(options: ReadOptions) {
    this.options = options;
  }

  /** @throws NemconError QUERY_REFUSED, QUERY_FAILED, TOO_MANY_ROWS, DEADLINE_EXCEEDED, INVALID_REQUEST */
  async query({ participant, sql, timeoutMs, native }: proto.QueryRequest__Output): Promise<proto.QueryResponse> {
    this.checkName(participant);
    if (sql === null) throw new NemconError("INVALID_REQUEST", "The query has no sql.");
    if (!this.options.allowsSql) {
      const message = `${this.options.names.at(-1)} takes no SQL from outside: call one of its operations in a transaction.`;
      throw new NemconError("QUERY_REFUSED", message);
    }
    const { engine } = this.options.participant;
    // The query has to see the commits whose decisions came before it, and those may wait for the file's lock.
    if (engine.env.sharesLog) await engine.caughtUp();
    try {
      const result = await this.options.queries.query({
        operation: queryFromProto(sql, native),
        limits: this.options.limits,
        timeoutMs: timeoutMs === 0 ? DEFAULT_MS : timeoutMs,
      });
      return { result: resultToProto(result) };
    } catch (thrown) {
      throw thrown instanceof Refusal ? readError(thrown) : thrown;
    }
  }

  async branches({
    participant,
    pageSize,
    afterLock,
    ...request
  }: proto.ListBranchesRequest__Output): Promise<proto.ListBranchesResponse> {
    this.checkName(participant);
    const nowMs = Date.now();
    const { resource } = this.options;
    const orphans = (this.options.orphaned?.() ?? []).map(
      ({ transaction, state, coordinator, participants, locks, forMs }) => ({
        transaction,
        state,
        coordinator,
        participants,
        locks,
        sinceMs: nowMs - forMs,
        waitsFor: [],
      }),
    );
    const open = [...this.options.participant.branches(), ...orphans].filter(({ transaction }) =>
      ["", transaction].includes(request.transaction),
    );
    const wanted = pageSize === 0 ? open : afterTransaction(open, request.afterTransaction);
    const described = wanted.values().map(({ participants, sinceMs, waitsFor, ...branch }) => ({
      ...branch,
      participants: [...participants],
      waitsFor: [...waitsFor],
      sinceMs: Math.max(0, nowMs - sinceMs),
      locks: "locks" in branch ? branch.locks : resource.locks(branch.transaction),
    }));
    const listed = firstPage(described, pageSize);
    const oldest = listed.items.toSorted((a, b) => b.sinceMs - a.sinceMs).map(({ transaction }) => transaction);
    const told = request.asksDatabase ? await this.options.locksOf(oldest) : null;
    // With what the database has told, fewer branches may fit on the page.
    const branches =
      told === null
        ? listed
        : firstPage(
            listed.items.map((each) => ({ ...each, ...told.get(each.transaction) })),
            pageSize,
          );
    const leases = firstPage(
      request.transaction === ""
        ? resource.tables.leases(afterLock, pageSize === 0 ? -1 : limits.itemsPerPage + 1)
        : [],
      pageSize,
    );
    return {
      branches: branches.items,
      leases: leases.items.map(({ leftMs, ...lease }) => ({ ...lease, leftMs: Math.ceil(leftMs) })),
      hasMore: listed.hasMore || branches.hasMore || leases.hasMore,
    };
  }

  async awaitLock({
    participant,
    lock,
    waitedMs,
    timeoutMs,
    afterToken,
  }: proto.AwaitLockRequest__Output): Promise<proto.AwaitLockResponse> {
    this.checkName(participant);
    if (afterToken !== undefined)
      return { lease: await this.options.messaging.leases.holder(lock, Number(afterToken), timeoutMs) };
    await this.options.messaging.leases.wait(lock, Number(waitedMs), timeoutMs);
    return {};
  }

  private messages({ after, ...request }: proto.ReadMessagesRequest__Output, from: string): Promise<MessageBatch> {
    return this.options.messaging.deliveries.read({ ...request, after: Number(after) }, from);
  }

  /** @param client who asks; empty: nobody is known @throws NemconError CALLER_REFUSED */
  check(client: string, method: ReadMethod): void {
    const group = groupOf[method];
    if (group === null || this.options.callers.mayRun(client, group, ["submit", "read"])) return;
    const who = client === "" ? "A caller without a certificate or token" : client;
    throw new NemconError("CALLER_REFUSED", `${who} may not use ${group} at ${this.options.names.at(-1)}.`);
  }

  /** Answers a request that a coordinator relays over its link. */
  answer(from: string, { id, client, method, payload }: Call): Promise<CallResult> {
    return resultOfCall(id, async () => {
      assert(method !== "operator", "the node itself answers operators");
      const request = Buffer.from(payload);
      // The coordinator asks for receipts on its own behalf.
      const isOwn = method === "list-topics" && services.messages.ListTopics.requestDeserialize(request).receiptsOf;
      if (!isOwn) this.check(client, method);
      return this.answerTo(from, method, request);
    });
  }

  private async answerTo(from: string, method: ReadMethod, request: Buffer): Promise<Uint8Array> {
    const { Query, ListBranches, AwaitLock } = services.participant;
    const { ReadMessages, FreeMessages, ListTopics, ListParked } = services.messages;
    switch (method) {
      case "query":
        return Query.responseSerialize(await this.query(Query.requestDeserialize(request)));
      case "list-branches":
        return ListBranches.responseSerialize(await this.branches(ListBranches.requestDeserialize(request)));
      case "await-lock":
        return AwaitLock.responseSerialize(await this.awaitLock(AwaitLock.requestDeserialize(request)));
      case "read-messages":
        return ReadMessages.responseSerialize(
          batchToProto(await this.messages(ReadMessages.requestDeserialize(request), from)),
        );
      case "free-messages":
        this.options.messaging.deliveries.free(FreeMessages.requestDeserialize(request), from);
        return FreeMessages.responseSerialize({});
      case "list-topics": {
        const asked = ListTopics.requestDeserialize(request);
        const { messaging } = this.options;
        return ListTopics.responseSerialize(
          asked.receiptsOf === ""
            ? topicsToProto(messaging.topics(asked.topic, asked))
            : { receipts: messaging.receipts({ ...asked, consumer: asked.receiptsOf }) },
        );
      }
      case "list-parked": {
        const asked = ListParked.requestDeserialize(request);
        return ListParked.responseSerialize(
          parkedToProto(this.options.messaging.parked(asked, parkedPlaceFromProto(asked))),
        );
      }
      default:
        return method satisfies never;
    }
  }

  private checkName(participant: string): void {
    const { names } = this.options;
    if (participant === "" || names.includes(participant)) return;
    throw new NemconError(
      "UNKNOWN_PARTICIPANT",
      `This is ${names.join(", or ")}, not ${participant}. Ask ${participant}, or a coordinator.`,
    );
  }
}

/** SQLSTATE of a change in a transaction that may only read. In a query that is the statement's fault. */
const READ_ONLY = "25006";

function readError({ reason, message, code }: Refusal): NemconError {
  if (["RESOURCE_FAILED", "CONFLICT", "DISK_FULL"].includes(reason) && code !== READ_ONLY)
    return new NemconError("PARTICIPANT_UNREACHABLE", message);
  switch (reason) {
    case "STATEMENT_REFUSED":
      return new NemconError("QUERY_REFUSED", message);
    case "LIMIT_EXCEEDED":
      return new NemconError("TOO_MANY_ROWS", message);
    case "TIMEOUT":
      return new NemconError("DEADLINE_EXCEEDED", message);
    default:
      return new NemconError("QUERY_FAILED", message, { details: sqlDetailsIn(message) });
  }
}
