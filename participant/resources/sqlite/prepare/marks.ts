/** AUTOINCREMENT marks within one call. Ids that other branches took are passed over: they may commit, and a gap is allowed. */

import { refused } from "../../../sql/refusal.ts";
import type { Analysis } from "../statements/reads.ts";
import type { WorkConnection } from "./connection.ts";

export class Marks {
  private readonly work: WorkConnection;
  private readonly before: ReadonlyMap<string, bigint>;
  private readonly reservedIn: (table: string) => bigint;
  /** Each table's mark before the first statement that may move it. */
  private readonly start = new Map<string, bigint | null>();
  private areNamed = false;

  /** @param before the branch's own marks @param reservedIn gives the highest mark of the other branches */
  constructor(work: WorkConnection, before: Marks["before"], reservedIn: Marks["reservedIn"]) {
    this.reservedIn = reservedIn;
    this.work = work;
    this.before = before;
  }

  reserve({ marked, namesMarks }: Analysis): void {
    const { rows, schema } = this.work;
    this.areNamed ||= namesMarks;
    for (const name of namesMarks ? [...marked, ...rows.sequences(schema).keys()] : marked) {
      if (this.start.has(name)) continue;
      const present = rows.sequence(name);
      const own = this.before.get(name) ?? -1n;
      const reserved = this.reservedIn(name);
      const mark = own > reserved ? own : reserved;
      const isHigher = mark > (present ?? -1n);
      if (isHigher) rows.setSequence(name, mark);
      this.start.set(name, isHigher ? mark : present);
    }
  }

  /** The whole branch's marks. @throws Refusal */
  collect(): ReadonlyMap<string, bigint> {
    const { rows, schema } = this.work;
    let marks = this.before;
    for (const name of this.areNamed ? [...this.start.keys(), ...rows.sequences(schema).keys()] : this.start.keys()) {
      const start = this.start.get(name) ?? null;
      const mark = rows.sequence(name);
      if (mark === start) continue;
      if (mark === null || mark < (start ?? 0n) || schema.tables.get(name.toLowerCase())?.autoincrement !== true)
        throw refused(
          "A trigger writes to sqlite_sequence, where conflicts between branches can't be detected. Leave that table to AUTOINCREMENT.",
        );
      marks = new Map(marks).set(name, mark);
    }
    return marks;
  }
}
