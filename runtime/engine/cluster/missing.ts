/** Which missing links a transaction waits for, as text for people. No decision depends on it. */

import { quorumOf, type AcceptorGroup, type NodeId } from "../../../protocols/index.ts";

/**
 * @param group the acceptors that decide it; null: none
 * @param isRetired whether an operator replaced or retired the node, so that it never has a link again
 * @returns "" if all needed nodes have a link
 */
export function missingFor(
  participants: readonly NodeId[],
  group: AcceptorGroup | null,
  isUp: (node: NodeId) => boolean,
  isRetired: (node: NodeId) => boolean,
): string {
  const parts: string[] = [];
  if (group !== null) {
    const { acceptors } = group;
    const down = acceptors.filter((each) => !isUp(each));
    const up = acceptors.length - down.length;
    const needed = quorumOf(group);
    if (up < needed)
      parts.push(
        `${up} of ${acceptors.length} acceptors are linked, and ${needed} are needed: no link to ${down.join(", ")}`,
      );
  }
  const retired = participants.filter(isRetired);
  const away = participants.filter((each) => !isUp(each) && !retired.includes(each));
  if (away.length > 0) parts.push(`no link to ${away.join(", ")}`);
  if (retired.length > 0)
    parts.push(
      `${retired.join(", ")} never answers, since an operator replaced or retired it: if the transaction keeps waiting, end the transaction manually (nemcon operator resolve)`,
    );
  return parts.join("; ");
}
