/**
 * A restored participant answers for the one-phase commits of the node that it replaced, and says "aborted" of those that
 * its copy lacks. That is true of an embedded database, which went back with the journal. An external one may have
 * committed, so there the answer becomes "unknown".
 */

import { reportText, type NodeId } from "../../protocols/index.ts";
import type { Engine, Envelope } from "../../runtime/engine/index.ts";

/** @param from a participant with an external database */
export function withLostResults(
  engine: Pick<Engine, "live" | "services">,
  from: NodeId,
  envelopes: readonly Envelope[],
): readonly Envelope[] {
  const replaced = engine.services.replacedBy(from);
  if (replaced.length === 0) return envelopes;
  return envelopes.map((envelope) => {
    const { transaction, body } = envelope;
    if (body.kind !== "one-phase-result" || body.outcome !== "aborted") return envelope;
    if (engine.live(transaction)?.view.participants.some((node) => replaced.includes(node)) !== true) return envelope;
    const report = reportText("unknown", `replaced by ${from}, whose database may have committed it`);
    return { ...envelope, body: { kind: "one-phase-result", outcome: "unknown", report } };
  });
}
