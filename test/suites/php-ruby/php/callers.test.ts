/** The package as the caller who begins transactions, under php-fpm. The start page has SQLite. */

import { fileURLToPath } from "node:url";
import { parseEnv } from "node:util";
import { describe, expect, onTestFinished, test } from "vitest";
import { testCallers } from "../../../contract/callers.ts";
import { testDrawnPrograms } from "../../../contract/drawn-programs.ts";
import { isFrameworkMissing } from "../../../support/frameworks/launch.ts";
import { byTier } from "../../../support/counts.ts";
import { isMissing } from "../../../support/database-servers.ts";
import { isNewestMissing, NEWEST } from "../../../support/newest.ts";
import { pageOf } from "../../../support/manual/page.ts";

const STACKS = [
  ["mysql", NEWEST],
  ["postgres", {}],
] as const;
const pathOf = (file: string) => fileURLToPath(new URL(file, import.meta.url));
const IN_OWN_FOLDER =
  'cd "$(mktemp -d -p .)" && mkdir -p routes storage/framework/cache && cp "$0" "$1" routes && shift && exec env "$@"';
const saying = (words: string) => expect.stringContaining(words);

for (const [kind, versions] of STACKS.slice(0, byTier({ quick: 1, ci: 1, soak: 2 })))
  describe.skipIf(isFrameworkMissing("laravel") || isNewestMissing || isMissing(kind))(`on ${kind}`, () => {
    const variables = Object.entries(versions).map((pair) => pair.join("="));
    const front = [process.execPath, pathOf("../../../support/frameworks/php-fpm.ts")];
    const routes = ["callers.php", "drawn.php"].map(pathOf);
    const build = async () => ["sh", "-c", IN_OWN_FOLDER, ...routes, ...variables, ...front] as const;
    const shop = testCallers(build, kind, { forgetsFiles: true });
    const outcomeOf = async (steps: string[], options?: object) => ({
      ...(await shop().transact(steps, options)),
      items: await shop().takeItems(),
    });
    const conflicting = () => {
      shop().plain.handle = async () => [
        400,
        { "Nemcon-Failure": shop().plain.requests.at(-1)?.startsWith("HEAD") ? "TICKET_REFUSED" : "CONFLICT" },
      ];
      return `FIRST CALL ${shop().origins.plain}/`;
    };

    testDrawnPrograms(shop, {
      call: { ordinary: ["Http"], others: ["Guzzle"] },
      task: { ordinary: ["none", "a promise", "a pool", "fibers"], others: [] },
      connection: {
        ordinary: ["the query builder", "a model in a local transaction"],
        others: ["a second connection"],
      },
      result: { ordinary: ["an array"], others: ["a model", "a response"] },
      endings: ["409", "500", "rollback-only"],
    });

    test("the README's order takes effect once under its key", async () => {
      const page = pageOf("php/README.md#beginning-a-transaction");
      const take = (words: string) => page(words).replaceAll("stock:8001", new URL(shop().originOf("stock")).host);
      const caller = await shop().startCaller(parseEnv(take("NEMCON_SERVICES")));
      onTestFinished(async () => void (await caller.close()));
      const uses = String.raw`use Illuminate\Support\Facades\Http; use Nemcon\Laravel\Nemcon;`;
      const after = `EVAL ${uses} $cart = (object) ['id' => 7]; ${take("Nemcon::transact")} return $id`;
      await shop().server.sql("orders", "CREATE TABLE orders (id serial PRIMARY KEY, cart_id int)");
      for (const items of ["stock.for order 1", ""]) {
        expect(await shop().transact([], { after }, caller.origin)).toMatchObject({ after: 1 });
        expect(await shop().takeItems()).toBe(items);
      }
      expect(await shop().server.sql("orders", "SELECT id, cart_id FROM orders")).toEqual([["1", "7"]]);
    });

    const HTTP = String.raw`\Illuminate\Support\Facades\Http`;
    test.for([
      ["client", String.raw`setClient(new \GuzzleHttp\Client())`],
      ["stack of handlers", String.raw`withOptions(['handler' => \GuzzleHttp\HandlerStack::create()])`],
      ["handler", String.raw`withOptions(['handler' => new \GuzzleHttp\Handler\CurlHandler()])`],
      ["client from Laravel", `setClient(${HTTP}::buildClient())`],
    ] as const)("a call with the application's own %s takes effect only with the rest", async ([, choice]) => {
      const body = `['steps' => ["INSERT INTO item VALUES ('b')"]]`;
      const call = `EVAL ${HTTP}::${choice}->post('${shop().originOf("stock")}/', ${body})`;
      expect(await outcomeOf([call, "RAISE"])).toMatchObject({ ended: "own error", items: "" });
      expect(await outcomeOf([call])).toMatchObject({ ended: "committed", items: "stock.b" });
    });

    test("a call that the work has not waited for never takes effect alone", async () => {
      const body = `['steps' => ["INSERT INTO item VALUES ('b')"]]`;
      const call = `EVAL return $this->other = ${HTTP}::async()->post('${shop().originOf("stock")}/', ${body})`;
      const after = "TRY EVAL $this->other->wait()";
      expect(await outcomeOf([call], { returnsLast: true })).toMatchObject({ detail: saying("a promise"), items: "" });
      expect(await outcomeOf([call, "RAISE"], { after })).toMatchObject({ ended: "own error", items: "" });
    });

    test("a returned dispatch counts only in the run that commits", async () => {
      const job = String.raw`EVAL return dispatch(new \Shop\StepJob("INSERT INTO item VALUES ('{$this->own['runs']}')"))`;
      expect(await outcomeOf([conflicting(), job], { returnsLast: true })).toMatchObject({ items: "orders.2" });
    });

    test("so does a job for after the response", async () => {
      const job = "EVAL dispatch(new Note($this->own['runs']))->afterResponse()";
      await shop().transact([job, conflicting()]);
      await expect.poll(() => shop().server.sql("orders", "SELECT name FROM item")).toContainEqual(["2"]);
      expect(await shop().takeItems()).toBe("orders.2");
    });

    test.for([
      [201, "orders.a stock.b"],
      [402, ""],
      [503, ""],
    ] as const)("work that returns a response of %i after a call", async ([status, items]) => {
      const call = `CALL ${shop().originOf("stock")}/ ${JSON.stringify({ steps: ["INSERT INTO item VALUES ('b')"] })}`;
      const after = String.raw`EVAL return \Nemcon\Laravel\Nemcon::transact(function () {
        Item::create(['name' => 'a']);
        $this->run(base64_decode('${btoa(call)}'));
        return response('', ${status});
      }, timeout: 200)->status()`;
      expect(await outcomeOf([], { after })).toMatchObject({ after: status, items });
    });

    const CACHE = "app('cache')->store('array')";
    const outside = (code: string) => String.raw`\Nemcon\Laravel\Nemcon::outside(fn () => ${code})`;

    test.for([
      [`forget('k'); ${outside(`${CACHE}->put('k', 1)`)}`, [], null],
      ["remember('k', 60, fn () => 2)", ["RAISE"], null],
      [`forget('k'); ${CACHE}->put('k', 2)`, [], 2],
    ] as const)("the cache follows the decision after %s", async ([change, ending, cached]) => {
      const after = `EVAL return [${CACHE}->pull('k')]`;
      expect(await outcomeOf([`EVAL ${CACHE}->${change}`, ...ending], { after })).toMatchObject({ after: [cached] });
    });

    test.for([[[]], [["RAISE"]]] as const)(
      "only its work can take a released lock until the decision %j",
      async ([ending]) => {
        const take = `${CACHE}->lock('seat', 60)->get(fn () => true)`;
        const steps = [`EVAL $GLOBALS['taken'] = [${take}, ${take}, ${outside(take)}]`, ...ending];
        const after = `EVAL return [...$GLOBALS['taken'], ${take}]`;
        expect(await outcomeOf(steps, { after })).toMatchObject({ after: [true, true, false, true] });
      },
    );

    test("a job runs only after a commit, and the queue is the real one afterwards", async () => {
      const job = String.raw`EVAL dispatch(new \Shop\StepJob("INSERT INTO item VALUES ('job')"))`;
      expect(await outcomeOf([job, "RAISE"])).toMatchObject({ ended: "own error", items: "" });
      expect(await outcomeOf([job], { after: "EVAL return app('queue')->connection()::class" })).toMatchObject({
        after: String.raw`Shop\Worker`,
        items: "orders.job",
      });
    });

    test.for([
      ["a model as a stored result", "return [new Item()]", { key: "model", returnsLast: true }, "no plain data"],
      ["a key within a transaction", String.raw`\Nemcon\Laravel\Nemcon::transact(fn () => 1, 'k')`, {}, "of its own"],
      ["an open transaction", "$this->run('OUTSIDE INNER RAISE')", {}, "Put Nemcon::transact around it"],
    ] as const)("it refuses %s", async ([, code, options, words]) => {
      expect(await outcomeOf(["INSERT INTO item VALUES ('a')", `EVAL ${code}`], options)).toMatchObject({
        ended: "INVALID_REQUEST",
        detail: saying(words),
        items: "",
      });
    });

    test("the error page names the transaction", async () => {
      expect(await shop().failAfter("INNER RAISE")).toMatchObject([500, { state: "aborted" }]);
    });

    test("the log has the id until the transaction ends, also in a joined request, and a job does not", async () => {
      const steps = ["EVAL Item::create(['name' => $this->logged()[0]])"];
      const joined = `CALL ${shop().originOf("stock")}/ ${JSON.stringify({ steps })}`;
      const job = "EVAL $this->own['payload'] = $this->runJobAtOnce()";
      const logged = "EVAL return $this->logged()";
      const { transaction: id, ...rest } = await outcomeOf([joined, job, logged], { returnsLast: true, after: logged });
      expect(rest).toMatchObject({
        value: [id, id],
        after: [null, null],
        payload: expect.not.stringContaining(id!),
        items: `stock.${id}`,
      });
    });

    test("a failure has the id of its transaction", async () => {
      const after = String.raw`EVAL use Nemcon\Laravel\Nemcon;
        return rescue(fn () => Nemcon::transact(fn () => Nemcon::transact(time(...), 'k')), fn ($e) => $e->transactionId)`;
      const outcome = await outcomeOf([], { after });
      expect(outcome).toMatchObject({ transaction: expect.any(String), after: outcome.transaction });
    });
  });
