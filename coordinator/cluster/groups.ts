/**
 * The acceptors of a coordinator's own transactions. A group never changes. To replace a lost acceptor, a new group
 * with a new version is used from a certain id on; transactions below that id finish with their old group (protocols
 * §E.4, §E.5).
 *
 * A transaction's id names its group. So coordinators need not agree on a configuration, since quorums must only
 * intersect within a transaction; and a coordinator that knows only the id can't use the wrong group
 * (protocols/spec/PaxosCommitGroups.tla).
 *
 * Journals and clients of release 55c67ae have ids that name no group. Such an id belongs to the group that was in force
 * when it was given out, which only its own coordinator knows. That one marks the range of such ids in the journal, and
 * asks the acceptors about any id in it of which it has no record.
 */

import { createHash } from "node:crypto";
import {
  GROUP_WIDTH,
  parseTransactionId,
  transactionId,
  type AcceptorGroup,
  type NodeId,
  type TransactionId,
} from "../../protocols/index.ts";
import type { GroupEntry } from "../../runtime/engine/index.ts";

export interface AcceptorAddress {
  readonly node: NodeId;
  /** `host:port` where other nodes link to it. */
  readonly address: string;
}

/** Stores groups durably, before a transaction uses them. */
export interface GroupStore {
  allGroups(): readonly GroupEntry[];
  noteGroup(entry: GroupEntry): void;
}

export class Groups {
  private readonly store: GroupStore;
  private readonly calendarMs: () => number;

  /** @param calendarMs the time of day, shown to people */
  constructor(store: GroupStore, calendarMs: () => number) {
    this.store = store;
    this.calendarMs = calendarMs;
  }

  /**
   * Makes these the acceptors of all transactions from `from` on, unless they are already. A change of addresses needs
   * no new version: acceptors are identified by name.
   *
   * @param reason the operator's words; "": the configuration names the acceptors
   * @returns whether anything changed; the change is in the journal then
   */
  use(acceptors: readonly AcceptorAddress[], from: TransactionId, reason = ""): boolean {
    if (acceptors.length === 0) return false;
    const newest = this.newestFirst()[0];
    const isNew = newest === undefined || !isSame(newest.acceptors, acceptors);
    const isOther = isNew || addressesOf(newest.acceptors) !== addressesOf(acceptors);
    // If the configuration names the operator's acceptors too, they count as configured from then on.
    const isConfirmed = reason === "" && newest !== undefined && newest.reason !== "";
    if (!isOther && !isConfirmed) return false;
    this.store.noteGroup({
      ...(isNew ? {} : newest),
      kind: "group",
      version: isNew ? (newest?.version ?? 0) + 1 : newest.version,
      from: isNew ? from : newest.from,
      acceptors,
      isOver: false,
      reason,
      atMs: this.calendarMs(),
    });
    return isOther;
  }

  /**
   * Applies the configuration at a start. If an operator has set other acceptors since, those stay in force until the
   * configuration names the same acceptors at the same addresses; from then on the configuration applies again.
   *
   * @returns the operator's group if it stays in force; null: the configuration's is in force
   */
  configure(acceptors: readonly AcceptorAddress[], from: TransactionId): GroupEntry | null {
    const newest = this.newestFirst()[0];
    if (newest !== undefined && newest.reason !== "" && addressesOf(newest.acceptors) !== addressesOf(acceptors))
      return newest;
    this.use(acceptors, from);
    return null;
  }

  /** The group name for new ids; "": there are no acceptors. */
  get name(): string {
    const newest = this.newestFirst()[0];
    return newest === undefined ? "" : nameOf(newest.acceptors);
  }

  /** The group of an id, also of another coordinator's if it names one; null: none, or one unknown to this coordinator. */
  of(id: TransactionId): AcceptorGroup | null {
    const name = parseTransactionId(id)?.group ?? "";
    const entry = name === "" ? this.ofUnnamed(id) : this.known().find(({ acceptors }) => nameOf(acceptors) === name);
    return entry === undefined ? null : groupOf(entry);
  }

  /** Lets an own id of this incarnation that names no group be decided by acceptors. That is in the journal then. */
  allowUnnamed(id: TransactionId): void {
    const [parts, entry] = [parseTransactionId(id), this.inForceAt(id)];
    if (parts === null || entry === undefined || this.ofUnnamed(id) !== undefined) return;
    this.store.noteGroup({ ...entry, unnamedBelow: transactionId(parts.coordinator, parts.incarnation + 1, 0) });
  }

  /** Whether acceptors may have decided own ids from this one on that name no group. */
  hasUnnamedFrom(id: TransactionId): boolean {
    return this.store.allGroups().some(({ unnamedBelow = "" }) => id < unnamedBelow);
  }

  /** Groups that may still decide one of its own transactions, newest first. */
  all(): AcceptorGroup[] {
    return this.newestFirst().map(groupOf);
  }

  /** The groups of `all`, as they are stored. */
  entries(): readonly GroupEntry[] {
    return this.newestFirst();
  }

  /** Every acceptor that is still needed, with its address. If two share an address, only the last named is there. */
  members(): AcceptorAddress[] {
    const members = new Map<NodeId, AcceptorAddress>();
    const taken = new Set<string>();
    for (const { acceptors } of this.newestFirst())
      for (const each of acceptors)
        if (!members.has(each.node) && !taken.has(each.address)) {
          members.set(each.node, each);
          taken.add(each.address);
        }
    return [...members.values()];
  }

  /**
   * Marks groups as no longer needed whose transactions are all closed; never the newest. Their members stay known,
   * since ids of other coordinators may name them.
   *
   * @param isClosed whether all own ids from `from` up to, but not including, `before` are closed
   * @returns whether there were any
   */
  retire(isClosed: (from: TransactionId, before: TransactionId) => boolean): boolean {
    const groups = this.newestFirst();
    const over = groups.filter(({ from }, at) => {
      const next = groups[at - 1];
      return next !== undefined && isClosed(from, next.from);
    });
    for (const entry of over) this.store.noteGroup({ ...entry, isOver: true, atMs: this.calendarMs() });
    return over.length > 0;
  }

  private ofUnnamed(id: TransactionId): GroupEntry | undefined {
    if (!this.hasUnnamedFrom(id)) return undefined;
    const entry = this.inForceAt(id);
    // Both bounds are own ids, so no id of another coordinator lies between them.
    return id < (entry?.unnamedBelow ?? "") ? entry : undefined;
  }

  private inForceAt(id: TransactionId): GroupEntry | undefined {
    return this.known().find(({ from }) => from <= id);
  }

  private newestFirst(): readonly GroupEntry[] {
    return this.known().filter(({ isOver }) => !isOver);
  }

  private known(): readonly GroupEntry[] {
    return this.store.allGroups().toSorted((a, b) => b.version - a.version);
  }
}

type Members = readonly { readonly node: NodeId }[];

/** A cache, since each transaction needs a name. */
const names = new WeakMap<Members, string>();

/**
 * The name of a group: a hash of its members, the same in any order and at every coordinator. It has 41 bits, so two
 * groups practically never share a name.
 */
export function nameOf(acceptors: Members): string {
  const known = names.get(acceptors);
  if (known !== undefined) return known;
  const members = acceptors
    .map(({ node }) => node)
    .toSorted()
    .join(" ");
  const hash = createHash("sha256").update(members).digest().readUIntBE(0, 6) % 36 ** GROUP_WIDTH;
  const name = hash.toString(36).padStart(GROUP_WIDTH, "0");
  names.set(acceptors, name);
  return name;
}

function groupOf({ version, acceptors }: GroupEntry): AcceptorGroup {
  return { version, acceptors: acceptors.map(({ node }) => node) };
}

function isSame(a: readonly AcceptorAddress[], b: readonly AcceptorAddress[]): boolean {
  const names = new Set(a.map(({ node }) => node));
  return a.length === b.length && b.every(({ node }) => names.has(node));
}

function addressesOf(acceptors: readonly AcceptorAddress[]): string {
  return acceptors
    .map(({ node, address }) => `${node} ${address}`)
    .toSorted()
    .join(",");
}
