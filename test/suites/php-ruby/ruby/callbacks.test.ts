/** Without a ticket, a client's next request finds what commit callbacks have written. So it does behind the proxy. */

import { randomUUID } from "node:crypto";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import Database from "better-sqlite3";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { commandOf, isFrameworkMissing } from "../../../support/frameworks/launch.ts";
import { isNewestMissing, NEWEST } from "../../../support/newest.ts";
import { at, placesFor, Sidecars } from "../../../support/processes/sidecars.ts";

const SAVE = `Class.new(ActiveRecord::Base) { self.table_name = "sales"; def self.name = "Sale"; CALLBACK { later.call } }.create!`;
const ABORT = "Nemcon.set_rollback_only";
const HOOK = `hook = Object.new; def hook.before_committed! = nil; def hook.trigger_transactional_callbacks? = true
  hook.define_singleton_method(:committed!) { |**| later.call }`;

/** Each piece of code has its callback run `later`. */
const CALLBACKS = [
  ["a model's after_commit", SAVE.replace("CALLBACK", "after_commit")],
  ["a model's after_rollback", `${SAVE.replace("CALLBACK", "after_rollback")}; ${ABORT}`],
  ["a gem's own object", `${HOOK}; Stock.transaction { Stock.connection.add_transaction_record(hook) }`],
  ["a transaction's after_commit", "Stock.transaction { _1.after_commit { later.call } }"],
  ["a transaction's after_rollback", `Stock.transaction { _1.after_rollback { later.call } }; ${ABORT}`],
  ["after_all_transactions_commit", "ActiveRecord.after_all_transactions_commit { later.call }"],
] as const;

describe.skipIf(isFrameworkMissing("rails") || isNewestMissing)("the proxy's client gets its answer", () => {
  const group = new Sidecars();
  const folder = join(group.directory, "shop");
  const file = join(folder, "shop.db");
  let origin: string;

  beforeAll(async () => {
    const [{ shop }] = await Promise.all([placesFor(["shop"]), group.start()]);
    mkdirSync(folder);
    new Database(file).exec("CREATE TABLE sales (id integer PRIMARY KEY); CREATE TABLE notes (name text)").close();
    const application = ["env", "-C", folder, ...commandOf("rails", file, shop.application, NEWEST)];
    const args = ["--atomic", "/orders", "--atomic-attempts=1000", "--atomic-timeout-ms", "60s", "--", ...application];
    await group.add(shop, { database: file, callees: {}, args }).start();
    origin = at(shop.front);
  });

  afterAll(async () => {
    await Promise.all(group.all.map((sidecar) => sidecar.kill("SIGTERM")));
    await group.close();
  });

  const post = (step: string): Promise<Response> =>
    fetch(`${origin}/orders`, {
      method: "POST",
      headers: { "Content-Type": "application/json" },
      body: JSON.stringify({ steps: [step] }),
    });

  test.for(CALLBACKS)("after %s has run", async ([, code]) => {
    const name = randomUUID();
    const [begun, gate] = [join(folder, `${name}.begun`), join(folder, `${name}.gate`)];
    const openGate = () => writeFileSync(gate, "");
    onTestFinished(openGate);
    const later = `later = -> { File.write("${begun}", ""); sleep 0.005 until File.exist?("${gate}")
      Stock.connection.execute("INSERT INTO notes VALUES ('${name}')") }`;
    const answered = post(`EVAL ${later}; ${code}; nil`).then(async (response) => {
      const judge = new Database(file, { readonly: true });
      const notes = judge.prepare("SELECT count(*) FROM notes WHERE name = ?").pluck().get(name);
      judge.close();
      return { status: response.status, notes, text: await response.text() };
    });
    await expect.poll(() => existsSync(begun)).toBe(true);
    // The callback begins after the decision, so an answer that does not wait arrives before that of a later transaction.
    expect((await post("EVAL nil")).status).toBe(200);
    openGate();
    const { status, notes, text } = await answered;
    expect([status, notes], text).toEqual([200, 1]);
  });
});
