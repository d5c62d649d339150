/** `nemcon operator backup`: a copy is whole or absent, and what must not be restored is not copied. */

import { copyFileSync, existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import Database from "better-sqlite3";
import { expect, onTestFinished, test } from "vitest";
import { backUp } from "../../cli/recovery/index.ts";
import type { PeerRole } from "../../runtime/engine/index.ts";
import { NOBODY, openJournal, readCopy, restoreUnderNewName } from "../../runtime/journal/index.ts";
import { openCache } from "../../runtime/journal/shared/cache.ts";
import { freshDirectory, nemcon } from "./nemcon.ts";

/** More pages than one step copies, and rowids with gaps. */
const ROWS = `PRAGMA page_size = 512; PRAGMA user_version = 7; CREATE TABLE t (filler);
  WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 300)
  INSERT INTO t (rowid, filler) SELECT 3 * i, zeroblob(5000) FROM n`;

function startAndStop(file: string, role: PeerRole = "participant"): void {
  const faults = { noSync: true } as const;
  openJournal({ file, own: false, cluster: "nemcon", node: "n", role, walBytes: 0, faults }).journal.close();
}

function opened(file: string): Database.Database {
  const database = new Database(file);
  onTestFinished(() => void database.close());
  return database;
}

function stoppedNode(role: PeerRole = "participant"): { readonly source: string; readonly copy: string } {
  const directory = freshDirectory();
  const source = join(directory, "journal.db");
  new Database(source).exec(ROWS).close();
  startAndStop(source, role);
  return { source, copy: join(directory, "backup", "copy.db") };
}

/** @returns reason and message */
async function refusal(source: string, copy: string): Promise<string> {
  const listed = (): string[] => (existsSync(dirname(copy)) ? readdirSync(dirname(copy)) : []);
  const before = listed();
  const { code, stdout, stderr } = await nemcon(["operator", "backup", source, copy]);
  expect({ isDone: code === 0, stdout, left: listed() }).toEqual({ isDone: false, stdout: "", left: before });
  return stderr;
}

test("a copy is one private file with the same rowids and settings, on which no node starts", async () => {
  const { source, copy } = stoppedNode();
  const { code, stdout } = await nemcon(["operator", "backup", source, copy, "--json"]);
  const { size: bytes, mode } = statSync(copy);
  expect({ code, mode: mode & 0o777 }).toEqual({ code: 0, mode: 0o600 });
  expect(JSON.parse(stdout)).toMatchObject({ service: "n", database: source, copy, bytes, external: false });
  expect(readdirSync(dirname(copy))).toEqual(["copy.db"]);
  const kept = "SELECT *, (SELECT max(rowid) FROM t) FROM pragma_page_size, pragma_journal_mode, pragma_user_version";
  expect(opened(copy).prepare(kept).raw().get()).toEqual([512, "wal", 7, 900]);
  expect(() => startAndStop(copy)).toThrow(expect.objectContaining({ reason: "JOURNAL_SHORTENED" }));
  startAndStop(source);
});

test("it ends although there is a write after each step, shows one moment, and has no name until then", async () => {
  const { source, copy } = stoppedNode();
  const writer = opened(source);
  const shares: number[] = [];
  await backUp({ source, copy }, new AbortController().signal, (share) => {
    expect(share).toBeGreaterThan(shares.at(-1) ?? -1);
    expect(existsSync(copy)).toBe(false);
    shares.push(share);
    writer.exec("INSERT INTO t VALUES (1)");
  });
  expect(shares.length).toBeGreaterThan(3);
  expect(opened(copy).prepare("SELECT count(*) FROM t").pluck().get()).toBe(300);
});

test("a backup that is stopped leaves nothing", async () => {
  const { source, copy } = stoppedNode();
  const stop = new AbortController();
  const stopped = backUp({ source, copy }, stop.signal, () => stop.abort());
  await expect(stopped).rejects.toMatchObject({ name: "AbortError" });
  expect(readdirSync(dirname(copy))).toEqual([]);
});

test("no file is overwritten, not even one that appears meanwhile, and none is mixed with the copy", async () => {
  const { source, copy } = stoppedNode();
  const racing = backUp({ source, copy }, new AbortController().signal, () => writeFileSync(copy, "another"));
  await expect(racing).rejects.toThrow("is not overwritten");
  expect(await refusal(source, copy)).toContain("is not overwritten");
  expect(readFileSync(copy, "utf8")).toBe("another");
  expect(await refusal(source, dirname(copy))).toContain("is a directory");
  expect(await refusal(source, `${source}-journal`)).toContain(`would be mistaken for a part of ${source}`);
  expect(await refusal(source, join(copy, "below", "copy.db"))).toContain("DIRECTORY_UNWRITABLE");
  for (const ending of ["wal", "witness"]) {
    writeFileSync(`${copy}.${ending}-${ending}`, "");
    expect(await refusal(source, `${copy}.${ending}`)).toContain(`-${ending} exists`);
  }
});

test("damaged pages, a damaged journal and an older copy of a journal are not backed up", async () => {
  const pages = stoppedNode();
  writeFileSync(pages.source, readFileSync(pages.source).fill(0xff, 512 * 100, 512 * 101));
  expect(await refusal(pages.source, pages.copy)).toMatch(/JOURNAL_DAMAGED.*pages damaged/);

  const rows = stoppedNode();
  opened(rows.source).exec("INSERT INTO nemcon_journal VALUES (1, x'00')");
  expect(await refusal(rows.source, rows.copy)).toMatch(/JOURNAL_DAMAGED.*row 1/);

  const { source, copy } = stoppedNode();
  copyFileSync(source, `${source}.old`);
  startAndStop(source);
  copyFileSync(`${source}.old`, source);
  expect(await refusal(source, copy)).toContain("JOURNAL_RESTORED");
});

test("an index on a function of the application does not hinder a backup", async () => {
  const { source, copy } = stoppedNode();
  const application = opened(source).function("own", { deterministic: true }, (value: unknown) => typeof value);
  application.exec("CREATE INDEX i ON t (own(filler))");
  expect(await nemcon(["operator", "backup", source, copy])).toMatchObject({ code: 0, stderr: "" });
});

test("a node whose copy would be unsafe is refused, with the reason", async () => {
  const [acceptor, coordinator, restored] = [stoppedNode("acceptor"), stoppedNode("coordinator"), stoppedNode()];
  expect(await refusal(dirname(acceptor.source), acceptor.copy)).toMatch(/n is an acceptor.*operator reconfigure/);
  expect(await refusal(dirname(coordinator.source), coordinator.copy)).toContain("No participant has linked with n");
  const renewal = { cluster: "nemcon", node: "n", role: "participant", reason: "lost", before: NOBODY } as const;
  restoreUnderNewName(readCopy(restored.source), renewal);
  expect(await refusal(restored.source, restored.copy)).toContain("Start it first");
});

test("a journal in PostgreSQL is left to that server's tools", async () => {
  const { source, copy } = stoppedNode();
  const directory = freshDirectory();
  const cache = openCache(directory);
  onTestFinished(() => cache.close());
  mkdirSync(dirname(cache.fileOf("n")), { recursive: true });
  copyFileSync(source, cache.fileOf("n"));
  for (const named of [directory, cache.fileOf("n"), "postgres://app:secret@127.0.0.1/orders"]) {
    const said = await refusal(named, copy);
    expect(said).toContain("Back up that PostgreSQL with its own tools");
    expect(said).not.toContain("secret");
  }
});

test("what has no journal is refused", async () => {
  const directory = freshDirectory();
  const [plain, text, copy] = [join(directory, "plain.db"), join(directory, "text"), join(directory, "to", "copy")];
  new Database(plain).exec("CREATE TABLE t (n)").close();
  writeFileSync(text, "no database");
  for (const source of [directory, plain, text, join(directory, "missing"), join(text, "below")])
    expect(await refusal(source, copy), source).toContain("DATABASE_UNUSABLE");
});
