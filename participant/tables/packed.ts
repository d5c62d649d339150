/** Changes of nemcon's own tables as bytes, for the prepare record. */

import { type Reader, UnreadableBytes, type Writer } from "../../runtime/base/packing/index.ts";
import { ownTables, type Columns, type OwnTableName, type TableChange } from "./tables.ts";

/** The first byte of a change: the table. A new table gets a new number. */
const numbers = { messages: 1, keys: 2, consumers: 3, cursors: 4, parked: 5, locks: 6, fences: 7 } as const satisfies {
  readonly [Table in TableChange["table"]]: number;
};

export function writeTableChanges(out: Writer, changes: readonly TableChange[]): void {
  out.varint(changes.length);
  for (const change of changes) {
    out.byte(numbers[change.table]);
    if (change.table === "messages") {
      const { topic, key, body, delayMs } = change.message;
      out.text(topic).text(key).text(body).varint(delayMs);
      continue;
    }
    const { key, values } = ownTables[change.table];
    writeRow(out, key, change.key);
    out.byte(change.values === null ? 0 : 1);
    if (change.values !== null) writeRow(out, values, change.values);
  }
}

function writeRow(out: Writer, columns: Columns, row: Readonly<Record<string, unknown>>): void {
  for (const name in columns) {
    const type = columns[name];
    const value = row[name];
    if (type === "text" && typeof value === "string") out.text(value);
    else if ((type === "integer" || type === "age") && typeof value === "number") out.varint(value);
    else if (type === "bytes" && value instanceof Uint8Array) out.bytes(value);
    else throw new TypeError(`${name} is ${typeof value}, not ${type}`);
  }
}

/** @throws UnreadableBytes */
export function readTableChanges(from: Reader): TableChange[] {
  const changes: TableChange[] = [];
  for (let left = from.varint(); left > 0; left -= 1) changes.push(readChange(from));
  return changes;
}

function readChange(from: Reader): TableChange {
  const number = from.byte();
  if (number === numbers.messages) {
    const message = { topic: from.text(), key: from.text(), body: from.text(), delayMs: from.varint() };
    return { table: "messages", message };
  }
  const names = Object.keys(ownTables) as OwnTableName[];
  const table = names.find((name) => numbers[name] === number);
  if (table === undefined) throw new UnreadableBytes(`no table has the number ${number}`);
  const key = readRow(from, ownTables[table].key);
  const values = from.byte() === 0 ? null : readRow(from, ownTables[table].values);
  return { table, key, values } as unknown as TableChange;
}

function readRow(from: Reader, columns: Columns): Readonly<Record<string, string | number | Uint8Array>> {
  return Object.fromEntries(
    Object.entries(columns).map(([name, type]) => [
      name,
      // The bytes are copied: the redo that they are read from is not kept.
      type === "text" ? from.text() : type === "bytes" ? Buffer.from(from.bytes()) : from.varint(),
    ]),
  );
}
