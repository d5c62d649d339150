/** `nemcon operator unguard`: what was a participant's database is written like any other again. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import SqliteDatabase from "better-sqlite3";
import { expect, test } from "vitest";
import { connect } from "../../node/client/index.ts";
import { freePorts } from "../../runtime/host/process/ports.ts";
import { freshDirectory, nemcon, start } from "./nemcon.ts";

test("is refused while a participant serves it; then the file needs nothing of nemcon's", async () => {
  const file = join(freshDirectory(), "data.db");
  const database = new SqliteDatabase(file);
  database.exec("CREATE TABLE t(id INTEGER PRIMARY KEY, n); INSERT INTO t VALUES (1, 0)");
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  const participant = start(["serve", `p=${file}`, "--listen", address, "--directory", freshDirectory(), "--json"]);
  expect(await participant.line()).toContain('"ready":true');
  const client = connect(address);
  await client.submit({ branches: [{ participant: "p", operations: [{ sql: "SELECT * FROM t" }] }] });
  client.close();
  const unguard = () => nemcon(["operator", "unguard", file, "--json"]);
  expect(await unguard()).toMatchObject({ code: 75, stdout: expect.stringContaining("JOURNAL_LOCKED") as string });
  database.exec("UPDATE t SET n = 1");

  participant.child.kill("SIGTERM");
  await participant.finished;
  const { code, stdout } = await unguard();
  expect({ code, ...(JSON.parse(stdout) as object) }).toMatchObject({ code: 0, triggers: 6 });
  const tables = "SELECT name FROM sqlite_schema WHERE name LIKE 'nemcon%' AND type = 'table'";
  for (const name of database.prepare<[], string>(tables).pluck().all()) database.exec(`DROP TABLE ${name}`);
  database.exec("UPDATE t SET n = 2");
  expect(JSON.parse((await unguard()).stdout)).toMatchObject({ triggers: 0 });
  database.close();
});

test("says what is wrong with a file that it can't change", async () => {
  const file = join(freshDirectory(), "data.db");
  const unguard = () => nemcon(["operator", "unguard", file]);
  expect((await unguard()).stderr).toMatch(/There is no database .* Correct the path/);
  writeFileSync(file, "no database at all, but long enough to be taken for the header of one by somebody careless");
  expect((await unguard()).stderr).toMatch(/was not changed: file is not a database/);
});
