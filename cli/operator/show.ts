/** What an operator is told of a transaction in doubt, and of the consequences of ending it manually. */

import type * as proto from "../../proto/gen/index.ts";
import { duration, risksOf } from "../../runtime/base/text/index.ts";
import { oneLine } from "../output.ts";

export function coordinatorText({ coordinator, coordinatorConnected, replacedBy }: proto.InDoubt__Output): string {
  const link = coordinatorConnected ? "linked" : "no link";
  return `${coordinator} (${replacedBy === "" ? link : `replaced by ${replacedBy}, ${link}`})`;
}

/** Describes the consequences, before the operator confirms them. */
export function actText(
  act: "commit" | "abort" | "forget",
  answer: proto.ListInDoubtResponse__Output,
  found: proto.InDoubt__Output,
): string {
  const { node, role } = answer;
  const { transaction, state, protocol, participants, forMs, locks, detail } = found;
  const lines = [
    `${transaction} (${protocol}) is ${state} at the ${role} ${node} for ${duration(Number(forMs))}; coordinator ${coordinatorText(found)}; participants ${participants.join(", ")}.`,
  ];
  if (detail !== "") lines.push(`  ${oneLine(detail)}`);
  if (locks.length > 0) lines.push(`  It holds ${oneLine(locks.join("; "))}.`);
  return [...lines, ...risksOf(act, answer, found)].join("\n");
}
