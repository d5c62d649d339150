/** What a newer version wrote is refused as newer, never as damaged; and what has no version of its own does not change. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import Database from "better-sqlite3";
import { describe, expect, test } from "vitest";
import { DefinedOperations } from "../../participant/operations/defined-operations.ts";
import { serveParticipant } from "../../participant/index.ts";
import { slotOf } from "../../participant/tables/topics.ts";
import { readCallers } from "../../runtime/server/callers.ts";
import { loadCluster } from "../../runtime/host/config/cluster.ts";
import type { Entry } from "../../runtime/engine/index.ts";
import { loadConfig } from "../../runtime/host/config/index.ts";
import { silentLog } from "../../runtime/base/telemetry/logs/index.ts";
import { formatOf, readEntries, RowWriter } from "../../runtime/journal/codec.ts";
import {
  acceptJournal,
  checkJournalFormat,
  describeJournal,
  nodeIn,
  openJournal,
  readCopy,
} from "../../runtime/journal/index.ts";
import { timeOfKey } from "../../runtime/base/values/keys.ts";
import { parseTrace } from "../../protocols/trace/index.ts";
import { fingerprint, reader, refusal, tamper, temporaryDirectory } from "../runtime/journal/journals.ts";
import { journalOptions, unpackFixture } from "./data/fixture.ts";
import { SCHEMA, SQLITE_SCHEMA } from "./data/work.ts";

const newer = (reason: string) => ({ reason, message: expect.stringContaining("A newer version of nemcon") as string });
/** Nobody listens there. */
const NOWHERE = "127.0.0.1:1";

function released(node: string) {
  const directory = temporaryDirectory();
  unpackFixture("c4ef35d", directory);
  return { directory, options: journalOptions(directory, node) };
}

function participant(directory: string, node: "sqlite" | "application") {
  const database = node === "sqlite" ? join(directory, "sqlite.db") : `http://${NOWHERE}/nemcon`;
  const flags = { node, database, directory: join(directory, node), coordinators: NOWHERE, listen: "127.0.0.1:0" };
  return serveParticipant(loadConfig("participant", { file: null, environment: {}, flags }), { log: silentLog() });
}

describe("a newer format", () => {
  test("of the tables is refused by every way to read a journal, whatever else differs", () => {
    const { options } = released("sqlite");
    const { file } = options;
    tamper(file, (database) =>
      database.exec(
        "DELETE FROM nemcon_meta; INSERT INTO nemcon_meta VALUES ('format', '3'); DROP TABLE nemcon_journal",
      ),
    );
    writeFileSync(`${file}-witness`, "another witness");
    const before = fingerprint(file);
    for (const read of [
      () => openJournal(options),
      describeJournal,
      acceptJournal,
      readCopy,
      nodeIn,
      checkJournalFormat,
    ])
      expect(
        refusal(() => read(file)),
        read.name,
      ).toMatchObject(newer("JOURNAL_FORMAT"));
    expect(fingerprint(file)).toBe(before);
  });

  test.each([
    ["sqlite", [10, 0, 0]],
    ["application", [0x80, 0, 3]],
  ] as const)("of a prepared branch stops the participant of %s", async (node, bytes) => {
    const { directory, options } = released(node);
    const { journal } = openJournal(options);
    const redo = Uint8Array.from(bytes);
    const record = {
      kind: "prepare",
      coordinator: "c",
      participants: [node],
      token: null,
      redo,
      result: redo,
    } as const;
    journal.transact(() => ({
      entries: [{ kind: "record", transaction: "c.0002.00000001", protocol: "2pc", record }],
      force: true,
    }));
    journal.close();
    await expect(participant(directory, node)).rejects.toMatchObject(newer("JOURNAL_FORMAT"));
  });

  test.each([
    [
      "configuration",
      "node: c\ndirectory: c",
      (file: string) => loadConfig("coordinator", { file, environment: {}, flags: {} }),
    ],
    ["callers", "shop: [submit]", readCallers],
    [
      "operations",
      "one: { statements: [SELECT 1] }",
      (file: string) => new DefinedOperations({ participant: "p", file, sql: "allowed" }),
    ],
    ["cluster", "machines: { m: { address: '127.0.0.1:7410' } }", loadCluster],
  ])("of a file of %s is named before its unknown keys", (_, content, read) => {
    const file = join(temporaryDirectory(), "file.yaml");
    writeFileSync(file, `format: 1\n${content}`);
    read(file);
    writeFileSync(file, `unknown: 1\nformat: 2\n${content}`);
    expect(refusal(() => read(file))).toMatchObject(newer("CONFIG_INVALID"));
  });

  test("is no caller that is named so", () => {
    const file = join(temporaryDirectory(), "callers.yaml");
    writeFileSync(file, "format: [read]");
    expect([...readCallers(file).keys()]).toEqual(["format"]);
  });

  test("of a trace is named", () => {
    expect(() => parseTrace('{"format":2}\n')).toThrow(/line 1 has format 2.*newer version/);
  });
});

describe("as released", () => {
  test.each(["sqlite", "application"] as const)(
    "the tables of a participant of %s: a change raises JOURNAL_FORMAT",
    async (node) => {
      const schemaOf = (directory: string) =>
        reader(journalOptions(directory, node).file)
          .prepare("SELECT sql FROM sqlite_schema WHERE tbl_name GLOB 'nemcon_*' AND type <> 'trigger' ORDER BY name")
          .pluck()
          .all();
      const fresh = temporaryDirectory();
      new Database(join(fresh, "sqlite.db")).exec([...SCHEMA, ...SQLITE_SCHEMA].join(";")).close();
      await (await participant(fresh, node)).close();
      expect(schemaOf(fresh)).toEqual(schemaOf(released(node).directory));
    },
  );

  test("the slots of messages' keys, from which their lanes follow", () => {
    expect(["a", "4712", "Grüße 🙂"].map((key) => slotOf(key, 7))).toEqual([52_512, 46_504, 26_622]);
  });

  test("the time in a key of newKey", () => {
    expect(timeOfKey("key-019b5b1c-2a00-7abc-8def-0123456789ab")).toBe(0x019b5b1c2a00);
  });

  test("a row is in format 3 only if it has an entry that format 2 lacks", () => {
    const group = {
      kind: "group",
      version: 1,
      from: "c.0001.00000001",
      acceptors: [{ node: "a", address: "h:1" }],
      isOver: false,
      reason: "",
      atMs: 5,
    } as const;
    const unnamed = { ...group, unnamedBelow: "c.0002.00000000" };
    const writer = new RowWriter();
    const pack = (entry: Entry) => {
      writer.begin({ sequence: 1, incarnation: 1, chain: 0 });
      writer.add(entry);
      return writer.finish().body;
    };
    const golden =
      "0363e5eb1d0101000a0f632e303030322e3030303030303030010f632e303030312e30303030303030310100016103683a31000005";
    expect(pack(unnamed).toString("hex")).toBe(golden);
    expect(readEntries(Buffer.from(golden, "hex"))).toEqual([unnamed]);
    expect(formatOf(pack(group))).toBe(2);
  });

  test("a row is in format 5 if it has a convoy's entry or record", () => {
    const [convoy, member] = ["c.0001.00000003-0a1b2c3d", "c.0001.00000001-0a1b2c3d"];
    const entries: Entry[] = [
      { kind: "convoy", transaction: convoy, members: [member] },
      { kind: "record", transaction: member, protocol: "paxos-commit", record: { kind: "in-convoy", convoy } },
    ];
    const rows = entries.map((entry) => {
      const writer = new RowWriter();
      writer.begin({ sequence: 1, incarnation: 1, chain: 0 });
      writer.add(entry);
      return writer.finish().body;
    });
    expect(rows.map((row) => row.toString("hex"))).toMatchInlineSnapshot(`
      [
        "05400eaba10101000b010001630108306131623263336403010201",
        "0516adb4bc0101000101000163010830613162326333640106170203",
      ]
    `);
    expect([rows.map(formatOf), rows.flatMap(readEntries)]).toEqual([[5, 5], entries]);
  });
});
