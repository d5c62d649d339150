/**
 * All errors of operation by their stable reason: what it means, what to do, its gRPC status and its exit code.
 * docs/reference/errors.md shows this table.
 */

import { code, exit, type Code, type ExitCode } from "./codes.ts";

/** The properties of an error reason. */
export interface ReasonEntry {
  /** What happened in general. The error's message has the details. */
  readonly meaning: string;
  /** What the user should do. */
  readonly remedy: string;
  readonly code: Code;
  readonly exit: ExitCode;
  /** true: the same request may succeed later. Nothing of it was begun, unless a connection was lost meanwhile. */
  readonly retryable: boolean;
}

const table = {
  UNKNOWN_PARTICIPANT: {
    meaning: "The transaction names a participant that never connected to this coordinator.",
    remedy:
      "Check the name against the participant's `node`, and the participant's `coordinators` and `cluster`. A participant that is still starting is known as soon as it has linked.",
    code: code.notFound,
    exit: exit.failed,
    retryable: false,
  },
  UNKNOWN_CONSUMER: {
    meaning: "The topic has no consumer with this name.",
    remedy: "Check both names: `nemcon messages --at PARTICIPANT` shows topics and consumers.",
    code: code.notFound,
    exit: exit.failed,
    retryable: false,
  },
  CONSUMER_ACTIVE: {
    meaning: "The consumer can't be deleted or changed, because it still has workers or unhandled messages.",
    remedy:
      "Stop the workers or let them handle the remaining messages, as the error says. Then run the command again.",
    code: code.failedPrecondition,
    exit: exit.failed,
    retryable: false,
  },
  CONSUMER_STOPPED: {
    meaning:
      "A database has gone back, and lacks the effects of messages that nemcon can't deliver again by itself. The consumer gets no further messages.",
    remedy:
      "Repair the effects that the error names, and run its `nemcon messages --rewind`. Then start `consume` again.",
    code: code.failedPrecondition,
    exit: exit.failed,
    retryable: false,
  },
  PARTICIPANT_RETIRED: {
    meaning:
      "An operator retired the participant permanently (`nemcon operator retire`). New transactions that name the participant are refused, and so is the participant itself if it comes back.",
    remedy:
      "Name another participant. Leave the retired participant stopped, or restore its database under a new identity: `nemcon operator restore`.",
    code: code.failedPrecondition,
    exit: exit.configuration,
    retryable: false,
  },
  PARTICIPANT_LINKED: {
    meaning: "The participant can't be retired, because it is still connected to the coordinator.",
    remedy: "Stop the participant's process, then retire it.",
    code: code.failedPrecondition,
    exit: exit.failed,
    retryable: false,
  },
  UNKNOWN_TRANSACTION: {
    meaning: "This node does not know the transaction id, and can't have decided the transaction.",
    remedy: "Check the id. Never treat this error as an abort: ask the coordinator that the id names.",
    code: code.notFound,
    exit: exit.unknown,
    retryable: false,
  },
  INVALID_TRANSACTION_ID: {
    meaning:
      "The text is not a transaction id. An id has the form `<coordinator>.<incarnation>.<sequence>`, followed by `-<group>` under Paxos Commit.",
    remedy: "Use the id exactly as the coordinator returned it.",
    code: code.invalidArgument,
    exit: exit.usage,
    retryable: false,
  },
  INVALID_REQUEST: {
    meaning: "A field of the request is missing, malformed or contradicts another field.",
    remedy: "Correct the request as the message says.",
    code: code.invalidArgument,
    exit: exit.usage,
    retryable: false,
  },
  ORIGIN_REFUSED: {
    meaning: "An HTTP request came from a web page of another origin, or its Host header does not name this server.",
    remedy:
      "Send requests from programs, or from the server's own pages. A server on loopback needs 127.0.0.1 or localhost as the Host header, also from a proxy.",
    code: code.permissionDenied,
    exit: exit.failed,
    retryable: false,
  },
  UNKNOWN_PROTOCOL: {
    meaning: "No commit protocol has this name.",
    remedy: "Use one of the protocols that the message lists, or omit the protocol to get the coordinator's default.",
    code: code.invalidArgument,
    exit: exit.usage,
    retryable: false,
  },
  PROTOCOL_NOT_AVAILABLE: {
    meaning: "The protocol exists, but this coordinator can't run it, for example because no acceptors are configured.",
    remedy: "Choose another protocol, or add the missing configuration that the message names.",
    code: code.unimplemented,
    exit: exit.failed,
    retryable: false,
  },
  PROTOCOL_UNSAFE: {
    meaning:
      "The protocol can lose atomicity, as the message explains, and this coordinator does not allow unsafe protocols.",
    remedy:
      "Choose another protocol. To experiment with an unsafe protocol, start the coordinator with `--protocol-unsafe allowed`, or `nemcon dev --allow-unsafe`.",
    code: code.failedPrecondition,
    exit: exit.failed,
    retryable: false,
  },
  NOT_ACTIVE: {
    meaning: "The transaction accepts no more operations, because its commit has started or it has ended.",
    remedy: "Look up its outcome, and run further operations in a new transaction.",
    code: code.failedPrecondition,
    exit: exit.failed,
    retryable: false,
  },
  TICKET_REFUSED: {
    meaning: "The ticket was never issued, was used already, or its transaction has ended.",
    remedy:
      "Answer the request that carried the ticket with an error. The calling service gets a new ticket when it retries the transaction.",
    code: code.failedPrecondition,
    exit: exit.failed,
    retryable: false,
  },
  LAST_WORK_MISSING: {
    meaning:
      "The client asked to commit a transaction that has an `initiator`. Such a transaction commits only through the initiator's operation that is marked `last`, and that operation failed or never arrived.",
    remedy: "Send the operation marked `last` again, or abort the transaction.",
    code: code.failedPrecondition,
    exit: exit.failed,
    retryable: false,
  },
  NOT_IN_DOUBT: {
    meaning:
      "An operator tried to resolve a transaction that is not in doubt: it is already decided, has ended, is not prepared yet, or was prepared with another journal.",
    remedy:
      "List the transactions in doubt with `nemcon operator in-doubt`. An unprepared transaction ends at its timeout, or when you abort it.",
    code: code.failedPrecondition,
    exit: exit.failed,
    retryable: false,
  },
  NOT_HEURISTIC: {
    meaning: "The transaction has no unresolved heuristic outcome at this node.",
    remedy: "List the transactions with a heuristic outcome: `nemcon operator in-doubt`.",
    code: code.failedPrecondition,
    exit: exit.failed,
    retryable: false,
  },
  TRANSACTION_FORGOTTEN: {
    meaning: "The transaction finished so long ago that its outcome is no longer kept.",
    remedy:
      "Check the participants' data to see whether the transaction committed. To keep outcomes longer, raise `outcomes.keepMs`.",
    code: code.notFound,
    exit: exit.unknown,
    retryable: false,
  },
  NOT_MINE: {
    meaning:
      "Another coordinator began the transaction, and the coordinator that you asked can't answer for it. Either the original coordinator is still running, or the outcome is not stored at any acceptors that the asked coordinator knows.",
    remedy:
      "Ask the coordinator whose name is the first part of the id. If that coordinator is permanently lost and no other coordinator knows the outcome, check the participants' data.",
    code: code.failedPrecondition,
    exit: exit.failed,
    retryable: false,
  },
  RECORD_LOST: {
    meaning:
      "The coordinator that began the transaction was restored from an older copy, and neither the copy nor the nodes that were asked at the restore know how the transaction ended.",
    remedy:
      "The transaction may have committed or aborted; if it is still in doubt, `nemcon operator in-doubt` lists it. If a participant was unreachable during the restore, `nemcon operator restore DIRECTORY --dry-run --at HOST:PORT` asks it now. Otherwise look at the data of the participants.",
    code: code.notFound,
    exit: exit.unknown,
    retryable: false,
  },
  MESSAGE_TOO_LARGE: {
    meaning: "The request, one of its branches, or the answer exceeds a size limit (docs/reference/limits.md).",
    remedy: "Split the transaction, or move the large values outside it.",
    code: code.invalidArgument,
    exit: exit.failed,
    retryable: false,
  },
  TOO_MANY_OPERATIONS: {
    meaning: "A branch has more operations than `limits.operations` allows, or a transaction has too many tickets.",
    remedy: "Split the transaction, or combine statements.",
    code: code.invalidArgument,
    exit: exit.failed,
    retryable: false,
  },
  TOO_MANY_PARTICIPANTS: {
    meaning: "The transaction has more branches than `limits.participants` allows.",
    remedy: "Split the transaction.",
    code: code.invalidArgument,
    exit: exit.failed,
    retryable: false,
  },
  TOO_MANY_ROWS: {
    meaning: "A result has more rows or bytes than `limits.rows` and `limits.resultBytes` allow.",
    remedy: "Ask for fewer rows: LIMIT, a narrower WHERE, fewer columns.",
    code: code.failedPrecondition,
    exit: exit.failed,
    retryable: false,
  },
  OVERLOADED: {
    meaning:
      "The server has more requests in flight than it can answer in time (docs/reference/limits.md), and did not start this request. An enlisted service refuses work for which its pool has no room in the same way. A transaction also gets this error while an earlier transaction holds its idempotency key and may still commit.",
    remedy: "Retry after the delay that the error specifies, with fewer requests in flight.",
    code: code.resourceExhausted,
    exit: exit.tryAgain,
    retryable: true,
  },
  DISK_FULL: {
    meaning:
      "A node's disk has too little space for new transactions. Transactions that are already prepared or decided finish in reserved space. At startup, this error means that the node could not write the few pages that it needs to start.",
    remedy:
      "Free space on the disk that the message names. A running node resumes within a second. If the node failed to start, start it again.",
    code: code.resourceExhausted,
    exit: exit.tryAgain,
    retryable: true,
  },
  DEADLINE_EXCEEDED: {
    meaning: "The timeout passed before the outcome was known: the transaction may commit or abort.",
    remedy: "Ask for the outcome with the transaction's id: `nemcon tx show ID`.",
    code: code.deadlineExceeded,
    exit: exit.unknown,
    retryable: false,
  },
  LOCK_HELD: {
    meaning: "Another holder had the lock for the whole time that the caller waited.",
    remedy: "Retry later, or raise the timeout. `nemcon lock --list --at PARTICIPANT` shows who holds the lock.",
    code: code.unavailable,
    exit: exit.tryAgain,
    retryable: true,
  },
  LOCK_LOST: {
    meaning: "The lease on a lock expired before it could be renewed, so another holder may have the lock.",
    remedy: "Stop the work that the lock protected, or acquire the lock again and restart the work.",
    code: code.failedPrecondition,
    exit: exit.failed,
    retryable: false,
  },
  PARTICIPANT_UNREACHABLE: {
    meaning:
      "The participant is known, but it or its database is down or does not answer in time. An earlier request with the same idempotency key may have committed there.",
    remedy:
      "Retry. If the error persists, check that the participant is running and can reach its coordinators and its database.",
    code: code.unavailable,
    exit: exit.tryAgain,
    retryable: true,
  },
  ACCEPTOR_UNREACHABLE: {
    meaning:
      "Too few acceptors are connected to the coordinator, or a new acceptor did not connect in time during a reconfiguration.",
    remedy:
      "The request had no effect. Check that each acceptor is running under its configured name and address, then retry.",
    code: code.unavailable,
    exit: exit.tryAgain,
    retryable: true,
  },
  COORDINATOR_UNREACHABLE: {
    meaning: "A connection to the coordinator can't be made, or was lost.",
    remedy:
      "Check that the coordinator is running at this address, and that both sides have matching TLS files. If a transaction was in flight, its outcome `unknown` names its id: ask with `nemcon tx show ID`.",
    code: code.unavailable,
    exit: exit.tryAgain,
    retryable: true,
  },
  CLIENT_CLOSED: {
    meaning: "The application closed its client before or during the call.",
    remedy:
      "Close the client only after its calls have finished. If a transaction was in flight, its outcome `unknown` names its id: ask with `nemcon tx show ID`.",
    code: code.cancelled,
    exit: exit.unknown,
    retryable: false,
  },
  OPERATION_FAILED: {
    meaning:
      "An operation of an open transaction failed and was undone. The transaction keeps its earlier changes and may continue. The detail `abortReason` says why the operation failed.",
    remedy: "Correct the operation as the message says, or abort the transaction.",
    code: code.failedPrecondition,
    exit: exit.failed,
    retryable: false,
  },
  QUERY_REFUSED: {
    meaning: "A query outside a transaction must be a single read-only statement, such as SELECT or VALUES.",
    remedy: "Run statements that write in a transaction.",
    code: code.invalidArgument,
    exit: exit.failed,
    retryable: false,
  },
  QUERY_FAILED: {
    meaning: "The database could not run the query.",
    remedy: "Correct the statement as the database's message says.",
    code: code.failedPrecondition,
    exit: exit.failed,
    retryable: false,
  },
  NOT_CONFIRMED: {
    meaning:
      "The coordinator has just started, and no node that knows its journal has linked yet: its journal may be stale, so it can't report earlier outcomes yet.",
    remedy:
      "Retry after the delay that the error specifies; the client library does so automatically. If the error persists, check that the participants are running and can reach this coordinator.",
    code: code.unavailable,
    exit: exit.tryAgain,
    retryable: true,
  },
  SHUTTING_DOWN: {
    meaning: "The server is stopping and accepts no new requests.",
    remedy: "Retry at another coordinator, or after this server has restarted.",
    code: code.unavailable,
    exit: exit.tryAgain,
    retryable: true,
  },
  ADDRESS_NOT_LOOPBACK: {
    meaning:
      "The server is configured to listen on an address that other machines can reach, but it has no TLS certificate; or the address of a database on another machine says nothing about TLS.",
    remedy:
      "Give the server a certificate (docs/operate/deployment.md), or listen on 127.0.0.1 or [::1]. Add sslmode to the database's address.",
    code: code.failedPrecondition,
    exit: exit.configuration,
    retryable: false,
  },
  ADDRESS_INVALID: {
    meaning: "The text is not an address: `host:port`, or `[ipv6]:port`.",
    remedy: "Write it like 127.0.0.1:7410.",
    code: code.invalidArgument,
    exit: exit.configuration,
    retryable: false,
  },
  ADDRESS_NOT_UP: {
    meaning: "This machine does not have the listening address.",
    remedy: "Retry when the network is up, or correct the address.",
    code: code.unavailable,
    exit: exit.tryAgain,
    retryable: true,
  },
  PORT_TAKEN: {
    meaning: "Another process listens on the address.",
    remedy: "Stop the other process, or choose another port (0 chooses a free port).",
    code: code.unavailable,
    exit: exit.tryAgain,
    retryable: true,
  },
  DIRECTORY_UNWRITABLE: {
    meaning: "The data directory cannot be created or written.",
    remedy: "Give the server's user the right to write there, or name another directory.",
    code: code.failedPrecondition,
    exit: exit.configuration,
    retryable: false,
  },
  DIRECTORY_FOREIGN: {
    meaning: "The data directory holds files of another program, or of a nemcon node with another role.",
    remedy: "Name an empty directory, or the directory that this node used before.",
    code: code.failedPrecondition,
    exit: exit.configuration,
    retryable: false,
  },
  DATABASE_UNUSABLE: {
    meaning:
      "The participant's database can't be opened, or its version, settings or privileges do not allow safe transactions.",
    remedy:
      "Check the database's path or address, and its permissions. `nemcon doctor --database ADDRESS` lists the problems.",
    code: code.failedPrecondition,
    exit: exit.configuration,
    retryable: false,
  },
  JOURNAL_DAMAGED: {
    meaning: "Rows of the journal fail their checksum, or are missing from its middle.",
    remedy:
      "Stop the node, copy all its files, and inspect them with `nemcon doctor --journal`. If no undamaged files exist, restore the remaining files with the command that the message names.",
    code: code.dataLoss,
    exit: exit.journalDamaged,
    retryable: false,
  },
  JOURNAL_SHORTENED: {
    meaning: "The newest rows of the journal are missing, so it may lack votes or decisions that other nodes rely on.",
    remedy:
      "Put the missing files back, including the -wal file. If they are permanently lost, restore the remaining files with the command that the message names.",
    code: code.dataLoss,
    exit: exit.journalDamaged,
    retryable: false,
  },
  JOURNAL_FOREIGN: {
    meaning: "The journal belongs to another node, cluster or role.",
    remedy:
      "Start the node that owns the journal, or name another directory or database. To serve these files under another node name, run `nemcon operator restore`.",
    code: code.failedPrecondition,
    exit: exit.configuration,
    retryable: false,
  },
  JOURNAL_RESTORED: {
    meaning:
      "The journal of this node or of a peer is stale: it is an older copy, which lacks rows that other nodes have already seen.",
    remedy:
      "Bring the newest files back. If they are permanently lost, the message names the command that restores the copy under a new identity.",
    code: code.dataLoss,
    exit: exit.journalDamaged,
    retryable: false,
  },
  JOURNAL_FORMAT: {
    meaning:
      "A newer version wrote the journal, or nemcon's tables on a database server, in a format that this version can't read.",
    remedy:
      "Run the version that wrote the data, or a later one. Nothing is damaged, and nothing needs to be restored. docs/operate/upgrading.md says when and how you can downgrade.",
    code: code.failedPrecondition,
    exit: exit.configuration,
    retryable: false,
  },
  JOURNAL_LOCKED: {
    meaning: "Another process has the journal open.",
    remedy: "Stop the other process. Two processes on one journal could make contradictory decisions.",
    code: code.unavailable,
    exit: exit.tryAgain,
    retryable: true,
  },
  MIGRATION_BLOCKED: {
    meaning: "`nemcon operator migrate` has not run its command, since a branch is prepared or the file is in use.",
    remedy: "Start the participant if it is down, check `nemcon operator in-doubt`, and try again.",
    code: code.unavailable,
    exit: exit.tryAgain,
    retryable: true,
  },
  JOURNAL_UNAVAILABLE: {
    meaning:
      "This replica holds no journal now: the PostgreSQL database with the shared journals is unavailable, or another replica is active. The request had no effect.",
    remedy:
      "Retry. If the error persists, check the journal database. `nemcon members` shows which replica holds each journal.",
    code: code.unavailable,
    exit: exit.tryAgain,
    retryable: true,
  },
  WRITE_FAILED: {
    meaning:
      "A forced write (fsync) failed for a reason other than a full disk. The process stops, and recovers from its journal at the next start.",
    remedy: "Repair the disk, then restart the node.",
    code: code.internal,
    exit: exit.writeFailed,
    retryable: false,
  },
  CONFIG_INVALID: {
    meaning: "The configuration has unknown keys or wrong values; the message lists each mistake and its location.",
    remedy: "Correct the mistakes; docs/reference/configuration.md has every key.",
    code: code.invalidArgument,
    exit: exit.configuration,
    retryable: false,
  },
  CONFIG_UNREADABLE: {
    meaning: "The configuration file cannot be read, or is not YAML.",
    remedy: "Check the path, the file's permissions and the line that the message names.",
    code: code.invalidArgument,
    exit: exit.configuration,
    retryable: false,
  },
  USAGE: {
    meaning: "The command has invalid arguments.",
    remedy: "See the command's --help.",
    code: code.invalidArgument,
    exit: exit.usage,
    retryable: false,
  },
  CLUSTER_MISMATCH: {
    meaning: "The two nodes belong to different clusters and refuse to connect.",
    remedy: "Give both nodes the same `cluster`, or correct the address.",
    code: code.failedPrecondition,
    exit: exit.configuration,
    retryable: false,
  },
  NODE_REPLACED: {
    meaning: "An operator restored a copy in place of this node (`nemcon operator restore`).",
    remedy:
      "Leave this node stopped, since the restored copy now serves under its name. You can still read the old node's files.",
    code: code.failedPrecondition,
    exit: exit.configuration,
    retryable: false,
  },
  IDENTITY_MISMATCH: {
    meaning:
      "A node connected under a known name, but with a different journal than the node that used this name before.",
    remedy:
      "Put the original journal back, or give the node a new name. If the journal is permanently lost, restore the remaining files with the command that the message names.",
    code: code.failedPrecondition,
    exit: exit.configuration,
    retryable: false,
  },
  CALLER_REFUSED: {
    meaning: "The caller lacks the right that this request needs, or is a user whom a port without TLS does not admit.",
    remedy: "Ask the operators of the server for what the message names (docs/operate/security.md).",
    code: code.permissionDenied,
    exit: exit.failed,
    retryable: false,
  },
  CERTIFICATE_MISMATCH: {
    meaning: "A node's certificate names another node, or another role.",
    remedy: "Give the node a certificate with its own name and role (docs/operate/security.md), or correct its name.",
    code: code.permissionDenied,
    exit: exit.configuration,
    retryable: false,
  },
  CERTIFICATE_REFUSED: {
    meaning:
      "A node rejected a peer's certificate, because the certificate is signed by an untrusted authority, has expired, or names another host.",
    remedy:
      "Make all certificates in one place, and copy authority.pem with this node's certificate and key from there (docs/operate/deployment.md).",
    code: code.permissionDenied,
    exit: exit.configuration,
    retryable: false,
  },
  VERSION_MISMATCH: {
    meaning: "Two nodes, or a library and a coordinator, have no version of the wire format in common.",
    remedy: "Upgrade the side that runs the older release.",
    code: code.failedPrecondition,
    exit: exit.configuration,
    retryable: false,
  },
  NODE_NAME_TAKEN: {
    meaning: "The node at the other end of a link has this node's own name, or would replace a node that is linked.",
    remedy: "Give each node of the cluster a name of its own, or correct the address.",
    code: code.failedPrecondition,
    exit: exit.configuration,
    retryable: false,
  },
  WRONG_NODE: {
    meaning: "The node that answers at an address is not the node that was expected there.",
    remedy: "Correct the address, or the node name that is configured with the address.",
    code: code.failedPrecondition,
    exit: exit.configuration,
    retryable: false,
  },
  ROLE_NOT_ACCEPTED: {
    meaning: "A node connected to a peer whose role it can't link with.",
    remedy: "Check the configured addresses: a participant's `coordinators` must list only coordinators.",
    code: code.failedPrecondition,
    exit: exit.configuration,
    retryable: false,
  },
  TOO_MANY_PEERS: {
    meaning:
      "A peer refused this node's new name, because the peer already remembers as many nodes as `limits.peers` allows.",
    remedy: "Start the node under its previous name, or raise `limits.peers` at the peer.",
    code: code.failedPrecondition,
    exit: exit.configuration,
    retryable: false,
  },
  PEER_UNREACHABLE: {
    meaning:
      "The link between two servers is lost, or can't be made. The message names the other server or its address.",
    remedy: "Check that the other server is running at this address. The servers reconnect automatically.",
    code: code.unavailable,
    exit: exit.tryAgain,
    retryable: true,
  },
  SESSION_REPLACED: {
    meaning:
      "A newer connection of the same node, or a newer request for messages of the same worker, has replaced this one.",
    remedy:
      "No action is needed unless the error repeats. If it does, look for two nodes or two workers that use the same name.",
    code: code.unavailable,
    exit: exit.tryAgain,
    retryable: true,
  },
  LINK_BROKEN: {
    meaning: "A peer sent data that does not follow the wire format. The link was closed, and the nodes reconnect.",
    remedy:
      "If the error repeats, check that no proxy between the nodes alters their traffic, and report the error as a bug.",
    code: code.invalidArgument,
    exit: exit.tryAgain,
    retryable: true,
  },
  NOT_AVAILABLE: {
    meaning: "This server or this build does not support the requested feature.",
    remedy: "Send the request to the server that the message names, or use a build that has the feature.",
    code: code.unimplemented,
    exit: exit.failed,
    retryable: false,
  },
  FAULTS_NOT_ALLOWED: {
    meaning: "Fault injection (a --fault flag) was requested on a server that other machines can reach.",
    remedy: "Inject faults only into servers that listen on a loopback address.",
    code: code.permissionDenied,
    exit: exit.configuration,
    retryable: false,
  },
  INTERNAL: {
    meaning: "The request ran into a bug in nemcon.",
    remedy: "Please report the bug, with the error message and the surrounding log lines.",
    code: code.internal,
    exit: exit.failed,
    retryable: false,
  },
} as const satisfies Record<string, ReasonEntry>;

/** The stable name of an error. New ones may be added, but none changes its meaning. */
export type Reason = keyof typeof table;

export const reasons: Readonly<Record<Reason, ReasonEntry>> = table;

/** Whether this version knows a reason that another node sent. */
export function isReason(text: string): text is Reason {
  return Object.hasOwn(table, text);
}
