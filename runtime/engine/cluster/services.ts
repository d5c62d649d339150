/**
 * Maps the name of a service to the node that serves it. Clients write the service name (`payments`); transactions,
 * journals and peers use the node's name, since a vote is tied to the journal that holds it. The two names are the same
 * until an operator restores a copy of the database. The copy lacks the latest votes, so it gets a
 * node name of its own, and the node that served before is retired: nobody waits for it, and it is refused if it comes
 * back. An operator may also retire a participant that nothing replaces (retirement.ts).
 */

import { reportText, type Answer, type Message, type NodeId } from "../../../protocols/index.ts";
import type { ServiceEntry } from "../entry.ts";
import { admitPeer, refuseNode, type PeerRegistry, type Admittance, type NodeHello } from "./membership.ts";
import type { Envelope } from "../ports.ts";

export class ServiceDirectory {
  private readonly services = new Map<NodeId, { readonly entry: ServiceEntry; row: number }>();
  /** By retired node, the service that it served. */
  private readonly retired = new Map<NodeId, NodeId>();

  /** @param row the journal row that holds the entry */
  keep(entry: ServiceEntry, row: number): void {
    this.services.set(entry.service, { entry, row });
    for (const node of entry.retired) this.retired.set(node, entry.service);
  }

  /** All entries with their journal rows, to be written again when old rows are dropped. */
  kept(): Iterable<{ readonly entry: ServiceEntry; row: number }> {
    return this.services.values();
  }

  current(service: NodeId): ServiceEntry | undefined {
    return this.services.get(service)?.entry;
  }

  get retiredCount(): number {
    return this.retired.size;
  }

  /** The node that serves a service: the node of that name, unless it was replaced. */
  nodeOf(service: NodeId): NodeId {
    return this.services.get(service)?.entry.node ?? service;
  }

  /** The service name that clients use for a node. */
  serviceOf(node: NodeId): NodeId {
    for (const { entry } of this.services.values()) if (entry.node === node) return entry.service;
    return this.retired.get(node) ?? node;
  }

  /** Whether a node will never serve again: another one replaced it, or an operator retired its service. */
  isRetired(node: NodeId): boolean {
    return this.retired.has(node);
  }

  /** The node that replaced a retired node; null: the node is not retired, or nothing replaced it. */
  successorOf(node: NodeId): NodeId | null {
    const service = this.retired.get(node);
    if (service === undefined || this.retirementOf(service) !== undefined) return null;
    return this.nodeOf(service);
  }

  /** The entry by which an operator retired a service without a successor; undefined: the service is not retired. */
  retirementOf(service: NodeId): ServiceEntry | undefined {
    const entry = this.current(service);
    return entry?.retired.includes(entry.node) === true ? entry : undefined;
  }

  /** All services that an operator retired without a successor. */
  retirements(): ServiceEntry[] {
    const entries = [...this.services.values()].map(({ entry }) => entry);
    return entries.filter(({ service }) => this.retirementOf(service) !== undefined);
  }

  /** The nodes that this one has replaced, as far as this node knows. */
  replacedBy(node: NodeId): readonly NodeId[] {
    const entry = this.current(this.serviceOf(node));
    return entry?.node === node ? entry.retired : [];
  }

  /** The service names that clients use for these nodes. */
  names(nodes: readonly NodeId[]): readonly NodeId[] {
    return this.services.size === 0 ? nodes : nodes.map((node) => this.serviceOf(node));
  }

  /** Replaces node names in an answer by the service names that clients use. */
  named(answer: Answer): Answer {
    if (this.services.size === 0) return answer;
    if (answer.outcome === "committed")
      return { ...answer, results: new Map([...answer.results].map(([node, rows]) => [this.serviceOf(node), rows])) };
    if (answer.outcome !== "aborted" || answer.participant === null) return answer;
    return { ...answer, participant: this.serviceOf(answer.participant) };
  }
}

/** The longest part of a service's name in that of a node, which has 63 characters at most. */
const LONGEST_SERVICE = 54;

/** The name of a node that serves from a restored copy. @param log the id of its journal */
export function copyName(service: NodeId, log: string): NodeId {
  return `${service.slice(0, LONGEST_SERVICE)}-${log.slice(0, 8)}`;
}

/** Whether a restore of this service could have given a node its name. A user may have chosen such a name too. */
export function isCopyName(node: NodeId, service: NodeId): boolean {
  const log = node.slice(-8);
  return /^[0-9a-f]{8}$/.test(log) && node === copyName(service, log);
}

interface ServiceRegister extends PeerRegistry {
  readonly services: ServiceDirectory;
  noteService(entry: ServiceEntry): void;
}

/** Accepts or refuses a node (membership.ts), and retires the node that it replaces. */
export function admitNode(register: ServiceRegister, hello: NodeHello, most: number): Admittance {
  const { node, role, succession } = hello;
  const service = succession?.service ?? register.services.serviceOf(node);
  const current = register.services.current(service);
  const retirement = register.services.retirementOf(service);
  if (retirement !== undefined && (succession?.sinceMs ?? 0) <= retirement.sinceMs)
    return refuseNode("PARTICIPANT_RETIRED", retirementText(node, retirement));
  if (current !== undefined && current.node !== node && (succession?.sinceMs ?? 0) <= current.sinceMs)
    return refuseNode(
      "NODE_REPLACED",
      `${node} was replaced: ${current.node} serves as ${service}, and no transaction waits for ${node} any more. Keep these files only to look something up in them.`,
    );
  const before = register.peer(service);
  if (succession !== undefined && before !== undefined && before.role !== role)
    return refuseNode(
      "IDENTITY_MISMATCH",
      `${node} is a ${role} that would serve as ${service}, and ${service} is a ${before.role} here. Give it a name that was never used.`,
    );
  // Retired nodes do not count towards the limit, so that a node that replaces another is never refused for it.
  const places = most + register.services.retiredCount + (succession === undefined ? 0 : 1);
  if (succession === undefined || current?.node === node) return admitPeer(register, hello, places);
  // One row holds both entries: after a crash between two rows, this node would wait for a replaced one.
  const admitted = admitPeer(withoutForce(register), hello, places);
  if (admitted.ok) {
    const retired = current === undefined ? [service] : [...new Set([...current.retired, current.node])];
    register.noteService({ kind: "service", service, node, sinceMs: succession.sinceMs, retired, reason: "" });
  }
  return admitted;
}

/** What a retired participant is told when it comes back. */
function retirementText(node: NodeId, { service, reason }: ServiceEntry): string {
  return `An operator retired ${service} permanently ("${reason}"). Its transactions were ended without it, so ${node} may lack committed transactions, and new transactions can't use it. Leave it off. A new participant needs a name that was never used.`;
}

/** Leaves the peer's entry unforced: it becomes durable with the next forced row. */
function withoutForce(register: PeerRegistry): PeerRegistry {
  return {
    peerCount: register.peerCount,
    peer: (node) => register.peer(node),
    notePeer: (node, seen) => register.notePeer(node, seen, false),
  };
}

/** How to handle a message to a retired node. */
export type Redirection =
  /** Send it to the successor: only its data or its outcomes can answer. */
  | { readonly kind: "forward" }
  /** Answer it here, in place of the retired node. */
  | { readonly kind: "answer"; readonly body: Message }
  /** Drop it: every protocol handles a node that is down. */
  | { readonly kind: "drop" };

/**
 * Decides how to handle a message to a retired node.
 *
 * - A decision is acknowledged here, or its sender would repeat it for ever. For a commit the acknowledgement reports a
 *   heuristic outcome, which stays until an operator has handled it: the branch had voted yes, and the restored copy
 *   may lack its changes.
 * - Questions are forwarded when the successor's data can answer them: about a branch that was alone in its
 *   transaction, about outcomes of a replaced coordinator (as far as the copy has them), and about heuristic outcomes.
 * - Without a successor nobody can say whether a branch that was alone has committed. The transaction ends with a
 *   heuristic outcome, and its client is told neither "committed" nor "aborted": the database may be found again.
 */
export function redirectionOf({ body }: Envelope, node: NodeId, services: ServiceDirectory): Redirection {
  const successor = services.successorOf(node);
  const doubt = successor === null ? lostWith(node, services) : mayLackIt(successor);
  switch (body.kind) {
    case "decision": {
      const { decision } = body;
      return { kind: "answer", body: { kind: "ack", decision, heuristic: decision === "commit" ? doubt : null } };
    }
    case "resolve-one-phase":
      if (successor !== null) return { kind: "forward" };
      return { kind: "answer", body: { kind: "one-phase-result", outcome: "unknown", report: doubt } };
    case "inquire":
    case "forget":
      return { kind: successor === null ? "drop" : "forward" };
    default:
      return { kind: "drop" };
  }
}

/** The report on a committed branch of a node that was retired without a successor. */
export function lostWith(node: NodeId, services: ServiceDirectory): string {
  const { reason = "" } = services.retirementOf(services.serviceOf(node)) ?? {};
  return reportText("unknown", `retired for good, with its data: ${reason}`);
}

function mayLackIt(successor: NodeId): string {
  return reportText("unknown", `replaced by the restored copy ${successor}, which may lack it`);
}

/** Whether a message reports what a node's data contain: a successor may send it for the node that it replaced. */
export function saysWhatBranchDid(body: Message): boolean {
  return body.kind === "one-phase-result" || (body.kind === "ack" && body.heuristic !== null);
}

/** Adds a doubt to a successor's answer that a branch is not in its data: the restored copy may be too old. */
export function withRestoreDoubt(body: Message, successor: NodeId): Message {
  return body.kind === "one-phase-result" && body.outcome === "aborted"
    ? { ...body, doubt: mayLackIt(successor) }
    : body;
}
