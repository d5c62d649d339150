/**
 * Order, payment, shipping: three databases, two workers for each step, and every process killed in turn. Each order is
 * booked once in each database, and those of a customer in their order. `ORDERS=5000` runs as many, with a kill for each
 * hundred.
 */

import { spawn, type ChildProcess } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import Database from "better-sqlite3";
import { afterAll, beforeAll, expect, test } from "vitest";
import { connect, newKey, type Client } from "../../../../node/client/index.ts";
import { Cluster, progresses } from "../../../support/processes/processes.ts";
import { inSoak } from "../../../support/counts.ts";

const script = fileURLToPath(new URL("pipeline-worker.ts", import.meta.url));
const CUSTOMERS = 10;
const ORDERS = Number(process.env["ORDERS"] ?? (inSoak ? 500 : 200));
/** Orders between two kills, once each process was killed. */
const BETWEEN_KILLS = 100;

/** A worker process, over all its lives. */
class PipelineWorker {
  private readonly args: readonly string[];
  private child: ChildProcess | null = null;
  stderr = "";

  constructor(args: readonly string[]) {
    this.args = args;
    this.start();
  }

  start(): void {
    const child = spawn(process.execPath, [script, ...this.args], { stdio: ["ignore", "ignore", "pipe"] });
    child.stderr.on("data", (text: Buffer) => (this.stderr += text.toString()));
    this.child = child;
  }

  async kill(): Promise<void> {
    const { child } = this;
    if (child === null || child.exitCode !== null) return;
    const ended = new Promise((resolve) => child.once("close", resolve));
    child.kill("SIGKILL");
    await ended;
  }
}

let cluster: Cluster;
let client: Client;
let workers: readonly PipelineWorker[];
beforeAll(async () => {
  cluster = await Cluster.open({ banks: 3, standbys: 1 });
  for (const { file } of cluster.banks) {
    const database = new Database(file);
    database.exec("CREATE TABLE booked (number INTEGER PRIMARY KEY, id INTEGER NOT NULL, customer INTEGER NOT NULL)");
    database.close();
  }
  await cluster.start();
  await cluster.meshed();
  const addresses = [cluster.coordinator, ...cluster.standbys].map(({ address }) => address);
  client = connect(addresses, { defaultTimeoutMs: 60_000, retryBudget: { ratio: 1, reserve: 1_000 } });
  const steps = [
    ["orders", "bank-a", "bank-b"],
    ["booked", "bank-b", "bank-c"],
  ];
  workers = [...steps, ...steps].map((step) => new PipelineWorker([addresses.join(","), ...step]));
});
afterAll(async () => {
  await Promise.all(workers.map((worker) => worker.kill()));
  client.close();
  await cluster.close();
});

/** Sends a customer's orders one after the other, each until it is known to be committed. */
async function order(customer: number): Promise<void> {
  for (let id = customer; id < ORDERS; id += CUSTOMERS) {
    const message = { topic: "orders", key: String(customer), body: { id, customer } };
    const insert = { sql: "INSERT INTO booked (id, customer) VALUES (?, ?)", parameters: [id, customer] };
    const request = { key: newKey(), branches: [{ participant: "bank-a", operations: [insert, { message }] }] };
    // Repeats without a pause would take the processors from the process that starts.
    while ((await client.submit(request).catch(() => null))?.kind !== "committed") await sleep(100);
  }
}

function booked(file: string): { readonly id: number; readonly customer: number }[] {
  const database = new Database(file, { readonly: true });
  try {
    return database
      .prepare<[], { readonly id: number; readonly customer: number }>(
        "SELECT id, customer FROM booked ORDER BY number",
      )
      .all();
  } finally {
    database.close();
  }
}

test(`${ORDERS} orders, whatever dies`, async () => {
  const ordering = Promise.all(Array.from({ length: CUSTOMERS }, (_, customer) => order(customer)));
  const last = cluster.banks.at(-1)?.file ?? "";
  const processes = [...cluster.servers, ...workers];
  for (let turn = 0; turn < processes.length || booked(last).length + BETWEEN_KILLS < ORDERS; turn += 1) {
    const victim = processes[turn % processes.length];
    await victim?.kill();
    await victim?.start();
    const shipped = booked(last).length + BETWEEN_KILLS;
    if (turn < processes.length) continue;
    await progresses("orders are shipped", () => booked(last).length, Math.min(shipped, ORDERS), 60_000);
  }
  await ordering;
  await progresses(
    () => `orders are shipped; ${workers.map(({ stderr }) => stderr).join("")}`,
    () => booked(last).length,
    ORDERS,
    60_000,
  );
  for (const { name, file } of cluster.banks) {
    const rows = booked(file);
    expect(
      rows.map(({ id }) => id).toSorted((a, b) => a - b),
      name,
    ).toEqual(Array.from({ length: ORDERS }, (_, id) => id));
    for (let customer = 0; customer < CUSTOMERS; customer += 1) {
      const own = rows.filter((row) => row.customer === customer).map(({ id }) => id);
      expect(own, `${name}, customer ${customer}`).toEqual(own.toSorted((a, b) => a - b));
    }
  }
});
