/** Watches the disk of a node's journal: tells the log and coordinators when it is full or has space again. */

import { shortageText, type Shortage } from "../engine/index.ts";
import type { SqliteJournal } from "../journal/index.ts";
import type { Log } from "../base/telemetry/logs/index.ts";

/** Time between two checks of the disk while nothing is written, in milliseconds. */
const LOOK_MS = 250;
/** A shortage is reported at every fourth check, since coordinators forget it soon (coordinator/admission/full-disks.ts). */
const REPORT_LOOKS = 4;

export class DiskWatch {
  private readonly node: string;
  private readonly journal: Pick<SqliteJournal, "lookAtDisk" | "shortage">;
  private readonly log: Log;
  private readonly timer: NodeJS.Timeout;
  private report: (shortage: Shortage | null) => void = () => undefined;
  /** Checks since the disk became full; 0: it has space. */
  private looks = 0;

  constructor(node: string, journal: Pick<SqliteJournal, "lookAtDisk" | "shortage">, log: Log) {
    this.node = node;
    this.journal = journal;
    this.log = log;
    this.timer = setInterval(() => this.look(), LOOK_MS).unref();
  }

  /** @param report called with the shortage, and with null when there is space again */
  reportTo(report: (shortage: Shortage | null) => void): void {
    this.report = report;
  }

  close(): void {
    clearInterval(this.timer);
  }

  private look(): void {
    this.journal.lookAtDisk();
    const { shortage } = this.journal;
    if (shortage === null) {
      if (this.looks === 0) return;
      this.looks = 0;
      this.log.warn("The disk has space again: new transactions are accepted.");
      this.report(null);
      return;
    }
    if (this.looks === 0)
      this.log.warn(
        { ...shortage },
        `${shortageText(this.node, shortage)} New transactions are refused until then; prepared and decided transactions still finish.`,
      );
    if (this.looks % REPORT_LOOKS === 0) this.report(shortage);
    this.looks += 1;
  }
}
