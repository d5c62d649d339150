/** The addresses whose services have lately shown that they join (docs/use/calls.md#the-probe). */

import { isProof, type CallAnswer } from "./answers.ts";
import { isStubTicket } from "./tickets.ts";

/** A rollout may put a service without the middleware behind a proven address. This bounds the harm. */
const VALID_MS = 10_000;

export class Proofs {
  /** When each address was proven, the oldest first. */
  private readonly proven = new Map<string, { readonly participant: string; readonly atMs: number }>();
  /** When each participant's service was last found not to have joined; under null: a service that is not known. */
  private readonly doubted = new Map<string | null, number>();
  private readonly time: { nowMs(): number };

  constructor(time: Proofs["time"]) {
    this.time = time;
  }

  /** Calls do not share a probe that is under way, since its answer may depend on a call's credentials. */
  async check<Answer extends CallAnswer>(
    participant: string,
    address: string,
    ticket: string,
    probe: () => Promise<Answer>,
  ): Promise<Answer | null> {
    if (!this.needsProbe(participant, address, ticket)) return null;
    const sentMs = this.time.nowMs();
    const answer = await probe();
    if (!isProof(answer)) return answer;
    this.add(participant, address, sentMs);
    return null;
  }

  needsProbe(participant: string, address: string, ticket: string): boolean {
    const nowMs = this.time.nowMs();
    for (const [oldest, proof] of this.proven) {
      if (nowMs - proof.atMs < VALID_MS) break;
      this.proven.delete(oldest);
    }
    return !this.proven.has(nameOf(participant, address)) && !isStubTicket(ticket);
  }

  /** @param sentMs when the probe was sent */
  add(participant: string, address: string, sentMs = this.time.nowMs()): void {
    // Some of its routes may join, and would renew the proof for the others.
    if ([participant, null].some((each) => sentMs - (this.doubted.get(each) ?? Number.NEGATIVE_INFINITY) < VALID_MS))
      return;
    const name = nameOf(participant, address);
    this.proven.delete(name);
    this.proven.set(name, { participant, atMs: this.time.nowMs() });
  }

  /** To be called when a transaction has aborted since a service has not joined. @param participant null: it is not known */
  end(participant: string | null): void {
    this.doubted.set(participant, this.time.nowMs());
    for (const [name, proof] of this.proven)
      if (participant === null || proof.participant === participant) this.proven.delete(name);
  }
}

/** A gateway may serve several participants at one origin. */
function nameOf(participant: string, address: string): string {
  return `${participant} ${address}`;
}
