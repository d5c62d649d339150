/** The tables of a fixture, and what each of its transactions does in them. */

import type { Operation } from "../../../node/client/index.ts";

export const ACCOUNTS = 80;
const numbers = Array.from({ length: ACCOUNTS }, (_, at) => at + 1);

export const SCHEMA = [
  "CREATE TABLE account (id INTEGER PRIMARY KEY, balance INTEGER NOT NULL)",
  `INSERT INTO account VALUES ${numbers.map((id) => `(${id}, 0)`).join()}`,
];

/** Kinds of table that have signatures and keys of their own in a branch's redo. */
export const SQLITE_SCHEMA = [
  "CREATE TABLE Tag (Name text COLLATE NOCASE, account INTEGER, PRIMARY KEY (Name, account)) WITHOUT ROWID",
  "CREATE TABLE event (id INTEGER PRIMARY KEY AUTOINCREMENT, account INTEGER UNIQUE REFERENCES account, data BLOB, twice AS (2 * account))",
  // No transaction uses this table.
  "CREATE TABLE unused (id INTEGER PRIMARY KEY)",
  "CREATE TABLE ticket (code TEXT PRIMARY KEY, account INTEGER, price REAL) STRICT",
  `INSERT INTO ticket VALUES ${numbers.map((id) => `('t${id}', ${id}, 0.5)`).join()}`,
];

/** The accounts whose transaction was applied, according to each table. */
export const APPLIED = {
  account: "SELECT id FROM account WHERE balance = 1",
  tag: "SELECT account FROM Tag",
  event: "SELECT twice / 2 FROM event WHERE data = x'00ff'",
  ticket: "SELECT id FROM account EXCEPT SELECT account FROM ticket",
};

/** What the keys of fixtures end with from 0.3.0 on. Their requests also read, so that results are stored with notes. */
export const READING = ", reading";

export function keyedWork(participant: string, account: number, key: string): Operation[] {
  const reads = key.endsWith(READING) && participant !== "application";
  const read = reads ? [{ sql: "SELECT balance FROM account WHERE id = ? AND ?", parameters: [account, true] }] : [];
  return [...work(participant, account), ...read, { message: { topic: "events", body: key, key: "one lane" } }];
}

export function work(participant: string, account: number): Operation[] {
  if (participant === "application") return [{ call: "add", arguments: { account } }];
  const add = { sql: "UPDATE account SET balance = balance + 1 WHERE id = ?", parameters: [account] };
  if (participant !== "sqlite") return [add];
  return [
    add,
    { sql: "INSERT INTO Tag VALUES ('Grüße', ?)", parameters: [account] },
    { sql: "INSERT INTO event (account, data) VALUES (?, x'00ff')", parameters: [account] },
    { sql: "DELETE FROM ticket WHERE code = ?", parameters: [`t${account}`] },
  ];
}
