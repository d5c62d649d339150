/** The library at a sidecar's --local address, without a certificate, in front of two coordinators that require TLS. */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { hash } from "node:crypto";
import { promisify } from "node:util";
import pg from "pg";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { connect, type Client, type ConnectOptions } from "../../../node/client/index.ts";
import { serveCoordinator, type RunningCoordinator } from "../../../coordinator/index.ts";
import { enlist } from "../../../node/enlist/index.ts";
import { CoordinatorStub, OperatorStub } from "../../../runtime/net/grpc/index.ts";
import { silentLog } from "../../../runtime/base/telemetry/logs/index.ts";
import { freePorts } from "../../../runtime/host/process/index.ts";
import { nemcon } from "../../cli/nemcon.ts";
import { isMissing, startServer, type DatabaseServer } from "../../support/database-servers.ts";
import { launch, type Running } from "../../support/launch.ts";
import { eventually } from "../../support/processes/processes.ts";

const TOKEN = "a".repeat(64);

describe.skipIf(isMissing("postgres"))("through a sidecar", () => {
  const coordinators: RunningCoordinator[] = [];
  let directory = "";
  let local = "";
  let postgres: DatabaseServer;
  let sidecar: Running;
  const file = (name: string): string => join(directory, name);
  const tlsOf = (name: string) => ({
    certificate: file(`${name}.pem`),
    key: file(`${name}.key`),
    authority: file("authority.pem"),
  });

  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), "nemcon-sidecar-"));
    postgres = await startServer("postgres");
    await postgres.create("orders", "CREATE TABLE item (id text PRIMARY KEY)");
    const names = ["--coordinators=c1@127.0.0.1,c2@127.0.0.1", "--participants=orders@127.0.0.1", "--callers=shop"];
    await nemcon(["certificates", "--directory", directory, ...names]);
    const callers = file("callers.yaml");
    writeFileSync(callers, `shop: [submit]\nweb: { token: "sha256:${hash("sha256", TOKEN)}", rights: [submit] }`);
    for (const node of ["c1", "c2"]) {
      const config = { node, listen: "127.0.0.1:0", directory: file(node), tls: tlsOf(node), callers };
      coordinators.push(
        await serveCoordinator(
          { ...config, times: { stopMs: 50 }, wal: { extendBytes: 2 ** 20 } },
          { log: silentLog() },
        ),
      );
    }
    local = `127.0.0.1:${(await freePorts(1))[0]}`;
    const tls = Object.entries(tlsOf("orders")).map(([name, path]) => `--tls-${name}=${path}`);
    const peers = `--coordinators=${coordinators.map(({ address }) => address).join()}`;
    sidecar = launch(["sidecar", "--local", local, "--database", postgres.urlOf("orders"), peers, ...tls], {
      cwd: directory,
    });
    await eventually("it is linked", async () =>
      coordinators.every(({ coordinator }) => coordinator.linkedParticipants().length > 0),
    );
  });
  afterAll(async () => {
    sidecar.child.kill();
    await sidecar.finished;
    await Promise.all([postgres, ...coordinators].map((each) => each.close()));
    rmSync(directory, { recursive: true });
  });

  function connected(address = local, options: ConnectOptions = {}): Client {
    const client = connect(address, options);
    onTestFinished(() => client.close());
    return client;
  }
  const inserting = (id: string) => [
    { participant: "orders", operations: [{ sql: `INSERT INTO item VALUES ('${id}')` }] },
  ];

  test.each(["own", "branch"] as const)(
    "an enlisted service on the route %s has keys, messages and consumers",
    async (route) => {
      const pool = new pg.Pool({ connectionString: postgres.urlOf("orders") });
      onTestFinished(() => pool.end());
      const service = enlist(pool, { client: connected(), participant: "orders", route });
      const insert = (id: string) => pool.query("INSERT INTO item VALUES ($1)", [id]);
      const work = async (): Promise<void> => {
        await insert(route);
        await service.send(route, `${route} copy`);
      };
      const { transaction } = await service.transact(work, { key: route });
      expect(await service.transact(work, { key: route })).toMatchObject({ kind: "committed", transaction });
      const stop = new AbortController();
      const consuming = service.consume<string>(route, { as: "copier", signal: stop.signal }, async (messages) => {
        for (const { body } of messages) await insert(body);
      });
      await expect.poll(() => postgres.sql("orders", `SELECT id FROM item WHERE id LIKE '${route}%'`)).toHaveLength(2);
      stop.abort();
      await consuming;
    },
  );

  test("submits, queries and locks work, and values keep their types", async () => {
    const client = connected();
    const { transaction } = await client.lock("nightly", { at: "orders" }, () =>
      client.submit({ branches: inserting("locked") }),
    );
    await expect.poll(() => client.transaction(transaction ?? "")).toMatchObject({ state: "committed" });
    const values = [2n ** 62n + 1n, "", null, 0];
    const { rows } = await client.query("orders", "SELECT ?::bigint, ?::text, ?::text, ?::int", values);
    expect(rows).toEqual([values]);
  });

  test("a right that the participant lacks is refused, as over HTTP", async () => {
    await expect(connected().watch().next()).rejects.toMatchObject({ reason: "CALLER_REFUSED" });
    expect((await fetch(`http://${local}/v1/transactions`)).status).toBe(403);
  });

  test("a callee joins the transactions of either coordinator", async () => {
    const callee = connected();
    for (const { address } of coordinators) {
      const insert = (ticket: string) =>
        callee.join(ticket, (tx) => tx.on("orders").sql("INSERT INTO item VALUES (?)", [address]));
      const caller = connected(address, { tls: tlsOf("shop") });
      expect(await caller.transact((tx) => tx.on("orders").invite(insert))).toMatchObject({ kind: "committed" });
    }
  });

  test("the library has the same name as an HTTP request there, whatever its token, and no operator's method", async () => {
    const branches = inserting("once");
    const { transaction } = await connected(local, { token: TOKEN }).submit({ key: "once", branches });
    const headers = { "Content-Type": "application/json", "Idempotency-Key": "once" };
    const response = await fetch(`http://${local}/v1/transactions`, {
      method: "POST",
      headers,
      body: JSON.stringify({ branches }),
    });
    expect(await response.json()).toMatchObject({ outcome: "committed", transaction });
    const operator = new OperatorStub(local);
    onTestFinished(() => operator.close());
    await expect(promisify(operator.Resolve.bind(operator))({})).rejects.toThrow("UNIMPLEMENTED");
  });

  test("an open transaction ends with its application's connection", async () => {
    const stub = new CoordinatorStub(local);
    onTestFinished(() => stub.close());
    const presence = stub.KeepOpen({ client: "gone" }).on("error", () => undefined);
    const begun = await promisify(stub.Begin.bind(stub))({ client: "gone" });
    presence.cancel();
    const client = connected();
    await expect
      .poll(() => client.transaction(begun?.transaction ?? ""))
      .toMatchObject({ state: "aborted", detail: expect.stringContaining("client") });
  });

  test("work moves to the other coordinator when its own stops", async () => {
    const client = connected();
    const { transaction } = await client.submit({ branches: inserting("before") });
    await coordinators
      .splice(
        coordinators.findIndex(({ node }) => transaction?.startsWith(node)),
        1,
      )[0]
      ?.close();
    // It may still be sent on the ending stream. Only a key lets another coordinator answer for it then.
    expect(await client.submit({ key: "after", branches: inserting("after") })).toMatchObject({ kind: "committed" });
    expect(await client.transact((tx) => tx.on("orders").sql("DELETE FROM item"))).toMatchObject({ kind: "committed" });
  });
});
