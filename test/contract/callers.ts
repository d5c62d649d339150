/**
 * The cases for a package that begins transactions in code (docs/use/transact.md). Its program runs `POST /transact` as one
 * transaction, and any other request under the middleware. It takes these steps, and each other one as SQL:
 *
 * - `CALL URL BODY` and `GET URL BODY` ignore the status, and `TRY STEP` ignores an error.
 * - `RAISE` and `PANIC` fail the work, and `STATUS N` sets a handler's status.
 * - `FIRST STEP` counts only in the first run, and `INNER STEP` runs in a transaction within the transaction.
 * - `HOOKS` adds one hook for the commit and one for an abort, and `OUTSIDE CALL …` belongs to no transaction.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { afterEach, beforeAll, beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { NEVER_MS } from "../support/processes/processes.ts";
import { shared } from "../support/shared.ts";
import { openShop, startSecureServer, TRACE_ID, type BuildCaller } from "./caller-shop.ts";

const add = (name: string) => `INSERT INTO item VALUES ('${name}')`;
const END = "/v1/runs/end";
const saying = (words: string) => expect.stringContaining(words);

interface CallerOptions {
  /** How many of the wrong settings it tries, each with a process of its own. */
  readonly misconfigured?: number;
  /** Whether it reports a run while PostgreSQL prepares its part. */
  readonly overlaps?: boolean;
  /** Whether it reads the files for TLS in each request, and so can't keep the old ones. */
  readonly forgetsFiles?: boolean;
  /** After how many like runs it takes their tickets ahead. */
  readonly likeRuns?: number;
  /** Whether a named service's address may have a path. */
  readonly takesPaths?: boolean;
}

/** @returns the services */
export function testCallers(build: BuildCaller, kind: "postgres" | "mysql", traits: CallerOptions = {}) {
  const shop = shared(`callers-${kind}`, () => openShop(build, kind));
  const call = (name: "stock" | "billing", ...steps: string[]) =>
    `CALL ${shop().originOf(name)}/ ${JSON.stringify({ steps })}`;
  /** The plain server passes its probe, and answers each call with the next of these. */
  const answering = (...answers: [number, object?][]) => {
    shop().plain.handle = async () => {
      if (shop().plain.requests.at(-1)?.startsWith("HEAD")) return [400, { "Nemcon-Failure": "TICKET_REFUSED" }];
      const [status, headers = {}] = (answers.length > 1 ? answers.shift() : answers[0])!;
      return [status, headers];
    };
    return shop().origins.plain;
  };
  const CONFLICT: [number, object] = [500, { "Nemcon-Failure": "CONFLICT A row is held." }];
  const outcomeOf = async (steps: string[], options?: object) => ({
    ...(await shop().transact(steps, options)),
    items: await shop().takeItems(),
  });

  beforeEach(() => {
    shop().plain.requests.length = 0;
    shop().plain.handle = async () => [200, {}];
  });

  test("a service without nemcon gets a probe, and no call", async () => {
    expect(await outcomeOf([add("a"), `CALL ${shop().origins.plain}/pay`])).toMatchObject({
      ended: "NOT_JOINED",
      detail: saying("NEMCON_NO_PROBE=billing"),
      items: "",
    });
    expect(shop().plain.requests).toEqual(["HEAD /pay"]);
  });

  test("an order commits at both services with two requests to nemcon, and its hook has run by then", async () => {
    const order = [add("a"), call("stock", add("b")), "HOOKS"];
    for (let run = 0; run < (traits.likeRuns ?? 1); run++) await outcomeOf(order);
    shop().gateway.paths.length = 0;
    expect(await outcomeOf(order, { value: "placed" })).toMatchObject({
      ended: "committed",
      value: "placed",
      hooks: "committed;",
      runs: 1,
      items: "orders.a stock.b",
    });
    expect(shop().gateway.paths).toEqual(["/v1/runs", "/v1/runs/end"]);
  });

  test("work commits whichever calls its previous run has made", async () => {
    const [stock, billing] = [call("stock", add("b")), call("billing", add("c"))];
    const items = [];
    for (const steps of [[stock], [add("a")], [billing, stock], [stock], [billing]]) {
      items.push((await outcomeOf(steps)).items);
      for (let run = 1; run < (traits.likeRuns ?? 1); run++) await outcomeOf(steps);
    }
    expect(items).toEqual(["stock.b", "orders.a", "stock.b billing.c", "stock.b", "billing.c"]);
  });

  test.for([
    ["an error", () => ["RAISE"], "own error"],
    ["a panic", () => ["PANIC"], "panicked"],
    ["a refusal that the work reports", () => [call("billing", "STATUS 409"), "RAISE"], "own error"],
    ["a refusal that it ignores", () => [call("billing", add("c"), "STATUS 409")], "NOT_JOINED"],
    ["a failure that it ignores", () => [call("billing", add("c"), "RAISE")], "NOT_JOINED"],
    ["a call without an answer that it ignores", () => [`TRY CALL ${shop().origins.closed}/`], "NOT_JOINED"],
    ["an inner transaction whose error it ignores", () => ["TRY INNER RAISE"], "NOT_JOINED"],
    ["a redirect that it ignores", () => [call("billing", add("c"), "STATUS 304")], "NOT_JOINED"],
    [
      "a redirect to another origin",
      () => [`TRY CALL ${answering([307, { Location: shop().origins.outside }])}/`],
      "NOT_JOINED",
    ],
  ] as const)("%s leaves nothing, and runs the hook for an abort", async ([, steps, ended]) => {
    expect(await outcomeOf([add("a"), call("stock", add("b")), "HOOKS", ...steps()])).toMatchObject({
      ended,
      hooks: "aborted;",
      runs: 1,
      items: "",
    });
    expect(shop().plain.requests.filter((each) => each.startsWith("POST")).length).toBeLessThan(2);
  });

  test.for([[[]], [["RAISE"]]])("a failed request's response leads an operator to the cause: %j", async ([last]) => {
    const { transaction } = await outcomeOf([add("a"), call("stock", "STATUS 409"), ...last!]);
    const page = await fetch(`http://${shop().nemcon.address}/v1/cluster/transactions/${transaction}`);
    expect(await page.json()).toMatchObject({
      state: "aborted",
      detail: saying("answered 409"),
      request: "POST /transact",
      traceId: TRACE_ID,
    });
  });

  test("a callee's mistake in its set-up is told, and not the error of the work that has seen a 500", async () => {
    const refusing = answering([500, { "Nemcon-Failure": "CONFIG_INVALID Set NEMCON_URL." }]);
    expect(await outcomeOf([`CALL ${refusing}/`, "RAISE"])).toMatchObject({
      detail: saying("Set NEMCON_URL."),
      items: "",
    });
  });

  test("a read that finds nothing and an inner transaction commit with the rest", async () => {
    const read = call("stock", "STATUS 404").replace("CALL", "GET");
    expect(await outcomeOf([read, `INNER ${add("a")}`])).toMatchObject({ ended: "committed", items: "orders.a" });
  });

  test("work runs again after a conflict, and only its last run counts", async () => {
    const steps = [add("a"), call("stock", add("b")), "HOOKS", `FIRST CALL ${answering(CONFLICT)}/`];
    expect(await outcomeOf(steps)).toMatchObject({
      ended: "committed",
      runs: 2,
      hooks: "aborted;committed;",
      items: "orders.a stock.b",
    });
  });

  test("without the option attempts it runs once, and its conflict names that option", async () => {
    const steps = [add("a"), call("stock", add("b")), "HOOKS", `FIRST CALL ${answering(CONFLICT)}/`];
    expect(await outcomeOf(steps, { attempts: undefined })).toMatchObject({
      ended: "CONFLICT",
      detail: saying("set the option attempts"),
      runs: 1,
      hooks: "aborted;",
      items: "",
    });
  });

  describe("a call that can't lead to a commit is not sent", () => {
    const posts = () => shop().plain.requests.filter((each) => each.startsWith("POST"));

    test("the repeat of a deferred call, which would wait for the locks of its first try", async () => {
      const pay = `CALL ${answering([200])}/pay`;
      // The repeat finds a ticket that was taken ahead.
      for (let run = 0; run < (traits.likeRuns ?? 1); run++) await outcomeOf([pay, pay]);
      shop().plain.requests.length = 0;
      answering([429], [401]);
      expect(await outcomeOf([add("a"), pay, `TRY ${pay}`], { attempts: 2 })).toMatchObject({
        detail: saying("answered 401, and its repeat needs a new run"),
        runs: 2,
        items: "",
      });
      expect(posts()).toEqual(["POST /pay", "POST /pay"]);
    });

    test.for([401, 408, 429])("so work that repeats a write after a %i commits in its next run", async (status) => {
      const steps = [`FIRST ${call("stock", add("b"), `STATUS ${status}`)}`, call("stock", add("b"))];
      expect(await outcomeOf(steps)).toMatchObject({ ended: "committed", runs: 2, items: "stock.b" });
    });

    test.for([
      ["a 5xx", () => `CALL ${answering([500])}/first`, "answered 500", ["POST /first"], 65],
      [
        "a failure in a header",
        () => `CALL ${answering([200, { "Nemcon-Rollback": "always" }])}/first`,
        "rollback",
        ["POST /first"],
        2,
      ],
      ["no answer", () => `CALL ${(answering([200]), shop().origins.closed)}/`, "gave no answer", [], 2],
    ] as const)("any call after %s, however often its client tries", async ([, first, words, sent, length]) => {
      const failing = `TRY ${first()}`;
      // A report has room for 64 calls.
      const later = Array.from({ length }, (_, at) => [failing, `TRY CALL ${shop().origins.plain}/${at}`]);
      expect(await outcomeOf(later.flat(), { attempts: 1 })).toMatchObject({
        ended: "NOT_JOINED",
        detail: saying(words),
      });
      expect(posts()).toEqual(sent);
    });

    test("but other calls follow a read that has found nothing", async () => {
      const read = call("stock", "STATUS 404").replace("CALL", "GET");
      expect(await outcomeOf([read, read, call("stock", add("b"))])).toMatchObject({ runs: 1, items: "stock.b" });
    });
  });

  test("it runs no more often than that option says", async () => {
    const steps = [add("a"), `CALL ${answering(CONFLICT)}/`];
    expect(await outcomeOf(steps, { attempts: 3 })).toMatchObject({ ended: "CONFLICT", runs: 3, items: "" });
    expect(await outcomeOf(steps, { attempts: -1 })).toMatchObject({ ended: "INVALID_REQUEST", runs: 0 });
  });

  test("eight orders that meet on two rows in opposite orders all count", async () => {
    const raise = "UPDATE account SET n = n + 1";
    const [stock, billing] = [call("stock", raise), call("billing", raise)];
    const all = Array.from({ length: 8 }, (_, at) =>
      shop().transact(at % 2 === 0 ? [stock, billing] : [billing, stock]),
    );
    expect((await Promise.all(all)).map(({ ended }) => ended)).toEqual(Array(8).fill("committed"));
    await shop().takeItems();
    for (const name of ["stock", "billing"])
      expect(await shop().server.sql(name, "SELECT n FROM account")).toEqual([["8"]]);
  });

  test("a key takes effect once, and a repeat gets the first result without any work", async () => {
    const steps = [add("a"), call("stock", add("b")), "HOOKS"];
    const both = await Promise.all(
      ["first", "second"].map((value) => shop().transact(steps, { key: "order 1", value })),
    );
    expect(both.map(({ ended }) => ended)).toEqual(["committed", "committed"]);
    expect([both[0]!.value, both.map(({ hooks }) => hooks).join("")]).toEqual([both[1]!.value, "committed;"]);
    expect(await outcomeOf(steps, { key: "order 1" })).toMatchObject({
      runs: 0,
      value: both[0]!.value,
      items: "orders.a stock.b",
    });
  });

  test("a key that comes again with another fingerprint is refused, and runs nothing", async () => {
    const order = (fingerprint: string) => outcomeOf([add("a")], { key: "cart 1", fingerprint });
    expect(await order("one lamp")).toMatchObject({ ended: "committed", items: "orders.a" });
    expect(await order("two lamps")).toMatchObject({ ended: "KEY_REUSED", runs: 0, items: "" });
    expect(await order("one lamp")).toMatchObject({ ended: "committed", runs: 0, items: "" });
  });

  test("work needs no database of its own, and then has to say where its key is", async () => {
    const [steps, options] = [
      [call("stock", add("b")), call("billing", add("c"))],
      { hasDatabase: false, key: "order 2" },
    ];
    expect(await outcomeOf(steps, options)).toMatchObject({
      ended: "INVALID_REQUEST",
      detail: saying("keyAt"),
      runs: 0,
    });
    expect(await outcomeOf(steps, { ...options, keyAt: "stock" })).toMatchObject({ items: "stock.b billing.c" });
    expect(await outcomeOf(steps, { ...options, keyAt: "stock" })).toMatchObject({ ended: "committed", items: "" });
    expect(await outcomeOf([...steps, "RAISE"], { hasDatabase: false })).toMatchObject({
      ended: "own error",
      items: "",
    });
    expect(await outcomeOf([`TRY ${add("a")}`], { hasDatabase: false })).toMatchObject({
      ended: "NOT_JOINED",
      items: "",
    });
  });

  test.for([
    ["commits", [add("c")], [], "committed", "orders.a stock.b billing.c"],
    ["ignores a refusal", [add("c"), "STATUS 409"], [], "NOT_JOINED", ""],
    ["refuses after its own call", [add("c")], ["STATUS 409"], "NOT_JOINED", ""],
  ] as const)("a service in the middle of a chain %s", async ([, last, after, ended, items]) => {
    const middle = call("stock", add("b"), call("billing", ...last), ...after);
    const outcome = await outcomeOf([add("a"), middle]);
    expect(outcome, outcome.detail).toMatchObject({ ended, items });
  });

  test("a conflict at the end of a chain runs all again", async () => {
    const conflicting = `CALL ${answering(CONFLICT)}/`;
    expect(await outcomeOf([add("a"), `FIRST ${call("stock", conflicting)}`])).toMatchObject({
      ended: "committed",
      runs: 2,
    });
  });

  test("a lost answer to the report is asked for again", async () => {
    shop().gateway.lost.push(END, END);
    expect(await outcomeOf([add("a"), call("stock", add("b")), "HOOKS"])).toMatchObject({
      ended: "committed",
      runs: 1,
      hooks: "committed;",
      items: "orders.a stock.b",
    });
    expect(shop().gateway.lost).toEqual([]);
  });

  test("a keyed begin whose answer is lost takes its key from its first copy", async () => {
    const { gateway } = shop();
    gateway.repeats.length = 0;
    gateway.lost.push("/v1/runs");
    const outcome = await outcomeOf([add("a"), call("stock", add("b"))], { key: "lost begin", attempts: 1 });
    expect(outcome, outcome.detail).toMatchObject({ ended: "committed", runs: 1, items: "orders.a stock.b" });
    const [first, second] = gateway.repeats.map((each) => each.split(" "));
    expect(second!.slice(0, 2)).toEqual(first!.slice(0, 2));
    expect(Number(second![2])).toBeGreaterThan(Number(first![2]));
  });

  test("a ticket whose answer is lost is asked for again, and given once", async () => {
    // The next begin then brings no ticket for a call.
    await outcomeOf([]);
    shop().gateway.lost.push("/v1/runs/ticket");
    const outcome = await outcomeOf([add("a"), call("stock", add("b"))], { attempts: 1 });
    expect(outcome, outcome.detail).toMatchObject({ ended: "committed", items: "orders.a stock.b" });
    expect(shop().gateway.lost).toEqual([]);
  });

  test("a ticket that never comes is asked for until the deadline, and its call is not sent", async () => {
    await outcomeOf([]);
    shop().gateway.lost.push(...Array<string>(10_000).fill("/v1/runs/ticket"));
    onTestFinished(() => void shop().gateway.lost.splice(0));
    const outcome = await outcomeOf([add("a"), `TRY CALL ${answering([200])}/`], { attempts: 1, timeoutMs: 3_000 });
    // A package gives up just before the deadline if no time is left for a pause.
    expect(outcome, outcome.detail).toMatchObject({ ended: expect.toBeOneOf(["TIMEOUT", "NOT_JOINED"]), items: "" });
    expect(shop().plain.requests).toEqual([]);
  });

  test("a service in the middle of a chain joins once if that answer is lost", async () => {
    shop().plain.handle = async () => (shop().gateway.lost.push("/v1/runs"), [200, {}]);
    const steps = [`OUTSIDE CALL ${shop().origins.outside}/`, call("stock", add("b"), call("billing", add("c")))];
    const outcome = await outcomeOf(steps, { attempts: 1 });
    expect(outcome, outcome.detail).toMatchObject({ ended: "committed", items: "stock.b billing.c" });
    expect(shop().gateway.lost).toEqual([]);
  });

  test("a keyed result of many megabytes aborts at once, and the limit is named", async () => {
    const options = { key: "large", value: "x".repeat(5_000_000), timeoutMs: NEVER_MS };
    expect(await outcomeOf([add("a"), call("stock", add("b")), "HOOKS"], options)).toMatchObject({
      detail: saying("at most 65536 characters"),
      runs: 1,
      hooks: "aborted;",
      items: "",
    });
  });

  test.for([
    ["aborts at once", [], { ended: "NOT_JOINED", detail: saying("INVALID_REQUEST"), hooks: "aborted;", items: "" }],
    ["keeps the commit of its first copy", [END], { ended: "committed", hooks: "committed;", items: "stock.b" }],
  ] as const)("a report that is refused for good %s", async ([, lost, outcome]) => {
    shop().gateway.lost.push(...lost);
    shop().gateway.spoiled.push(END);
    const steps = [call("stock", add("b")), "HOOKS"];
    expect(await outcomeOf(steps, { timeoutMs: NEVER_MS })).toMatchObject({ ...outcome, runs: 1 });
    expect(shop().gateway.spoiled).toEqual([]);
  });

  test("if nemcon can't tell the outcome, the work's own database does, and without one it is unknown", async () => {
    const ends = [];
    for (const [steps, hasDatabase] of [
      [[add("a"), call("stock", add("b"))], true],
      [[add("a"), call("stock", "STATUS 409")], true],
      [[call("stock", add("b"))], false],
    ] as const) {
      shop().gateway.replaced.push(END, END);
      const { ended, hooks, items } = await outcomeOf([...steps, ...(hasDatabase ? ["HOOKS"] : [])], { hasDatabase });
      ends.push([ended, hooks, items]);
    }
    expect(ends).toEqual([
      ["committed", "committed;", "orders.a stock.b"],
      ["COORDINATOR_UNREACHABLE", "aborted;", ""],
      ["OUTCOME_UNKNOWN", "", "stock.b"],
    ]);
  });

  test("work runs again if nemcon is killed under it", async () => {
    shop().plain.handle = async () => (await shop().nemcon.kill(), void shop().nemcon.start(), [200, {}]);
    const steps = [add("a"), call("stock", add("b")), `FIRST OUTSIDE CALL ${shop().origins.outside}/`];
    expect(await outcomeOf(steps)).toMatchObject({ ended: "committed", runs: 2, items: "orders.a stock.b" });
  });

  test("the timeout ends work that waits", async () => {
    shop().plain.handle = () => sleep(3_500, [200, {}]);
    const steps = [add("a"), `OUTSIDE CALL ${shop().origins.outside}/`];
    expect(await outcomeOf(steps, { timeoutMs: 3_000 })).toMatchObject({ ended: "TIMEOUT", items: "" });
  });

  describe.runIf(traits.overlaps && kind === "postgres")("a PREPARE beside the report", () => {
    const TRIGGER =
      "CREATE CONSTRAINT TRIGGER late AFTER INSERT ON late INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION run_late()";
    /** The PREPARE runs this statement of PL/pgSQL. The participant does not see the order's own trigger, and lets it overlap. */
    const atPrepare = (statement: string) => [TRIGGER, `INSERT INTO late VALUES ($$${statement}$$)`];
    const pageOf = async (path: string) => (await fetch(`http://${shop().nemcon.address}/v1/${path}`)).json();
    const isAskedFor = () =>
      expect.poll(async () => JSON.stringify(await pageOf("transactions"))).toContain('"state":"preparing"');
    const awaitGate = atPrepare("WHILE NOT EXISTS (SELECT FROM gate) LOOP PERFORM pg_sleep(0.02); END LOOP");

    beforeAll(() =>
      shop().server.sql(
        "orders",
        "CREATE TABLE late (statement text)",
        "CREATE TABLE gate ()",
        `CREATE FUNCTION run_late() RETURNS trigger LANGUAGE plpgsql
          AS $$ BEGIN EXECUTE format('DO %L', 'BEGIN ' || NEW.statement || '; END'); RETURN NULL; END $$`,
      ),
    );
    // A server remembers the processes whose PREPARE has failed.
    afterEach(async () => {
      await shop().nemcon.kill();
      await shop().server.sql("orders", "DELETE FROM gate", "DROP TRIGGER IF EXISTS late ON late");
      await shop().nemcon.start();
    });

    test("is awaited by the vote, and a connection that it loses runs the work again", async () => {
      const order = outcomeOf([add("a"), call("stock", add("b")), "HOOKS", ...awaitGate]);
      await isAskedFor();
      const sleepers = "SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE wait_event = 'PgSleep'";
      await expect.poll(() => shop().server.sql("orders", sleepers)).toHaveLength(1);
      await expect.poll(async () => JSON.stringify(await pageOf("transactions"))).toMatch(/"preparing".*"aborted"/);
      await shop().server.sql("orders", "INSERT INTO gate DEFAULT VALUES");
      expect(await order).toMatchObject({
        ended: "committed",
        runs: 2,
        hooks: "aborted;committed;",
        items: "orders.a stock.b",
      });
    });

    test("that meets a conflict runs the work again", async () => {
      const conflict = atPrepare("RAISE serialization_failure").map((step) => `FIRST ${step}`);
      expect(await outcomeOf([add("a"), call("stock", add("b")), ...conflict])).toMatchObject({
        ended: "committed",
        runs: 2,
        items: "orders.a stock.b",
      });
    });

    test("is not begun in a database with a deferrable constraint, whose wait no rule would end", async () => {
      await shop().server.sql("orders", TRIGGER);
      await shop().nemcon.kill();
      await shop().nemcon.start();
      const { transaction } = await outcomeOf(atPrepare("RAISE unique_violation").slice(1));
      expect(await pageOf(`transactions/${transaction}`)).toMatchObject({ detail: saying("23505") });
    });

    test("that a crash has lost is not taken for the transaction that gets its number", async () => {
      const { server, gateway } = shop();
      // The participant's first ticket may write, and the log's writer would save the number.
      await outcomeOf([add("first")]);
      const [[writer]] = (await server.sql(
        "",
        "SELECT pid FROM pg_stat_activity WHERE backend_type = 'walwriter'",
      )) as [[string]];
      process.kill(Number(writer), "SIGSTOP");
      const numbersAreUsed = Promise.withResolvers<void>();
      gateway.replaced.push(END, END);
      gateway.beforeReplacing = numbersAreUsed.promise;
      const order = shop().transact([add("a"), "HOOKS", ...awaitGate]);
      await isAskedFor();
      await server.kill();
      await server.start();
      await server.sql("orders", ...Array<string>(20).fill("SELECT txid_current()"));
      numbersAreUsed.resolve();
      const { ended, hooks } = await order;
      expect([ended, hooks, await shop().takeItems()]).toEqual([
        expect.toBeOneOf(["OUTCOME_UNKNOWN", "COORDINATOR_UNREACHABLE"]),
        expect.not.stringContaining("committed"),
        "",
      ]);
    });

    test("that fails tells its cause, and the next one tells the operator too", async () => {
      const steps = [add("a"), call("stock", add("b")), "HOOKS", ...atPrepare("RAISE unique_violation")];
      const [first, second] = [await outcomeOf(steps), await outcomeOf(steps)];
      const failed = { ended: "NOT_JOINED", detail: saying("23505"), runs: 1, hooks: "aborted;", items: "" };
      expect([first, second]).toMatchObject([failed, failed]);
      expect(await pageOf(`transactions/${second.transaction}`)).toMatchObject({ detail: saying("23505") });
    });
  });

  test("it shows its certificate to a server with TLS, and follows renewed files without a restart", async () => {
    const { variables, restart, renew } = await startSecureServer();
    const caller = await shop().startCaller(variables);
    onTestFinished(async () => void (await caller.close()));
    const commits = async (when: string) =>
      expect(await shop().transact([], { hasDatabase: false }, caller.origin), when).toMatchObject({
        ended: "committed",
      });
    await commits("at first");

    if (!traits.forgetsFiles) {
      renew("shop.key", "second");
      await restart("first");
      await commits("while only the key is new");
    }

    renew("authority.pem", "first", "second");
    for (const file of ["shop.pem", "shop.key"]) renew(file, "second");
    await restart("second");
    await commits("under a new authority");

    // With TLS 1.3, the refusal of the caller's certificate is no error of its handshake.
    for (const file of ["shop.pem", "shop.key"]) renew(file, "first");
    await restart("first");
    await commits("with a new certificate");
  });

  const mistakes = [
    ["an unknown participant", () => ({ NEMCON_PARTICIPANT: "ordres" }), "UNKNOWN_PARTICIPANT", "orders"],
    ["another database's participant", () => ({ NEMCON_PARTICIPANT: "stock" }), "NOT_JOINED", "Check that stock is"],
    ["no participant", () => ({ NEMCON_PARTICIPANT: "" }), "CONFIG_INVALID", "NEMCON_PARTICIPANT"],
    ["no address", () => ({ NEMCON_URL: "" }), "CONFIG_INVALID", "NEMCON_URL"],
    ["a server that is down", () => ({ NEMCON_URL: shop().origins.closed }), "COORDINATOR_UNREACHABLE", "nemcon serve"],
    ["a missing certificate", () => ({ NEMCON_TLS_AUTHORITY: "lost.pem" }), "CONFIG_INVALID", "lost.pem"],
    ["a service with a path", () => ({ NEMCON_SERVICES: "stock/v1=stock" }), "CONFIG_INVALID", "stock/v1"],
  ] as const;
  const ownMistakes = mistakes.filter(([name]) => !(traits.takesPaths && name === "a service with a path"));
  test.for(ownMistakes.slice(0, traits.misconfigured))(
    "%s is refused with its remedy, before the work",
    async ([, variables, ended, words]) => {
      const caller = await shop().startCaller(variables()).catch(String);
      // A framework may refuse its settings at the start.
      if (typeof caller === "string") return expect([ended, caller]).toEqual(["CONFIG_INVALID", saying(words)]);
      onTestFinished(async () => void (await caller.close()));
      const options = ended === "COORDINATOR_UNREACHABLE" ? { timeoutMs: 1_000 } : {};
      expect(await shop().transact([add("a")], options, caller.origin)).toMatchObject({
        ended,
        detail: saying(words),
        runs: 0,
      });
    },
  );

  return shop;
}
