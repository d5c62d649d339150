/** Priorities for systemd's journal, so that `journalctl --priority` finds warnings and errors. */

import { fstatSync } from "node:fs";

/** The priorities of syslog, by the log's levels. */
const PRIORITIES: Readonly<Record<string, number>> = { fatal: 2, error: 3, warn: 4, info: 6, debug: 7, trace: 7 };

let isJournal: boolean | undefined;

/** The journal takes a line's priority from this prefix, and removes it. @returns empty: stderr is not the journal */
export function priorityPrefix(level: string): string {
  isJournal ??= isStderrJournal();
  return isJournal ? `<${PRIORITIES[level] ?? 6}>` : "";
}

/** A child inherits the variable also if its stderr goes elsewhere, so systemd names the stream's device and inode. */
function isStderrJournal(): boolean {
  const stream = process.env["JOURNAL_STREAM"];
  if (stream === undefined) return false;
  try {
    const { dev, ino } = fstatSync(2, { bigint: true });
    return stream === `${dev}:${ino}`;
  } catch {
    return false;
  }
}
