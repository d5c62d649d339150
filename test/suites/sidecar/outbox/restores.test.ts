/** Two services send each other messages under load, and one of them is restored by the manual's steps. */

import { execFile } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { copyFileSync, rmSync } from "node:fs";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { randomFor } from "../../../../lab/random.ts";
import { connect } from "../../../../node/client/index.ts";
import { freePorts } from "../../../../runtime/host/process/ports.ts";
import { freshDirectory, nemcon, serving } from "../../../cli/nemcon.ts";
import { covering, firstSeed } from "../../../support/counts.ts";
import { isMissing, startServer, type DatabaseServer } from "../../../support/database-servers.ts";
import { launch, type Running } from "../../../support/launch.ts";
import { outboxDefinition } from "../../../support/outbox.ts";
import { eventually } from "../../../support/processes/processes.ts";
import { openSession, type Session } from "./writers.ts";

const TABLES = [
  "CREATE TABLE inbox (id varchar(36) PRIMARY KEY)",
  ...["orders", "effect", "audit"].map((name) => `CREATE TABLE ${name} (order_id varchar(36))`),
];
const sending = (order: string, nemconId: string): string =>
  `INSERT INTO outbox (topic, message_key, body) VALUES ('t', '${order}', '${JSON.stringify({ order, nemconId })}')`;

interface Setting {
  readonly directory: string;
  readonly coordinator: string;
  readonly server: DatabaseServer | null;
}

/** A sidecar, and its application in this process. The warehouse answers each order. */
async function openService(name: "shop" | "warehouse", { directory, coordinator, server }: Setting, flags: string[]) {
  const database = `${name}_${randomUUID().slice(0, 8)}`;
  const url = server?.urlOf(database) ?? join(directory, `${name}.db`);
  const backup = join(directory, `${name}.backup`);
  const [port = 0, local] = await freePorts(2);
  let session: Session | null = null;
  let sidecar: Running;
  let turn: Promise<unknown> = Promise.resolve();
  const inTurn = <T>(work: (open: Session) => Promise<T>): Promise<T> => {
    const worked = turn.then(() => work(session!));
    turn = worked.catch(() => undefined);
    return worked;
  };
  const transact = (work: (open: Session) => Promise<unknown>) =>
    inTurn(async (open) => {
      await open.query(server === null ? "BEGIN IMMEDIATE" : "BEGIN");
      await work(open).then(
        () => open.query("COMMIT"),
        (thrown: unknown) => open.query("ROLLBACK").then(() => Promise.reject(thrown)),
      );
    });
  const handle = async (request: IncomingMessage, response: ServerResponse) => {
    const id = String(request.headers["webhook-id"]);
    const { data } = (await json(request).catch(() => ({}))) as { data: { order: string } };
    const handled = transact(async ({ query }) => {
      if ((await query(`INSERT INTO inbox VALUES ('${id}') ON CONFLICT DO NOTHING RETURNING id`)).length === 0) return;
      await query(`INSERT INTO effect VALUES ('${data.order}')`);
      if (name === "warehouse") await query(sending(data.order, id));
    });
    response.writeHead(await handled.then(() => 204).catch(() => 503)).end();
  };
  const application = createServer((request, response) => void handle(request, response));
  await once(application.listen(port, "127.0.0.1"), "listening");
  const start = async () => {
    session = await openSession(url);
    const subscription = `${name === "shop" ? "warehouse" : "shop"}/t=http://127.0.0.1:${port}/`;
    const storage = server === null ? [] : ["--directory", join(directory, name)];
    const own = ["--node", name, "--database", url, ...storage, "--outbox", "outbox", "--local", `127.0.0.1:${local}`];
    sidecar = launch(["sidecar", ...own, "--coordinators", coordinator, "--subscribe", subscription, ...flags]);
  };
  const stop = async () => {
    sidecar.child.kill("SIGKILL");
    await sidecar.finished;
    await inTurn(async (open) => ((session = null), open?.end()));
  };
  onTestFinished(() => stop().then(() => void application.close().closeAllConnections()));
  const programs = String(await server?.sql("", "SELECT setting FROM pg_config WHERE name = 'BINDIR'"));
  const tool = (program: string, ...words: string[]) => promisify(execFile)(join(programs, program), words);
  await server?.create(database);
  session = await openSession(url);
  for (const sql of [...TABLES, outboxDefinition(server === null ? "sqlite" : "postgres")]) await session.query(sql);
  await session.end();
  await start();
  return {
    transact,
    said: () => sidecar.printed.both.slice(-3_000),
    column: (table: string) => inTurn(async ({ query }) => (await query(`SELECT order_id FROM ${table}`)).map(String)),
    async backUp() {
      if (server !== null) await tool("pg_dump", "-Fc", "--file", backup, url);
      else expect(await nemcon(["operator", "backup", url, backup])).toMatchObject({ code: 0 });
    },
    /** @returns the report */
    async restore(): Promise<string> {
      await stop();
      if (server === null) {
        for (const end of ["-wal", "-shm"]) rmSync(url + end, { force: true });
        copyFileSync(backup, url);
        const restored = await nemcon(["operator", "restore", url, "--at", coordinator, "--reason", "lost", "--yes"]);
        expect(restored).toMatchObject({ code: 0 });
        await start();
        return restored.stdout;
      }
      const prepared = await server.sql(database, `SELECT gid FROM pg_prepared_xacts WHERE database = '${database}'`);
      for (const [gid = ""] of prepared) await server.endByHand(database, gid, "ROLLBACK");
      await server.sql("postgres", `DROP DATABASE ${database} WITH (FORCE)`);
      await server.create(database);
      await tool("pg_restore", "--dbname", url, backup);
      await start();
      const acceptance = () => /and run: (UPDATE .*?) \(docs/.exec(sidecar.printed.both)?.[1];
      await eventually("the copy is refused", async () => acceptance() !== undefined);
      await server.sql(database, acceptance()!);
      return sidecar.printed.both;
    },
  };
}

const kinds = isMissing("postgres") ? (["SQLite"] as const) : (["SQLite", "PostgreSQL"] as const);
const cases = kinds.flatMap((kind, at) =>
  covering(["warehouse", "shop"], at === 0 ? ["in order", "at once"] : ["at once", "in order"]).map(
    ([victim, way]) => ({ kind, victim, way }),
  ),
);

test.for(cases)(
  "on $kind, each order has one parcel and one reply after a restore of the $victim ($way)",
  async (of) => {
    const random = randomFor(firstSeed);
    const directory = freshDirectory();
    const { address } = await serving(["coordinator", "--node", "c", "--directory", join(directory, "c")]);
    const setting = {
      directory,
      coordinator: address,
      server: of.kind === "SQLite" ? null : await startServer("postgres"),
    };
    onTestFinished(() => setting.server?.close());
    const flags = of.way === "at once" ? ["--subscribe-at-once", "4"] : [];
    const [shop, warehouse] = [
      await openService("shop", setting, flags),
      await openService("warehouse", setting, flags),
    ];
    const said = () => `\n${shop.said()}\n${warehouse.said()}`;
    const stop = new AbortController();
    onTestFinished(() => stop.abort());
    const ordering = (async () => {
      while (!stop.signal.aborted) {
        const order = randomUUID();
        const statements = [`INSERT INTO orders VALUES ('${order}')`, sending(order, order)];
        await shop
          .transact(async ({ query }) => {
            for (const sql of statements) await query(sql);
          })
          .catch(() => undefined);
        await sleep(random.between(5, 60));
      }
    })();
    const flow = async () => {
      const goal = (await shop.column("effect")).length + random.between(10, 30);
      await eventually(
        () => `replies come${said()}`,
        async () => (await shop.column("effect")).length >= goal,
      );
    };
    await flow();
    const client = connect(address);
    onTestFinished(() => client.close());
    // A consumer without an inbox would make a restored shop park its messages.
    if (of.victim === "warehouse") {
      const ending = new AbortController();
      const options = { at: "shop", as: "audit", lanes: 2, signal: ending.signal, onNotice: () => {} };
      const auditing = client.consume<{ order: string }>("t", options, async (messages, tx) => {
        for (const { body } of messages) await tx.on("warehouse").sql("INSERT INTO audit VALUES (?)", [body.order]);
      });
      onTestFinished(() => (ending.abort(), auditing));
    }
    await flow();

    const victim = of.victim === "shop" ? shop : warehouse;
    await victim.backUp();
    await flow();
    const report = await victim.restore();
    if (of.kind === "SQLite") expect(report).toMatch(/its topic t up to the position \d+[^]*effects of \w+\/t up to/);
    await flow();
    stop.abort();
    await ordering;

    // The shop's lost orders are those after the position that its report names.
    const orders = await shop.column("orders");
    const kept = new Set(orders);
    const tables = [() => warehouse.column("effect"), () => shop.column("effect")];
    if (of.victim === "warehouse") tables.push(() => warehouse.column("audit"));
    for (const [at, read] of tables.entries()) {
      const ofOrders = async () => (await read()).filter((each) => kept.has(each));
      await eventually(
        () => `table ${at} has each order${said()}`,
        async () => new Set(await ofOrders()).size === kept.size,
      );
      expect((await ofOrders()).toSorted()).toEqual(orders.toSorted());
    }
  },
);
