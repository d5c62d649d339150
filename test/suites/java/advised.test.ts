/** `@Atomic` beside JPA, security, retries, aspects, locks and a circuit breaker. The shop is in Advised.java. */

import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer, type RequestListener } from "node:http";
import { connect, createServer as createRelay } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { Pool } from "pg";
import { describe, expect, test } from "vitest";
import { enlist } from "../../../node/enlist/index.ts";
import { freePorts } from "../../../runtime/host/process/ports.ts";
import { startPuppet } from "../../contract/puppet.ts";
import { isMissing, startServer } from "../../support/database-servers.ts";
import { javaOrms } from "../../support/orms.ts";
import { eventually, Server } from "../../support/processes/processes.ts";
import { shared } from "../../support/shared.ts";

const saying = (words: string) => expect.stringContaining(words);
const LOCKS = `CREATE TABLE int_lock (lock_key char(36), region text, client_id char(36), created_date timestamp,
  expired_after timestamp, PRIMARY KEY (lock_key, region))`;

async function openShop() {
  const folder = mkdtempSync(join(tmpdir(), "nemcon-advised-"));
  const source = fileURLToPath(new URL("Advised.java", import.meta.url));
  const [java, server, ports] = await Promise.all([
    javaOrms(folder, ["-parameters", source], true, "boot-advice"),
    startServer("postgres"),
    freePorts(5),
  ]);
  const [nemconAt, shopAt, stockAt, strangerAt, relayAt] = ports.map((port) => `127.0.0.1:${port}`);
  const [item, account] = ["CREATE TABLE item (name text)", "CREATE TABLE account AS SELECT 1 AS id, 100 AS balance"];
  for (const name of ["orders", "stock"]) await server.create(name, item, account, LOCKS);
  const databases = ["orders", "stock"].map((name) => `${name}=${server.urlOf(name)}`);
  const nemcon = new Server("serve", nemconAt!, ["serve", ...databases, `--directory=${join(folder, "data")}`]);

  const pool = new Pool({ connectionString: server.urlOf("stock") });
  const { middleware } = enlist(pool);
  /** It answers with the status in the path, and redirects to the stranger. */
  const stock: RequestListener = (request, response) =>
    middleware(request, response, async () => {
      await pool.query("INSERT INTO item VALUES ('reserved')");
      response.writeHead(Number(request.url!.slice(1)), { location: `http://${strangerAt}/` }).end();
    });
  const strangers: unknown[] = [];
  const stranger: RequestListener = ({ method }, response) => void (strangers.push(method), response.end());
  const listeners = [stock, stranger].map((each, at) => createServer(each).listen(ports[at + 2], "127.0.0.1"));
  /** It leads to the shop by HTTP/1.0, as nginx does by default. */
  const relay = createRelay((near) => {
    const far = connect(ports[1]!, "127.0.0.1").on("error", () => near.destroy());
    near
      .on("data", (bytes) => far.write(String(bytes).replace("HTTP/1.1", "HTTP/1.0")))
      .on("error", () => far.destroy());
    far.pipe(near);
  }).listen(ports[4], "127.0.0.1");
  await Promise.all([...listeners, relay].map((each) => once(each, "listening")));

  const properties = [
    "spring.main.banner-mode=off",
    "logging.level.root=off",
    "server.address=127.0.0.1",
    `server.port=${ports[1]}`,
    "server.tomcat.basedir=.",
    `spring.datasource.url=jdbc:postgresql://127.0.0.1:${server.port}/orders?user=${new URL(server.urlOf("orders")).username}`,
    "spring.cloud.compatibility-verifier.enabled=false",
    "spring.cloud.openfeign.circuitbreaker.enabled=true",
    "resilience4j.timelimiter.configs.default.timeout-duration=200s",
    `stock=http://${stockAt}`,
    `nemcon.url=http://${nemconAt}`,
    "nemcon.participant=orders",
    `nemcon.services=${stockAt}=stock,${shopAt}=orders,${relayAt}=orders`,
  ].map((each) => `--${each}`);
  const [application] = await Promise.all([
    startPuppet([...java, "advised.Advised", ...properties], folder),
    nemcon.start().then((isReady) => expect(isReady, nemcon.stderr).toBe(true)),
  ]);

  /** @returns the response, and all that the request has left, which it removes */
  async function post(path: string, steps: string, user = "ann") {
    const response = await fetch(`http://${shopAt}/${path}`, { method: "POST", headers: { user }, body: steps });
    const body = await response.text();
    await eventually("nothing is prepared", async () => (await server.prepared()).length === 0);
    const left = [];
    for (const name of ["orders", "stock"]) {
      left.push(
        await server.sql(name, "SELECT name FROM item UNION ALL SELECT 'paid' FROM account WHERE balance < 100"),
      );
      await server.sql(name, "DELETE FROM item", "UPDATE account SET balance = 100");
    }
    return { status: response.status, body, location: response.headers.get("location"), left: left.flat(2).join() };
  }
  const close = async () => {
    for (const each of listeners) each.close().closeAllConnections();
    relay.close();
    await Promise.all([application.close(), nemcon.kill(), pool.end()]);
    await server.close();
    rmSync(folder, { recursive: true });
  };
  return { post, strangers, close, itself: `http://${shopAt}/local`, byOldHttp: `http://${relayAt}/local` };
}

describe.skipIf(isMissing("postgres"))("@Atomic", () => {
  const shop = shared("advised", openShop);

  test.for([
    ["a loaded entity's change", "pay", 200, "paid"],
    ["a listener", "save order,publish", 200, "order,mail"],
    ["a listener before an exception", "pay,publish,fail", 500, ""],
    ["Spring's setRollbackOnly", "save order,pay,publish,roll-back", 200, ""],
  ] as const)("%s ends as under @Transactional", async ([, steps, status, left]) => {
    for (const path of ["local", "atomic", "both", "class"])
      expect(await shop().post(path, steps), path).toMatchObject({ status, left });
  });

  test.for([
    ["an entity commits with a call", "atomic", "pay,call 200", "done", "paid,reserved"],
    ["on a class it counts for each method", "class", "pay,call 200,fail", "Declined", ""],
    ["a method's own annotation comes first", "class-and-method", "save order", "without a database", ""],
    ["setRollbackOnly undoes a call", "atomic", "call 200,roll-back", "done", ""],
    ["each retry is a transaction of its own", "retried", "save order,call 200,fail once", "done", "order,reserved"],
    ["an aspect can't hide an exception", "forgiven", "save order,call 200,fail", "forgiven|NOT_JOINED", ""],
    ["a statement in outside commits alone", "atomic", "save order,outside save audit,fail", "Declined", "audit"],
    ["work does not go on after a failed statement", "atomic", "save order,try save \0", "rolled all of it back", ""],
    [
      "a second data source only reads",
      "atomic",
      "read-archive,save order,try archive copy",
      "data source archive",
      "",
    ],
    ["in outside it writes too", "atomic", "outside archive copy,fail", "Declined", "copy"],
    ["a thread of the work does not write", "atomic", "try thread save order,call 200", "another thread", ""],
    ["a forwarded context does not count", "atomic", "forward 200,fail", "Declined", ""],
    ["a circuit breaker's call joins", "atomic", "save order,feign 200", "done", "order,reserved"],
    ["that call is undone", "atomic", "save order,feign 200,fail", "Declined", ""],
    ["its fallback can't hide a refusal", "atomic", "save order,feign 409", "answered 409", ""],
    ["a result that Jackson loses is refused", "secret", "save order,secret", "another result.id", ""],
  ] as const)("%s", async ([, path, steps, words, left]) => {
    expect(await shop().post(path, steps)).toMatchObject({ body: expect.stringMatching(words), left });
  });

  test.for(["call", "web", "feign"])("no ticket follows a redirect, by the client of the step %s", async (client) => {
    const refused = { body: saying("answered 307"), left: "" };
    expect([await shop().post("atomic", `save order,${client} 307`), shop().strangers]).toMatchObject([refused, []]);
  });

  test.for([
    ["a", "save order,evict a,outside count a", "null"],
    ["b", "save order,clear,outside count b", "null"],
    ["c", "save order,count c,fail", "null"],
    ["d", "save order,count-synced d,fail", "null"],
    ["e", "save order,evict e,count e", "1"],
  ] as const)("the cached key %s follows the decision: %s", async ([key, steps, cached]) => {
    await shop().post("atomic", steps);
    expect((await shop().post("local", `cached ${key}`)).body).toBe(cached);
  });

  describe.for(["memory", "table"])("a lock of the registry %s", (registry) => {
    const isFree = async () => (await shop().post("local", `free ${registry}`)).body === "true";

    test("lasts until the decision, whatever that is", async () => {
      const lock = `lock ${registry}`;
      const held = await shop().post("atomic", `save order,${lock},${lock},free ${registry}`);
      expect([held, await isFree()]).toMatchObject([{ body: "false", left: "order" }, true]);
      expect([await shop().post("atomic", `${lock},fail`), await isFree()]).toMatchObject([{ status: 500 }, true]);
      expect((await shop().post("local", `${lock},free ${registry}`)).body).toBe("true");
    });

    test("outlasts the response of a joined request", async () => {
      const held = await shop().post("atomic", `join ${shop().itself} lock ${registry},free ${registry}`);
      expect(held.body).toBe("false");
      await eventually("the lock is released", isFree);
    });
  });

  test("a lock is refused if the request's thread can't wait for the decision", async () => {
    const refused = await shop().post("atomic", `save order,join ${shop().byOldHttp} lock memory`);
    expect(refused).toMatchObject({ body: saying("Tomcat with HTTP/1.1"), left: "" });
    expect((await shop().post("local", "free memory")).body).toBe("true");
  });

  test("work that keeps a lock does not wait for another one without end", async () => {
    const lost = await shop().post("atomic", "save order,lock memory,try wait-forever");
    expect(lost).toMatchObject({ body: saying("keeps a lock"), left: "" });
    expect((await shop().post("local", "free memory")).body).toBe("true");
  });

  test("two methods can't share a key", async () => {
    await shop().post("keyed/both/201", "save order");
    expect(await shop().post("keyed-too/both", "save other")).toMatchObject({ body: saying("KEY_REUSED"), left: "" });
  });

  test("a call without a ticket still follows one", async () => {
    await shop().post("local", "call 307");
    expect(shop().strangers.splice(0)).toEqual(["POST"]);
  });

  test("a repeat gets the first response, and only if its user may call the method", async () => {
    const first = await shop().post("keyed/first/201", "save order,call 200");
    expect(first).toMatchObject({ status: 201, location: "/first", left: "order,reserved" });
    expect(await shop().post("keyed/first/201", "fail")).toEqual({ ...first, left: "" });
    expect(await shop().post("keyed/first/201", "fail", "bob")).toMatchObject({ body: saying("Access Denied") });
  });

  test.for([
    [402, "save order,call 200"],
    [503, "save order"],
    [200, "save order,roll-back"],
  ] as const)("a response of %i after the steps %s commits nothing, and stores no key", async ([status, steps]) => {
    expect(await shop().post(`keyed/${status}/${status}`, steps)).toMatchObject({ status, left: "" });
    expect(await shop().post(`keyed/${status}/201`, "save order")).toMatchObject({ status: 201, left: "order" });
  });
});
