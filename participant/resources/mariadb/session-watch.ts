/**
 * Notices when a member of a convoy uses state of its session. The server's session trackers report that at the end of each
 * answer, also from within functions and triggers. The driver drops those reports, so they are read from the socket.
 */

import { lengthEncodedAt, PacketSplitter, statusPlaceInOk } from "../../../runtime/base/values/index.ts";
import type { AnswerWatch } from "../sql-common/server.ts";

const markers = { ok: 0, eof: 0xfe, error: 0xff } as const;
const trackers = { stateChange: 2, transactionState: 5 } as const;
/** A proxy may end results with the old kind of EOF packet, which has no room for reports. */
const PLAIN_EOF_BYTES = 5;
/** The flag of an answer's status that announces reports. */
const HAS_REPORTS = 0x40_00;
const UNTRACKED = "the server does not report changes of a session";

/** What the trackers say about one statement. */
interface Reports {
  readonly hasChangedSession: boolean;
  /** A letter for each thing that the transaction has done so far; empty: nothing new. */
  readonly transactionState: string;
}

/** Watches a call whose first statement turns the trackers on. */
export class SessionWatch implements AnswerWatch {
  private readonly obstacleIn: (transactionState: string) => string | null;
  private readonly splitter = new PacketSplitter();
  /** By statement; null: its answer can't have any. */
  private readonly reports: (Reports | null)[] = [];
  private isInResultSet = false;

  constructor(obstacleIn: (transactionState: string) => string | null) {
    this.obstacleIn = obstacleIn;
  }

  readonly onData = (chunk: Buffer): void => {
    for (const payload of this.splitter.add(chunk)) {
      const [marker] = payload;
      // A row whose first value is empty begins like an OK packet.
      const isOk = marker === (this.isInResultSet ? markers.eof : markers.ok);
      this.isInResultSet = !isOk && marker !== markers.error;
      if (!this.isInResultSet) this.reports.push(isOk ? reportsIn(payload) : null);
    }
  };

  obstacleAt(place: number): string | null {
    const [start, own] = [this.reports[0], this.reports[place]];
    if (start?.hasChangedSession !== true || !own) return UNTRACKED;
    if (own.hasChangedSession) return "a member has changed a setting, a variable or a temporary table of the session";
    return this.obstacleIn(own.transactionState);
  }
}

/** An OK packet has a status, a count of warnings, a message, and then the reports, each with its tracker and length. */
function reportsIn(ok: Buffer): Reports | null {
  if (ok.length === PLAIN_EOF_BYTES) return null;
  const reports = { hasChangedSession: false, transactionState: "" };
  const status = statusPlaceInOk(ok);
  if ((ok.readUInt16LE(status) & HAS_REPORTS) === 0) return reports;
  const message = lengthEncodedAt(ok, status + 4);
  for (let at = lengthEncodedAt(ok, message.end + message.value).end; at < ok.length;) {
    const { value: length, end: start } = lengthEncodedAt(ok, at + 1);
    if (ok[at] === trackers.stateChange) reports.hasChangedSession = true;
    if (ok[at] === trackers.transactionState)
      reports.transactionState = ok.toString("latin1", start + 1, start + length);
    at = start + length;
  }
  return reports;
}
