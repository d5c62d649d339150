/** What the server's answers tell about a convoy's session. */

import { expect, test } from "vitest";
import { SessionWatch } from "../../../../participant/resources/mariadb/session-watch.ts";
import { framePackets } from "../../../../runtime/base/values/index.ts";

const withLength = (bytes: Buffer): Buffer => Buffer.concat([Buffer.of(bytes.length), bytes]);
const report = (tracker: number, data: Buffer): Buffer => Buffer.concat([Buffer.of(tracker), withLength(data)]);
const CHANGE = report(2, Buffer.from("1"));
const state = (letters: string): Buffer => report(5, withLength(Buffer.from(letters)));

function ok(reports: readonly Buffer[], { marker = 0, message = "" } = {}): Buffer {
  const head = Buffer.of(marker, 1, 0, 3, reports.length === 0 ? 0 : 0x40, 0, 0);
  const rest = reports.length === 0 ? [] : [Buffer.from(message), Buffer.concat(reports)];
  return Buffer.concat([head, ...rest.map(withLength)]);
}

const resultSet = (rows: readonly Buffer[], end: Buffer): Buffer[] => [
  Buffer.of(1),
  Buffer.from("\x03def"),
  ...rows,
  end,
];
const eof = (...reports: Buffer[]): Buffer => ok(reports, { marker: 0xfe });
const STARTED = ok([CHANGE, state("________")]);
const ERROR = Buffer.of(0xff, 1, 2);

const NOTHING = ok([]);

test.each<[string, readonly Buffer[], string]>([
  ["no report of the trackers' own start", [NOTHING, NOTHING, NOTHING], "does not report"],
  ["no report", [STARTED, ok([state("T___W___")]), ...resultSet([], eof())], "state ."],
  [
    "a transaction's state",
    [STARTED, NOTHING, ok([state("TrR__sS_"), report(3, Buffer.from("gtid"))])],
    "state TrR__sS_.",
  ],
  [
    "a change, after a message",
    [STARTED, NOTHING, ok([state("T___W___"), CHANGE], { message: "Rows: 1" })],
    "a setting",
  ],
  [
    "a change at the end of a result",
    [STARTED, NOTHING, ...resultSet([Buffer.from("\x011")], eof(CHANGE))],
    "a setting",
  ],
  ["a change after an error", [STARTED, ...resultSet([], ERROR), ok([CHANGE])], "a setting"],
  ["a change by the next statement", [STARTED, NOTHING, NOTHING, ok([CHANGE])], "state ."],
  ["a row that looks like a report", [STARTED, NOTHING, ...resultSet([ok([CHANGE])], eof())], "state ."],
  ["no room for reports", [STARTED, NOTHING, ...resultSet([], Buffer.of(0xfe, 0, 0, 3, 0))], "does not report"],
  ["an error", [STARTED, NOTHING, ERROR], "does not report"],
  ["nothing", [], "does not report"],
])("the third answer of a call, with %s", (_, packets, obstacle) => {
  const watch = new SessionWatch((letters) => `state ${letters}.`);
  for (const byte of framePackets(packets, 1)) watch.onData(Buffer.of(byte));
  expect(watch.obstacleAt(2)).toContain(obstacle);
});
