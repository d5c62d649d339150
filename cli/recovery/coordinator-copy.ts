/** Compares a copy of a coordinator's directory with what other nodes know of the transactions that it began. */

import type * as proto from "../../proto/gen/index.ts";
import { endOfIds, ownerOf, parseTransactionId } from "../../protocols/index.ts";
import type { ServiceEntry } from "../../runtime/engine/index.ts";
import { withoutArchived, type StoppedJournal } from "../../runtime/journal/index.ts";
import { newestFirst, Respondents, type Compared, type Comparing } from "./respondents.ts";
import { mergeServiceEntries, serviceEntriesIn, serviceOfNode } from "./service-entries.ts";
import { using } from "./client.ts";

/**
 * Finds out which transactions a copy lacks. Each participant knows the transactions that committed in its database, as
 * far back as its journal reaches. Each node also names the participants that it knows, and the command asks them too.
 *
 * @param addresses `host:port` of other nodes, of any role; empty: the acceptors that the copy names
 * @throws NemconError where a node of `addresses` does not answer
 */
export async function compareCoordinator(
  signal: AbortSignal,
  comparing: Comparing,
  addresses: readonly string[],
): Promise<Compared> {
  const comparison = new Comparison(signal, comparing);
  for (const journal of comparing.stopped ?? []) comparison.read(journal);
  for (const at of addresses) await comparison.ask(at);
  if (addresses.length === 0) await comparison.askAcceptor();
  return comparison.end();
}

class Comparison {
  private readonly missing = new Map<string, proto.Committed__Output>();
  private readonly respondents: Respondents;
  /** The services that were restored before, as the stopped participants know them. */
  private readonly services: readonly ServiceEntry[];
  private isParticipantAsked = false;
  private readonly signal: AbortSignal;
  private readonly comparing: Comparing;

  constructor(signal: AbortSignal, comparing: Comparing) {
    this.signal = signal;
    this.comparing = comparing;
    this.respondents = new Respondents(signal, comparing);
    const { copy, service, stopped = [] } = comparing;
    // Only an operator's command at a coordinator retires a service, and this coordinator's own nodes are in `before`.
    const told = stopped
      .flatMap(({ services }) => [...services.values()])
      .filter((entry) => entry.service !== service && !entry.retired.includes(entry.node));
    this.services = mergeServiceEntries(told, serviceEntriesIn(copy.final));
  }

  async ask(at: string): Promise<void> {
    const { service } = this.comparing;
    const { respondents } = this;
    await using(this.signal, at, async (operator) => {
      const { node, role } = await operator.list();
      if (respondents.has(node)) return;
      const told = await operator.committed({ coordinator: service }, [], (transactions) => {
        for (const each of transactions) this.take(each);
      });
      respondents.add(told);
      if (told.undecided) respondents.gaps.push(`${node} does not know yet how its last transactions ended`);
      if (role !== "participant") return;
      this.isParticipantAsked = true;
      if (!this.isKept(told.forgotten))
        respondents.gaps.push(`the journal of ${node} no longer reaches back to the time of the copy`);
    });
  }

  /** Takes from a stopped participant's journal what that participant would answer. */
  read({ meta, seen, services, commits }: StoppedJournal): void {
    if (meta === null) return;
    const { service } = this.comparing;
    const { node } = meta;
    const entries = [...services.values(), ...this.services];
    const serviceOf = (name: string): string => serviceOfNode(name, entries);
    const own = [...commits].filter(([transaction]) => serviceOf(ownerOf(transaction)) === service);
    for (const [transaction, { protocol, nodes: members, atMs }] of own) {
      const nodes = members.length === 0 ? [node] : [...members];
      const participants = nodes.map(serviceOf);
      this.take({ transaction, state: "committed", protocol, nodes, participants, endedAtMs: String(atMs) });
    }
    const last = services.get(service);
    const served = last === undefined ? [] : [...last.retired, last.node];
    const journals = [service, ...served].flatMap((each) => seen.get(each)?.log ?? []);
    const told = { node, serving: "", served, journals, undecided: false, forgotten: "", participants: [] };
    this.respondents.add({ ...told, servedSinceMs: String(last?.sinceMs ?? 0) });
    this.isParticipantAsked = true;
    if (meta.anchor.sequence > 1 && !this.isKept(own[0]?.[0] ?? endOfIds(service)))
      this.respondents.gaps.push(`the journal of ${node} no longer reaches back to the time of the copy`);
  }

  /** One that answers is enough: it names the participants. */
  async askAcceptor(): Promise<void> {
    for (const at of this.comparing.copy.acceptors)
      if (await this.respondents.attempt(at, (address) => this.ask(address))) return;
  }

  async end(): Promise<Compared> {
    const { respondents, missing } = this;
    await respondents.askOthers((at) => this.ask(at));
    const { gaps, before } = respondents;
    if (!this.isParticipantAsked) gaps.push("no participant was asked: name one with --at HOST:PORT");
    const lacking = withoutArchived(this.comparing.copy, missing.keys());
    return {
      missing: newestFirst([...missing.values()].filter(({ transaction }) => lacking.has(transaction))),
      prepared: new Map(),
      forced: new Map(),
      gaps,
      before,
      services: this.services,
    };
  }

  private take(told: proto.Committed__Output): void {
    const { transaction, participants } = told;
    if (this.comparing.copy.has(transaction)) return;
    // Acceptors do not know the participants.
    const known = this.missing.get(transaction);
    if (known === undefined || known.participants.length < participants.length) this.missing.set(transaction, told);
  }

  /**
   * Whether a participant still knows all transactions that began after the copy was made.
   *
   * @param dropped it may have dropped outcomes up to this id; "": none
   */
  private isKept(dropped: string): boolean {
    const { meta, lastId } = this.comparing.copy;
    return dropped === "" || (dropped <= lastId && parseTransactionId(dropped)?.coordinator === meta?.node);
  }
}
