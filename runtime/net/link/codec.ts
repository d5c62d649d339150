/**
 * The packed layout of a frame's `rows`: the wire between two nodes is defined here and nowhere
 * else. A frame is a sequence of items up to its end. An item is a tag, then:
 *
 *   envelope   id, protocol, [timeout in ms where the tag says so], the body's fields
 *   began      when the transaction of the envelope that follows began, as the difference to the one before it
 *   stamp      Lamport's clock of the envelope that follows; only from nodes that keep a trace
 *   span       the W3C's trace context of the envelope that follows: 25 bytes, then `tracestate`; only of sampled transactions
 *   roster     count, name, role and address of each
 *   disk-space 0 | 1 and the bytes that are free and wanted
 *   retirement service, its last node, count and names of all its nodes, since when, reason
 *   watermark  id, count, ids or ranges of them as text
 *   call       number, method, timeout, client, payload
 *   return     number, 1 and payload | 0 and reason, message
 *
 * Integers are varints. Names of nodes and the prefixes of ids (`coordinator.incarnation.`) are written once
 * a frame and then referred to by number. Golden bytes: test/golden/frames. A change of anything here is a
 * new version; both sides say in the handshake which they read.
 *
 * Bytes that a decoded message holds are views into the frame.
 *
 * A frame begins with its version, the sender's durable sequence, the latest start time that it has heard of, and the
 * positions of others' journals.
 */

import {
  BALLOT_ZERO,
  type Ballot,
  type BranchToken,
  type Decision,
  type Election,
  type Membership,
  type Message,
  type MessageKind,
  type Proposal,
  type SiteState,
  type VoteDetail,
} from "../../../protocols/index.ts";
import {
  ballotValueNumbers,
  decisionNumbers,
  protocolNumbers,
  reasonNumbers,
  roleNumbers,
  type Envelope,
} from "../../engine/index.ts";
import { FrameReader, FrameWriter, type LastRead, numbered, UnreadableBytes } from "../../base/packing/index.ts";
import { packTraceContext, unpackTraceContext, type TraceContext } from "../../base/telemetry/trace-context/index.ts";
import type { CallMethod, ControlMessage } from "./items.ts";

/** The layouts that this version reads and writes, best first. */
export const frameVersions: readonly number[] = [5];

/** Limits of a frame: when one is reached, the next item starts a new frame, so that the receiver accepts each one. */
export const frameBytes = 4 * 1024 * 1024;
export const frameItems = 65_536;

export interface DecodedFrame {
  readonly envelopes: readonly Envelope[];
  readonly side: readonly ControlMessage[];
}

// These numbers are part of the wire format: none is ever reused for something else. Those of messages about a
// transaction are below 64.

const tags = {
  work: 1,
  worked: 2,
  "work-failed": 3,
  prepare: 4,
  vote: 5,
  decision: 6,
  ack: 7,
  inquire: 8,
  pending: 9,
  "not-mine": 10,
  "commit-one-phase": 11,
  "resolve-one-phase": 12,
  "one-phase-result": 13,
  precommit: 20,
  preabort: 21,
  "attempt-ack": 22,
  refused: 23,
  "state-request": 24,
  "state-report": 25,
  "decision-request": 14,
  "decision-reply": 15,
  forget: 16,
  "last-work": 17,
  applied: 18,
  "paxos-prepare": 36,
  "begin-commit": 37,
  "phase-1a": 38,
  "phase-1b": 39,
  "phase-2a": 40,
  "phase-2b": 41,
  nack: 42,
  "outcome-request": 43,
  close: 44,
  forgotten: 45,
  "paxos-last-work": 46,
  "convoy-notice": 47,
  "convoy-noted": 48,
  "convoy-promise": 49,
  conflict: 50,
  "lock-report": 51,
  watermark: 64,
  call: 65,
  return: 66,
  stamp: 67,
  roster: 68,
  "branches-request": 69,
  "branches-report": 70,
  began: 71,
  "disk-space": 72,
  retirement: 73,
  span: 74,
  "external-database": 75,
} as const satisfies Record<MessageKind | ControlMessage["kind"] | "stamp" | "began" | "span", number>;

/** Added to the tag of an envelope that carries a timeout. */
const timed = 0x80;

const replies = numbered<Decision | "uncertain" | "unknown">({ commit: 1, abort: 2, uncertain: 3, unknown: 4 });

const votes = numbered<"yes" | "read-only" | "no" | "last">({ yes: 1, "read-only": 2, no: 3, last: 4 });

const siteStates = numbered<SiteState>({
  waiting: 1,
  precommitted: 2,
  preaborted: 3,
  committed: 4,
  aborted: 5,
  unknown: 6,
});

const outcomes = numbered<"committed" | "aborted" | "unknown">({ committed: 1, aborted: 2, unknown: 3 });

const methods = numbered<CallMethod>({
  query: 1,
  "list-branches": 2,
  "read-messages": 3,
  "free-messages": 4,
  "list-topics": 5,
  "list-parked": 6,
  "await-lock": 7,
  operator: 8,
});

// One writer serves all frames of the process, since a turn is synchronous.
const out = new FrameWriter(64 * 1024);
let lastBegan = 0;

function begin(): void {
  out.clear();
  lastBegan = 0;
}

/** Encodes messages as one frame, or as several if they exceed its limits. */
export function encodeEnvelopes(envelopes: readonly Envelope[]): Buffer[] {
  const frames: Buffer[] = [];
  let items = 0;
  begin();
  for (const envelope of envelopes) {
    if (out.sizeBytes >= frameBytes || items === frameItems) {
      frames.push(out.take());
      items = 0;
      begin();
    }
    writeEnvelope(envelope);
    items += 1;
  }
  if (items > 0) frames.push(out.take());
  return frames;
}

/** Encodes a control message as a frame of its own. */
export function encodeControl(item: ControlMessage): Buffer {
  begin();
  writeSide(item);
  return out.take();
}

/** @throws UnreadableBytes */
export function decodeFrame(bytes: Uint8Array): DecodedFrame {
  const from = new MessageReader(bytes);
  const envelopes: Envelope[] = [];
  const side: ControlMessage[] = [];
  let items = 0;
  while (!from.done) {
    items += 1;
    if (items > frameItems) throw new UnreadableBytes(`more than ${frameItems} items in a frame`);
    const tag = from.byte();
    if (isEnvelope(tag) || tag === tags.began || tag === tags.stamp || tag === tags.span)
      envelopes.push(readEnvelope(from, tag));
    else side.push(readSide(from, tag));
  }
  return { envelopes, side };
}

function isEnvelope(tag: number): boolean {
  return tag < tags.watermark || tag >= timed;
}

function writeBegan(began: number): void {
  const more = began - lastBegan;
  lastBegan = began;
  out.byte(tags.began).varint(more >= 0 ? more * 2 : more * -2 - 1);
}

function writeEnvelope({ transaction, protocol, body, timeoutMs, stamp, began, traceContext }: Envelope): void {
  if (stamp !== undefined) out.byte(tags.stamp).varint(stamp);
  if (traceContext !== undefined) out.byte(tags.span).bytes(packTraceContext(traceContext));
  if (began !== undefined) writeBegan(began);
  out.byte(timeoutMs === undefined ? tags[body.kind] : tags[body.kind] + timed);
  out.id(transaction);
  out.byte(protocolNumbers.code[protocol]);
  if (timeoutMs !== undefined) out.varint(Math.max(0, Math.ceil(timeoutMs)));
  writeBody(body);
}

/** @param first the envelope's tag, or that of its Lamport stamp, its start time or its trace context, which stand before it */
function readEnvelope(from: MessageReader, first: number): Envelope {
  let stamp: number | undefined;
  let began: number | undefined;
  let traceContext: TraceContext | undefined;
  let tag = first;
  for (; !isEnvelope(tag); tag = from.byte())
    if (tag === tags.began) began = from.began();
    else if (tag === tags.stamp) stamp = from.varint();
    else if (tag === tags.span) traceContext = unpackTraceContext(from.bytes());
    else throw new UnreadableBytes("a stamp or a start time without its message");
  const transaction = from.id();
  const protocol = protocolNumbers.name(from.byte());
  const timeoutMs = tag < timed ? undefined : from.varint();
  const body = readBody(from, tag < timed ? tag : tag - timed);
  // Each one has all fields, since code for objects of one shape is several times faster.
  return { transaction, protocol, body, timeoutMs, began, stamp, traceContext };
}

function writeBody(body: Message): void {
  switch (body.kind) {
    case "work":
      writeToken(body.token);
      out.varint(body.item).bytes(body.work);
      return;
    case "worked":
      writeToken(body.token);
      out.varint(body.item).bytes(body.result);
      return;
    case "work-failed":
      writeToken(body.token);
      out.varint(body.item).byte(reasonNumbers.code[body.reason]).text(body.detail);
      out.flag(body.usable);
      return;
    case "prepare":
    case "last-work":
      out.names(body.participants);
      writeToken(body.token);
      out.varint(body.workCount);
      out.optional(body.work);
      return;
    case "vote":
      out.byte(votes.code[body.vote]);
      if (body.vote === "no") out.byte(reasonNumbers.code[body.reason]).text(body.detail);
      else out.bytes(body.result);
      return;
    case "decision":
      out.byte(decisionNumbers.code[body.decision]);
      return;
    case "ack":
      out.byte(decisionNumbers.code[body.decision]);
      out.flag(body.heuristic !== null);
      if (body.heuristic !== null) out.text(body.heuristic);
      return;
    case "commit-one-phase":
      writeToken(body.token);
      out.varint(body.workCount);
      out.optional(body.work);
      return;
    case "one-phase-result":
      out.byte(outcomes.code[body.outcome]);
      if (body.outcome === "aborted") out.byte(reasonNumbers.code[body.reason]).text(body.detail);
      else if (body.outcome === "unknown") out.text(body.report);
      else out.bytes(body.result);
      return;
    case "decision-reply":
      out.byte(replies.code[body.answer]);
      return;
    case "precommit":
    case "preabort":
    case "attempt-ack":
    case "state-request":
      writeElection(body.election);
      return;
    case "refused":
      writeElection(body.elected);
      return;
    case "state-report":
      writeElection(body.election);
      out.byte(siteStates.code[body.state]);
      writeElection(body.attempt);
      out.flag(body.restarted);
      return;
    case "conflict":
      out.text(body.detail);
      return;
    case "lock-report":
      out.list(body.waitsFor, (id) => out.id(id));
      out.flag(body.waitsForSubmit);
      out.flag(body.blocks !== null);
      if (body.blocks !== null) out.id(body.blocks);
      return;
    case "convoy-notice":
      out.id(body.convoy);
      return;
    case "convoy-promise":
      writeBallot(body.ballot);
      out.id(body.convoy);
      return;
    case "convoy-noted":
    case "applied":
    case "inquire":
    case "pending":
    case "not-mine":
    case "resolve-one-phase":
    case "decision-request":
    case "forget":
      return;
    case "paxos-prepare":
    case "paxos-last-work":
      writeMembership(body.membership);
      writeToken(body.token);
      out.varint(body.workCount);
      out.optional(body.work);
      return;
    case "begin-commit":
      writeMembership(body.membership);
      return;
    case "phase-1a":
      writeBallot(body.ballot);
      out.byte(body.yields ? 1 : 0);
      return;
    case "nack":
      writeBallot(body.ballot);
      return;
    case "phase-1b":
      writeBallot(body.ballot);
      writeMaybeMembership(body.membership);
      out.list(body.casts, ({ participant, value, ballot }) => {
        writeProposal({ participant, value });
        writeBallot(ballot);
      });
      out.flag(body.star !== null);
      if (body.star !== null) writeBallot(body.star);
      out.list(body.words, writeWord);
      return;
    case "phase-2a":
      writeBallot(body.ballot);
      writeMaybeMembership(body.membership);
      out.list(body.proposals, writeProposal);
      out.list(body.words, writeWord);
      out.flag(body.begins);
      return;
    case "phase-2b":
      writeBallot(body.ballot);
      writeMaybeMembership(body.membership);
      out.list(body.accepted, writeProposal);
      out.list(body.words, writeWord);
      return;
    case "outcome-request":
      writeMaybeMembership(body.membership);
      return;
    case "close":
      out.byte(decisionNumbers.code[body.decision]);
      return;
    case "forgotten":
      out.flag(body.decision !== null);
      if (body.decision !== null) out.byte(decisionNumbers.code[body.decision]);
      return;
    default:
      body satisfies never;
  }
}

function writeBallot({ counter, node, incarnation }: Ballot): void {
  out.varint(counter);
  if (counter === 0) return;
  out.nodeName(node);
  out.varint(incarnation);
}

function writeMembership({ coordinator, participants, group }: Membership): void {
  out.nodeName(coordinator);
  out.names(participants);
  out.varint(group.version);
  out.names(group.acceptors);
}

function writeMaybeMembership(membership: Membership | null): void {
  out.flag(membership !== null);
  if (membership !== null) writeMembership(membership);
}

function writeProposal({ participant, value }: Proposal): void {
  out.nodeName(participant);
  out.byte(ballotValueNumbers.code[value]);
}

function writeWord({ participant, result, reason, detail }: VoteDetail): void {
  out.nodeName(participant);
  out.bytes(result);
  out.flag(reason !== null);
  if (reason !== null) out.byte(reasonNumbers.code[reason]);
  out.text(detail);
}

/** Shared objects for the most frequent messages. That is safe, since messages are never modified. */
const decisionBodies: Readonly<Record<Decision, Message>> = {
  commit: { kind: "decision", decision: "commit" },
  abort: { kind: "decision", decision: "abort" },
};
const plainAcks: Readonly<Record<Decision, Message>> = {
  commit: { kind: "ack", decision: "commit", heuristic: null },
  abort: { kind: "ack", decision: "abort", heuristic: null },
};

function readBody(from: MessageReader, tag: number): Message {
  switch (tag) {
    case tags.work:
      return { kind: "work", token: from.token(), item: from.varint(), work: from.bytes() };
    case tags.worked:
      return { kind: "worked", token: from.heldToken(), item: from.varint(), result: from.bytes() };
    case tags["work-failed"]:
      return {
        kind: "work-failed",
        token: from.token(),
        item: from.varint(),
        reason: reasonNumbers.name(from.byte()),
        detail: from.text(),
        usable: from.flag(),
      };
    case tags.prepare:
    case tags["last-work"]:
      return {
        kind: tag === tags.prepare ? "prepare" : "last-work",
        participants: from.names(),
        token: from.token(),
        workCount: from.varint(),
        work: from.optional(),
      };
    case tags.vote: {
      const vote = votes.name(from.byte());
      if (vote === "no") return { kind: "vote", vote, reason: reasonNumbers.name(from.byte()), detail: from.text() };
      return from.vote(vote);
    }
    case tags.decision:
      return decisionBodies[decisionNumbers.name(from.byte())];
    case tags.ack: {
      const decision = decisionNumbers.name(from.byte());
      return from.flag() ? { kind: "ack", decision, heuristic: from.text() } : plainAcks[decision];
    }
    case tags.applied:
      return { kind: "applied" };
    case tags.conflict:
      return { kind: "conflict", detail: from.text() };
    case tags["lock-report"]:
      return {
        kind: "lock-report",
        waitsFor: from.list(() => from.id()),
        waitsForSubmit: from.flag(),
        blocks: from.flag() ? from.id() : null,
      };
    case tags["convoy-notice"]:
      return { kind: "convoy-notice", convoy: from.id() };
    case tags["convoy-noted"]:
      return { kind: "convoy-noted" };
    case tags["convoy-promise"]:
      return { kind: "convoy-promise", ballot: from.ballot(), convoy: from.id() };
    case tags.inquire:
      return { kind: "inquire" };
    case tags.pending:
      return { kind: "pending" };
    case tags["not-mine"]:
      return { kind: "not-mine" };
    case tags["commit-one-phase"]:
      return { kind: "commit-one-phase", token: from.token(), workCount: from.varint(), work: from.optional() };
    case tags["resolve-one-phase"]:
      return { kind: "resolve-one-phase" };
    case tags["decision-request"]:
      return { kind: "decision-request" };
    case tags["decision-reply"]:
      return { kind: "decision-reply", answer: replies.name(from.byte()) };
    case tags.forget:
      return { kind: "forget" };
    case tags["one-phase-result"]: {
      const outcome = outcomes.name(from.byte());
      if (outcome === "committed") return { kind: "one-phase-result", outcome, result: from.bytes() };
      if (outcome === "unknown") return { kind: "one-phase-result", outcome, report: from.text() };
      return { kind: "one-phase-result", outcome, reason: reasonNumbers.name(from.byte()), detail: from.text() };
    }
    case tags["paxos-prepare"]:
    case tags["paxos-last-work"]:
      return {
        kind: tag === tags["paxos-prepare"] ? "paxos-prepare" : "paxos-last-work",
        membership: from.membership(),
        token: from.token(),
        workCount: from.varint(),
        work: from.optional(),
      };
    case tags["begin-commit"]:
      return { kind: "begin-commit", membership: from.membership() };
    case tags["phase-1a"]:
      return { kind: "phase-1a", ballot: from.ballot(), yields: from.flag() };
    case tags["phase-1b"]:
      return {
        kind: "phase-1b",
        ballot: from.ballot(),
        membership: from.maybe(() => from.membership()),
        casts: from.list(() => ({ ...from.proposal(), ballot: from.ballot() })),
        star: from.maybe(() => from.ballot()),
        words: from.list(() => from.word()),
      };
    case tags["phase-2a"]:
      return from.phase2a();
    case tags["phase-2b"]:
      return from.phase2b();
    case tags.nack:
      return { kind: "nack", ballot: from.ballot() };
    case tags["outcome-request"]:
      return { kind: "outcome-request", membership: from.maybe(() => from.membership()) };
    case tags.close:
      return { kind: "close", decision: decisionNumbers.name(from.byte()) };
    case tags.forgotten:
      return { kind: "forgotten", decision: from.maybe(() => decisionNumbers.name(from.byte())) };
    case tags.precommit:
      return { kind: "precommit", election: from.election() };
    case tags.preabort:
      return { kind: "preabort", election: from.election() };
    case tags["attempt-ack"]:
      return { kind: "attempt-ack", election: from.election() };
    case tags.refused:
      return { kind: "refused", elected: from.election() };
    case tags["state-request"]:
      return { kind: "state-request", election: from.election() };
    case tags["state-report"]:
      return {
        kind: "state-report",
        election: from.election(),
        state: siteStates.name(from.byte()),
        attempt: from.election(),
        restarted: from.flag(),
      };
    default:
      throw new UnreadableBytes(`no message has the tag ${tag}`);
  }
}

function readPhase2a(from: MessageReader): Message {
  return {
    kind: "phase-2a",
    ballot: from.ballot(),
    membership: from.maybe(() => from.membership()),
    proposals: from.list(() => from.proposal()),
    words: from.list(() => from.word()),
    begins: from.flag(),
  };
}

function readPhase2b(from: MessageReader): Message {
  return {
    kind: "phase-2b",
    ballot: from.ballot(),
    membership: from.maybe(() => from.membership()),
    accepted: from.list(() => from.proposal()),
    words: from.list(() => from.word()),
  };
}

function readMembership(from: MessageReader): Membership {
  return {
    coordinator: from.nodeName(),
    participants: from.names(),
    group: { version: from.varint(), acceptors: from.list(() => from.nodeName()) },
  };
}

function writeSide(item: ControlMessage): void {
  out.byte(tags[item.kind]);
  switch (item.kind) {
    case "watermark":
      out.id(item.below);
      out.varint(item.except.length);
      for (const id of item.except) out.id(id);
      return;
    case "call":
      out
        .varint(item.id)
        .byte(methods.code[item.method])
        .varint(Math.max(0, Math.ceil(item.timeoutMs)));
      out.text(item.client).bytes(item.payload);
      return;
    case "return":
      out.varint(item.id);
      out.flag(item.ok);
      if (item.ok) out.bytes(item.payload);
      else out.text(item.error.reason).text(item.error.message);
      return;
    case "external-database":
      out.flag(item.takesConvoys);
      return;
    case "disk-space":
      out.flag(item.shortage !== null);
      if (item.shortage !== null) out.varint(item.shortage.freeBytes).varint(item.shortage.wantedBytes);
      return;
    case "roster":
      out.varint(item.members.length);
      for (const { node, role, address } of item.members) {
        out.nodeName(node);
        out.byte(roleNumbers.code[role]).text(address);
      }
      return;
    case "retirement":
      out.nodeName(item.service);
      out.nodeName(item.node);
      out.names(item.retired);
      out.varint(item.sinceMs).text(item.reason);
      return;
    case "branches-request":
      out.varint(item.ranges.length);
      for (const range of item.ranges) out.id(range);
      out.id(item.after);
      return;
    case "branches-report":
      out.flag(item.isOpen);
      out.flag(item.isLast);
      out.varint(item.committed.length);
      for (const { transaction, protocol, participants } of item.committed) {
        out.id(transaction);
        out.byte(protocolNumbers.code[protocol]);
        out.names(participants);
      }
      out.names(item.participants);
      return;
    default:
      item satisfies never;
  }
}

function readSide(from: MessageReader, tag: number): ControlMessage {
  switch (tag) {
    case tags.watermark:
      return { kind: "watermark", below: from.id(), except: from.list(() => from.id()) };
    case tags.call:
      return {
        kind: "call",
        id: from.varint(),
        method: methods.name(from.byte()),
        timeoutMs: from.varint(),
        client: from.text(),
        payload: from.bytes(),
      };
    case tags.return: {
      const id = from.varint();
      if (from.flag()) return { kind: "return", id, ok: true, payload: from.bytes() };
      return { kind: "return", id, ok: false, error: { reason: from.text(), message: from.text() } };
    }
    case tags.roster:
      return {
        kind: "roster",
        members: from.list(() => ({
          node: from.nodeName(),
          role: roleNumbers.name(from.byte()),
          address: from.text(),
        })),
      };
    case tags["external-database"]:
      return { kind: "external-database", takesConvoys: from.flag() };
    case tags["disk-space"]:
      return {
        kind: "disk-space",
        shortage: from.flag() ? { freeBytes: from.varint(), wantedBytes: from.varint() } : null,
      };
    case tags.retirement:
      return {
        kind: "retirement",
        service: from.nodeName(),
        node: from.nodeName(),
        retired: from.names(),
        sinceMs: from.varint(),
        reason: from.text(),
      };
    case tags["branches-request"]:
      return { kind: "branches-request", ranges: from.list(() => from.id()), after: from.id() };
    case tags["branches-report"]:
      return {
        kind: "branches-report",
        isOpen: from.flag(),
        isLast: from.flag(),
        committed: from.list(() => ({
          transaction: from.id(),
          protocol: protocolNumbers.name(from.byte()),
          participants: from.names(),
        })),
        participants: from.names(),
      };
    default:
      throw new UnreadableBytes(`no item has the tag ${tag}`);
  }
}

function writeToken(token: BranchToken | null): void {
  if (token === null) out.varint(0);
  else out.varint(token.incarnation + 1).varint(token.number);
}

/** An election with round 0 has no node. */
function writeElection({ round, node }: Election): void {
  out.varint(round);
  if (round > 0) out.nodeName(node);
}

let recentVote: Message & { kind: "vote"; vote: "yes" | "read-only" | "last" } = {
  kind: "vote",
  vote: "yes",
  result: new Uint8Array(0),
};

/** Reads the parts that several kinds of messages have. */
class MessageReader extends FrameReader {
  private lastBegan = 0;
  private readonly lastMembership: LastRead<Membership> = { value: null, from: 0, to: 0 };
  private readonly lastPhase2a: LastRead<Message> = { value: null, from: 0, to: 0 };
  private readonly lastPhase2b: LastRead<Message> = { value: null, from: 0, to: 0 };

  /** Returns the object of the previous vote if this vote is equal to it, as most are. */
  vote(vote: "yes" | "read-only" | "last"): Message {
    const result = this.usualBytes();
    if (recentVote.vote === vote && recentVote.result === result) return recentVote;
    const said = { kind: "vote", vote, result } as const;
    // A longer result is a part of its frame, which it would keep in memory.
    if (result.buffer.byteLength === result.length) recentVote = said;
    return said;
  }

  /** Reads a start time, written by `writeBegan` as the difference to the one before. */
  began(): number {
    const zigzag = this.varint();
    this.lastBegan += zigzag % 2 === 0 ? zigzag / 2 : -(zigzag + 1) / 2;
    if (!Number.isSafeInteger(this.lastBegan) || this.lastBegan < 0) throw new UnreadableBytes("a begin out of range");
    return this.lastBegan;
  }

  token(): BranchToken | null {
    const incarnation = this.varint();
    return incarnation === 0 ? null : { incarnation: incarnation - 1, number: this.varint() };
  }

  heldToken(): BranchToken {
    const token = this.token();
    if (token === null) throw new UnreadableBytes("a branch without its token");
    return token;
  }

  ballot(): Ballot {
    const counter = this.varint();
    if (counter === 0) return BALLOT_ZERO;
    return { counter, node: this.nodeName(), incarnation: this.varint() };
  }

  membership(): Membership {
    return this.repeated(this.lastMembership, readMembership);
  }

  phase2a(): Message {
    return this.repeated(this.lastPhase2a, readPhase2a);
  }

  phase2b(): Message {
    return this.repeated(this.lastPhase2b, readPhase2b);
  }

  proposal(): Proposal {
    return { participant: this.nodeName(), value: ballotValueNumbers.name(this.byte()) };
  }

  word(): VoteDetail {
    return {
      participant: this.nodeName(),
      result: this.usualBytes(),
      reason: this.maybe(() => reasonNumbers.name(this.byte())),
      detail: this.text(),
    };
  }

  election(): Election {
    const round = this.varint();
    return { round, node: round === 0 ? "" : this.nodeName() };
  }
}
