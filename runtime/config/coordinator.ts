/** The configuration of a coordinator. */

import { z } from "zod";
import { isProtocolName, protocols } from "../../protocols/index.ts";
import { limits } from "../values/index.ts";
import { acceptorList, bytes, count, milliseconds, oneOf, path, retentionMilliseconds } from "./kinds.ts";
import {
  cluster,
  common,
  host,
  leaseMs,
  listen,
  node,
  ownAddress,
  peers,
  sharedJournal,
  stopMs,
  zone,
} from "./shared.ts";

const MiB = 1024 * 1024;

/** All protocols, and "auto": Paxos Commit if acceptors are configured, else two-phase commit. */
const protocolNames = ["auto", ...Object.keys(protocols).filter(isProtocolName)] as const;

const protocol = z
  .strictObject({
    unsafe: oneOf(["refused", "allowed"])
      .default("refused")
      .describe(
        "Protocols that lose atomicity under faults that do happen, such as 3pc-plain, for those who study them.",
      ),
    default: oneOf(protocolNames)
      .default("auto")
      .describe(
        "What runs where a transaction names no protocol; auto: paxos-commit where acceptors are configured, 2pc elsewhere. One that the rest of the configuration does not allow is refused at start.",
      ),
  })
  .prefault({})
  .describe("Commit protocols; each transaction may name its own.");

const times = z
  .strictObject({
    voteMs: milliseconds()
      .default(5000)
      .describe("How long votes may take where the client names no timeout; then the transaction aborts."),
    acknowledgementMs: milliseconds()
      .default(200)
      .describe("First wait before a decision is sent again; it doubles up to retryCapMs."),
    retryCapMs: milliseconds().default(5000).describe("The longest wait between two tries."),
    idleMs: milliseconds().default(60_000).describe("An open transaction without work for this long aborts."),
    leaseMs,
    stopMs,
  })
  .prefault({})
  .describe("Waits, in milliseconds.");

const outcomes = z
  .strictObject({
    keepMs: retentionMilliseconds()
      .default(86_400_000)
      .describe("Outcomes are kept for at least so long while the coordinator runs, so that a client may still ask."),
    maxBytes: bytes(MiB, 1024 * 1024 * MiB)
      .default(4 * MiB)
      .describe(
        "The journal's size from which on the oldest outcomes move into an archive in the same database. A start reads the journal, and its outcomes are in memory.",
      ),
  })
  .prefault({})
  .describe("How long the outcomes of finished transactions are kept.");

const admissionLimits = z
  .strictObject({
    queue: count(1, 1_000_000)
      .default(10_000)
      .describe(
        "Transactions under way at once; past it a request is refused as OVERLOADED before anything is promised.",
      ),
    participants: count(1, 1024).default(limits.participantsPerTransaction).describe("Branches in a transaction."),
    // Participants refuse a branch with more operations than the default, so a higher limit is useless.
    operations: count(1, 100_000)
      .default(limits.operationsPerBranch)
      .describe(
        "Operations in a branch. Participants take 1000 at most: a higher number counts as that, with a warning.",
      ),
    peers,
  })
  .prefault({})
  .describe("A request past one of these is refused.");

/**
 * What the default protocol needs and the configuration lacks, as text; null: nothing. Without this check the
 * coordinator would start, and then refuse each transaction that names no protocol.
 */
function lackingFor(name: string, unsafe: "refused" | "allowed", acceptors: number): string | null {
  if (!isProtocolName(name)) return null;
  const protocol = protocols[name];
  if (protocol.unsafe !== null && unsafe === "refused")
    return `a protocol that is safe, or protocol.unsafe: allowed (${name} is not safe: ${protocol.unsafe})`;
  if (protocol.acceptor !== null && acceptors === 0)
    return `a protocol that needs no acceptors, or 1, 3 or 5 of them in acceptors (${name} is decided by them)`;
  return null;
}

export const coordinatorSchema = z
  .strictObject({
    cluster,
    node,
    host,
    listen: listen("127.0.0.1:7410"),
    address: ownAddress,
    zone,
    directory: path().describe(
      "Where the journal lies, or its cache with `journal`, which has a default; made if it is missing. Relative paths in a file start at the file.",
    ),
    journal: sharedJournal().describe(
      "postgres://…, where replicas keep their journals; then `node` and `directory` may be left out (docs/operate/replicas.md). Empty: in the directory.",
    ),
    acceptors: acceptorList()
      .default([])
      .describe(
        "The acceptors of Paxos Commit, name@host:port each: 1, 3 or 5, of which none, one or two may be lost. Other names make a new group for new transactions. What an operator has named since (nemcon operator reconfigure) stays in force until this names the same.",
      ),
    protocol,
    convoyAfter: count(0, 1024)
      .default(4)
      .describe(
        "When a caller has more transactions under way over the same SQL servers, they are prepared and committed together (docs/use/databases.md); 0: never.",
      ),
    times,
    outcomes,
    limits: admissionLimits,
    ...common,
  })
  .superRefine(({ protocol: { default: name, unsafe }, acceptors }, context) => {
    const message = lackingFor(name, unsafe, acceptors.length);
    if (message !== null) context.addIssue({ code: "custom", path: ["protocol", "default"], message });
  })
  .describe("The configuration of a nemcon coordinator.");
