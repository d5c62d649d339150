/** Selects the protocol of a transaction, by name or by default, and the acceptors that decide it. */

import {
  isProtocolName,
  sequenceEndOf,
  protocols,
  type AcceptorGroup,
  type NodeId,
  type ProtocolName,
  type TransactionId,
} from "../../protocols/index.ts";
import { NemconError } from "../../runtime/base/errors/index.ts";
import type { Groups } from "../cluster/groups.ts";

export interface ProtocolSelectorOptions {
  readonly node: NodeId;
  readonly defaultProtocol: ProtocolName;
  /** Whether protocols may run that can break atomicity. */
  readonly allowUnsafe: boolean;
  readonly groups: Pick<Groups, "of" | "all" | "name" | "allowUnnamed">;
  readonly isUp: (node: NodeId) => boolean;
}

export class ProtocolSelector {
  private readonly options: ProtocolSelectorOptions;

  constructor(options: ProtocolSelectorOptions) {
    this.options = options;
  }

  /**
   * @param name "": the default
   * @throws NemconError UNKNOWN_PROTOCOL, PROTOCOL_UNSAFE, PROTOCOL_NOT_AVAILABLE
   */
  named(name: string): ProtocolName {
    const { node, defaultProtocol, allowUnsafe } = this.options;
    const protocol = name === "" ? defaultProtocol : name;
    if (!isProtocolName(protocol))
      throw new NemconError(
        "UNKNOWN_PROTOCOL",
        `No protocol is called "${protocol}" here; the protocols are ${Object.keys(protocols).join(", ")}.`,
      );
    const { unsafe, acceptor } = protocols[protocol];
    if (unsafe !== null && !allowUnsafe)
      throw new NemconError(
        "PROTOCOL_UNSAFE",
        `${protocol} is not safe: ${unsafe}. ${node} runs it only if its configuration allows unsafe protocols (--protocol-unsafe allowed; nemcon dev --allow-unsafe).`,
      );
    if (acceptor !== null && !this.hasAcceptors)
      throw new NemconError(
        "PROTOCOL_NOT_AVAILABLE",
        `${protocol} needs a group of acceptors, and ${node} was configured with none.`,
      );
    return protocol;
  }

  /** Checks whether a branch may begin the commit. @throws NemconError INVALID_REQUEST */
  checkInitiator(protocol: ProtocolName, initiator: NodeId): void {
    if (protocols[protocol].unsolicitedVotes) return;
    throw new NemconError(
      "INVALID_REQUEST",
      `Under ${protocol} no branch prepares before it is asked, so that ${initiator} can't begin the commit. Leave the initiator out, or choose another protocol.`,
    );
  }

  /** The group name in new ids of this protocol; "": it has no acceptors. */
  groupNameFor(protocol: ProtocolName): string {
    return protocols[protocol].acceptor === null ? "" : this.options.groups.name;
  }

  /** Tells clients how to form ids from a block (message TransactionIds). */
  idForm(): { readonly group: string; readonly groupProtocols: readonly string[] } {
    const { defaultProtocol, groups } = this.options;
    const named = Object.keys(protocols).filter((name) => isProtocolName(name) && protocols[name].acceptor !== null);
    const all = named.includes(defaultProtocol) ? ["", ...named] : named;
    return { group: groups.name, groupProtocols: groups.name === "" ? [] : all };
  }

  /** Checks whether the transaction with this unused id may run under the protocol. @throws NemconError INVALID_REQUEST */
  checkId(protocol: ProtocolName, id: TransactionId): void {
    const needsGroup = protocols[protocol].acceptor !== null;
    const { groups, node } = this.options;
    const hasGroup = sequenceEndOf(id) < id.length;
    if (needsGroup && !hasGroup) groups.allowUnnamed(id);
    if (needsGroup ? groups.of(id) !== null : !hasGroup) return;
    throw new NemconError(
      "INVALID_REQUEST",
      needsGroup
        ? `Under ${protocol} acceptors decide, and ${id} does not name a group of them that ${node} has: form the id as TransactionIds says.`
        : `Under ${protocol} ${node} decides alone, and ${id} names a group of acceptors: form the id as TransactionIds says.`,
    );
  }

  /** The acceptors of a transaction, those with a link first, since the first F+1 get the votes (protocols §C.6-1). */
  groupFor(protocol: ProtocolName, id: TransactionId): AcceptorGroup | null {
    const { groups, isUp } = this.options;
    const group = protocols[protocol].acceptor === null ? null : groups.of(id);
    if (group === null) return null;
    const up = group.acceptors.filter((each) => isUp(each));
    return { version: group.version, acceptors: [...up, ...group.acceptors.filter((each) => !up.includes(each))] };
  }

  /**
   * The protocol by which to look up an id that may be unknown here: one with acceptors if the id has a group,
   * otherwise one without.
   *
   * @param asked the protocol that the caller names; "": none
   */
  forLookup(id: TransactionId, asked: ProtocolName | "" = ""): ProtocolName {
    const hasGroup = sequenceEndOf(id) < id.length || this.options.groups.of(id) !== null;
    const fits = (name: ProtocolName): boolean => (protocols[name].acceptor !== null) === hasGroup;
    const likely = asked === "" ? this.options.defaultProtocol : asked;
    if (fits(likely)) return likely;
    const names = Object.keys(protocols).filter(isProtocolName);
    return names.find((name) => fits(name) && protocols[name].unsafe === null) ?? likely;
  }

  private get hasAcceptors(): boolean {
    return this.options.groups.all().length > 0;
  }
}
