/** What an operator is told of a transaction in doubt, and of the consequences of ending it manually. */

import type * as proto from "../../proto/gen/index.ts";
import { oneLine } from "../output.ts";

export function duration(ms: number): string {
  const seconds = Math.floor(ms / 1_000);
  if (seconds < 60) return `${seconds} s`;
  const minutes = Math.floor(seconds / 60);
  return minutes < 60 ? `${minutes} min` : `${Math.floor(minutes / 60)} h ${minutes % 60} min`;
}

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
  const {
    transaction,
    state,
    protocol,
    participants,
    forMs,
    locks,
    detail,
    coordinatorConnected,
    coordinator,
    replacedBy,
  } = found;
  const lines = [
    `${transaction} (${protocol}) is ${state} at the ${role} ${node} for ${duration(Number(forMs))}; coordinator ${coordinatorText(found)}; participants ${participants.join(", ")}.`,
  ];
  if (detail !== "") lines.push(`  ${oneLine(detail)}`);
  if (locks.length > 0) lines.push(`  It holds ${oneLine(locks.join("; "))}.`);
  if (act === "forget") {
    lines.push(
      `Its record is the only sign that the transaction was not ended as decided. Delete it only when the data of ${participants.join(", ")} is correct.`,
    );
    return lines.join("\n");
  }
  if (role === "coordinator") {
    const says = act === "commit" ? "committed" : "aborted";
    lines.push(
      `This breaks the guarantee of ${protocol}: ${node} tells its clients that the transaction is ${says}, whatever the other nodes decide, and takes no part in the decision any more. It ends no branch: do that at each participant that is left, at its own address.`,
    );
    return lines.join("\n");
  }
  lines.push(
    `This breaks the guarantee of ${protocol}: ${node} ${act === "commit" ? "commits" : "rolls back"} whatever the others do. If the decision is, or was, the other one, the data of ${participants.join(", ")} disagrees afterwards and has to be repaired manually. End it the same way at every participant that is left.`,
  );
  if (coordinatorConnected && role === "participant" && replacedBy === "")
    lines.push(`${coordinator} is linked and will send its decision. Wait for it.`);
  return lines.join("\n");
}
