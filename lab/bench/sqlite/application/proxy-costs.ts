/** The part `proxy`: what the sidecar's proxy costs an atomic write, a plain GET and a download. */

import { once } from "node:events";
import { createServer, request, type IncomingMessage, type ServerResponse } from "node:http";
import { join } from "node:path";
import { Readable } from "node:stream";
import Database from "better-sqlite3";
import { listenExclusively } from "../../../../runtime/net/index.ts";
import { freePorts } from "../../../../runtime/process/index.ts";
import { FAILURE_HEADER, PROBE, TICKET_HEADER } from "../../../../runtime/values/index.ts";
import { BenchCluster } from "../../harness/cluster.ts";
import type { Stage } from "../../harness/stage.ts";
import { processCpuMs, processMiB } from "../../processes/usage.ts";
import type { ProxyCost } from "../measurement.ts";
import { poster, runPart, transact, type Post } from "./http-api.ts";

const WRITE = [{ sql: "INSERT INTO orders (item) VALUES ('lamp')", parameters: [] }];
const MIB = Buffer.alloc(2 ** 20);
const DOWNLOAD_MIB = 1_024;
const SAMPLE_MS = 20;
const TURNS = 4;

type WayName = keyof ProxyCost["cpuMs"];

interface Way {
  readonly port: number;
  readonly method: string;
  /** The processes whose CPU time counts. */
  readonly pids: readonly number[];
}

/** The benchmark's own process is the application and its client. */
export async function startProxyCosts(stage: Stage): Promise<(round: number, seconds: number) => Promise<ProxyCost>> {
  const cluster = await BenchCluster.start(stage, { name: "proxy", databases: {} });
  const database = new Database(join(cluster.directory, "shop.db"));
  database.exec("PRAGMA journal_mode = WAL; CREATE TABLE orders (id INTEGER PRIMARY KEY, item TEXT)");
  const application = createServer((incoming, response) => {
    handle(incoming, response, database, sidecar.address).catch(() => response.writeHead(500).end());
  });
  const direct = await listenExclusively(application.unref(), 0, "127.0.0.1");
  const [front = 0] = await freePorts(1);
  const flags = ["--database", database.name, "--coordinators", cluster.address, "--parts", "allowed"];
  const proxy = ["--proxy", `127.0.0.1:${front}=127.0.0.1:${direct}`, "--atomic", "/"];
  const sidecar = await stage.processes.sidecar("shop", [...flags, ...proxy]);
  await cluster.reach({}, ["shop"]);
  const minimal = stage.processes.worker("minimal-proxy", "minimal-proxy");
  const pids = [process.pid, sidecar.pid, ...cluster.coordinators.map(({ pid }) => pid)];
  const ways: Record<WayName, Way> = {
    atomicWrite: { port: front, method: "POST", pids },
    apiWrite: { port: direct, method: "POST", pids },
    plainRead: { port: front, method: "GET", pids: [sidecar.pid] },
    minimalRead: { port: await minimal.call<number>("serve", direct), method: "GET", pids: [minimal.pid] },
  };
  const orders = (): number => Number(database.prepare("SELECT count(*) FROM orders").pluck().get());
  let restingMiB: number | undefined;

  return async (round, seconds) => {
    const before = orders();
    const { cpuMs, writes } = await measureWays(ways, (1_000 * seconds) / TURNS);
    restingMiB ??= processMiB(sidecar.pid);
    const { peakMiB, bytes } = await download(front, sidecar.pid);
    const violations = [
      ...(orders() - before === writes ? [] : [`${writes} requests have left ${orders() - before} orders`]),
      ...(bytes === DOWNLOAD_MIB * MIB.length ? [] : [`the download had ${bytes} bytes`]),
    ];
    return {
      name: "proxy",
      round,
      cpuMs,
      downloadMiB: Math.max(0, peakMiB - restingMiB),
      compared: writes,
      violations,
    };
  };
}

/** A request without a ticket begins and commits by the HTTP API. Both ways write in a part. */
async function handle(
  { method, url, headers }: IncomingMessage,
  response: ServerResponse,
  database: Database.Database,
  sidecar: string,
): Promise<void> {
  if (url === "/download") return void Readable.from(Array<Buffer>(DOWNLOAD_MIB).fill(MIB)).pipe(response);
  const ticket = headers[TICKET_HEADER.toLowerCase()]?.toString();
  if (ticket === PROBE) return void response.writeHead(400, { [FAILURE_HEADER]: "TICKET_REFUSED" }).end();
  const write = (post: Post): Promise<void> => runPart(post, database, WRITE);
  if (ticket !== undefined) await write(poster(sidecar, { [TICKET_HEADER]: ticket }));
  else if (method === "POST") await transact(sidecar, "shop", write);
  response.end("ok");
}

async function measureWays(
  ways: Record<WayName, Way>,
  turnMs: number,
): Promise<{ cpuMs: ProxyCost["cpuMs"]; writes: number }> {
  const totals = Object.entries(ways).map(([name, way]) => ({ name, ...way, usedMs: 0, requests: 0 }));
  for (let turn = 0; turn < TURNS; turn += 1)
    for (const total of totals) {
      const usedMs = (): number => total.pids.reduce((sum, pid) => sum + processCpuMs(pid), 0);
      const untilMs = performance.now() + turnMs;
      total.usedMs -= usedMs();
      do {
        await send(total.port, total.method, "/orders");
        total.requests += 1;
      } while (performance.now() < untilMs);
      total.usedMs += usedMs();
    }
  return {
    cpuMs: Object.fromEntries(
      totals.map(({ name, usedMs, requests }) => [name, usedMs / requests]),
    ) as ProxyCost["cpuMs"],
    writes: totals.reduce((sum, { method, requests }) => sum + (method === "POST" ? requests : 0), 0),
  };
}

async function download(port: number, pid: number): Promise<{ peakMiB: number; bytes: number }> {
  let peakMiB = processMiB(pid);
  const sampling = setInterval(() => (peakMiB = Math.max(peakMiB, processMiB(pid))), SAMPLE_MS);
  const bytes = await send(port, "GET", "/download").finally(() => clearInterval(sampling));
  return { peakMiB, bytes };
}

/** @returns the length of the response's body */
async function send(port: number, method: string, path: string): Promise<number> {
  const sent = request({ host: "127.0.0.1", port, method, path }).end();
  const [response] = (await once(sent, "response")) as [IncomingMessage];
  let bytes = 0;
  await once(
    response.on("data", (chunk: Buffer) => (bytes += chunk.length)),
    "end",
  );
  if (response.statusCode !== 200) throw new Error(`${method} ${path} has answered ${response.statusCode}.`);
  return bytes;
}
