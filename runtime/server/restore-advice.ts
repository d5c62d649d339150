/** The advice for a node that was refused at its start or by a peer: a command with the node's own values. */

import { dirname } from "node:path";

import type { Role } from "../host/config/index.ts";
import { NemconError, type Reason } from "../base/errors/index.ts";
import { command } from "../base/text/index.ts";

export interface RefusedNode {
  readonly role: Role;
  /** The service name that clients use; null: the journal has it. */
  readonly node: string | null;
  readonly cluster: string;
  /** Addresses of the coordinators, for a participant. */
  readonly coordinators?: readonly string[];
  /** `name@host:port` of the peer that refused a coordinator; null: not known. */
  readonly refusedAt?: string | null;
  /** The database that holds the journal. */
  readonly file: string;
  /** true: that is only the cache of a shared journal. */
  readonly isShared?: boolean;
  /** `host:port` of its process, whose other nodes end with it. */
  readonly ownAddress?: string | undefined;
  /** Stands in place of `nemcon operator restore`. */
  readonly restoreCommand?: string | undefined;
}

const COPIES: readonly Reason[] = [
  "JOURNAL_DAMAGED",
  "JOURNAL_SHORTENED",
  "JOURNAL_RESTORED",
  "JOURNAL_FOREIGN",
  "IDENTITY_MISMATCH",
];

const RESET_ALL = "run nemcon operator reset with the data directory and all SQLite files";

/** Adds the advice to an error if the node was refused because of its journal. */
export function withRestoreAdvice(error: NemconError, refused: RefusedNode): NemconError {
  const advice = adviceFor(error, refused);
  if (advice === null) return error;
  // A message may end with a command, which must stay apart from the next sentence.
  const gap = error.message.endsWith(".") ? " " : "\n";
  return new NemconError(error.reason, error.message + gap + advice, { cause: error, details: error.details });
}

function adviceFor({ reason, details }: NemconError, refused: RefusedNode): string | null {
  if (refused.isShared === true && (COPIES.includes(reason) || reason === "PARTICIPANT_RETIRED"))
    return "The node's journal is in a shared store. If the node also has a local journal, start it once with that directory, so that the journal moves in. If the store was restored, or has lost rows in a failover, take the journal out and restore it there: nemcon operator move-out (docs/operate/recovery.md#a-restored-store).";
  if (reason === "PARTICIPANT_RETIRED")
    return `To serve its data again, restore its database under a new identity: ${operatorCommand(refused)}`;
  if (reason === "NODE_REPLACED")
    return `Only if the node that replaced it is lost too, and these files are to take its place: ${restoreCommand(refused)}`;
  // `nemcon serve --restore` refuses the journal of another node too.
  if (reason === "JOURNAL_FOREIGN" && "owner" in details && refused.restoreCommand !== undefined)
    return `A new name needs a fresh start, which keeps your rows and deletes idempotency keys and locks: ${RESET_ALL}.`;
  if (reason === "JOURNAL_FOREIGN" && refused.role !== "acceptor")
    return `Only if these files are to replace the lost files of ${refused.node ?? "this node"}: ${restoreCommand(refused)}`;
  return COPIES.includes(reason) ? adviceOnCopy(refused) : null;
}

function adviceOnCopy(refused: RefusedNode): string {
  if (refused.role === "acceptor")
    return (
      "If the acceptor's newest files are lost, replace it, since no copy has its latest promises: start another acceptor under a name that was never used, " +
      "in a directory of its own, and name it at each coordinator with: nemcon operator reconfigure (docs/operate/recovery.md)"
    );
  const restore = restoreCommand(refused);
  const afterReset = refused.restoreCommand === undefined ? "" : `If you have reset only some files, ${RESET_ALL}. `;
  if (refused.role === "coordinator")
    return `${afterReset}If the newest files are lost, put the newest copy in their place, or leave the new files if there is no copy. Restore them under a new identity, which gets the list of what was committed from the participants: ${restore}`;
  return `If you have created a development database again, see nemcon operator reset --help. If the newest files are lost, put the newest copy in their place and restore it under a new identity: ${restore}`;
}

function restoreCommand(refused: RefusedNode): string {
  return refused.restoreCommand ?? operatorCommand(refused, refused.ownAddress);
}

/** @param ended the address of a process that no longer runs when the command does */
function operatorCommand(
  { role, node, cluster, coordinators = [], refusedAt = null, file }: RefusedNode,
  ended?: string,
): string {
  const words = ["operator", "restore", role === "coordinator" ? dirname(file) : file];
  if (node !== null) words.push("--node", node);
  if (cluster !== DEFAULT_CLUSTER) words.push("--cluster", cluster);
  // A coordinator's peer tells which transactions the copy lacks, and where the other participants are.
  const peers = role === "coordinator" && refusedAt !== null ? [refusedAt] : coordinators;
  const running = peers.filter((each) => each.replace(/^.*@/, "") !== ended);
  if (peers.length > 0) words.push("--at", running.join(","));
  return command(...words);
}

const DEFAULT_CLUSTER = "nemcon";
