/** Turns the text that a request has read out into its branch's changes, or refuses what that text can't carry. */

import { PART_CHARACTERS } from "../../../../runtime/base/values/index.ts";
import { Refusal, refused } from "../../../sql/refusal.ts";
import { ChangeIndex } from "../rows/change-index.ts";
import { effectOf } from "../rows/footprint.ts";
import { isSameImage, tableOf } from "../rows/images.ts";
import type { Lock } from "../rows/locks.ts";
import type { Changes } from "../rows/redo.ts";
import { keyNames, rowKeyText, type Image, type Rows } from "../rows/rows.ts";
import { BranchSize, bytesOfChange } from "../rows/size.ts";
import type { Table } from "../statements/schema.ts";
import type { PartCapture } from "./capture.ts";
import { checkCollation, type ReadRow } from "./computed.ts";
import { checkListedKey } from "./garbled-keys.ts";
import { otherWriterOf, type WatchedIndex } from "./indexes.ts";
import { WRITE_COUNT } from "./script.ts";
import { whyUnwritable } from "./triggers.ts";
import { parseValues, unreadableRows } from "./values.ts";

/** A request that has got its script. */
export interface OpenRequest {
  readonly id: string;
  readonly capture: PartCapture;
  /** The branch's changes that the script puts back. */
  readonly earlier: Changes;
}

export interface ReadOut {
  /** The whole branch's. */
  readonly changes: Changes;
  readonly locks: readonly Lock[];
  readonly writeCount: string;
  /** The totals of each search index that the request has written. */
  readonly indexTotals: ReadonlyMap<WatchedIndex, string>;
  /** How many rows it has left in each table where REPLACE may delete one unnoticed. */
  readonly counts: ReadonlyMap<Table, string>;
  /** The rows that it has listed, changed or not. */
  readonly touched: readonly ReadRow[];
}

type Fields = readonly string[];

/** By the kind of the line that shows it. */
const UNCAPTURED = {
  schema: "The request changed the schema or the file's header, which a part can't do. Use a migration.",
  attached:
    "The request's connection has an attached file, whose changes a part would lose. Use another connection for it.",
  temporary:
    "The request's connection has a TEMP table or trigger, whose changes a part would lose. Drop it within the request.",
};

export function writeCountOf(committed: Rows): string {
  return String(committed.prepare(WRITE_COUNT).get()?.[0]);
}

export function overwritten(): Refusal {
  return new Refusal("CONFLICT", "Someone outside nemcon wrote to the file after the request. Begin again.");
}

export function directIndexWrite({ name }: WatchedIndex): Refusal {
  return refused(
    `The request changed the search index ${name} in a way that does not follow from its table's rows, as by a direct write. A part would lose that: let triggers on INSERT, UPDATE and DELETE keep the index.`,
  );
}

/** @param committed the file as it is now @throws Refusal */
export function parseCapturedRows(text: string, request: OpenRequest, committed: Rows): ReadOut {
  const { id, capture, earlier } = request;
  const lines = Map.groupBy(
    text.split(";").map((line) => line.split(":")),
    ([kind]) => kind,
  );
  const fieldsOf = (kind: string): Fields[] => (lines.get(kind) ?? []).map((line) => line.slice(1));
  if (lines.has("large"))
    throw new Refusal(
      "LIMIT_EXCEEDED",
      `The request's changed rows have more than ${PART_CHARACTERS / 2 ** 21} MiB, in which those of earlier calls count twice. Change them in several transactions.`,
    );
  if (fieldsOf("secret")[0]?.[0] !== capture.secret)
    throw refused(
      "These rows were not read from this participant's file. Give the application and its participant the same file.",
    );
  const [started, writeCount, startHighValues = ""] = fieldsOf("start")[0] ?? [];
  if (started !== id)
    throw refused(
      "The request ended its part's transaction, as by ROLLBACK. What it wrote afterwards may have committed alone.",
    );
  for (const [kind, why] of Object.entries(UNCAPTURED)) if (lines.has(kind)) throw refused(why);
  if (writeCount !== writeCountOf(committed)) throw overwritten();
  const highValues = raisedHighValues(request, committed, startHighValues, fieldsOf("marks")[0]?.[0] ?? "");
  if (!isPutBack(fieldsOf("earlier-row"), request, committed))
    throw refused(
      "The rows of an earlier call could not be put back, as after a swap of unique values. Make one call of both.",
    );
  const touched = rowsIn(fieldsOf("row"), request, committed);
  for (const [name, sample] of new Map(fieldsOf("collation").map(([name, ...sample]) => [name, sample]))) {
    if (name !== "NOCASE" && name !== "RTRIM") throw unreadableRows();
    checkCollation(name, sample, touched, committed);
  }
  const indexTotals = new Map<WatchedIndex, string>();
  for (const [number, totals = ""] of fieldsOf("index")) {
    const index = capture.indexes[Number(number)];
    if (index === undefined) throw unreadableRows();
    if (!touched.some(({ table }) => table.indexing?.indexes.has(index.id))) throw directIndexWrite(index);
    const writer = otherWriterOf(index, touched, capture.schema);
    if (writer !== undefined)
      throw refused(
        `The trigger ${writer.name} writes the search index ${index.name}, and a part would lose that write. Only triggers that read nothing but their own row may keep an index.`,
      );
    indexTotals.set(index, totals);
  }
  const counts = new Map(fieldsOf("count").map(([number, count = ""]) => [tableAt(capture, number), count]));
  const { rows, signatures, locks } = effectOf(touched, []);
  return {
    changes: { rows, signatures, highValues: new Map([...earlier.highValues, ...highValues]) },
    locks,
    writeCount,
    indexTotals,
    counts,
    touched,
  };
}

function tableAt({ tables }: PartCapture, number: string | undefined): Table {
  const table = tables[Number(number)];
  if (table === undefined) throw unreadableRows();
  return table;
}

function rowsIn(lines: readonly Fields[], { capture, earlier }: OpenRequest, committed: Rows): ReadRow[] {
  const rows = new Map<string, ReadRow>();
  const known = ChangeIndex.of(capture.schema, earlier);
  const size = new BranchSize();
  for (const [number, arrives, ...lists] of lines) {
    const table = tableAt(capture, number);
    const why = whyUnwritable(table);
    if (why !== null) throw refused(why);
    const [key = [], after = null] = lists.slice(0, 2).map(parseValues);
    if (key.length !== keyNames(table).length || (after ?? table.columns).length !== table.columns.length)
      throw unreadableRows();
    // A key with a collation may be listed in several spellings.
    const name = `${number} ${rowKeyText(table, key)}`;
    const hasArrived = arrives === "1" || (rows.get(name)?.hasArrived ?? known.in(table).get(key)?.isReplaced) === true;
    const row = {
      table,
      key,
      before: committed.read(table, key),
      after,
      computed: lists[2] ?? "",
      hasArrived,
      isReplaced: hasArrived && table.indexing !== null,
    };
    checkListedKey(capture.schema, row, committed);
    size.add(bytesOfChange(table, row));
    rows.set(name, row);
  }
  return [...rows.values()];
}

/** Whether the request began on exactly the branch's rows. A line without fields stands for a row of any other table. */
function isPutBack(lines: readonly Fields[], request: OpenRequest, committed: Rows): boolean {
  const { capture, earlier } = request;
  if (lines.some(({ length }) => length === 0)) return false;
  const { rows } = effectOf(rowsIn(lines, request, committed), []);
  const known = ChangeIndex.of(capture.schema, earlier);
  return (
    rows.length === earlier.rows.length &&
    rows.every((row) => {
      const own = known.in(tableOf(capture.schema, row)).get(row.key);
      return own !== undefined && isSameImage(withoutSigns(own.after), withoutSigns(row.after));
    })
  );
}

/** The earlier rows are read back without the signs of their zeros. */
function withoutSigns(image: Image | null): Image | null {
  return image?.map((value) => (value === 0 ? 0 : value)) ?? null;
}

function raisedHighValues(
  { capture }: OpenRequest,
  committed: Rows,
  startText: string,
  endText: string,
): Map<string, bigint> {
  const [start, end] = [highValuesIn(startText), highValuesIn(endText)];
  const raised = new Map<string, bigint>();
  for (const name of new Set([...start.keys(), ...end.keys()])) {
    const [before = null, highValue = null] = [start.get(name), end.get(name)];
    if (highValue === before) continue;
    if (
      highValue === null ||
      highValue < (before ?? 0n) ||
      capture.schema.tables.get(name.toLowerCase())?.autoincrement !== true
    )
      throw refused(
        "The request lowered a number in sqlite_sequence, which a part can't do. Leave that table to AUTOINCREMENT.",
      );
    // An insert that was ignored, or deleted again, moves a high value and leaves no row.
    if (committed.sequence(name) !== before) throw overwritten();
    raised.set(name, highValue);
  }
  return raised;
}

function highValuesIn(text: string): Map<string, bigint> {
  const values = parseValues(text);
  const highValues = new Map<string, bigint>();
  for (let at = 0; at < values.length; at += 2) {
    const [name, highValue] = values.slice(at, at + 2);
    if (typeof name !== "string" || typeof highValue !== "bigint") throw unreadableRows();
    highValues.set(name, highValue);
  }
  return highValues;
}
