/** A server answers health and reflection, refuses what is too large, and says who holds its port. */

import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { connect as connectTo, createServer, type Server as NetServer } from "node:net";
import { once } from "node:events";
import { createRequire } from "node:module";
import {
  ChannelCredentials,
  makeClientConstructor,
  status,
  type Client,
  type ClientDuplexStream,
  type ServerWritableStream,
  type ServiceError,
  type UntypedServiceImplementation,
} from "@grpc/grpc-js";
import { loadSync, type ServiceDefinition } from "@grpc/proto-loader";
import { protoPath as healthProto } from "grpc-health-check";
import { afterEach, describe, expect, onTestFinished, test } from "vitest";
import { NemconError } from "../../../../runtime/base/errors/index.ts";
import { channelOptions } from "../../../../runtime/net/grpc/channel.ts";
import {
  CoordinatorStub,
  fromServiceError,
  services,
  toServiceError,
  type StatusToSend,
} from "../../../../runtime/net/grpc/index.ts";
import { serve, type RunningServer } from "../../../../runtime/net/port/index.ts";
import { bindingError } from "../../../../runtime/net/port/server.ts";
import { checkListen, ownMachine } from "../../../../runtime/net/index.ts";
import { limits } from "../../../../runtime/base/values/index.ts";
import { firstOutput } from "../../../support/first-output.ts";

const require = createRequire(import.meta.url);
const reflectionProto = (version: string) =>
  require.resolve("@grpc/reflection").replace(/src.index\.js$/, `proto/grpc/reflection/${version}/reflection.proto`);

/** Past what HTTP/2 takes as trailers, and each character is escaped. */
const long = "é".repeat(100_000);

const servers: RunningServer[] = [];
const clients: Client[] = [];

afterEach(async () => {
  for (const client of clients.splice(0)) client.close();
  await Promise.all(servers.splice(0).map((server) => server.shutdown(0)));
});

async function start(more: UntypedServiceImplementation = {}): Promise<RunningServer> {
  const server = await serve({
    address: "127.0.0.1:0",
    services: [
      {
        definition: services.coordinator,
        implementation: {
          begin: (_call: unknown, answer: (error: null, response: object) => void) =>
            answer(null, { transaction: "c1.0001.00000001" }),
          submit: (_call: unknown, answer: (error: null, response: object) => void) => answer(null, {}),
          abort: (_call: unknown, answer: (error: StatusToSend) => void) =>
            answer(toServiceError(new NemconError("INTERNAL", long, { details: { statement: long } }))),
          ...more,
        },
      },
    ],
  });
  servers.push(server);
  return server;
}

function client<T extends Client>(made: T): T {
  clients.push(made);
  return made;
}

function stub(proto: string, service: string, address: string): Client {
  const definition = loadSync(proto)[service] as ServiceDefinition;
  return client(
    new (makeClientConstructor(definition, service))(address, ChannelCredentials.createInsecure(), channelOptions),
  );
}

/** Calls a method by its name and waits for its answer. */
function ask(of: Client, method: string, request: object): Promise<Record<string, unknown>> {
  const call = (of as unknown as Record<string, (...args: unknown[]) => void>)[method]!;
  return new Promise((resolve, reject) => {
    call.call(of, request, (error: ServiceError | null, response: Record<string, unknown>) => {
      if (error === null) resolve(response);
      else reject(error);
    });
  });
}

async function reflect(request: object, version = "v1"): Promise<Record<string, unknown>> {
  const { address } = await start();
  const reflection = stub(
    reflectionProto(version),
    `grpc.reflection.${version}.ServerReflection`,
    address,
  ) as unknown as {
    serverReflectionInfo(): ClientDuplexStream<object, Record<string, unknown>>;
  };
  const stream = reflection.serverReflectionInfo();
  stream.write(request);
  const [answer] = (await once(stream, "data")) as [Record<string, unknown>];
  stream.end();
  await once(stream.resume(), "end");
  return answer;
}

function submit(address: string, statement: string): Promise<Record<string, unknown>> {
  const coordinator = client(new CoordinatorStub(address));
  return ask(coordinator, "submit", { branches: [{ participant: "p1", operations: [{ sql: { statement } }] }] });
}

test("health follows the server's word, for the server and for each service", async () => {
  const server = await start();
  const health = stub(healthProto, "grpc.health.v1.Health", server.address);
  const states = async (): Promise<unknown[]> => [
    (await ask(health, "check", { service: "" }))["status"],
    (await ask(health, "check", { service: "nemcon.v1.Coordinator" }))["status"],
  ];
  expect(await states()).toEqual([2, 2]);
  server.setServing(true);
  expect(await states()).toEqual([1, 1]);
});

describe("reflection", () => {
  test.each(["v1", "v1alpha"])("%s lists the services that are served", async (version) => {
    const { listServicesResponse } = await reflect({ listServices: "" }, version);
    const { service } = listServicesResponse as { service: { name: string }[] };
    expect(service.map(({ name }) => name).sort()).toEqual(["grpc.health.v1.Health", "nemcon.v1.Coordinator"]);
  });

  test.each([
    ["nemcon.v1.SubmitRequest", "nemcon/v1/coordinator.proto", "NamedParametersEntry"],
    // grpcurl calls no service whose file has a broken map.
    ["grpc.health.v1.Health", "health/v1/health.proto", "StatusesEntry"],
  ])("describes the file of %s, and messages with maps", async (fileContainingSymbol, file, entry) => {
    const { fileDescriptorResponse } = await reflect({ fileContainingSymbol });
    const { fileDescriptorProto } = fileDescriptorResponse as { fileDescriptorProto: Buffer[] };
    const text = Buffer.concat(fileDescriptorProto).toString("latin1");
    expect(text).toContain(file);
    // `map_entry` of the generated type's options: without it, it is a message that nobody can name.
    expect(text).toMatch(new RegExp(`${entry}[^]*:\\x028\\x01`));
  });
});

describe("a request", () => {
  test("of nearly the limit is taken", async () => {
    const { address } = await start();
    await expect(submit(address, "x".repeat(limits.messageBytes - 100))).resolves.toEqual({ outcome: null });
  });

  test("past the limit is refused with its reason", async () => {
    const { address } = await start();
    const refused = await submit(address, "x".repeat(limits.messageBytes)).catch((error: ServiceError) => error);
    expect(fromServiceError(refused as ServiceError)).toMatchObject({
      code: status.INVALID_ARGUMENT,
      reason: "MESSAGE_TOO_LARGE",
    });
  });
});

test("an error's long text is cut, and the connection serves on", async () => {
  const { address } = await start();
  const coordinator = client(new CoordinatorStub(address));
  const [refused, begun] = await Promise.all([
    ask(coordinator, "abort", {}).catch((error: ServiceError) => fromServiceError(error)),
    ask(coordinator, "begin", {}),
  ]);
  const cut = expect.stringMatching(/^é{2048}… \(97952 more characters\)$/);
  expect(refused).toMatchObject({ reason: "INTERNAL", message: cut, details: { statement: cut } });
  expect(begun["transaction"]).toBe("c1.0001.00000001");
});

test.each([
  ["listen EADDRNOTAVAIL: address not available 10.0.0.1:7410", true],
  ["getaddrinfo EAI_AGAIN node-1", true],
  ["getaddrinfo ENOTFOUND node-1", true],
  ["listen EACCES: permission denied 10.0.0.1:80", false],
])("the units of systemd keep starting a server after %j: %s", (message, restarts) => {
  const { exitCode } = bindingError("node-1:7410", new Error(message));
  expect(exitCode).toBe(restarts ? 75 : 78);
  for (const name of ["nemcon", "nemcon-serve"]) {
    const unit = readFileSync(new URL(`../../../../deploy/${name}.service`, import.meta.url), "utf8");
    const finalCodes = /^RestartPreventExitStatus=(.*)/m.exec(unit)?.[1]?.split(" ");
    expect(finalCodes?.includes(String(exitCode))).toBe(!restarts);
    expect(unit).toMatch(/^StartLimitIntervalSec=0$[^]*^\[Service\]/m);
  }
});

describe("a taken port", () => {
  let holder: NetServer | null = null;

  afterEach(async () => {
    if (holder !== null) await new Promise((resolve) => holder?.close(resolve));
    holder = null;
  });

  test("is named, with the process that holds it where the system tells", async () => {
    holder = createServer().listen(0, "127.0.0.1");
    await once(holder, "listening");
    const { port } = holder.address() as { port: number };
    const address = `127.0.0.1:${port}`;
    const taken = serve({ address, services: [] });
    const who = process.platform === "linux" ? `Process ${process.pid} ` : "To see what holds it";
    await expect(taken).rejects.toMatchObject({
      reason: "PORT_TAKEN",
      message: expect.stringMatching(new RegExp(`^${address.replaceAll(".", "\\.")} is taken\\. ${who}`)),
    });
  });

  test.runIf(process.platform === "linux")("a supervisor is named, and not only its server", async () => {
    const script = `const server = require("net").createServer().listen(0, "127.0.0.1", () => console.log(server.address().port))`;
    const server = spawn(process.execPath, ["--eval", script, "--", "--stop-with-stdin"]);
    onTestFinished(() => void server.kill());
    const port = await firstOutput(server.stdout);
    await expect(serve({ address: `127.0.0.1:${Number(port)}`, services: [] })).rejects.toMatchObject({
      message: expect.stringMatching(
        new RegExp(`Process ${process.pid} \\(.*\\) holds it, through its server ${server.pid}\\.`),
      ),
    });
  });
});

test("a server that was shut down leaves its port free", async () => {
  const first = await start();
  await first.shutdown(0);
  const second = await serve({ address: first.address, services: [] });
  servers.push(second);
  expect(second.port).toBe(first.port);
});

test("a shutdown lasts until calls are answered, and ends streams that have no end", async () => {
  const { promise: asked, resolve: arrived } = Promise.withResolvers<() => void>();
  const server = await start({
    commit: (_call: unknown, answer: (error: null, response: object) => void) => arrived(() => answer(null, {})),
    watchTransactions: (stream: ServerWritableStream<object, object>) => void stream.write({}),
  });
  const coordinator = client(new CoordinatorStub(server.address));
  const watched = coordinator.WatchTransactions({ transaction: "" });
  await once(watched, "data");
  const refused = once(watched, "error");
  const committed = ask(coordinator, "commit", {});
  const finish = await asked;
  let isOver = false;
  const over = server.shutdown(60_000).then(() => (isOver = true));
  const [error] = (await refused) as [ServiceError];
  expect(fromServiceError(error)).toMatchObject({ reason: "SHUTTING_DOWN" });
  expect(isOver).toBe(false);
  finish();
  expect(await committed).toEqual({ outcome: null });
  await over;
});

test("a server that stops opens no streams for clients: what they sent would be lost. Calls are still answered", async () => {
  const opened: string[] = [];
  const open = (name: string) => (stream: ServerWritableStream<object, object>) => {
    opened.push(name);
    stream.write({});
  };
  const server = await start({ watchTransactions: open("watch"), submitStream: open("submit") });
  const coordinator = client(new CoordinatorStub(server.address));
  const before = coordinator.SubmitStream();
  before.on("error", () => undefined);
  await once(before, "data");
  server.leave();
  for (const stream of [coordinator.SubmitStream(), coordinator.WatchTransactions({ transaction: "" })]) {
    const [error] = (await once(stream, "error")) as [ServiceError];
    expect(fromServiceError(error)).toMatchObject({ reason: "SHUTTING_DOWN" });
  }
  expect(opened).toEqual(["submit"]);
  expect(await ask(coordinator, "begin", {})).toMatchObject({ transaction: "c1.0001.00000001" });
});

test("a peer that keeps its half of a connection open holds no shutdown up", async () => {
  const server = await start();
  const peer = connectTo({ port: server.port, host: "127.0.0.1", allowHalfOpen: true });
  // HTTP/2's preface and empty settings, and then not a word more, whatever the server says.
  peer.write(
    Buffer.concat([Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"), Buffer.from([0, 0, 0, 4, 0, 0, 0, 0, 0])]),
  );
  await once(peer, "data");
  const ended = once(peer, "end");
  await server.shutdown(0);
  await ended;
  const second = await serve({ address: server.address, services: [] });
  servers.push(second);
  expect(second.port).toBe(server.port);
  peer.destroy();
});

describe("without TLS", () => {
  test.each(["0.0.0.0:7410", "192.0.2.1:7410", "[::]:0", "example.org:1", "localhost.example.org:1"])(
    "%s is refused",
    (address) => {
      expect(() => checkListen(address, ownMachine)).toThrow(
        expect.objectContaining({ reason: "ADDRESS_NOT_LOOPBACK" }),
      );
    },
  );

  test.each(["127.0.0.1:0", "127.1.2.3:7410", "[::1]:7410", "localhost:7410"])("%s is taken", (address) => {
    expect(() => checkListen(address, ownMachine)).not.toThrow();
  });

  test.each(["7410", "127.0.0.1", "::1:7410", ""])("%j is no address", (address) => {
    expect(() => checkListen(address, ownMachine)).toThrow(expect.objectContaining({ reason: "ADDRESS_INVALID" }));
  });
});
