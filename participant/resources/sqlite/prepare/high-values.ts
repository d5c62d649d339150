/** AUTOINCREMENT high values within one call. Ids that other branches took are passed over: they may commit, and a gap is allowed. */

import { assert } from "../../../../protocols/index.ts";
import { refused } from "../../../sql/refusal.ts";
import type { Analysis } from "../statements/analysis.ts";
import { type Capture, raise } from "./capture.ts";
import type { WorkConnection } from "./connection.ts";

export class HighValues {
  private readonly work: WorkConnection;
  private readonly before: ReadonlyMap<string, bigint>;
  private readonly reservedIn: (table: string) => bigint;
  /** Each table's high value before the first statement that may move it. */
  private readonly start = new Map<string, bigint | null>();
  /** The same without other branches: the high value that holds if they abort. */
  private readonly floor = new Map<string, bigint>();
  /** Each table's highest id among the rows that were inserted, and among those that were tried. */
  private readonly inserted = new Map<string, bigint>();
  private readonly tried = new Map<string, bigint>();
  private areNamed = false;

  /** @param before the branch's own high values @param reservedIn gives the highest value of the other branches */
  constructor(work: WorkConnection, before: HighValues["before"], reservedIn: HighValues["reservedIn"]) {
    this.reservedIn = reservedIn;
    this.work = work;
    this.before = before;
  }

  reserve({ marked, namesHighValues }: Analysis): void {
    const { rows, schema } = this.work;
    this.areNamed ||= namesHighValues;
    for (const name of namesHighValues ? [...marked, ...rows.sequences(schema).keys()] : marked) {
      if (this.start.has(name)) continue;
      const present = rows.sequence(name);
      const own = this.before.get(name) ?? -1n;
      const highValue = larger(own, this.reservedIn(name));
      const isHigher = highValue > (present ?? -1n);
      if (isHigher) rows.setSequence(name, highValue);
      this.start.set(name, isHigher ? highValue : present);
      this.floor.set(name, larger(own, present ?? 0n));
    }
  }

  /** Takes what was captured of the last statement. */
  noteInserts({ writes, triedIds }: Capture): void {
    for (const { table, keys, before } of writes)
      if (table.autoincrement && before === null) raise(this.inserted, table.name, keys[0]?.[0] as bigint);
    for (const [name, id] of [...triedIds, ...this.inserted]) raise(this.tried, name, id);
  }

  /** The whole branch's high values. @throws Refusal */
  collect(): ReadonlyMap<string, bigint> {
    const { rows, schema } = this.work;
    let highValues = this.before;
    for (const name of this.areNamed ? [...this.start.keys(), ...rows.sequences(schema).keys()] : this.start.keys()) {
      const start = this.start.get(name) ?? null;
      const highValue = rows.sequence(name);
      if (highValue === start) {
        // An id below another branch's high value has moved nothing, and that branch may abort.
        const id = smaller(this.tried.get(name) ?? 0n, highValue ?? 0n);
        if (id > (this.floor.get(name) ?? 0n)) highValues = new Map(highValues).set(name, id);
        continue;
      }
      if (
        highValue === null ||
        highValue < (start ?? 0n) ||
        schema.tables.get(name.toLowerCase())?.autoincrement !== true
      )
        throw refused(
          "A trigger writes to sqlite_sequence, where conflicts between branches can't be detected. Leave that table to AUTOINCREMENT.",
        );
      highValues = new Map(highValues).set(name, highValue);
    }
    for (const [name, id] of this.areNamed ? [] : this.inserted)
      assert(
        id <= (highValues.get(name) ?? 0n) || id <= (this.floor.get(name) ?? 0n),
        "a high value covers each inserted id",
      );
    return highValues;
  }
}

function larger(a: bigint, b: bigint): bigint {
  return a > b ? a : b;
}

function smaller(a: bigint, b: bigint): bigint {
  return a < b ? a : b;
}
