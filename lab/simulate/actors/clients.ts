/**
 * What clients have of a coordinator: requests that wait for an answer, and blocks of transaction ids. Both end with
 * the coordinator's process. A client that got no answer asks again with the same id.
 */

import type { Coordinator } from "../../../coordinator/coordinator.ts";
import { transactionId, type ProtocolName, type TransactionId } from "../../../protocols/index.ts";
import type { CoordinatorHost } from "../world/hosts.ts";

interface Request {
  readonly at: CoordinatorHost;
  /** The process that the request was sent to: after a restart the node has another one. */
  readonly coordinator: Coordinator;
  /** Describes the request in messages of violated rules. */
  readonly what: () => string;
}

interface Stream {
  readonly coordinator: Coordinator;
  readonly block: ReturnType<Coordinator["openBlock"]>;
  readonly incarnation: number;
  taken: number;
}

/** How many ids a block has. Small blocks are soon used up, so that blocks of several clients follow one another. */
const BLOCK_IDS = [1, 2, 8] as const;
/** How many clients' streams are open at each coordinator. */
const STREAMS = 3;

export class SimulatedClients {
  private readonly waiting = new Set<Request>();
  /** By the coordinator's name and the number of the stream. */
  private readonly streams = new Map<string, Stream>();
  private readonly violated: (rule: "closed ids", what: string) => void;
  /** The key of the stream that the last id came from. */
  private last = "";
  /** How many ids were taken so far. */
  private taken = 0;

  constructor(violated: (rule: "closed ids", what: string) => void) {
    this.violated = violated;
  }

  /**
   * Sends a request. @returns a function to call when the answer or a refusal arrives; it returns false for a second
   * one
   */
  send(at: CoordinatorHost, what: () => string): () => boolean {
    const request: Request = { at, coordinator: at.coordinator, what };
    this.waiting.add(request);
    return () => this.waiting.delete(request);
  }

  /** @returns requests that have no answer though the process that got them is still running */
  unanswered(): string[] {
    return [...this.waiting]
      .filter(({ at, coordinator }) => at.isAlive && at.coordinator === coordinator)
      .map(({ what }) => what());
  }

  /** Takes an unused id from a client's block, for a transaction that the client begins itself. */
  takeId(at: CoordinatorHost, protocol: ProtocolName): TransactionId {
    const { name, coordinator, incarnation } = at;
    const key = `${name} ${this.taken % STREAMS}`;
    let stream = this.streams.get(key);
    if (stream === undefined || stream.coordinator !== coordinator || stream.taken === stream.block.count) {
      // A client that has used all its ids closes its stream.
      if (stream?.coordinator === coordinator) coordinator.retire(stream.block);
      const count = BLOCK_IDS[this.taken % BLOCK_IDS.length] ?? 1;
      stream = { coordinator, incarnation, block: coordinator.openBlock(count), taken: 0 };
      this.streams.set(key, stream);
    }
    const { block, taken } = stream;
    const left = coordinator.unusedIn(block);
    if (left < block.count - taken)
      this.violated("closed ids", `a client of ${name} holds ${block.count - taken} ids, and may use ${left} of them`);
    // A client with several threads does not use its ids in ascending order.
    const offset = (taken ^ 1) < block.count ? taken ^ 1 : taken;
    stream.taken += 1;
    this.last = key;
    this.taken += 1;
    const named = block.groupProtocols.includes(protocol) ? block.group : "";
    return transactionId(
      name,
      incarnation,
      block.first + offset * block.step + (named !== "" && block.step > 1 ? 1 : 0),
      named,
    );
  }

  /**
   * Closes the stream that the last id came from. Ids of that stream that the coordinator has not read by now must
   * never begin a transaction.
   */
  hangUp(): void {
    const stream = this.streams.get(this.last);
    if (stream !== undefined) stream.coordinator.retire(stream.block);
    this.streams.delete(this.last);
  }
}
