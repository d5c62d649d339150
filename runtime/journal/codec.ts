/**
 * The packed layout of a journal row: the only file that knows it.
 * `test/golden/journal` holds its bytes; any change of what is written raises `ROW_FORMAT`.
 *
 *   byte     format
 *   4 bytes  checksum: CRC-32 of all that follows, seeded with the format; little-endian
 *   varint   sequence, incarnation, chain (the checksum of the row before, or the log's origin)
 *   entries, one after the other, until the end
 *
 * Names of nodes and the prefixes of ids are written once a row, as in frames (runtime/base/packing/names-and-ids.ts).
 *
 * The tags of entries: 1 is a protocol's record; 2 and 3 a finished transaction, with or without its outcome; 4 a
 * watermark with its exceptions; 5 drops the outcomes up to an id; 6 and 9 are a peer's journal position when it
 * linked, and since; 7 and 10 a group of acceptors, where 10 also covers ids that name no group; 8 a restore or a
 * retirement; 11 the members of a convoy that acceptors decide.
 */

import { crc32 } from "node:zlib";

import {
  BALLOT_ZERO,
  type Ballot,
  type BranchToken,
  type OutcomeRow,
  type Election,
  type LogRecord,
  type Membership,
  type Proposal,
} from "../../protocols/index.ts";
import {
  ballotValueNumbers,
  decisionNumbers,
  protocolNumbers,
  reasonNumbers,
  roleNumbers,
  type Entry,
  type GroupEntry,
} from "../engine/index.ts";
import { FrameReader, FrameWriter, numbered, Reader, UnreadableBytes } from "../base/packing/index.ts";

/**
 * The newest format. 3 adds an entry, 4 the reason NOT_JOINED, and 5 the entry and the record of convoys. Only rows that
 * need one are written in it.
 */
export const ROW_FORMAT = 5;
const OLDEST_FORMAT = 2;
const CHECKSUM_AT = 1;
const HEADER_BYTES = 5;

/** The first fields of every row. */
export interface RowHeader {
  readonly sequence: number;
  readonly incarnation: number;
  /** The checksum of the row before. It shows when a row comes from another journal, or another copy of this one. */
  readonly chain: number;
}

// These numbers are on disk: a new name gets a new number, and no number is ever reused.

const entryTags = {
  record: 1,
  closed: 2,
  dropped: 3,
  watermark: 4,
  forgotten: 5,
  peer: 6,
  group: 7,
  service: 8,
  heard: 9,
  convoy: 11,
} as const satisfies Record<Entry["kind"], number>;
/** Format 3: the id `unnamedBelow`, then the fields of a group. */
const GROUP_OF_UNNAMED = 10;
const recordTags = {
  commit: 1,
  "one-phase": 2,
  prepare: 3,
  damaged: 4,
  collecting: 5,
  abort: 6,
  heuristic: 7,
  told: 8,
  "prepared-after-restart": 9,
  "paxos-prepare": 20,
  promise: 21,
  accept: 22,
  "in-convoy": 23,
  precommit: 10,
  preabort: 11,
  elected: 12,
  decided: 13,
  "last-resource": 14,
} as const satisfies Record<LogRecord["kind"], number>;
const outcomes = numbered<OutcomeRow["outcome"]>({ committed: 1, aborted: 2, heuristic: 3, "read-only": 4 });
const untils = numbered<OutcomeRow["until"]>({ retention: 1, closed: 2, acknowledged: 3 });

/** Packs rows, one after the other, in one buffer that is reused. */
export class RowWriter {
  private readonly out = new FrameWriter(64 * 1024);
  /** The oldest format that has all entries of the row, so that an earlier release can still read it. */
  private format = OLDEST_FORMAT;

  /** Begins a row. `header.chain` is the checksum of the row before it. */
  begin(header: RowHeader): void {
    this.format = OLDEST_FORMAT;
    this.out.byte(0).byte(0).byte(0).byte(0).byte(0);
    this.out.varint(header.sequence).varint(header.incarnation).varint(header.chain);
  }

  get sizeBytes(): number {
    return this.out.sizeBytes;
  }

  add(entry: Entry): void {
    const { out } = this;
    if (entry.kind === "group" && entry.unnamedBelow !== undefined) {
      this.format = Math.max(this.format, 3);
      out.byte(GROUP_OF_UNNAMED).text(entry.unnamedBelow);
    } else out.byte(entryTags[entry.kind]);
    switch (entry.kind) {
      case "record":
        out.id(entry.transaction).byte(protocolNumbers.code[entry.protocol]);
        return this.record(entry.record);
      case "closed":
        out.id(entry.transaction).byte(protocolNumbers.code[entry.protocol]).varint(entry.atMs);
        return this.closed(entry.outcome);
      case "dropped":
        out.id(entry.transaction);
        return;
      case "convoy":
        this.format = 5;
        out.id(entry.transaction).varint(entry.members.length);
        for (const member of entry.members) out.id(member);
        return;
      case "watermark":
        out.nodeName(entry.coordinator);
        out.text(entry.below).varint(entry.except.length);
        for (const id of entry.except) out.text(id);
        return;
      case "forgotten":
        out.text(entry.through).byte(entry.byAcceptors ? 1 : 0);
        return;
      case "peer":
        out.nodeName(entry.node);
        out
          .byte(roleNumbers.code[entry.role])
          .text(entry.log)
          .varint(entry.incarnation)
          .varint(entry.boot)
          .varint(entry.sequence);
        return;
      case "heard":
        out.nodeName(entry.node);
        out.varint(entry.sequence);
        return;
      case "group":
        out.varint(entry.version).text(entry.from).varint(entry.acceptors.length);
        for (const { node, address } of entry.acceptors) {
          out.nodeName(node);
          out.text(address);
        }
        out
          .byte(entry.isOver ? 1 : 0)
          .text(entry.reason)
          .varint(entry.atMs);
        return;
      case "service":
        out.nodeName(entry.node);
        out.names(entry.retired);
        out.text(entry.service).varint(entry.sinceMs).text(entry.reason);
        return;
      default:
        entry satisfies never;
    }
  }

  /** Ends the row. The next row needs `checksum` as its chain. */
  finish(): { readonly body: Buffer; readonly checksum: number } {
    const body = this.out.take();
    const checksum = crc32(fieldsOf(body), this.format);
    body[0] = this.format;
    body.writeUInt32LE(checksum, CHECKSUM_AT);
    return { body, checksum };
  }

  private record(record: LogRecord): void {
    const { out } = this;
    out.byte(recordTags[record.kind]);
    switch (record.kind) {
      case "commit":
      case "collecting":
        out.names(record.participants);
        return;
      case "abort":
        out.names(record.participants);
        out.byte(this.codeOf(record.reason)).text(record.detail);
        return;
      case "last-resource":
        out.nodeName(record.participant);
        out.names(record.participants);
        return;
      case "one-phase":
        out.nodeName(record.participant);
        return;
      case "prepare":
        out.nodeName(record.coordinator);
        out.names(record.participants);
        this.token(record.token);
        out.bytes(record.redo).bytes(record.result);
        return;
      case "damaged":
        out.byte(decisionNumbers.code[record.decision]).text(record.detail);
        return;
      case "paxos-prepare":
        this.membership(record.membership);
        this.token(record.token);
        out.byte(record.redo === null ? 0 : 1);
        if (record.redo !== null) out.bytes(record.redo);
        out.bytes(record.result);
        return;
      case "promise":
        return this.ballot(record.ballot);
      case "in-convoy":
        this.format = 5;
        out.id(record.convoy);
        return;
      case "accept":
        this.ballot(record.ballot);
        out.byte(record.membership === null ? 0 : 1);
        if (record.membership === null) return;
        this.membership(record.membership);
        return this.proposals(record.proposals);
      case "heuristic":
        out.byte(decisionNumbers.code[record.did]).text(record.reason);
        return;
      case "told":
        out.byte(decisionNumbers.code[record.decision]);
        return;
      case "prepared-after-restart":
        return;
      case "precommit":
      case "preabort":
        this.election(record.election);
        out.names(record.participants);
        return;
      case "elected":
        return this.election(record.election);
      case "decided":
        out.byte(decisionNumbers.code[record.decision]).byte(this.codeOf(record.reason));
        out.text(record.detail);
        out.names(record.participants);
        return;
      default:
        record satisfies never;
    }
  }

  private codeOf(reason: OutcomeRow["reason"]): number {
    if (reason === "NOT_JOINED") this.format = Math.max(this.format, 4);
    return reason === null ? 0 : reasonNumbers.code[reason];
  }

  private closed(closed: OutcomeRow): void {
    const { out } = this;
    out.byte(outcomes.code[closed.outcome]).byte(this.codeOf(closed.reason));
    out.text(closed.detail).byte(closed.result === null ? 0 : 1);
    if (closed.result !== null) out.bytes(closed.result);
    out.names(closed.participants);
    out.byte(untils.code[closed.until]);
  }

  private election({ round, node }: Election): void {
    this.out.varint(round);
    this.out.nodeName(node);
  }

  private token(token: BranchToken | null): void {
    this.out.byte(token === null ? 0 : 1);
    if (token !== null) this.out.varint(token.incarnation).varint(token.number);
  }

  private ballot({ counter, node, incarnation }: Ballot): void {
    this.out.varint(counter);
    if (counter === 0) return;
    this.out.nodeName(node);
    this.out.varint(incarnation);
  }

  private membership({ coordinator, participants, group }: Membership): void {
    this.out.nodeName(coordinator);
    this.out.names(participants);
    this.out.varint(group.version);
    this.out.names(group.acceptors);
  }

  private proposals(proposals: readonly Proposal[]): void {
    this.out.varint(proposals.length);
    for (const { participant, value } of proposals) {
      this.out.nodeName(participant);
      this.out.byte(ballotValueNumbers.code[value]);
    }
  }
}

/** The format in which a row was written; null: it is too short to be a row. */
export function formatOf(body: Uint8Array): number | null {
  return body.length > HEADER_BYTES ? (body[0] ?? null) : null;
}

/** The checksum stored in a row, which the next row has as its chain. */
export function checksumOf(body: Buffer): number {
  return body.readUInt32LE(CHECKSUM_AT);
}

/** Whether a row's bytes match its checksum, which covers the format too. */
export function isWhole(body: Buffer): boolean {
  return body.length > HEADER_BYTES && crc32(fieldsOf(body), body[0]) === checksumOf(body);
}

/** What follows a row's format and checksum. */
export function fieldsOf(body: Uint8Array): Uint8Array {
  return body.subarray(HEADER_BYTES);
}

/** @throws UnreadableBytes */
export function readHeader(body: Uint8Array): RowHeader {
  return headerFrom(new Reader(fieldsOf(body)));
}

/**
 * Unpacks the entries of an undamaged row. Their bytes are views into the row.
 * @throws UnreadableBytes if the row has a format or a tag that this version does not know
 */
export function readEntries(body: Uint8Array): Entry[] {
  const format = formatOf(body) ?? 0;
  if (format < OLDEST_FORMAT || format > ROW_FORMAT) throw new UnreadableBytes(`it has format ${format}`);
  const from = new FrameReader(fieldsOf(body));
  headerFrom(from);
  const reader = new EntryReader(from);
  const entries: Entry[] = [];
  while (!from.done) entries.push(reader.entry(from.byte()));
  return entries;
}

export function headerFrom(from: Reader): RowHeader {
  return { sequence: from.varint(), incarnation: from.varint(), chain: from.varint() };
}

export class EntryReader {
  private readonly from: FrameReader;

  constructor(from: FrameReader) {
    this.from = from;
  }

  /** Reads the fields that follow a tag. */
  entry(tag: number): Entry {
    const { from } = this;
    switch (tag) {
      case entryTags.record:
        return {
          kind: "record",
          transaction: from.id(),
          protocol: protocolNumbers.name(from.byte()),
          record: this.record(),
        };
      case entryTags.closed:
        return this.closed();
      case entryTags.dropped:
        return { kind: "dropped", transaction: from.id() };
      case entryTags.convoy:
        return { kind: "convoy", transaction: from.id(), members: from.list(() => from.id()) };
      case entryTags.watermark:
        return {
          kind: "watermark",
          coordinator: from.nodeName(),
          below: from.text(),
          except: from.list(() => from.text()),
        };
      case entryTags.forgotten:
        return { kind: "forgotten", through: from.text(), byAcceptors: from.byte() === 1 };
      case entryTags.peer:
        return {
          kind: "peer",
          node: from.nodeName(),
          role: roleNumbers.name(from.byte()),
          log: from.text(),
          incarnation: from.varint(),
          boot: from.varint(),
          sequence: from.varint(),
        };
      case entryTags.heard:
        return { kind: "heard", node: from.nodeName(), sequence: from.varint() };
      case entryTags.group:
        return this.group();
      case GROUP_OF_UNNAMED:
        return { unnamedBelow: from.text(), ...this.group() };
      case entryTags.service:
        return {
          kind: "service",
          node: from.nodeName(),
          retired: from.names(),
          service: from.text(),
          sinceMs: from.varint(),
          reason: from.text(),
        };
      default:
        throw new UnreadableBytes(`no entry has the tag ${tag}`);
    }
  }

  private group(): GroupEntry {
    const { from } = this;
    return {
      kind: "group",
      version: from.varint(),
      from: from.text(),
      acceptors: from.list(() => ({ node: from.nodeName(), address: from.text() })),
      isOver: from.byte() === 1,
      reason: from.text(),
      atMs: from.varint(),
    };
  }

  private record(): LogRecord {
    const { from } = this;
    const tag = from.byte();
    switch (tag) {
      case recordTags.commit:
        return { kind: "commit", participants: from.names() };
      case recordTags["one-phase"]:
        return { kind: "one-phase", participant: from.nodeName() };
      case recordTags["last-resource"]:
        return { kind: "last-resource", participant: from.nodeName(), participants: from.names() };
      case recordTags.prepare:
        return {
          kind: "prepare",
          coordinator: from.nodeName(),
          participants: from.names(),
          token: this.token(),
          redo: this.bytes(),
          result: this.bytes(),
        };
      case recordTags.damaged:
        return { kind: "damaged", decision: this.committed(), detail: from.text() };
      case recordTags["paxos-prepare"]:
        return {
          kind: "paxos-prepare",
          membership: this.membership(),
          token: this.token(),
          redo: from.byte() === 0 ? null : this.bytes(),
          result: this.bytes(),
        };
      case recordTags.promise:
        return { kind: "promise", ballot: this.ballot() };
      case recordTags["in-convoy"]:
        return { kind: "in-convoy", convoy: from.id() };
      case recordTags.accept: {
        const ballot = this.ballot();
        if (from.byte() === 0) return { kind: "accept", ballot, membership: null, proposals: [] };
        return { kind: "accept", ballot, membership: this.membership(), proposals: this.proposals() };
      }
      case recordTags.collecting:
        return { kind: "collecting", participants: from.names() };
      case recordTags.abort:
        return {
          kind: "abort",
          participants: from.names(),
          reason: reasonNumbers.name(from.byte()),
          detail: from.text(),
        };
      case recordTags.heuristic:
        return { kind: "heuristic", did: decisionNumbers.name(from.byte()), reason: from.text() };
      case recordTags.told:
        return { kind: "told", decision: decisionNumbers.name(from.byte()) };
      case recordTags["prepared-after-restart"]:
        return { kind: "prepared-after-restart" };
      case recordTags.precommit:
        return { kind: "precommit", election: this.election(), participants: from.names() };
      case recordTags.preabort:
        return { kind: "preabort", election: this.election(), participants: from.names() };
      case recordTags.elected:
        return { kind: "elected", election: this.election() };
      case recordTags.decided: {
        const decision = decisionNumbers.name(from.byte());
        const reason = from.byte();
        return {
          kind: "decided",
          decision,
          reason: reason === 0 ? null : reasonNumbers.name(reason),
          detail: from.text(),
          participants: from.names(),
        };
      }
      default:
        throw new UnreadableBytes(`no record has the tag ${tag}`);
    }
  }

  private closed(): Entry {
    const { from } = this;
    const transaction = from.id();
    const protocol = protocolNumbers.name(from.byte());
    const atMs = from.varint();
    const outcome = outcomes.name(from.byte());
    const reason = from.byte();
    return {
      kind: "closed",
      transaction,
      protocol,
      outcome: {
        outcome,
        reason: reason === 0 ? null : reasonNumbers.name(reason),
        detail: from.text(),
        result: from.byte() === 0 ? null : this.bytes(),
        participants: from.names(),
        until: untils.name(from.byte()),
      },
      atMs,
    };
  }

  /** Only a commit can be damaged. */
  private committed(): "commit" {
    const decision = decisionNumbers.name(this.from.byte());
    if (decision !== "commit") throw new UnreadableBytes(`a damaged ${decision}`);
    return decision;
  }

  private token(): BranchToken | null {
    const { from } = this;
    return from.byte() === 0 ? null : { incarnation: from.varint(), number: from.varint() };
  }

  private ballot(): Ballot {
    const counter = this.from.varint();
    if (counter === 0) return BALLOT_ZERO;
    return { counter, node: this.from.nodeName(), incarnation: this.from.varint() };
  }

  private membership(): Membership {
    return {
      coordinator: this.from.nodeName(),
      participants: this.from.names(),
      group: { version: this.from.varint(), acceptors: this.from.names() },
    };
  }

  private proposals(): Proposal[] {
    return this.from.list(() => ({
      participant: this.from.nodeName(),
      value: ballotValueNumbers.name(this.from.byte()),
    }));
  }

  private election(): Election {
    return { round: this.from.varint(), node: this.from.nodeName() };
  }

  /** A view: most entries of a replay are dropped a few rows later, and copies would take most of its time. */
  private bytes(): Uint8Array {
    const { buffer, byteOffset, length } = this.from.bytes();
    return new Uint8Array(buffer, byteOffset, length);
  }
}
