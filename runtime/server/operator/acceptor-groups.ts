/**
 * The part of the service `nemcon.v1.Operator` that shows and replaces the acceptors of a coordinator's transactions
 * (protocols §0.4, §E.4). Other roles refuse these calls.
 */

import type * as proto from "../../../proto/gen/index.ts";
import type { NodeId } from "../../../protocols/index.ts";
import { readGroup, type NodeAddress } from "../../host/config/index.ts";
import type { Engine, PeerRole } from "../../engine/index.ts";
import { NemconError } from "../../base/errors/index.ts";
import type { Log } from "../../base/telemetry/logs/index.ts";
import { checkReason } from "./reason.ts";

/** The acceptor groups of a coordinator, and how to replace them. */
export interface OperatedGroups {
  /** All groups, the newest first. */
  list(): readonly OperatedGroup[];
  /**
   * @returns whether anything changed @throws NemconError ACCEPTOR_UNREACHABLE, INVALID_REQUEST,
   * PROTOCOL_NOT_AVAILABLE, SHUTTING_DOWN
   */
  reconfigure(acceptors: readonly NodeAddress[], reason: string): Promise<boolean>;
}

export interface OperatedGroup {
  readonly version: number;
  readonly from: string;
  readonly acceptors: readonly NodeAddress[];
  readonly reason: string;
  readonly atMs: number;
  readonly open: number;
  readonly held: number;
  readonly unknown: boolean;
}

interface Operated {
  readonly node: NodeId;
  readonly role: PeerRole;
  readonly log: Log;
  readonly engine: Pick<Engine, "durability">;
  readonly isConnected: (node: NodeId) => boolean;
  /** null: this node is not a coordinator. */
  readonly groups: OperatedGroups | null;
}

export function listAcceptors(operated: Operated): { node: NodeId; groups: proto.AcceptorGroup[] } {
  return { node: operated.node, groups: shown(operated, groupsOf(operated)) };
}

export async function reconfigure(
  operated: Operated,
  { acceptors, reason }: proto.ReconfigureRequest__Output,
): Promise<{ node: NodeId; changed: boolean; groups: proto.AcceptorGroup[] }> {
  const { node, log } = operated;
  const groups = groupsOf(operated);
  checkReason(reason);
  const changed = await groups.reconfigure(readGroup(acceptors), reason);
  if (changed)
    log.warn(
      { acceptors, reason },
      `An operator named the acceptors of new transactions at ${node}: ${acceptors.join(", ")}`,
    );
  return { node, changed, groups: shown(operated, groups) };
}

function groupsOf({ node, role, groups }: Operated): OperatedGroups {
  if (groups !== null) return groups;
  throw new NemconError(
    "NOT_AVAILABLE",
    `${node} is a ${role}: acceptors are named at coordinators. Ask each coordinator at its own address.`,
  );
}

function shown({ isConnected }: Operated, groups: OperatedGroups): proto.AcceptorGroup[] {
  return groups.list().map(({ acceptors, ...group }) => ({
    ...group,
    acceptors: acceptors.map((each) => ({ ...each, linked: isConnected(each.node) })),
  }));
}
