/** Rails and Laravel on MySQL, each under its sidecar and behind its proxy, as the caller and as the callee. */

import { randomUUID } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { commandOf, FRAMEWORKS, isFrameworkMissing, type Framework } from "../../support/frameworks/launch.ts";
import { isMissing, startServer, type DatabaseServer } from "../../support/database-servers.ts";
import { outboxDefinition } from "../../support/outbox.ts";
import { at, placesFor, Sidecars, type Place } from "../../support/processes/sidecars.ts";
import { until } from "../../support/databases/cluster.ts";

const OTHER = { rails: "laravel", laravel: "rails" } as const;
const TABLES = ["CREATE TABLE orders (name varchar(36))", "CREATE TABLE hooks (name varchar(36), note text)"];

describe.skipIf(isMissing("mysql") || FRAMEWORKS.some(isFrameworkMissing))("an order on MySQL", () => {
  const group = new Sidecars();
  let mysql: DatabaseServer;
  let places: Record<Framework, Place>;

  const folderOf = (name: Framework): string => join(group.directory, `${name}-application`);
  const logOf = (name: Framework) =>
    readFileSync(join(folderOf(name), "service.log"), { encoding: "utf8", flag: "a+" });
  const logs = (): string => [...FRAMEWORKS.map(logOf), ...group.all.map(({ said }) => said)].join("\n");

  async function start(name: Framework): Promise<void> {
    const [place, database] = [places[name], mysql.urlOf(name)];
    mkdirSync(folderOf(name));
    await mysql.create(name, ...TABLES, outboxDefinition("mariadb"));
    const application = ["env", "-C", folderOf(name), ...commandOf(name, database, place.application)];
    const flags = [
      "--parts",
      "allowed",
      "--outbox",
      "outbox",
      "--atomic",
      "/orders",
      "--atomic-attempts=1000",
      "--atomic-timeout-ms",
      "60s",
    ];
    const callees = { [OTHER[name]]: places[OTHER[name]].front };
    await group
      .add(place, { database, callees, args: [...flags, "--", ...application], env: { WORKERS: "3" } })
      .start();
    await until(`${name} answers`, () =>
      fetch(`${at(place.front)}/health`).then(
        async (response) => (await response.text(), response.ok),
        () => false,
      ),
    );
  }

  beforeAll(async () => {
    [places, mysql] = await Promise.all([placesFor(FRAMEWORKS), startServer("mysql"), group.start()]);
    await Promise.all(FRAMEWORKS.map(start));
  });

  afterAll(async () => {
    await Promise.all(group.all.map((sidecar) => sidecar.kill("SIGTERM")));
    await Promise.all([group.close(), mysql.close()]);
  });

  /** Both services save the order, send a message, and have hooks that count its rows. @returns the status */
  async function order(caller: Framework, key: string, ...lastSteps: string[]): Promise<number> {
    const note = `INSERT INTO hooks SELECT '${key}', concat('AFTER COMMIT ', count(*)) FROM orders WHERE name = '${key}'`;
    const hooks = [`AFTER COMMIT ${note}`, `ON ABORT LOG ${key} is given up`];
    const steps = [`INSERT INTO orders VALUES ('${key}')`, `SEND "${key}"`, ...hooks];
    const call = `CALL ${at(places[caller].calls[OTHER[caller]])}/orders ${JSON.stringify({ steps })}`;
    const response = await fetch(`${at(places[caller].front)}/orders`, {
      method: "POST",
      headers: { "Content-Type": "application/json", "Idempotency-Key": key, Authorization: "ann" },
      body: JSON.stringify({ steps: [...steps, call, ...lastSteps] }),
    });
    await response.arrayBuffer();
    return response.status;
  }

  /** The lock waits for the decision. */
  async function effectsAt(name: Framework, key: string) {
    const rows = await mysql.sql(name, `SELECT name FROM orders WHERE name = '${key}' FOR UPDATE`);
    const notes = await mysql.sql(name, `SELECT note FROM hooks WHERE name = '${key}'`);
    const response = await fetch(`${at(places[name].local)}/v1/messages/events?at=${name}`);
    const { messages } = (await response.json()) as { messages: { body: unknown }[] };
    return {
      rows: rows.length,
      messages: messages.filter(({ body }) => body === key).length,
      hooks: [...notes.flat(), ...(logOf(name).includes(`${key} is given up`) ? ["ON ABORT"] : [])],
    };
  }

  async function expectAtBoth(key: string, effects: Awaited<ReturnType<typeof effectsAt>>): Promise<void> {
    await expect.poll(() => Promise.all(FRAMEWORKS.map((name) => effectsAt(name, key)))).toEqual([effects, effects]);
  }

  test.for(FRAMEWORKS)("that begins at %s commits once for its key, and its hooks see its rows", async (caller) => {
    const key = randomUUID();
    expect([await order(caller, key), await order(caller, key)], logs()).toEqual([200, 200]);
    await expectAtBoth(key, { rows: 1, messages: 1, hooks: ["AFTER COMMIT 1"] });
  });

  test.for(FRAMEWORKS)(
    "that fails at %s after its call leaves nothing, and runs the hooks for an abort",
    async (caller) => {
      const key = randomUUID();
      expect(await order(caller, key, "RAISE"), logs()).toBe(500);
      await expectAtBoth(key, { rows: 0, messages: 0, hooks: ["ON ABORT"] });
      await expect.poll(() => mysql.prepared()).toEqual([]);
    },
  );

  describe.for(FRAMEWORKS)("whose connection to the database is lost at %s", (caller) => {
    /** A step that deletes the file if it exists, and then has the server close the request's connection. */
    const cutOnce = (file: string): string =>
      caller === "rails"
        ? `EVAL id = db.select_value("SELECT CONNECTION_ID()")
          if File.exist?("${file}") && File.delete("${file}")
            Mysql2::Client.new(db.raw_connection.query_options).then { _1.query("KILL #{id}"); _1.close }
          end`
        : `EVAL $id = app('db')->getPdo()->query('SELECT CONNECTION_ID()')->fetchColumn();
          if (file_exists('${file}') && unlink('${file}')) {
            (new PDO('mysql:host=127.0.0.1;port=${mysql.port}', 'root'))->exec("KILL $id");
          }`;
    const byDriver = caller === "rails" ? "EVAL db.active?" : "EVAL app('db')->getPdo()->prepare('SELECT 1');";

    test.for([
      ["the end of the request", [], []],
      ["a statement", [], ["SELECT 1"]],
      ["a statement whose error is caught", [], ["TRY SELECT 1"]],
      ["a statement in a local transaction", ["BEGIN"], ["SELECT 1", "COMMIT"]],
      ["the beginning of a local transaction", [], ["BEGIN", "SELECT 1", "COMMIT"]],
      ["the end of a local transaction", ["BEGIN"], ["COMMIT"]],
      ["a savepoint", [], ["SAVEPOINT own"]],
      ["a call of the driver", [], [byDriver]],
    ] as const)("runs again and commits once, if %s meets the loss", async ([, before, after]) => {
      const key = randomUUID();
      const file = join(folderOf(caller), key);
      writeFileSync(file, "");
      expect([await order(caller, key, ...before, cutOnce(file), ...after), existsSync(file)], logs()).toEqual([
        200,
        false,
      ]);
      await expectAtBoth(key, { rows: 1, messages: 1, hooks: ["AFTER COMMIT 1", "ON ABORT"] });
    });
  });
});
