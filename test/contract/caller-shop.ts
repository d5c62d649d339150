/** Three services of one stack on one `nemcon serve`, and two plain servers around them, for the cases of callers.ts. */

import { execFile } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer, request, type RequestListener } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { promisify } from "node:util";
import { onTestFinished } from "vitest";
import { freePorts } from "../../runtime/host/process/ports.ts";
import { main } from "../support/command.ts";
import { startServer } from "../support/database-servers.ts";
import type { CommandLine } from "../support/orms.ts";
import { eventually, NEVER_MS, Server } from "../support/processes/processes.ts";
import { startPuppet, type Puppet } from "./puppet.ts";

/** Builds a program that takes a database's address and a port, and runs steps. */
export type BuildCaller = (folder: string) => Promise<CommandLine>;

export interface Transacted {
  readonly runs: number;
  /** The hooks that have run when the call returns, each with a semicolon. */
  readonly hooks: string;
  /** `committed`, `own error`, `panicked`, or nemcon's reason. */
  readonly ended: string;
  readonly detail: string;
  readonly value: string;
  /** The response's header Nemcon-Transaction. */
  readonly transaction: string | null;
}

/** That of each request to a caller. */
export const TRACE_ID = "4bf92f3577b34da6a3ce929d0e0e4736";
const NAMES = ["orders", "stock", "billing"] as const;
type Name = (typeof NAMES)[number];
/** Such a service has no open route. */
const ONLY_JOINS = { NEMCON_PARTICIPANT: undefined, NEMCON_PLAIN: undefined };
const TABLES = [
  "CREATE TABLE item (name varchar(50) PRIMARY KEY)",
  "CREATE TABLE account (n int)",
  "INSERT INTO account VALUES (0)",
];

/** The folders of two authorities, each with the files of a server and of its caller. */
const AUTHORITIES = ["first", "second"] as const;
type Authority = (typeof AUTHORITIES)[number];

/** Runs until the test ends. Server and caller begin with the files of the first authority. */
export async function startSecureServer() {
  const folder = mkdtempSync(join(tmpdir(), "nemcon-secure-"));
  const at = (...names: readonly string[]) => join(folder, ...names);
  const names = ["--serve", "orders", "--hosts", "127.0.0.1", "--callers", "shop"];
  for (const each of AUTHORITIES)
    await promisify(execFile)(process.execPath, [main, "certificates", "--directory", at(each), ...names]);
  writeFileSync(at("orders.db"), "");
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  let server: Server | undefined;
  onTestFinished(async () => {
    await server?.kill();
    rmSync(folder, { recursive: true });
  });

  /** Closes all connections, and admits only the callers of this authority. */
  async function restart(authority: Authority): Promise<void> {
    await server?.kill();
    const flags = ["--tls", at(authority), "--directory", folder];
    server = new Server("serve", address, ["serve", `orders=${at("orders.db")}`, ...flags]);
    if (!(await server.start())) throw new Error(server.stderr);
  }
  /** Replaces a file of the caller by those of the authorities. */
  function renew(file: string, ...authorities: readonly Authority[]): void {
    writeFileSync(at(file), authorities.map((each) => readFileSync(at(each, file), "utf8")).join(""));
  }

  for (const file of ["authority.pem", "shop.pem", "shop.key"]) renew(file, "first");
  await restart("first");
  const variables = {
    NEMCON_URL: `https://${address}`,
    NEMCON_TLS_AUTHORITY: at("authority.pem"),
    NEMCON_TLS_CERTIFICATE: at("shop.pem"),
    NEMCON_TLS_KEY: at("shop.key"),
  };
  return { variables, restart, renew };
}

export async function openShop(build: BuildCaller, kind: "postgres" | "mysql") {
  const directory = mkdtempSync(join(tmpdir(), "nemcon-callers-"));
  const [command, server, ports] = await Promise.all([
    build(join(directory, "program")),
    startServer(kind),
    freePorts(8),
  ]);
  const [nemconAt, gatewayAt, plainAt, outsideAt, closedAt, ...own] = ports.map((port) => `127.0.0.1:${port}`);
  const originOf = (name: Name) => `http://${own[NAMES.indexOf(name)]}`;
  for (const name of NAMES) await server.create(name, ...TABLES);
  const nemcon = new Server("serve", nemconAt!, [
    "serve",
    ...NAMES.map((name) => `${name}=${server.urlOf(name)}`),
    ...(kind === "mysql" ? ["--parts", "allowed"] : []),
    `--directory=${join(directory, "data")}`,
    `--times-lock-wait-ms=${NEVER_MS}`,
  ]);
  if (!(await nemcon.start())) throw new Error(nemcon.stderr);

  /**
   * What the services have asked nemcon, and the paths whose next answers are lost, or become a page of another program.
   * Once no more is to be lost, the next requests to the paths of `spoiled` get a body that nemcon refuses.
   */
  const gateway = {
    paths: [] as string[],
    repeats: [] as string[],
    lost: [] as string[],
    replaced: [] as string[],
    spoiled: [] as string[],
    beforeReplacing: Promise.resolve(),
  };
  const settled = () => eventually("nothing is prepared", async () => (await server.prepared()).length === 0);
  const passOn: RequestListener = (asked, response) => {
    const { url = "", method, headers } = asked;
    const sent = request(`http://${nemconAt}${url}`, { method, headers }, (answer) => {
      gateway.paths.push(url);
      gateway.repeats.push(`${url} ${String(headers["nemcon-repeat"])}`);
      if (gateway.lost[0] === url) return void (gateway.lost.shift(), response.destroy());
      if (gateway.replaced[0] === url)
        return void (
          gateway.replaced.shift(),
          gateway.beforeReplacing.then(settled).then(() => response.writeHead(404).end("<html>"))
        );
      answer.pipe(response.writeHead(answer.statusCode!, answer.headers));
    });
    sent.on("error", () => response.destroy());
    if (gateway.lost.length > 0 || gateway.spoiled[0] !== url) return void asked.pipe(sent);
    gateway.spoiled.shift();
    void text(asked).then((body) => sent.end(body.replace('"leftMs"', '"lostMs"')));
  };
  /** The requests of a server without nemcon. Its handler may be replaced. */
  const plain = {
    requests: [] as string[],
    handle: (async () => [200, {}]) as (path: string) => Promise<[number, object]>,
  };
  const answerPlainly: RequestListener = (asked, response) => {
    plain.requests.push(`${asked.method} ${asked.url}`);
    void text(asked)
      .then(() => plain.handle(asked.url!))
      .then(([status, headers]) => response.writeHead(status, { ...headers }).end());
  };
  const servers = (
    [
      [passOn, gatewayAt],
      [answerPlainly, plainAt],
      [answerPlainly, outsideAt],
    ] as const
  ).map(([listener, address]) => createServer(listener).listen(Number(address!.split(":")[1]), "127.0.0.1"));
  await Promise.all(servers.map((each) => once(each, "listening")));

  const services = [...NAMES.map((name) => `${originOf(name)}=${name}`), `${plainAt}=billing`, `${closedAt}=billing`];
  const start = (name: Name, port: string, variables = {}): Promise<Puppet> =>
    startPuppet([...command, server.urlOf(name), port], directory, {
      // The first address stands for a server that is down.
      NEMCON_URL: `http://${closedAt},http://${gatewayAt}`,
      NEMCON_COORDINATORS: nemconAt,
      NEMCON_PARTICIPANT: name,
      NEMCON_SERVICES: services.join(),
      ...(name === "billing" && ONLY_JOINS),
      ...variables,
    });
  const puppets = await Promise.all(NAMES.map((name) => start(name, new URL(originOf(name)).port)));

  const transact = async (steps: string[], options: object = {}, origin = originOf("orders")): Promise<Transacted> => {
    const body = JSON.stringify({ steps, attempts: 1_000, hasDatabase: true, timeoutMs: 200_000, ...options });
    const headers = { "Content-Type": "application/json", traceparent: `00-${TRACE_ID}-00f067aa0ba902b7-01` };
    const response = await fetch(`${origin}/transact?token=secret`, { method: "POST", headers, body });
    return { ...((await response.json()) as Transacted), transaction: response.headers.get("Nemcon-Transaction") };
  };
  return {
    server,
    nemcon,
    gateway,
    plain,
    transact,
    /** Lets the framework answer a step that throws. @returns its status, and the transaction that its header names */
    failAfter: async (after: string) => {
      const body = JSON.stringify({ steps: [], hasDatabase: true, timeoutMs: 200_000, after });
      const headers = { "Content-Type": "application/json" };
      const response = await fetch(`${originOf("orders")}/transact`, { method: "POST", headers, body });
      const page = `http://${nemcon.address}/v1/cluster/transactions/${response.headers.get("Nemcon-Transaction")}`;
      return [response.status, await (await fetch(page)).json()];
    },
    originOf,
    /** `plain` is named as the service of billing, and `outside` is not named. Nothing listens at `closed`. */
    origins: { plain: `http://${plainAt}`, outside: `http://${outsideAt}`, closed: `http://${closedAt}` },
    /** A further process of the first service. */
    startCaller: async (variables: object) => start("orders", String((await freePorts(1))[0]), variables),
    /** Removes all items. @returns them as `DATABASE.NAME` */
    async takeItems(): Promise<string> {
      await settled();
      const items = [];
      for (const name of NAMES) {
        items.push(
          ...(await server.sql(name, "SELECT name FROM item ORDER BY name")).map(([item]) => `${name}.${item}`),
        );
        await server.sql(name, "DELETE FROM item");
      }
      return items.join(" ");
    },
    async close(): Promise<void> {
      for (const each of servers) each.close().closeAllConnections();
      await Promise.all([nemcon.kill(), ...puppets.map((each) => each.close())]);
      await server.close();
      rmSync(directory, { recursive: true, force: true });
    },
  };
}
