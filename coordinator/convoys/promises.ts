/**
 * Holds back the promises for a convoy's member until this coordinator has found the convoy's decision (protocols
 * §C.10-3). The member's machine sees held promises as delayed or dropped messages.
 */

import {
  decisionOfRow,
  promiseAfter,
  type ConvoyPromise,
  type Decision,
  type NodeId,
  type TransactionId,
} from "../../protocols/index.ts";
import type { Engine, Envelope } from "../../runtime/engine/index.ts";
import { memberOutcome } from "./outcomes.ts";

type HeldPromise = Envelope & { readonly body: ConvoyPromise };
type LeadersEngine = Pick<Engine, "ask" | "live" | "isLive" | "outcomes" | "deliver" | "hook">;

export class ConvoyPromises {
  private readonly engine: LeadersEngine;
  /** By convoy, and by acceptor and member: the latest promise. */
  private readonly held = new Map<TransactionId, Map<string, readonly [NodeId, HeldPromise]>>();

  constructor(engine: LeadersEngine) {
    this.engine = engine;
  }

  take(acceptor: NodeId, promise: HeldPromise): void {
    const { engine, held } = this;
    const { transaction: member, protocol, body } = promise;
    const leader = engine.live(member);
    if (leader === undefined) return;
    // A member has branches of its own only after its convoy's abort.
    if (leader.view.participants.length > 0) return this.pass(acceptor, promise, "abort");
    const others = held.get(body.convoy);
    held.set(body.convoy, (others ?? new Map()).set(`${acceptor} ${member}`, [acceptor, promise]));
    if (others !== undefined) return;
    engine.ask(body.convoy, protocol, ({ outcome }) => {
      if (outcome === "committed" || outcome === "aborted")
        this.release(body.convoy, outcome === "committed" ? "commit" : "abort");
      else this.changed([body.convoy]);
    });
  }

  /** A convoy that another question has begun to recover is answered with its state, and is decided later. */
  changed(ids: readonly TransactionId[]): void {
    if (this.held.size === 0) return;
    for (const id of ids) {
      if (!this.held.has(id)) continue;
      const state = this.engine.live(id)?.view.state;
      const closed = state === undefined ? this.engine.outcomes.get(id)?.closed : undefined;
      if (state === "committing" || state === "aborting") this.release(id, state === "committing" ? "commit" : "abort");
      else if (closed !== undefined) this.release(id, decisionOfRow(closed));
      else if (state === undefined) this.held.delete(id);
    }
  }

  private release(convoy: TransactionId, decision: Decision): void {
    for (const [acceptor, promise] of this.held.get(convoy)?.values() ?? []) this.pass(acceptor, promise, decision);
    this.held.delete(convoy);
  }

  private pass(acceptor: NodeId, promise: HeldPromise, ofConvoy: Decision): void {
    const { engine } = this;
    const { transaction: member, body } = promise;
    if (ofConvoy === "commit" && engine.isLive(member)) {
      // By this its callers wait for the convoy's branches, and hear of their damage.
      const { participants } = engine.live(body.convoy)?.view ?? engine.outcomes.get(body.convoy)?.closed ?? {};
      const row = memberOutcome(body.convoy, participants ?? []);
      engine.hook(member, { closing: ({ until }) => ({ ...row, until }) });
    }
    engine.deliver(acceptor, [{ ...promise, body: promiseAfter(body, ofConvoy) }]);
  }
}
