/** The starter as a caller and as a callee of gRPC, beside services and callers in Node. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { Metadata } from "@grpc/grpc-js";
import { Pool } from "pg";
import { describe, expect, onTestFinished, test } from "vitest";
import { connect } from "../../../node/client/index.ts";
import { enlist } from "../../../node/enlist/index.ts";
import { freePorts } from "../../../runtime/host/process/ports.ts";
import { startPuppet } from "../../contract/puppet.ts";
import { bytesOf, grpcClient, LIST, serveGrpc } from "../../support/enlist/grpc.ts";
import { patchingHttp } from "../../node/enlist/globals.ts";
import { shared } from "../../support/shared.ts";
import { isMissing, startServer } from "../../support/database-servers.ts";
import { javaOrms } from "../../support/orms.ts";
import { eventually, Server } from "../../support/processes/processes.ts";

const NAMES = ["orders", "stock", "billing"];
const add = (name: string) => `INSERT INTO item VALUES ('${name}')`;
const saying = (words: string) => expect.stringContaining(words);

async function openShop() {
  const directory = mkdtempSync(join(tmpdir(), "nemcon-grpc-"));
  const source = fileURLToPath(new URL("OverGrpc.java", import.meta.url));
  const [java, postgres, ports] = await Promise.all([
    javaOrms(directory, [source], true, "grpc"),
    startServer("postgres"),
    freePorts(3),
  ]);
  const [orders = "", stock = "", address = ""] = ports.map((port) => `127.0.0.1:${port}`);
  for (const name of NAMES)
    await postgres.create(name, "CREATE TABLE item (name text)", "CREATE TABLE hook (name text)");
  const served = NAMES.map((name) => `${name}=${postgres.urlOf(name)}`);
  const nemcon = new Server("serve", address, ["serve", ...served, "--directory", directory]);
  if (!(await nemcon.start())) throw new Error(nemcon.stderr);
  const puppets = await Promise.all(
    ["orders", "stock"].map((name, at) =>
      startPuppet([...java, "overgrpc.OverGrpc", postgres.urlOf(name), String(ports[at])], directory, {
        NEMCON_URL: `http://${address}`,
        NEMCON_PARTICIPANT: name,
        // The tests' own servers have any port.
        NEMCON_SERVICES: `${stock}=stock,localhost=billing`,
        STOCK: `dns:///${stock}`,
      }),
    ),
  );
  const take = async (table: string) => {
    await eventually("nothing is prepared", async () => (await postgres.prepared()).length === 0);
    const rows = await Promise.all(NAMES.map((name) => postgres.sql(name, `DELETE FROM ${table} RETURNING name`)));
    return NAMES.flatMap((name, at) => rows[at]!.map(([item]) => `${name}.${item}`)).join(" ");
  };
  const close = async () => {
    await Promise.all([nemcon.kill(), ...puppets.map((each) => each.close())]);
    await postgres.close();
    rmSync(directory, { recursive: true });
  };
  return { directory, orders, stock, address, postgres, take, close };
}

describe.skipIf(isMissing("postgres"))("on Spring gRPC", () => {
  const shop = shared("java-grpc", openShop);
  const order = async (...steps: string[]) => [
    await grpcClient(shop().orders).sell(steps.join("\n")),
    await shop().take("item"),
  ];
  const inNode = (name: string, options = {}) => {
    const pool = new Pool({ connectionString: shop().postgres.urlOf(name) });
    onTestFinished(() => pool.end());
    return { pool, service: patchingHttp(() => enlist(pool, options)) };
  };

  test.for(["CALL STOCK", "FUTURE STOCK", "CALL early"])("%s commits with its caller, or not at all", async (call) => {
    const steps = ["TRANSACT", add("a"), call.replace("STOCK", shop().stock), add("b")];
    expect(await order(...steps)).toEqual(["committed", "orders.a stock.b"]);
    expect(await order(...steps, "STATUS NOT_FOUND")).toEqual([saying("NOT_FOUND"), ""]);
  });

  test.for([
    ["an ignored refusal", ["CALL", add("b"), "STATUS FAILED_PRECONDITION"], "answered 400"],
    ["an ignored failure", ["CALL", add("b"), "SELECT 1 / 0"], "answered 500"],
    ["a stream", ["STREAM", add("b")], "is a stream"],
    ["an answer from another thread", ["CALL", "LATER"], "handler's thread"],
  ] as const)("%s aborts", async ([, [kind, ...steps], words]) => {
    const ended = await order("TRANSACT", add("a"), "TRY", `${kind} ${shop().stock}`, ...steps);
    expect(ended).toEqual([saying(words), ""]);
  });

  test("a retry policy repeats a failed call's transaction, and leaves a refusal as it is", async () => {
    expect(await order("TRANSACT", add("a"), "CALL early", add("b"), "ONCE 1")).toEqual([
      "committed",
      "orders.a stock.b",
    ]);
    expect(await order("TRANSACT", "CALL early", add("b"), "STATUS ABORTED")).toEqual([saying("ABORTED"), ""]);
  });

  test("a call that would commit alone is refused, unless it belongs to a call without a ticket", async () => {
    const call = [`CALL ${shop().stock}`, add("b")];
    expect(await order("TRANSACT", "THREAD", ...call)).toEqual([saying("would commit alone"), ""]);
    expect(await order("TRANSACT", `CALL ${shop().orders}`, add("b"))).toEqual([saying("NEMCON_SERVICES"), ""]);
    expect(await order(...call)).toEqual(["done", "stock.b"]);
  });

  test("a server without nemcon gets a probe, and its handler does not run", async () => {
    const handled: string[] = [];
    const plain = (await serveGrpc([], async (text) => handled.push(text))).replace("127.0.0.1", "localhost");
    expect(await order("TRANSACT", add("a"), `CALL ${plain}`)).toEqual([saying("NEMCON_NO_PROBE=billing"), ""]);
    expect(handled).toEqual([]);
  });

  test("a service in the middle of a chain calls one in Node, and its hook waits for the decision", async () => {
    const { pool, service } = inNode("billing");
    const served = await serveGrpc([service.grpcInterceptor], (text) => pool.query(text));
    const steps = [
      "TRANSACT",
      `CALL ${shop().stock}`,
      add("b"),
      "HOOK",
      `CALL ${served.replace("127.0.0.1", "localhost")}`,
    ];
    for (const [last, ended, items, hook] of [
      [add("c"), "committed", "stock.b billing.c", "stock.committed"],
      ["SELECT 1 / 0", saying("UNKNOWN"), "", "stock.aborted"],
    ]) {
      expect(await order(...steps, last)).toEqual([ended, items]);
      await expect.poll(() => shop().take("hook")).toBe(hook);
    }
  });

  test("a caller in Node commits with it, and can't use a ticket twice or for a stream", async () => {
    const client = connect(shop().address);
    onTestFinished(() => client.close());
    const services = { [`grpc://${shop().stock}`]: "stock" };
    const { service } = inNode("orders", { client, participant: "orders", services });
    const { sell, stub } = grpcClient(shop().stock);
    const outcome = await service.transact(() => sell(add("b")), { timeoutMs: 200_000 });
    expect([outcome.kind, await shop().take("item")]).toEqual(["committed", "stock.b"]);

    const tx = await client.begin({ timeoutMs: 200_000 });
    const answers = await tx.on("stock").invite(async (ticket) => {
      const metadata = new Metadata();
      metadata.set("nemcon-ticket", ticket);
      const listing = stub.makeServerStreamRequest(LIST, bytesOf, String, add("c"), metadata);
      return [await listing.toArray().catch(String), await sell(add("d"), metadata), await sell(add("e"), metadata)];
    });
    expect([answers, (await tx.commit()).kind, await shop().take("item")]).toEqual([
      [saying("is a stream"), "done", "INTERNAL"],
      "committed",
      "stock.d",
    ]);
  });
});
