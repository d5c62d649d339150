/** The configuration of a coordinator. */

import { z } from "zod";
import { isProtocolName, protocols } from "../../../protocols/index.ts";
import { limits } from "../../base/values/index.ts";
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
        "Whether transactions may use protocols that can lose atomicity under realistic faults, such as 3pc-plain. Allow them only for experiments.",
      ),
    default: oneOf(protocolNames)
      .default("auto")
      .describe(
        "The protocol for transactions that name none. auto chooses paxos-commit if acceptors are configured, and 2pc otherwise. The coordinator does not start if the rest of its configuration rules this protocol out.",
      ),
  })
  .prefault({})
  .describe("Commit protocols; each transaction may name its own.");

const times = z
  .strictObject({
    voteMs: milliseconds()
      .default(5000)
      .describe(
        "How long the coordinator waits for votes before it aborts a transaction, unless the client sets a timeout.",
      ),
    acknowledgementMs: milliseconds()
      .default(200)
      .describe(
        "How long the coordinator waits for an acknowledgement before it resends a decision. The wait doubles with each retry, up to times.retryCapMs.",
      ),
    retryCapMs: milliseconds().default(5000).describe("The longest wait between two retries of a protocol message."),
    idleMs: milliseconds()
      .default(60_000)
      .describe("The coordinator aborts an open transaction that receives no operation for this long."),
    leaseMs,
    stopMs,
  })
  .prefault({})
  .describe("Timeouts and intervals, in milliseconds.");

const outcomes = z
  .strictObject({
    keepMs: retentionMilliseconds()
      .default(86_400_000)
      .describe(
        "The minimum time for which clients can look up a finished transaction's outcome. Only time in which the coordinator runs is counted.",
      ),
    maxBytes: bytes(MiB, 1024 * 1024 * MiB)
      .default(4 * MiB)
      .describe(
        "When the journal exceeds this size, its oldest outcomes move to an archive in the same database. A larger journal takes more memory, and longer to read at startup.",
      ),
  })
  .prefault({})
  .describe("How long the outcomes of finished transactions are kept.");

const admissionLimits = z
  .strictObject({
    queue: count(1, 1_000_000)
      .default(10_000)
      .describe(
        "The maximum number of transactions in flight. Further requests are refused with OVERLOADED, and have no effect.",
      ),
    participants: count(1, 1024)
      .default(limits.participantsPerTransaction)
      .describe("The maximum number of participants in one transaction."),
    // Participants refuse a branch with more operations than the default, so a higher limit is useless.
    operations: count(1, 100_000)
      .default(limits.operationsPerBranch)
      .describe(
        "The maximum number of operations in one branch. Participants accept at most 1000, so a higher value is lowered to 1000, with a warning.",
      ),
    peers,
  })
  .prefault({})
  .describe("A request that exceeds one of these limits is refused.");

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
      "The directory of the coordinator's journal, which is created if it is missing. If `journal` is set, the directory holds only a cache, and defaults to data/coordinator.",
    ),
    journal: sharedJournal().describe(
      "The address (postgres://…) of the database in which coordinator replicas share their journals. If it is set, `node` and `directory` are optional (docs/operate/deployment.md#replicas). Otherwise the journal is kept in `directory`.",
    ),
    acceptors: acceptorList()
      .default([])
      .describe(
        "The acceptors of Paxos Commit, each as name@host:port. Name 1, 3 or 5: three acceptors tolerate one failure, and five tolerate two. A changed list applies only to new transactions. Acceptors set by nemcon operator reconfigure override this key until the key lists the same acceptors.",
      ),
    protocol,
    convoyAfter: count(0, 1024)
      .default(0)
      .describe(
        "When a caller has more than this many transactions in flight on the same SQL servers, they are batched into a convoy, which is prepared and committed as one transaction, with one now() for all. Read its conditions first (docs/use/databases.md). 0 turns convoys off.",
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
