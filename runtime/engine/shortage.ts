/** The state of a disk with too little space for new transactions, and the message about it for clients and logs. */

import type { NodeId } from "../../protocols/index.ts";

const MIB = 1024 * 1024;

/** Such a node accepts no new transactions, and finishes prepared ones in space that is reserved for them. */
export interface Shortage {
  readonly freeBytes: number;
  /** The free space at which the shortage ends. */
  readonly wantedBytes: number;
}

export function shortageText(node: NodeId, { freeBytes, wantedBytes }: Shortage): string {
  return `The disk of ${node} is full: ${inMiB(freeBytes)} are free, and new transactions need ${inMiB(wantedBytes)}. Free space on the disk; no restart is needed.`;
}

/** Rounds down, so that the text never shows enough free space when there is not. */
export function inMiB(bytes: number): string {
  return `${Math.floor((bytes / MIB) * 10) / 10} MiB`;
}
