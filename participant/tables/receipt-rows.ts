/**
 * Where receipts are stored (receipts.ts): each number is a row of the table of fences, as the outbox's count of restores
 * is. So they need no new format of tables or votes, and a participant can go back to a release that ignores them.
 */

import { idIn, MESSAGE_ID, type Receipt, type ReceiptsRequest } from "../../runtime/base/values/index.ts";
import type { KeyOf, NewMessage, StoredTables, TableChange } from "./tables.ts";

export type ReceiptField = "position" | "before" | "back" | "needed" | "resume" | "inbox";

/** Begins the column `at`. It is no participant's name, since it has a space. */
const RECEIPTS = "nemcon-receipts ";

/** This row says that the receipts have come from one backup with the data. On a database server, each has the field `back`. */
export const RESTORED_WITH_DATA = { at: "nemcon-database", lock: "restored" };

/** These two rows have the `lastLostNumber` of a restore after which an operator has asked for repeats: of all, or of one consumer. */
export const DELIVERED = { at: "nemcon-database", lock: "delivered" };

export function rewoundKey({ topic, consumer }: KeyOf<"consumers">): KeyOf<"fences"> {
  return { at: "nemcon-rewound", lock: JSON.stringify([topic, consumer]) };
}

/** With a topic as `lock`: the last position that a restore has given to a message, which was prepared in its copy. */
export const RENUMBERED_AT = "nemcon-renumbered";

/** The receipt of a home that has gone back, and does not know how far. */
export const UNKNOWN_POSITION = Number.MAX_SAFE_INTEGER;

export function receiptsPlace({ sender, topic, consumer }: ReceiptsRequest): string {
  return RECEIPTS + JSON.stringify([sender, topic, consumer]);
}

/** @param home empty in a home's own rows */
export function receiptKey(of: ReceiptsRequest, home: string, lane: number, field: ReceiptField): KeyOf<"fences"> {
  return { at: receiptsPlace(of), lock: JSON.stringify([home, lane, field]) };
}

type Fences = Pick<StoredTables, "fencesAt">;

export function receiptsIn(tables: Fences, request: ReceiptsRequest, wanted: ReceiptField = "position"): Receipt[] {
  return tables.fencesAt(receiptsPlace(request)).flatMap(({ lock, token }) => {
    const [home, lane, field] = JSON.parse(lock) as [string, number, ReceiptField];
    return field === wanted ? { home, lane, position: token } : [];
  });
}

/** Whether a sender's notes say that its consumer knows repeats. */
function hasInbox(tables: Fences, consumer: KeyOf<"consumers">): boolean {
  const flags = receiptsIn(tables, { sender: "", ...consumer }, "inbox");
  return flags.length > 0 && flags.every(({ position }) => position === 1);
}

/** Whether all consumers would know a message if they have had it before. */
export function isRepeatable(
  tables: Pick<StoredTables, "fencesAt" | "consumers">,
  { topic, body }: NewMessage,
): boolean {
  const isNamed = body.includes(MESSAGE_ID) && idIn(JSON.parse(body)) !== undefined;
  return isNamed && tables.consumers(topic).every((consumer) => hasInbox(tables, consumer));
}

/** The receipts that a home has had before a branch with these changes. */
export function receiptsBefore(
  changes: readonly TableChange[],
): { row: KeyOf<"fences">; position: number; back: KeyOf<"fences">; hasInbox: boolean }[] {
  const rows = changes.filter((each) => each.table === "fences").filter(({ key }) => key.at.startsWith(RECEIPTS));
  return rows.flatMap(({ key: { at, lock }, values }) => {
    const [, lane, field] = JSON.parse(lock) as [string, number, ReceiptField];
    if (field !== "before") return [];
    const lockOf = (other: ReceiptField): string => JSON.stringify(["", lane, other]);
    const hasInbox = rows.some(({ key }) => key.at === at && key.lock === lockOf("inbox"));
    return {
      row: { at, lock: lockOf("position") },
      back: { at, lock: lockOf("back") },
      position: values?.token ?? 0,
      hasInbox,
    };
  });
}

/** The rows of receipts in SQLite, as a table with a column for each part of their keys. */
export const RECEIPT_ROWS = `(SELECT at, lock, place ->> 0 AS sender, place ->> 1 AS topic, place ->> 2 AS consumer,
    lock ->> 0 AS home, lock ->> 1 AS lane, lock ->> 2 AS field, token
  FROM (SELECT *, substr(at, ${RECEIPTS.length + 1}) AS place FROM main.nemcon_fences
    WHERE at GLOB '${RECEIPTS}*' AND json_valid(place) AND json_valid(lock) LIMIT -1))`;
