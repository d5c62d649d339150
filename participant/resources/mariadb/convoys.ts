/** What keeps the members of a convoy apart in MariaDB and MySQL, where no session can be reset within a transaction. */

import { statement, type CallerStatement, type ServerConvoys, type ServerStatement } from "../sql-common/server.ts";
import { sharedVariableOf } from "./inspect.ts";
import { SessionWatch } from "./session-watch.ts";

/** The trackers stay on until the session's reset. MariaDB tracks only a transaction that begins after this. */
const startTrackers = (transactionInfo: "STATE" | "OFF"): ServerStatement =>
  statement(
    `SET session_track_state_change = ON, session_track_transaction_info = ${transactionInfo}, @nemcon = CURRENT_ROLE()`,
  );
/**
 * Letters of a transaction's state. A stored program's LASTVAL counts as a read of a table without transactions. ROW_COUNT()
 * and FOUND_ROWS() are among what is unsafe to replicate as a statement, wherever they are called.
 */
const letters = { readWithoutTransaction: "r", unsafe: "s" } as const;
/** Each makes LAST_INSERT_ID(), ROW_COUNT() and FOUND_ROWS() return 0. In MySQL a DO finds a row, and in MariaDB warnings stay. */
const CLEAR = {
  mariadb: "DO LAST_INSERT_ID(0), (SELECT 1 FROM DUAL WHERE FALSE)",
  mysql: "SELECT 1 INTO @nemcon FROM DUAL WHERE LAST_INSERT_ID(0)",
} as const;
const OTHER_ROLE = "SELECT 'a member has set a role' FROM DUAL WHERE NOT CURRENT_ROLE() <=> @nemcon";

export class MariadbConvoys implements ServerConvoys {
  private readonly isMysql: () => boolean;
  /**
   * Whether MariaDB's counts of rows are cleared before each member. That costs a third of a small update, so it begins
   * only when a member may have read them. That member's convoy is refused.
   */
  private clearsCounts = false;

  constructor(isMysql: () => boolean) {
    this.isMysql = isMysql;
  }

  beforeBegin(): ServerStatement {
    // MySQL has no sequences, and calls every write unsafe. Its counts are always cleared.
    if (this.isMysql()) return { ...startTrackers("OFF"), watch: new SessionWatch(() => null) };
    const { clearsCounts } = this;
    const watch = new SessionWatch((state) => {
      if (state.includes(letters.readWithoutTransaction))
        return "a member may have read the session's last value of a sequence";
      if (clearsCounts || !state.includes(letters.unsafe)) return null;
      this.clearsCounts = true;
      return "a member may have read another one's count of rows";
    });
    return { ...startTrackers("STATE"), watch };
  }

  between(previous: readonly CallerStatement[]): readonly ServerStatement[] {
    if (this.isMysql()) return [early(CLEAR.mysql)];
    return this.clearsCounts || previous.some(maySetLastId) ? [early(CLEAR.mariadb)] : [];
  }

  /** The trackers miss a variable that is assigned within an expression, and MySQL's miss a role. */
  obstacles(): readonly ServerStatement[] {
    return [early(`(${sharedVariableOf(this.isMysql())}) UNION ALL (${OTHER_ROLE}) LIMIT 1`)];
  }
}

function early(text: string): ServerStatement {
  return { ...statement(text), isSentEarly: true };
}

/** The server restores the last id when a function or a trigger ends. */
function maySetLastId({ verb, text }: CallerStatement): boolean {
  return verb === "INSERT" || verb === "REPLACE" || /LAST_INSERT_ID/i.test(text);
}
