/**
 * NATS JetStream: each message gets into the stream once. It is only accepted behind the subject's last message, whose
 * positions say how far the relay has come. Where the stream has removed that message, as a work queue does, `Nats-Msg-Id`
 * lets the server recognize a repetition, but only within the stream's window for duplicates.
 */

import { unescape } from "node:querystring";
import { jetstreamManager, type JetStreamManager, type MsgRequest } from "@nats-io/jetstream";
import { connect, type NatsConnection, type NodeConnectionOptions } from "@nats-io/transport-node";
import type { ReceivedMessage } from "../../node/client/index.ts";
import { NemconError } from "../../runtime/base/errors/index.ts";
import { cloudEvent, uniqueId } from "./event.ts";
import { connectionOptions } from "./nats-access.ts";
import { TooLarge, troubleOf } from "./nats-errors.ts";
import { isInStream, laneName, positionsWith, type LanePositions } from "./positions.ts";
import { headersOf, positionsOf } from "./nats-positions.ts";
import { isMissing } from "./nats-search.ts";
import { sourceText } from "./source.ts";
import type { Answer, Lane, Source, Target, TargetOptions } from "./target.ts";

/** How long a connection may take, in milliseconds. */
const CONNECT_MS = 10_000;
/** How often in a row another writer may be faster before the relay pauses. */
const MOST_RACES = 20;
/** What a stream stores of a message besides its subject, positions and payload, at most. */
const OVERHEAD_BYTES = 256;

/** The subject, as the relay saw it last. */
interface Known {
  readonly manager: JetStreamManager;
  readonly stream: string;
  /** The stream's `max_bytes`. */
  readonly mostBytes: number;
  /** The number of its last message in the stream; 0: there is none. */
  readonly sequence: number;
  readonly positions: LanePositions;
}

export class JetStream implements Target {
  readonly most = 100;
  readonly retriesAlone = true;
  readonly address: string;
  readonly hidden = null;
  private readonly subject: string;
  private readonly source: Source;
  private readonly options: NodeConnectionOptions;
  private connection: NatsConnection | null = null;
  private known: Known | null = null;
  /** The last delivery. Lanes take turns, since each message has to name the one before it. */
  private turn: Promise<unknown> = Promise.resolve();

  /** @param url nats://host:port/SUBJECT; without a subject it is the topic's name @throws NemconError USAGE */
  constructor(url: URL, { source, access = {}, isAtOnce = false }: TargetOptions) {
    if (isAtOnce)
      throw new NemconError(
        "USAGE",
        "--at-once is not supported for NATS, which gets each message once by their order: leave it out.",
      );
    this.address = `${url.protocol}//${url.host}${url.pathname}`;
    this.subject = unescape(url.pathname.slice(1)) || source.topic;
    if (url.host === "" || this.subject.split(".").some((part) => /^[*>]?$|\s/.test(part)))
      throw new NemconError(
        "USAGE",
        "NATS needs a host, and a subject without spaces or wildcards: nats://host/SUBJECT.",
      );
    this.source = source;
    this.options = { ...connectionOptions(url, access), timeout: CONNECT_MS };
  }

  /** A refused login ends a relay only here, where somebody is watching. Later it may be a secret that is being replaced. */
  async check(): Promise<Exclude<Answer, { readonly kind: "refused" }>> {
    try {
      this.known = await this.look();
      return { kind: "accepted" };
    } catch (thrown) {
      return { kind: troubleOf(thrown) === "no access" ? "final" : "unavailable", why: this.explain(thrown) };
    }
  }

  deliver(message: ReceivedMessage, lane: Lane, signal: AbortSignal): Promise<Answer> {
    const answer = this.turn.then(() => this.deliverNow(message, lane, signal));
    this.turn = answer;
    return answer;
  }

  async close(): Promise<void> {
    await this.turn;
    await this.connection?.close();
  }

  private async deliverNow(message: ReceivedMessage, lane: Lane, signal: AbortSignal): Promise<Answer> {
    const payload = Buffer.from(cloudEvent(this.source, message));
    for (let races = 0; ; races += 1) {
      let { known } = this;
      // Whatever goes wrong, the next try looks at the subject again.
      this.known = null;
      try {
        signal.throwIfAborted();
        if (known === null || this.connection?.isClosed() === true) known = await this.look();
        this.known = await this.publish(known, message, lane, payload);
        return { kind: "accepted" };
      } catch (thrown) {
        const trouble = troubleOf(thrown);
        if (trouble === "overtaken" && races < MOST_RACES) continue;
        if (trouble !== "too large") return { kind: "unavailable", why: this.explain(thrown) };
        const what = `${payload.length} bytes are too many (${(thrown as Error).message})`;
        return { kind: "refused", why: `${this.address} refused the message at ${message.position}: ${what}` };
      }
    }
  }

  /** @returns the subject afterwards; null: it is not known */
  private async publish(known: Known, message: ReceivedMessage, lane: Lane, payload: Buffer): Promise<Known | null> {
    const { source, subject } = this;
    if (await this.has(known, message, lane)) return known;
    const positions = positionsWith(known.positions, source, lane, message);
    const { head, sizeBytes } = headersOf(positions, source, message.position);
    // A stream that discards old messages would acknowledge this one, and then discard it with all the others.
    if (payload.length + subject.length + sizeBytes + OVERHEAD_BYTES > known.mostBytes)
      throw new TooLarge(`the stream's max_bytes is ${known.mostBytes}`);
    const { seq, duplicate } = await known.manager.jetstream().publish(subject, payload, {
      headers: head,
      // The window is the whole stream's, and another relay may carry the topic to another of its subjects.
      msgID: uniqueId(source, message, subject),
      expect: { lastSubjectSequence: known.sequence },
    });
    // A duplicate without a number is one of a message that has not been stored yet, and may never be.
    if (seq === 0) throw new Error("an earlier copy of the message is still in flight");
    return duplicate ? null : { ...known, sequence: seq, positions };
  }

  private async has(
    { manager, stream, sequence, positions }: Known,
    message: ReceivedMessage,
    lane: Lane,
  ): Promise<boolean> {
    const { source, subject } = this;
    if (!isInStream(positions, source, lane, message)) return false;
    const from = (seq: number) => manager.streams.getMessage(stream, { seq, next_by_subj: subject } as MsgRequest);
    return !(await isMissing({ sequence, from }, laneName(sourceText(source), lane), message));
  }

  private async look(): Promise<Known> {
    const { subject } = this;
    if (this.connection === null || this.connection.isClosed()) this.connection = await connect(this.options);
    const manager = await jetstreamManager(this.connection, { checkAPI: false });
    const [stream] = await manager.streams.names(subject).next();
    if (stream === undefined)
      throw new Error(`no stream has this subject. Create one: nats stream add ORDERS --subjects ${subject}`);
    const last = await manager.streams.getMessage(stream, { last_by_subj: subject });
    const positions = last === null ? new Map() : positionsOf(last);
    if (positions === null)
      throw new Error("its last message is not a relay's. Choose a subject that only relays write to");
    // The relay's user need not have the right to ask.
    const info = await manager.streams.info(stream).catch(() => null);
    const mostBytes = info !== null && info.config.max_bytes > 0 ? info.config.max_bytes : Number.POSITIVE_INFINITY;
    return { manager, stream, mostBytes, sequence: last?.seq ?? 0, positions };
  }

  private explain(thrown: unknown): string {
    const what = thrown instanceof Error ? thrown.message : String(thrown);
    return `NATS at ${this.address} takes no messages of ${this.subject}: ${what}`;
  }
}
