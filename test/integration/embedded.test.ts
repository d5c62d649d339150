/** `embed`, called in this process. */

import { mkdtempSync, rmSync } from "node:fs";
import { Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { inspect } from "node:util";
import { Server, ServerCredentials, setLogger } from "@grpc/grpc-js";
import Database from "better-sqlite3";
import { expect, onTestFinished, test, vi } from "vitest";
import { connect } from "../../node/client/index.ts";
import { serveCoordinator } from "../../coordinator/index.ts";
import { embed, type EmbedOptions } from "../../node/embedded/index.ts";
import { defineOperation, serveParticipant } from "../../participant/index.ts";
import { silentLog } from "../../runtime/base/telemetry/logs/index.ts";

const log = silentLog();

function twoShops() {
  const folder = mkdtempSync(join(tmpdir(), "nemcon-embedded-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const participants = { east: join(folder, "east.db"), west: join(folder, "west.db") };
  for (const file of Object.values(participants))
    new Database(file).exec("CREATE TABLE item (id INTEGER PRIMARY KEY)").close();
  const counts = () =>
    Object.values(participants).map((file) => {
      const database = new Database(file, { readonly: true });
      const count = database.prepare("SELECT count(*) FROM item").pluck().get();
      database.close();
      return count;
    });
  const options = { directory: join(folder, "nemcon"), participants, log };
  // A function keeps its participant in this process, which also starts faster.
  const operations = { nothing: defineOperation({ arguments: {}, run: () => undefined }) };
  const [east, west] = [
    { database: participants.east, operations },
    { database: participants.west, operations },
  ];
  return { options, inProcess: { ...options, participants: { east, west } }, counts };
}

const insert = (id: number) =>
  ["east", "west"].map((participant) => ({
    participant,
    operations: [{ sql: "INSERT INTO item VALUES (?)", parameters: [id] }],
  }));

test("it answers HTTP, and leaves the application's Request, Response and gRPC log as they are", async () => {
  const client = await embed(twoShops().inProcess);
  onTestFinished(() => client.close());
  const response = await fetch(`http://${client.address}/metrics`);
  expect(await response.text()).toMatch(/^nemcon_info.*version="nemcon \d/m);
  expect(response.constructor).toBe(Response);
  expect(Object.getPrototypeOf(Request.prototype)).toBe(Object.prototype);

  const logged = vi.fn<() => void>();
  setLogger({ error: logged });
  onTestFinished(() => setLogger(console));
  await new Promise((failed) => new Server().bindAsync(client.address, ServerCredentials.createInsecure(), failed));
  expect(logged).toHaveBeenCalled();
});

test("a level in place of a logger is refused", async () => {
  const options = { ...twoShops().options, log: { level: "info" } } as unknown as EmbedOptions;
  await expect(embed(options)).rejects.toThrow("takes a pino logger");
});

test("nodes in this process commit without a socket, and others reach them at its address", async () => {
  const { inProcess: options, counts } = twoShops();
  const connects = vi.spyOn(Socket.prototype, "connect");
  onTestFinished(() => connects.mockRestore());
  const client = await embed(options);
  onTestFinished(() => client.close());
  expect(await client.submit({ branches: insert(1) })).toMatchObject({ kind: "committed" });
  expect(await client.submit({ branches: insert(1) })).toMatchObject({ kind: "aborted" });
  const transacted = await client.transact(async (tx) => {
    for (const name of ["east", "west"]) await tx.on(name).sql("INSERT INTO item VALUES (2)");
  });
  expect(transacted.kind).toBe("committed");
  await expect(client.begin({ protocol: "4pc" })).rejects.toMatchObject({ reason: "UNKNOWN_PROTOCOL" });
  // A client of an earlier file in this process may still try to reach its own server.
  const connectsToIt = () => inspect(connects.mock.calls, { depth: 3 }).includes(client.address.split(":")[1]!);
  expect(connectsToIt()).toBe(false);

  const other = connect(client.address);
  onTestFinished(() => other.close());
  expect(await other.submit({ branches: insert(3) })).toMatchObject({ kind: "committed" });
  expect(connectsToIt()).toBe(true);
  await client.close();
  expect(counts()).toEqual([3, 3]);
});

test("close ends open transactions, and answers the submits under way", async () => {
  const { options, counts } = twoShops();
  const client = await embed(options);
  const open = await client.begin();
  await open.on("east").sql("INSERT INTO item VALUES (0)");
  const outcomes = Array.from({ length: 200 }, (_, at) => client.submit({ branches: insert(at + 1) }));
  await outcomes[0];
  await Promise.all([client.close(), client.close()]);
  const kinds = (await Promise.all(outcomes)).map(({ kind }) => kind);
  const { length } = kinds.filter((kind) => kind === "committed");
  expect([length > 0, kinds.includes("unknown"), counts()]).toEqual([true, false, [length, length]]);
  await expect(client.submit({ branches: insert(0) })).rejects.toMatchObject({ reason: "CLIENT_CLOSED" });
});

test("its data is served by a later start, and by nodes of their own", async () => {
  const { options, counts } = twoShops();
  const request = { key: "order-1", branches: insert(1) };
  const ids = [];
  for (let start = 0; start < 2; start += 1) {
    const client = await embed(options);
    ids.push((await client.submit(request)).transaction);
    await client.close();
  }
  const listen = "127.0.0.1:0";
  const directory = join(options.directory, "coordinator-1");
  const coordinator = await serveCoordinator({ node: "coordinator-1", directory, listen }, { log });
  const servers = await Promise.all(
    Object.entries(options.participants).map(([node, database]) =>
      serveParticipant({ node, database, coordinators: [coordinator.address], listen }, { log }),
    ),
  );
  await Promise.all(servers.map(({ ready }) => ready));
  const client = connect(coordinator.address);
  expect(await client.submit(request)).toMatchObject({ kind: "committed", transaction: ids[0] });
  client.close();
  for (const server of [coordinator, ...servers]) await server.close();
  expect([ids[1], ...counts()]).toEqual([ids[0], 1, 1]);
});

test("a participant takes its configuration and functions, and the coordinator its own", async () => {
  const { options } = twoShops();
  const add = defineOperation({
    arguments: { id: "integer" },
    run: (branch, { id }) => void branch.sql("INSERT INTO item VALUES (?)", [id]),
  });
  const client = await embed({
    ...options,
    coordinator: { cluster: "shop", limits: { participants: 1 } },
    participants: { ...options.participants, east: { database: options.participants.east, operations: { add } } },
  });
  onTestFinished(() => client.close());
  const branches = [{ participant: "east", operations: [{ call: "add", arguments: { id: 1 } }] }];
  expect(await client.submit({ branches })).toMatchObject({ kind: "committed" });
  await expect(client.submit({ branches: insert(2) })).rejects.toMatchObject({ reason: "TOO_MANY_PARTICIPANTS" });
});

test.each([
  [{ directory: undefined }, "CONFIG_INVALID", /needs a directory/],
  [{ participants: {} }, "CONFIG_INVALID", /needs participants/],
  [{ participants: { east: undefined } }, "CONFIG_INVALID", /east has no database/],
  [{ databases: {} }, "CONFIG_INVALID", /no option databases/],
  [{ participants: { east: "missing.db" } }, "DATABASE_UNUSABLE", /no database .*missing\.db/],
])("%j is refused, and nothing stays open", async (wrong, reason, message) => {
  const { inProcess: options } = twoShops();
  await expect(embed({ ...options, ...wrong } as EmbedOptions)).rejects.toMatchObject({
    reason,
    message: expect.stringMatching(message) as string,
  });
  await (await embed(options)).close();
});
