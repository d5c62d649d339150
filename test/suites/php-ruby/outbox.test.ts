/** The manual's tables and settings for Rails and Laravel, with the frameworks' own migration builders. */

import { execFile } from "node:child_process";
import { once } from "node:events";
import { existsSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { promisify } from "node:util";
import { describe, expect, onTestFinished, test } from "vitest";
import { inCi } from "../../support/counts.ts";
import { isMissing, startServer } from "../../support/database-servers.ts";
import { launch } from "../../support/launch.ts";
import { examplesOf } from "../../support/manual/page.ts";
import { replicas } from "../../support/replicas/replicas.ts";

const examples = ["ruby/README.md#messages#on-sqlite", "php/README.md#messages#on-sqlite"].flatMap(examplesOf);
const example = (words: string): string => examples.find((each) => each.includes(words))!;
const output = async (program: string, ...args: string[]) => (await promisify(execFile)(program, args)).stdout;
const ILLUMINATE = "/usr/share/php/Illuminate";

const rails = {
  run: (url: string, code: string) =>
    output(
      "/usr/bin/ruby",
      "-e",
      `require "active_record"; require "sqlite3"
      ActiveRecord::Base.establish_connection("${url.replace(/^mariadb:/, "mysql2:").replace(/^\/.*/, "sqlite3:$&?timeout=60000")}")
      ActiveRecord::Migration.verbose = false
      class Outbox < ActiveRecord::Base; self.table_name = "outbox"; end
      class Inbox < ActiveRecord::Base; self.table_name = "inbox"; end
      ${code}`,
    ),
  // On SQLite the change of a column copies the table.
  migration: `ActiveRecord::Schema.define do ${example("create_table")}; change_column_null :outbox, :topic, false end`,
  sending: `["", "t", "t"].each_with_index { |topic, n| Outbox.create!(topic: topic, message_key: "k", body: {n: n}.to_json) }`,
  noting: (ids: string[]) =>
    `${JSON.stringify(ids)}.each { |id| Inbox.transaction { print Inbox.create_or_find_by!(id: id).previously_new_record? ? 1 : 0 } }`,
  immediate: example("SQLite3::Database"),
  locking: (file: string) =>
    `Inbox.transaction { Inbox.count; print((SQLite3::Database.new("${file}").execute("BEGIN IMMEDIATE") && "free" rescue "locked")) }`,
};

const laravel: typeof rails = {
  run: (url, code) =>
    output(
      "php",
      "-r",
      String.raw`require '${ILLUMINATE}/Database/autoload.php'; require '${ILLUMINATE}/Events/autoload.php';
      use Illuminate\Database\Capsule\Manager as DB; use Illuminate\Database\Schema\Blueprint;
      use Illuminate\Support\Facades\{Event, Schema};
      $db = new DB; $db->setEventDispatcher(new Illuminate\Events\Dispatcher); $db->setAsGlobal();
      $db->addConnection(['url' => '${url.replace(/^mariadb:/, "mysql:").replace(/^\//, "sqlite:////")}']);
      $app = $db->getContainer(); $app['db'] = $db->getDatabaseManager(); $app['db.schema'] = DB::schema();
      Schema::setFacadeApplication($app);
      ${code}`,
    ),
  migration: example("Schema::create"),
  sending: `foreach (['', 't', 't'] as $n => $topic)
    DB::table('outbox')->insert(['topic' => $topic, 'message_key' => 'k', 'body' => json_encode(['n' => $n])]);`,
  noting: (ids) => `foreach (${JSON.stringify(ids)} as $id) echo DB::table('inbox')->insertOrIgnore(['id' => $id]);`,
  immediate: example("Event::listen"),
  locking: (file) => `DB::transaction(function () { DB::table('inbox')->count();
    try { (new PDO('sqlite:${file}', options: [PDO::ATTR_TIMEOUT => 0]))->exec('BEGIN IMMEDIATE'); echo 'free'; }
    catch (PDOException) { echo 'locked'; } });`,
};

const frameworks = Object.entries({ rails, laravel });

describe.skipIf(!inCi && !(existsSync(ILLUMINATE) && existsSync("/usr/bin/ruby")))("Rails and Laravel", () => {
  test.for(["sqlite", "postgres", "mariadb"] as const)(
    "their tables on %s are outbox and inbox",
    async (kind, { skip }) => {
      skip(kind !== "sqlite" && isMissing(kind));
      const server = kind === "sqlite" ? null : await startServer(kind);
      onTestFinished(() => server?.close());
      const group = replicas();
      const urlOf = (name: string): string => server?.urlOf(name) ?? join(group.directory, `${name}.db`);
      for (const [name, { run, migration, sending }] of frameworks) {
        if (server === null) writeFileSync(urlOf(name), "");
        await server?.create(name, "SELECT 1");
        await run(urlOf(name), `${migration}\n${sending}`);
      }
      const node = await group.add(
        "one",
        "serve",
        ...frameworks.map(([name]) => `${name}=${urlOf(name)}`),
        "--outbox",
        "outbox",
      );
      await node.start();

      const events = new Map<string, unknown>();
      const receiver = createServer((request, response) => {
        void json(request).then((event) => (events.set(String(request.headers["webhook-id"]), event), response.end()));
      });
      await once(receiver.listen(0, "127.0.0.1"), "listening");
      onTestFinished(() => void receiver.close());
      const to = `http://127.0.0.1:${(receiver.address() as AddressInfo).port}/`;
      for (const [name, { run, sending, noting }] of frameworks) {
        const relay = launch(["relay", "t", "--at", name, "--to", to, "--at-once", "4", "--coordinator", node.address]);
        onTestFinished(() => void relay.child.kill("SIGKILL"));
        events.clear();
        await group.until("the rows behind a bad one arrive", () => events.size === 2);
        await run(urlOf(name), sending);
        await group.until("the rows behind a parked one arrive", () => events.size === 4);
        expect([...events.values()]).toMatchObject([1, 2, 1, 2].map((n) => ({ subject: "k", data: { n } })));
        expect(await run(urlOf(name), noting([...events.keys(), ...events.keys()]))).toBe("11110000");
      }
    },
  );

  test.each(frameworks)(
    "with the setting for %s, a transaction that has only read has the write lock",
    async (_, framework) => {
      const { run, migration, immediate, locking } = framework;
      const file = join(replicas().directory, "app.db");
      writeFileSync(file, "");
      expect(await run(file, `${migration}\n${locking(file)}`)).toBe("free");
      expect(await run(file, `${immediate}\n${locking(file)}`)).toBe("locked");
    },
  );
});
