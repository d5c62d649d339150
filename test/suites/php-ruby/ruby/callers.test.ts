/** The gem as the caller who begins transactions. The start page has SQLite. */

import { fileURLToPath } from "node:url";
import { describe, expect, test } from "vitest";
import { testCallers } from "../../../contract/callers.ts";
import { testDrawnPrograms } from "../../../contract/drawn-programs.ts";
import { isFrameworkMissing } from "../../../support/frameworks/launch.ts";
import { byTier } from "../../../support/counts.ts";
import { isMissing } from "../../../support/database-servers.ts";
import { isNewestMissing, NEWEST } from "../../../support/newest.ts";
import { pageOf } from "../../../support/manual/page.ts";

const STACKS = [
  ["postgres", NEWEST.RUBY],
  ["mysql", "/usr/bin/ruby"],
] as const;
const program = fileURLToPath(new URL("callers.rb", import.meta.url));
const saying = (words: string) => expect.stringContaining(words);

for (const [kind, ruby] of STACKS.slice(0, byTier({ quick: 1, ci: 1, soak: 2 })))
  describe.skipIf(isFrameworkMissing("rails") || isNewestMissing || isMissing(kind))(`on ${kind}`, () => {
    const shop = testCallers(async () => [ruby, "-W0", program], kind);
    const outcomeOf = async (steps: string[], options?: object) => ({
      ...(await shop().transact(steps, options)),
      items: await shop().takeItems(),
    });
    const CREATE = 'EVAL Item.create!(name: "a")';
    const conflicting = () => {
      shop().plain.handle = async () => [
        400,
        { "Nemcon-Failure": shop().plain.requests.at(-1)?.startsWith("HEAD") ? "TICKET_REFUSED" : "CONFLICT" },
      ];
      return `FIRST CALL ${shop().origins.plain}/`;
    };

    testDrawnPrograms(shop, {
      call: { ordinary: ["Net::HTTP", "Faraday"], others: ["Excon"] },
      task: { ordinary: ["none", "fibers", "a future for the call"], others: ["threads", "futures"] },
      connection: { ordinary: ["SQL", "a model in a local transaction"], others: ["a second database"] },
      result: { ordinary: ["a hash"], others: ["a model"] },
      endings: ["ActiveRecord::Rollback", "rollback-only"],
    });

    test("the README's order takes effect once under its key", async () => {
      const take = pageOf("ruby/README.md#beginning-a-transaction");
      const examples = take("config.nemcon") + take("Nemcon.transact");
      const code = examples.replaceAll("stock:8001", new URL(shop().originOf("stock")).host);
      const after = `EVAL configured(<<~'RUBY')\ncart = Struct.new(:id).new(7)\n${code}RUBY`;
      await shop().server.sql("orders", "CREATE TABLE orders (id serial PRIMARY KEY, cart_id int)");
      expect(await outcomeOf([], { after })).toMatchObject({ after: 1, items: "stock.for order 1" });
      expect(await outcomeOf([], { after })).toMatchObject({ after: 1, items: "" });
      expect(await shop().server.sql("orders", "SELECT id, cart_id FROM orders")).toEqual([["1", "7"]]);
    });

    test("work that makes its own record runs again", async () => {
      expect(await outcomeOf([CREATE, conflicting()])).toMatchObject({ runs: 2, items: "orders.a" });
    });

    test("a record is new again after an abort, as after a rollback of Active Record", async () => {
      const options = { before: 'EVAL @item = Item.new(name: "a")', after: "EVAL [@item.new_record?, @item.changed]" };
      expect(await outcomeOf(["EVAL @item.save!", conflicting()], { ...options, attempts: 1 })).toMatchObject({
        ended: "CONFLICT",
        runs: 1,
        after: [true, ["name"]],
        items: "",
      });
      expect(await outcomeOf(["EVAL @item.save!"], options)).toMatchObject({ after: [false, []], items: "orders.a" });
    });

    test("ActiveRecord::Rollback aborts, and the call returns nil", async () => {
      const steps = [CREATE, "HOOKS", "EVAL raise ActiveRecord::Rollback"];
      const returned = { ended: "committed", value: null, hooks: "aborted;", items: "" };
      expect(await outcomeOf(steps, { value: "placed" })).toMatchObject(returned);
      const inner = [CREATE, "INNER EVAL raise ActiveRecord::Rollback"];
      expect(await outcomeOf(inner)).toMatchObject({ ended: "NOT_JOINED", items: "" });
    });

    test("an interrupt ends the attempts", async () => {
      const steps = [CREATE, conflicting(), "FIRST PANIC"];
      expect(await outcomeOf(steps)).toMatchObject({ ended: "panicked", runs: 1, items: "" });
    });

    test("Faraday's call gets a ticket by Net::HTTP, and is refused by another adapter", async () => {
      const call = (adapter: string, origin = shop().originOf("stock")) =>
        `EVAL Faraday.new { _1.adapter :${adapter} }.post("${origin}/", { steps: ["INSERT INTO item VALUES ('b')"] }.to_json, "Content-Type" => "text/plain")`;
      const options = { before: "EVAL load_faraday" };
      expect(await outcomeOf([call("net_http"), "RAISE"], options)).toMatchObject({ ended: "own error", items: "" });
      expect(await outcomeOf([call("net_http")])).toMatchObject({ ended: "committed", items: "stock.b" });
      expect(await outcomeOf([`TRY ${call("excon")}`])).toMatchObject({ detail: saying("Adapter::Excon"), items: "" });
      expect(await outcomeOf([call("excon", shop().origins.outside)])).toMatchObject({ ended: "committed" });
    });

    test("a signal during the commit waits for the outcome, and for the hooks", async () => {
      const signal = `EVAL worker = Thread.current
        TracePoint.new(:call) { |at| (at.disable; worker.raise(NotImplementedError)) if at.method_id == :ask }.enable(target_thread: worker)`;
      expect(await outcomeOf([CREATE, "HOOKS", signal])).toMatchObject({
        ended: "panicked",
        hooks: "committed;",
        items: "orders.a",
      });
    });

    test("an unknown thread's write to a named service is not sent", async () => {
      const call = `Thread.current.thread_variable_set(:nemcon, nil); step("CALL ${shop().origins.plain}/")`;
      expect(await outcomeOf([`EVAL Thread.new { ${call} }.join`])).toMatchObject({ detail: saying("commit alone") });
      expect(shop().plain.requests).toEqual([]);
    });

    test("the work does not read from the query cache of its request", async () => {
      const insert = `Thread.new { Item.connection_pool.with_connection { _1.raw_connection.query("INSERT INTO item VALUES ('a')") } }.join`;
      const options = { before: `EVAL Item.count; ${insert}`, returnsLast: true };
      expect(await outcomeOf(["EVAL Item.count"], options)).toMatchObject({ value: 1 });
    });

    test.for([
      ['delete("k"); Nemcon.outside { Rails.cache.write("k", 1) }', [], null],
      ['delete_multi(["k"]); Nemcon.outside { Rails.cache.write("k", 1) }', [], null],
      ['delete_matched(/k/); Nemcon.outside { Rails.cache.write("k", 1) }', [], null],
      ['fetch("k", force: true) { 2 }', ["RAISE"], null],
      ['write_multi({ "k" => 2 })', ["RAISE"], null],
      ['delete("k"); Rails.cache.write("k", 2)', [], 2],
    ] as const)("the cache follows the decision after %s", async ([change, ending, cached]) => {
      const after = 'EVAL [Rails.cache.read("k"), Rails.cache.delete("k")].first(1)';
      expect(await outcomeOf([`EVAL Rails.cache.${change}`, ...ending], { after })).toMatchObject({ after: [cached] });
    });

    test("a lock in the cache is not deleted a second time", async () => {
      const lock = 'Rails.cache.write("l", 1, unless_exist: true)';
      const steps = [`EVAL ${lock}; Rails.cache.delete("l"); Nemcon.outside { ${lock} }`];
      expect(await outcomeOf(steps, { after: 'EVAL Rails.cache.delete("l")' })).toMatchObject({ after: true });
    });

    test("a result under a key is the same in a repeat", async () => {
      const order = () => outcomeOf(["EVAL { id: [1, :a] }"], { key: "hash", returnsLast: true });
      expect([await order(), await order()]).toMatchObject([1, 0].map((runs) => ({ runs, value: { id: [1, "a"] } })));
    });

    test.for([
      ["a model as the result under a key", [CREATE], { key: "model", returnsLast: true }, "Item is no plain data"],
      ["a jump out of the block", ["EVAL catch(:x) { Nemcon.transact { throw :x } }"], {}, "return, break or throw"],
      ["a key within a transaction", [CREATE, 'EVAL Nemcon.transact(key: "k") { 1 }'], {}, "key of its own"],
      ["an open transaction", ["OUTSIDE INNER RAISE"], {}, "Put Nemcon.transact around it"],
    ] as const)("it refuses %s", async ([, steps, options, words]) => {
      expect(await outcomeOf([...steps], options)).toMatchObject({
        ended: "INVALID_REQUEST",
        detail: saying(words),
        items: "",
      });
    });

    test("the error page names the transaction", async () => {
      expect(await shop().failAfter("INNER RAISE")).toMatchObject([500, { state: "aborted" }]);
    });

    test("the log is tagged with the id until the transaction ends, also in a joined request", async () => {
      const joined = `CALL ${shop().originOf("stock")}/ ${JSON.stringify({ steps: ["EVAL Item.create!(name: logged[0].join)"] })}`;
      const { transaction: id, ...rest } = await outcomeOf([joined, "EVAL logged"], {
        returnsLast: true,
        after: "EVAL logged",
      });
      const tag = `nemcon.transaction=${id}`;
      expect(rest).toMatchObject({ value: [[tag], id], after: [[], null], items: `stock.${tag}` });
    });

    test("a failure has the id of its transaction", async () => {
      const after = "EVAL Nemcon.transact { Nemcon.transact(key: 1) { 1 } } rescue $!.transaction_id";
      const outcome = await outcomeOf([], { after });
      expect(outcome).toMatchObject({ transaction: expect.any(String), after: outcome.transaction });
    });
  });
