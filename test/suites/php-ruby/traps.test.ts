/** The traps of the packages for Rails and Laravel: whatever would commit alone aborts, or waits for the decision. */

import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { describe, expect, onTestFinished, test } from "vitest";
import type { Client } from "../../../node/client/index.ts";
import { freePorts } from "../../../runtime/host/process/ports.ts";
import { sharedPartsSite } from "../../contract/parts.ts";
import { RESET } from "../../contract/serial.ts";
import { TABLES } from "../../contract/suite.ts";
import { sendJoined } from "../../support/frameworks/joined.ts";
import { FRAMEWORKS, isFrameworkMissing, startApplication, type Framework } from "../../support/frameworks/launch.ts";
import { shared } from "../../support/shared.ts";
import { isMissing } from "../../support/database-servers.ts";
import { eventually } from "../../support/processes/processes.ts";
import { sharedCoordinator, sharedServer } from "../../support/enlist/servers.ts";

interface Site {
  readonly database: string;
  readonly url: string;
  readonly client: Client;
  readonly participant: string;
  run(sql: string): Promise<unknown>;
}

interface Trap {
  readonly name: string;
  readonly steps: readonly string[];
  /** In the service's log. */
  readonly cause: RegExp;
  readonly only?: readonly (Framework | "sqlite" | "postgres")[];
}

const WRITE = "INSERT INTO seen VALUES (1)";
const LATER_WRITE = "TRY INSERT INTO seen VALUES (2)";
const CONFLICT = "DO $$ BEGIN RAISE serialization_failure; END $$";

/** Each runs between two writes, and catches its errors. */
const TRAPS: readonly Trap[] = [
  { name: "a ROLLBACK in SQL", steps: ["ROLLBACK TRANSACTION"], cause: /ROLLBACK can't be sent/ },
  { name: "a COMMIT in SQL", steps: ["END"], cause: /END can't be sent/ },
  { name: "a transaction that stays open", steps: ["OPEN"], cause: /left open/ },
  { name: "a new connection", steps: ["RECONNECT"], cause: /has ended|second connection/ },
  { name: "a connection that is given up", steps: ["RETURN"], cause: /released|second connection/ },
  { name: "a write to another database", steps: ["OTHER CREATE TABLE t (n)"], cause: /other would commit alone/ },
  { name: "one rollback too many", steps: ["STRAY"], cause: /ROLLBACK can't be sent/, only: ["rails"] },
  { name: "a streamed response", steps: ["STREAM"], cause: /streamed/, only: ["laravel"] },
  { name: "SQL in a new thread", steps: [`THREAD ${WRITE}`], cause: /another thread/, only: ["rails"] },
  { name: "SQL in a pool's thread", steps: [`POOL ${WRITE}`], cause: /another thread/, only: ["rails"] },
  {
    name: "SQL of another thread on the request's connection",
    steps: [`EVAL own = db; Thread.new { own.execute("SELECT 1") }.join`],
    cause: /connection was used in another thread/,
    only: ["rails"],
  },
  {
    name: "a conflict clause that rolls back",
    steps: ["INSERT OR ROLLBACK INTO room VALUES (7)"],
    cause: /transaction has ended/,
    only: ["sqlite"],
  },
  {
    name: "a switch of foreign keys, which SQLite would ignore,",
    steps: ["PRAGMA foreign_keys = OFF"],
    cause: /ignores PRAGMA foreign_keys/,
    only: ["sqlite"],
  },
  {
    name: "incremental BLOB I/O",
    steps: ["EVAL \\Illuminate\\Support\\Facades\\DB::getPdo()->openBlob('seen', 'n', 1);"],
    cause: /lose a write through openBlob/,
    only: ["laravel", "sqlite"],
  },
  { name: "a change of the schema", steps: ["CREATE TABLE t (n)"], cause: /schema/, only: ["sqlite"] },
  {
    name: "a statement that PostgreSQL refuses in a transaction",
    steps: ["CREATE INDEX CONCURRENTLY ON seen (n)"],
    cause: /failed with 25001/,
    only: ["postgres"],
  },
  {
    name: "a lost connection",
    steps: ["SELECT pg_terminate_backend(pg_backend_pid())"],
    cause: /rolled back: RESOURCE_FAILED /,
    only: ["postgres"],
  },
];

function describeTraps(framework: Framework, kind: "sqlite" | "postgres", site: () => Site): void {
  const application = shared(`recipe-${framework}-${kind}`, () =>
    startApplication(framework, site().database, site().url),
  );
  const callee = shared("recipe-callee", async () => {
    const server = createServer(({ headers, url }, response) => {
      if (url === "/conflict") response.writeHead(500, { "Nemcon-Failure": "CONFLICT The callee has lost." });
      response.end(headers["nemcon-context"] ?? "no header");
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    return { call: `CALL http://127.0.0.1:${(server.address() as AddressInfo).port}/`, close: () => server.close() };
  });
  const request = (steps: readonly string[], headers = {}): [string, RequestInit] => [
    `${application().origin}/steps`,
    {
      method: "POST",
      headers: { "Content-Type": "application/json", ...headers },
      body: JSON.stringify({ steps }),
      redirect: "manual",
    },
  ];
  const seen = async () => String(await site().run("SELECT coalesce(sum(n), 0) FROM seen"));
  let logStart = 0;
  const log = () => application().log().slice(logStart);
  const logs = (text: string) => eventually(log, async () => log().includes(text));

  /** One attempt. @param decide runs after the response, and returns whether to commit */
  async function joined(steps: readonly string[], decide = async () => true, headers = {}) {
    const { client, participant } = site();
    for (const sql of RESET.split(";")) await site().run(sql);
    logStart = application().log().length;
    const tx = await client.begin();
    const response = await tx
      .on(participant)
      .invite((ticket) => fetch(...request(steps, { ...headers, "Nemcon-Ticket": ticket })));
    const body = await response.text();
    // Even a caller that ignores the status can't commit a failed request.
    const { kind: outcome } = await ((await decide()) ? tx.commit() : tx.abort());
    const [failure, rollback] = [response.headers.get("nemcon-failure"), response.headers.get("nemcon-rollback")];
    return {
      outcome,
      status: response.status,
      failure,
      rollback,
      body,
      library: response.headers.get("nemcon-library"),
    };
  }

  const traps = TRAPS.filter(({ only = [] }) => only.every((each) => each === framework || each === kind));
  test.for(traps)("$name aborts, and the service logs why", async ({ steps, cause }) => {
    const ended = await joined([WRITE, ...steps.map((step) => `TRY ${step}`), LATER_WRITE]);
    expect(ended, log()).toMatchObject({ outcome: "aborted", status: 500, failure: expect.any(String) });
    expect(log()).toMatch(cause);
    expect(await seen()).toBe("0");
    expect(await joined([WRITE]), log()).toMatchObject({ outcome: "committed", status: 200 });
    expect(await seen()).toBe("1");
  });

  test.for([
    ["STATUS 422", "committed", "1"],
    ["STATUS 503", "aborted", "0"],
    ["RAISE", "aborted", "0"],
  ] as const)("after %s the transaction is %s", async ([step, outcome, sum]) => {
    expect(await joined([WRITE, step]), log()).toMatchObject({ outcome });
    expect(await seen()).toBe(sum);
  });

  test.runIf(kind === "postgres")("two calls save different rows of one model, and not the same", async () => {
    const take = (id: number) =>
      framework === "rails"
        ? `EVAL Stock.find(${id}).then { _1.update!(free: _1.free - 1) }`
        : String.raw`EVAL $row = \Shop\Stock::find(${id}); $row->free--; $row->save();`;
    const order = async (...steps: string[]) => {
      for (const sql of RESET.split(";")) await site().run(sql);
      const tx = await site().client.begin();
      for (const step of steps)
        await tx.on(site().participant).invite((ticket) => fetch(...request([step], { "Nemcon-Ticket": ticket })));
      return (await tx.commit()).kind;
    };
    expect(await order(take(1), take(1))).toBe("aborted");
    expect(await order(take(1), take(2)), log()).toBe("committed");
    await expect.poll(async () => String(await site().run("SELECT sum(free) FROM stock"))).toBe("28");
  });

  test.for(["no ticket", `c.unknown~${"a".repeat(22)}`])("the ticket %j runs no handler", async (ticket) => {
    const response = await fetch(...request(["LOG the handler ran"], { "Nemcon-Ticket": ticket }));
    expect([response.ok, response.headers.get("nemcon-failure")]).toEqual([false, expect.any(String)]);
    expect(application().log()).not.toContain("the handler ran");
  });

  test("each response to a ticket names the package, and no other response does", async () => {
    const named = async (steps: readonly string[], headers = {}) =>
      (await fetch(...request(steps, headers))).headers.get("nemcon-library");
    const names = [
      (await joined([])).library,
      (await joined(["RAISE"])).library,
      await named([], { "Nemcon-Ticket": "a" }),
    ];
    expect(names).toEqual(names.map(() => expect.stringMatching(`^nemcon-${framework}/\\d+\\.\\d+\\.\\d+$`)));
    expect(await named([])).toBeNull();
  });

  test("a malformed ticket gets a 400, and a call within a transaction that has no ticket a 500", async () => {
    const statusWith = async (headers: object) => (await fetch(...request(["LOG the handler ran"], headers))).status;
    const all = [{ "Nemcon-Ticket": "a" }, { "Nemcon-Context": "unproxied" }, { "Nemcon-Context": "a".repeat(32) }];
    expect(await Promise.all(all.map(statusWith))).toEqual([400, 500, 500]);
    expect(application().log()).not.toContain("the handler ran");
  });

  test("a request can't join within a transaction that is open already", async () => {
    const ended = await joined([WRITE], undefined, { "Open-Before": "1" });
    expect(ended).toMatchObject({ outcome: "aborted", failure: expect.stringContaining("open before the request") });
  });

  test("rollback-only after the response is refused, since it could not abort any more", async () => {
    const late = {
      rails: "LATE EVAL Nemcon.set_rollback_only rescue Rails.logger.error($!.message)",
      laravel: String.raw`TERMINATING EVAL rescue(\Nemcon\Laravel\Nemcon::setRollbackOnly(...));`,
    };
    expect(await joined([late[framework]])).toMatchObject({ outcome: "committed" });
    await logs("was called after the response");
  });

  test.runIf(kind === "sqlite")(
    "a request that fails leaves its ticket with the cause, which frees the file",
    async () => {
      const { client, participant } = site();
      const tx = await client.begin();
      await tx.on(participant).invite((ticket) => fetch(...request([WRITE, "RAISE"], { "Nemcon-Ticket": ticket })));
      expect(await tx.commit()).toMatchObject({
        kind: "aborted",
        detail: expect.stringContaining("The request has failed"),
      });
    },
  );

  test.runIf(kind === "postgres")(
    "work waits through an outage, and does not run if the decision is unknown",
    async () => {
      // A coordinator says `heuristic` only after an operator's step, and `forgotten` only after its retention.
      const states: string[] = [];
      const sidecar = createServer(({ method }, response) => {
        const state = method === "GET" ? states.shift() : undefined;
        response.writeHead(state ? 200 : 503).end(JSON.stringify({ state, reason: "UNAVAILABLE", detail: "down" }));
      });
      await once(sidecar.listen(0, "127.0.0.1"), "listening");
      const own = await startApplication(
        framework,
        site().database,
        `http://127.0.0.1:${(sidecar.address() as AddressInfo).port}`,
      );
      onTestFinished(async () => void (await own.close().finally(() => sidecar.close())));
      for (const state of ["heuristic", "forgotten", "committed"]) {
        states.push(...(state === "committed" ? ["", "preparing", state] : [state]));
        await sendJoined(site(), own, [`ON ABORT LOG ran without ${state}`, `AFTER COMMIT LOG ran after ${state}`]);
        await expect.poll(() => own.log()).toContain(state === "committed" ? "ran after" : `is ${state}, so the work`);
      }
      expect(own.log().match(/ran \w+ \w+/g)).toEqual(["ran after committed"]);
    },
  );

  test.runIf(kind === "postgres")("a handler that retries after a conflict commits nothing", async () => {
    const retry = framework === "rails" ? ["TRY BEGIN", CONFLICT] : [`TRY RETRY ${CONFLICT}`];
    const { outcome, failure } = await joined([WRITE, ...retry, LATER_WRITE]);
    expect([outcome, failure, await seen()]).toEqual(["aborted", expect.stringMatching(/^CONFLICT /), "0"]);
  });

  test.runIf(kind === "postgres")("a connection that is lost in a local transaction is an outage", async () => {
    const { outcome, failure } = await joined(["BEGIN", WRITE, "SELECT pg_terminate_backend(pg_backend_pid())"]);
    expect([outcome, failure, await seen()]).toEqual(["aborted", expect.stringMatching(/^RESOURCE_FAILED /), "0"]);
  });

  test.runIf(kind === "sqlite")("a sidecar that is down is an outage", async () => {
    const [port] = await freePorts(1);
    const alone = await startApplication(framework, site().database, `http://127.0.0.1:${port}`);
    onTestFinished(async () => void (await alone.close()));
    const [, init] = request([WRITE], { "Nemcon-Ticket": `c.unknown~${"a".repeat(22)}` });
    const response = await fetch(`${alone.origin}/steps`, init);
    expect(response.headers.get("nemcon-failure"), alone.log()).toMatch(/^PARTICIPANT_UNREACHABLE /);
  });

  test.runIf(framework === "laravel")("a new connection aborts also if only its PDO is used", async () => {
    const replace = String.raw`EVAL \Illuminate\Support\Facades\DB::connection()->setPdo(new \PDO('sqlite::memory:'));`;
    expect(await joined([WRITE, replace])).toMatchObject({
      outcome: "aborted",
      failure: expect.stringContaining("replaced"),
    });
  });

  test.runIf(framework === "laravel")("one rollBack too many does nothing, as without a ticket", async () => {
    expect(await joined([WRITE, "STRAY", LATER_WRITE], async () => false)).toMatchObject({ status: 200 });
    expect(await seen()).toBe("0");
    await joined([WRITE, "STRAY", LATER_WRITE]);
    expect(await seen()).toBe("3");
  });

  test("other databases can be read, and written if they are a cache or the code says so", async () => {
    const create = "CREATE TABLE IF NOT EXISTS kept (n)";
    const ended = await joined(["OTHER SELECT 1", `CACHE ${create}`, `OUTSIDE OTHER ${create}`]);
    expect(ended, log()).toMatchObject({ outcome: "committed" });
  });

  /** @returns steps with effects, each of which logs the word `follower` and a number */
  async function effects(): Promise<string[]> {
    const versions = await (await fetch(`${application().origin}/health`)).text();
    const own = framework === "laravel" ? ["UNIQUE LOG"] : /Rails 6/.test(versions) ? [] : ["HOOK LOG", "JOBS LOG"];
    return ["JOB LOG", "MAIL", "AFTER COMMIT LOG", ...own].map((step, at) => `${step} follower ${at}`);
  }

  test("jobs, mail and hooks run once, after the commit, unless their local transaction has rolled back", async () => {
    const steps = await effects();
    const undone = ["BEGIN", ...steps.map((step) => step.replace("follower", "undone")), "ROLLBACK"];
    const isQuiet = async () => !/follower|undone/.test(log());
    const ended = await joined([...undone, "BEGIN", ...steps, "COMMIT", "SLEEP 100"], isQuiet);
    expect(ended, log()).toMatchObject({ outcome: "committed" });
    for (const at of steps.keys()) await logs(`follower ${at}`);
    expect(log().match(/follower|undone/g)).toEqual(steps.map(() => "follower"));
  });

  test.for([
    ["the caller", []],
    ["the handler", ["RAISE"]],
  ] as const)("none of them runs if %s aborts", async ([, failing]) => {
    await joined([...(await effects()), "ON ABORT LOG given up", ...failing], async () => false);
    await logs("given up");
    expect(log()).not.toContain("follower");
  });

  test.runIf(framework === "rails")("a model's callbacks follow the decision, each with its own changes", async () => {
    await joined(["SAVE 3 5", "SAVE 3 6"], async () => !/created|updated/.test(log()));
    await logs("updated 3 to 6");
    expect(log()).toContain("created 3 with 5 by anna");
    expect(log()).not.toContain("unsaved changes");
    await joined(["SAVE 3 5"], async () => false);
    await logs("rolled back 3");
    expect(log()).not.toContain("created");
  });

  test.for([true, false])("a write after the response needs a commit: %s", async (commits) => {
    const steps = framework === "rails" ? [`LATE ${WRITE}`] : [`TERMINATING TRY ${WRITE}`, "TERMINATING LOG over"];
    await joined(steps, async () => commits);
    await logs("over");
    expect(await seen()).toBe(commits ? "1" : "0");
  });

  test.runIf(framework === "laravel")("SQL between the middleware and the response fails the request", async () => {
    expect(await joined([`HANDLED ${WRITE}`], async () => false)).toMatchObject({ status: 500 });
    expect(log()).toContain("can't join the transaction");
    expect(await seen()).toBe("0");
  });

  test.runIf(framework === "rails")("an upload outlasts its request until the decision", async () => {
    const body = new FormData();
    body.set("file", new File(["the uploaded text"], "a.txt"));
    const { client, participant } = site();
    await client.transact((tx) => tx.on(participant).fetch(`${application().origin}/upload`, { method: "POST", body }));
    await logs("the uploaded text");
    expect(log()).not.toContain("Work after a decision has failed");
  });

  test("a job's call has the context `none`", async () => {
    await joined([`JOB ${callee().call}`], undefined, { "Nemcon-Context": "c1" });
    await logs("a call was answered");
    expect(log()).toContain("answered by none");
  });

  test("calls carry the request's context, or `none` where they belong to no transaction", async () => {
    const { call } = callee();
    const contextsIn = (body: string) => JSON.parse(body).answers.map((answer: { body: string }) => answer.body);
    const threads = framework === "rails" ? [`THREAD ${call}`, `POOL ${call}`, `UNKNOWN ${call}`] : [];
    const { body } = await joined([call, `OUTSIDE ${call}`, ...threads], undefined, { "Nemcon-Context": "c1" });
    expect(contextsIn(body)).toEqual(["c1", "none", "c1", "c1", "no header"].slice(0, 2 + threads.length));
    const plain = await (await fetch(...request([call, ...threads]))).text();
    expect(contextsIn(plain)).toEqual(["none", "none", "none", "no header"].slice(0, 1 + threads.length));
  });

  test.for([{}, { "Nemcon-Context": "none" }])(
    "a ticket with %j gives its calls the context `unproxied`",
    async (headers) => {
      const { body } = await joined([callee().call], undefined, headers);
      expect(JSON.parse(body).answers).toEqual([{ status: 200, body: "unproxied" }]);
    },
  );

  test("a call's Nemcon-Failure fails the request, although the handler ignores it", async () => {
    const call = `${callee().call}conflict`;
    for (const step of framework === "rails" ? [call, call.replace("CALL", "READ"), `THREAD ${call}`] : [call]) {
      const ended = await joined([WRITE, step], undefined, { "Nemcon-Context": "c1" });
      expect(ended, step).toMatchObject({ outcome: "aborted", status: 500, failure: "CONFLICT The callee has lost." });
    }
    expect(await joined([WRITE, `OUTSIDE ${call}`]), log()).toMatchObject({ outcome: "committed" });
  });

  test("a plain request keeps its context while its body is streamed", async () => {
    const response = await fetch(...request([`STREAM ${callee().call}`], { "Nemcon-Context": "c1" }));
    expect(await response.json()).toEqual({ status: 200, body: "c1" });
  });

  test.runIf(framework === "laravel")("a response arrives whole after a listener has added to it", async () => {
    expect((await joined(["APPEND the end"])).body).toMatch(/}the end$/);
  });

  test.runIf(kind === "sqlite")("foreign keys can be read, and set to the value that they have", async () => {
    const ended = await joined([WRITE, "PRAGMA foreign_keys", "PRAGMA foreign_keys = 1"]);
    expect(ended, log()).toMatchObject({ outcome: "committed" });
  });

  test.runIf(kind === "sqlite")("a direct write to a search index aborts, also if it changes no count", async () => {
    await site().run(`CREATE TABLE note (body); CREATE VIRTUAL TABLE Search USING fts5(body);
      CREATE TRIGGER added AFTER INSERT ON note BEGIN INSERT INTO search (rowid, body) VALUES (new.rowid, new.body); END;
      CREATE TRIGGER gone AFTER DELETE ON note BEGIN DELETE FROM search WHERE rowid = old.rowid; END`);
    onTestFinished(async () => void (await site().run("DROP TABLE note; DROP TABLE search")));
    const add = "INSERT INTO note VALUES ('update search')";
    for (const target of ["search", "OR IGNORE main.`SEARCH`"]) {
      const ended = await joined([add, `TRY UPDATE ${target} SET body = 'two words'`]);
      expect([ended.outcome, log()]).toEqual(["aborted", expect.stringContaining("direct write to the search index")]);
    }
    expect(await joined([add, "SELECT body FROM search('update')"]), log()).toMatchObject({ outcome: "committed" });
  });

  test.runIf(framework === "rails" && kind === "sqlite")("schema.rb has none of nemcon's tables", async () => {
    await joined([WRITE]);
    const dump = await (await fetch(...request(["DUMP"]))).text();
    expect([dump.includes("seen"), dump.includes("nemcon")], dump).toEqual([true, false]);
  });

  test.runIf(framework === "rails")("the answer of Warden's failure app counts as a rendered exception", async () => {
    expect(await joined(["DENY"])).toMatchObject({ status: 302, rollback: "after-call" });
  });

  test("a success after a local rollback around a call aborts", async () => {
    const steps = ["BEGIN", callee().call, "ROLLBACK"];
    const ended = await joined(steps, undefined, { "Nemcon-Context": "c1" });
    expect(ended).toMatchObject({ outcome: "aborted", failure: expect.stringContaining("can't undo a call") });
    expect(ended.failure).toMatch(/set_?rollback_?only/i);
  });

  test.for([
    ["REFUSE sold out", "always"],
    ["REJECT sold out", "after-call"],
    ["ESCAPE", "after-call"],
  ] as const)("%s keeps its redirect after a local rollback around a call, and says %s", async ([step, rollback]) => {
    const steps = ["BEGIN", callee().call, "ROLLBACK", step];
    const ended = await joined(steps, async () => false, { "Nemcon-Context": "c1" });
    expect(ended, log()).toMatchObject({ status: 302, failure: null, rollback });
    const plain = await fetch(...request([step]));
    expect([plain.status, plain.headers.get("nemcon-rollback")]).toEqual([302, null]);
  });

  test("a request that is rollback-only is not prepared, and one with a rendered exception is", async () => {
    const refused = await joined([WRITE, "ON ABORT LOG given up", "REFUSE no"]);
    expect(refused, log()).toMatchObject({ outcome: "aborted", status: 302 });
    await logs("given up");
    expect(await seen()).toBe("0");
    expect(await joined([WRITE, "REJECT no"]), log()).toMatchObject({ outcome: "committed" });
    expect(await seen()).toBe("1");
  });

  test("a failure of the request wins over rollback-only", async () => {
    const ended = await joined(["TRY END", "REFUSE no"]);
    expect(ended).toMatchObject({ status: 500, failure: expect.stringMatching(/^INVALID_REQUEST /), rollback: null });
  });
}

const frameworks = FRAMEWORKS.filter((name) => !isFrameworkMissing(name));

describe.skipIf(frameworks.length === 0)("on SQLite", () => {
  const parts = sharedPartsSite();
  const site = (): Site => {
    const { file, judge } = parts();
    const run = async (sql: string) => {
      await eventually("nothing is held", async () => judge.prepare("SELECT 1 FROM nemcon_held").get() === undefined);
      return sql.startsWith("SELECT") ? judge.prepare(sql).pluck().get() : judge.exec(sql);
    };
    return { ...parts(), database: file, run };
  };
  describe.for(frameworks)("%s", (framework) => {
    describeTraps(framework, "sqlite", site);
  });
});

describe.skipIf(frameworks.length === 0 || isMissing("postgres"))("on PostgreSQL", () => {
  const [server, coordinator] = [sharedServer("postgres"), sharedCoordinator()];
  const site = shared("recipes-postgres", async () => {
    const participant = "recipes";
    const schema = Object.entries(TABLES).map(([table, columns]) => `CREATE TABLE ${table} (${columns})`);
    await server().create(participant, ...schema);
    const database = server().urlOf(participant);
    const served = await coordinator().serve(participant, { database });
    const run = async (sql: string) => {
      await eventually("the decision is applied", async () => served.isIdle());
      return server().sql(participant, sql);
    };
    return { ...served, database, participant, run };
  });
  describe.for(frameworks)("%s", (framework) => {
    describeTraps(framework, "postgres", site);
  });
});
