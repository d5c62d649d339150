/** An outbox table on each database: what is moved, what is parked, and which tables are refused. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import Database from "better-sqlite3";
import { pino } from "pino";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { connect, type Client } from "../../../node/client/index.ts";
import { serveCoordinator } from "../../../coordinator/index.ts";
import { serveParticipant } from "../../../participant/index.ts";
import { examineOutbox } from "../../../participant/outbox/examine.ts";
import { LARGEST_ROW_BYTES } from "../../../participant/outbox/table.ts";
import { completeConfig } from "../../../runtime/host/config/index.ts";
import { silentLog } from "../../../runtime/base/telemetry/logs/index.ts";
import { inTurns } from "../../support/counts.ts";
import { isMissing, startServer, type DatabaseServer } from "../../support/database-servers.ts";
import { outboxDefinition } from "../../support/outbox.ts";
import { examplesOf } from "../../support/manual/page.ts";
import * as manual from "../../support/manual/sections.ts";

const directory = mkdtempSync(join(tmpdir(), "nemcon-outbox-"));
const listen = "127.0.0.1:0";
let coordinator: Awaited<ReturnType<typeof serveCoordinator>>;
let client: Client;

beforeAll(async () => {
  const config = { node: "coordinator", listen, directory: join(directory, "coordinator") };
  coordinator = await serveCoordinator(config, { log: silentLog() });
  client = connect(coordinator.address);
});
afterAll(async () => {
  client.close();
  await coordinator.close();
  rmSync(directory, { recursive: true, force: true });
});

const files: Pick<DatabaseServer, "urlOf" | "sql" | "create"> = {
  urlOf: (name) => join(directory, `${name}.db`),
  sql: async (name, ...statements) => {
    const database = new Database(files.urlOf(name));
    // The participant may have the write lock, and needs this thread to release it.
    database.pragma("busy_timeout = 0");
    let rows: unknown[][] = [];
    for (const text of statements)
      await expect
        .poll(() => {
          const statement = database.prepare<[], unknown[]>(text);
          rows = statement.reader ? statement.raw().all() : (statement.run(), []);
          return true;
        })
        .toBe(true);
    database.close();
    return rows.map((row) => row.map(String));
  },
  create: async (name, ...statements) => void (await files.sql(name, ...statements)),
};

/** A table without checks, as an ORM creates it. */
const UNCHECKED = {
  sqlite:
    "CREATE TABLE outbox (id integer NOT NULL PRIMARY KEY AUTOINCREMENT, topic text, message_key text, body text)",
  postgres: "CREATE TABLE outbox (id serial PRIMARY KEY, topic text, message_key text, body text)",
  mariadb: "CREATE TABLE outbox (id int AUTO_INCREMENT PRIMARY KEY, topic text, message_key text, body longtext)",
};
const REST = "topic text, message_key text, body text";
const UNFIT: Record<keyof typeof UNCHECKED, [string, string][]> = {
  sqlite: [
    [`CREATE TABLE t (id TEXT PRIMARY KEY, ${REST})`, "no integer"],
    [`CREATE TABLE t (n INTEGER PRIMARY KEY AUTOINCREMENT, id int, ${REST})`, "not its primary key"],
  ],
  postgres: [
    [`CREATE TABLE t (id uuid PRIMARY KEY, ${REST})`, "no integer"],
    [`CREATE TABLE t (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, ${REST})`, "GENERATED ALWAYS"],
    [`CREATE UNLOGGED TABLE t (id serial PRIMARY KEY, ${REST})`, "unlogged"],
    ["CREATE TABLE t (id serial PRIMARY KEY, topic text, message_key text, body bytea)", "bytea"],
  ],
  mariadb: [
    [`CREATE TABLE t (id char(36) PRIMARY KEY, ${REST})`, "no integer"],
    ["CREATE TABLE t (id serial PRIMARY KEY, topic enum('t'), message_key text, body text)", "no room for the prefix"],
    [`CREATE TABLE t (id bigint AUTO_INCREMENT PRIMARY KEY, ${REST}) ENGINE = MyISAM`, "not InnoDB"],
  ],
};
const insert = (...rows: string[]): string =>
  `INSERT INTO outbox (topic, message_key, body) VALUES ${rows.map((row) => `(${row})`).join(", ")}`;

describe.each(["sqlite", "postgres", "mariadb", "mysql"] as const)("%s", (kind) => {
  const dialect = kind === "mysql" ? "mariadb" : kind;
  const isAbsent = kind !== "sqlite" && isMissing(kind);
  const hasTurn = inTurns(kind, dialect === "mariadb" ? ["mariadb", "mysql"] : [kind]);
  let server = files;

  beforeAll(async () => {
    if (kind === "sqlite" || isAbsent) return undefined;
    const started = await startServer(kind);
    server = started;
    return () => started.close();
  });

  async function serve(subject: string, definition: string, settings: object = {}) {
    const node = `${kind}_${subject}`;
    await server.create(node, definition);
    const lines: string[] = [];
    const log = pino({ level: "warn" }, { write: (line) => void lines.push(JSON.parse(line).msg) });
    const place = kind === "sqlite" ? {} : { directory: join(directory, node) };
    const config = { node, listen, database: server.urlOf(node), coordinators: [coordinator.address], ...place };
    const start = () => serveParticipant({ ...config, outbox: "outbox", ...settings }, { log });
    let participant = await start();
    onTestFinished(() => participant.close());
    await participant.ready;
    return {
      async whileStopped(work: () => Promise<unknown>): Promise<void> {
        await participant.close();
        await work();
        participant = await start();
      },
      fences() {
        const journal = new Database(join(directory, node, "journal.db"), { readonly: true });
        const locks = journal.prepare("SELECT lock FROM nemcon_fences").pluck().all();
        journal.close();
        return locks;
      },
      logged: () => lines.join("\n"),
      sql: (...statements: string[]) => server.sql(node, ...statements),
      ids: async () => (await server.sql(node, "SELECT id FROM outbox ORDER BY id")).flat().map(Number),
      metric: async (name: string) => {
        const text = await (await fetch(`http://${participant.address}/metrics`)).text();
        return Number(new RegExp(`^${name}(?:{.*})? (.*)$`, "m").exec(text)?.[1]);
      },
      /** Consumes so many messages of the topic `t`. @returns the key and the text of each */
      async take(count: number): Promise<string[]> {
        const stop = new AbortController();
        const taken = new Map<number, string>();
        await client.consume("t", { at: node, as: "reader", signal: stop.signal }, async (messages) => {
          for (const { position, key, json } of messages) taken.set(position, `${key} ${json}`);
          if (taken.size >= count) stop.abort();
        });
        return [...taken.values()];
      },
    };
  }

  test.runIf(hasTurn() && !isAbsent)(
    "a backlog keeps its order and its digits, also where SQL is refused",
    async () => {
      const app = await serve("backlog", outboxDefinition(dialect), { sql: "refused" });
      const bodies = Array.from({ length: 1_200 }, (_, at) =>
        `{"n": ${at}0000000000000000001.10, "ü": "😀"}`.replace(" 00", " 1"),
      );
      await app.sql(insert(...bodies.map((body, at) => `'t', ${at === 0 ? "NULL" : "'ü'"}, '${body}'`)));
      expect(await app.take(bodies.length)).toEqual(bodies.map((body, at) => `${at === 0 ? "" : "ü"} ${body}`));
      await expect.poll(app.ids).toEqual([]);
      await expect.poll(() => app.metric("nemcon_outbox_lag_seconds")).toBeLessThan(1);
    },
  );

  test.runIf(hasTurn() && !isAbsent)(
    "bad rows are parked, block no other, and are sent by the logged statement",
    async () => {
      const app = await serve("bad", UNCHECKED[dialect]);
      const long = (bytes: number): string => `'"${"x".repeat(bytes)}"'`;
      const deep = `'${"[".repeat(101)}${"]".repeat(101)}'`;
      const bad = [
        "'t', 'k', '{'",
        "'', 'k', '1'",
        "'t', 'k', NULL",
        `'t', '${"k".repeat(257)}', '1'`,
        `'t', 'k', ${deep}`,
      ];
      await app.sql(insert(...bad, `'t', 'k', ${long(LARGEST_ROW_BYTES)}`, "'t', 'k', '7'"));
      await app.sql(insert(`'t', 'k', ${long(LARGEST_ROW_BYTES - 4)}`), insert("'t', 'k', '9'"));
      expect((await app.take(3)).map(({ length }) => length)).toEqual([3, LARGEST_ROW_BYTES, 3]);
      await expect.poll(app.ids).toEqual([-6, -5, -4, -3, -2, -1]);
      await expect.poll(() => app.metric("nemcon_outbox_parked_rows")).toBe(6);
      expect(app.logged()).toMatch(/The row 1 of the outbox outbox is parked under the id -1.*is not JSON/);
      await expect.poll(() => app.logged()).toMatch(/The row 2 .* It has no topic/);
      const [release = ""] = /UPDATE .*/.exec(app.logged()) ?? [];
      await app.sql("DELETE FROM outbox WHERE id < -1", "UPDATE outbox SET body = '{}'", release);
      expect(await app.take(1)).toEqual(["k {}"]);
    },
  );

  test.skipIf(isAbsent)("a table that is not fit is refused with its reason, and parked rows are counted", async () => {
    const database = `${kind}_unfit`;
    await server.create(database, "SELECT 1");
    const examine = (outbox: string) =>
      examineOutbox(
        completeConfig("participant", {
          node: "app",
          database: server.urlOf(database),
          coordinators: [coordinator.address],
          outbox,
        }),
      );
    for (const [definition, reason] of [...UNFIT[dialect], ["CREATE TABLE t (id int PRIMARY KEY)", "lacks one of"]]) {
      await server.sql(database, "DROP TABLE IF EXISTS t", definition!);
      expect(await examine("t")).toEqual({ kind: "unfit", detail: expect.stringContaining(reason!) });
    }
    const name = `${{ sqlite: "main", postgres: "public", mariadb: database }[dialect]}.Order`;
    const [definition = ""] = /CREATE TABLE.*/.exec((await examine(name))?.detail ?? "") ?? [];
    await server.sql(database, definition);
    expect(await examine(name)).toBeNull();
    expect(definition.replace(/\S+Order\S/, "outbox")).toBe(outboxDefinition(dialect).replaceAll(/\s+/g, " ").trim());

    await server.sql(database, UNCHECKED[dialect], "INSERT INTO outbox (topic, body) VALUES ('t', '1')");
    await server.sql(database, "UPDATE outbox SET id = -id");
    const parked = await examine("outbox");
    expect(parked).toEqual({ kind: "parked", detail: expect.stringContaining("has 1 parked row,") });
    await server.sql(database, /UPDATE .*/.exec(parked!.detail)![0]);
    expect(await examine("outbox")).toBeNull();
    if (kind !== "postgres") return;

    await server.sql(database, "CREATE SEQUENCE ids CACHE 20");
    for (const [id, sequence] of [
      ["GENERATED BY DEFAULT AS IDENTITY (CACHE 20)", "t_id_seq"],
      ["DEFAULT nextval('ids')", "ids"],
    ]) {
      await server.sql(database, "DROP TABLE t", `CREATE TABLE t (id bigint ${id} PRIMARY KEY, ${REST})`);
      expect(await examine("t")).toEqual({ kind: "unordered", detail: expect.stringContaining("CACHE 1") });
      await server.sql(database, `ALTER SEQUENCE ${sequence} CACHE 1`);
      expect(await examine("t")).toBeNull();
    }
  });

  test.runIf(dialect === "mariadb" && !isAbsent)("a table with unsigned ids parks a row by its topic", async () => {
    const app = await serve("unsigned", UNCHECKED.mariadb.replace("id int", "id bigint unsigned"));
    await app.sql(insert("'t', 'k', '{'", "NULL, 'k', '2'", "'t', 'k', '3'"));
    expect(await app.take(1)).toEqual(["k 3"]);
    await expect.poll(() => app.metric("nemcon_outbox_parked_rows")).toBe(2);
    const [release = ""] = /UPDATE .*/.exec(app.logged()) ?? [];
    await app.sql("DELETE FROM outbox WHERE id = 2", "UPDATE outbox SET body = '1'", release);
    expect(await app.take(1)).toEqual(["k 1"]);
  });

  test.runIf(hasTurn() && !isAbsent)("the manual's inbox takes each id once", async () => {
    const database = `${kind}_inbox`;
    const [definition = "", ...inserts] = examplesOf(manual.inbox)
      .join()
      .match(/(CREATE|INSERT)[^;]*/g)!;
    const noting = inserts[dialect === "mariadb" ? 1 : 0]!;
    const ids = ["a", "b", "a"].map((last) => `'msg_${last.padStart(32, "0")}'`);
    await server.create(database, definition, ...ids.map((id) => noting.replace(":webhook_id", id)));
    expect(await server.sql(database, "SELECT count(created_at), min(length(id)) FROM inbox")).toEqual([["2", "36"]]);
  });

  // These wait for the log, and no database differs in them.
  test.runIf(kind === "sqlite")(
    "a missing table is logged with its definition, and is used once it exists",
    async () => {
      const app = await serve("missing", "SELECT 1");
      await expect.poll(app.logged).toContain("there is no such table");
      expect(await app.metric("nemcon_outbox_lag_seconds")).toBeGreaterThan(0);
      await app.sql(/CREATE TABLE.*/.exec(app.logged())![0], insert("'t', 'k', CAST('[1]' AS BLOB)"));
      expect(await app.take(1)).toEqual(["k [1]"]);
    },
  );

  test.runIf(kind === "sqlite")("rows wait in the table while the store is full", async () => {
    const app = await serve("full", outboxDefinition(dialect), { messages: { maxBytes: 2_000 } });
    const bodies = Array.from({ length: 12 }, (_, at) => `"${String(at).padEnd(200)}"`);
    await app.sql(insert(...bodies.map((body) => `'t', 'k', '${body}'`)));
    await expect.poll(app.logged).toMatch(/wait, and none is lost. STORE_FULL/);
    expect(await app.metric("nemcon_outbox_lag_seconds")).toBeGreaterThan(0);
    expect(await app.take(bodies.length)).toEqual(bodies.map((body) => `k ${body}`));
  });

  test.runIf(kind === "postgres" && !isAbsent)(
    "rows of a restored database are parked, and later ones sent",
    async () => {
      const app = await serve("restored", outboxDefinition(dialect));
      await app.sql(insert("'t', 'k', '1'"));
      expect(await app.take(1)).toEqual(["k 1"]);
      const others =
        "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = current_database() AND pid <> pg_backend_pid()";
      const back = ["UPDATE nemcon.nodes SET generation = 0", "INSERT INTO outbox VALUES (1, 't', 'k', '1')"];
      await app.sql("BEGIN", ...back, others, "COMMIT");
      await expect.poll(app.logged).toMatch(/UPDATE nemcon\S+ SET generation/);
      await expect.poll(() => app.fences()).toContain("restored");
      await app.whileStopped(() => app.sql(/UPDATE nemcon\S+ SET generation[^']*'[^']*'/.exec(app.logged())![0]));
      await expect.poll(app.ids).toEqual([-1]);
      await app.sql(insert("'t', 'k', '2'"));
      expect(await app.take(1)).toEqual(["k 2"]);
    },
  );
});
