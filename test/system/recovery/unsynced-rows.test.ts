/** `nemcon serve` goes on while another thread forces its journals. A power failure takes rows on which nothing has relied. */

import { closeSync, globSync, openSync, readFileSync, readSync, rmSync, writeSync } from "node:fs";
import { join } from "node:path";
import { Pool } from "pg";
import { describe, expect, onTestFinished, test } from "vitest";
import { connect, type Client, type Outcome } from "../../../client/index.ts";
import { enlist } from "../../../orm/index.ts";
import { freePorts } from "../../../runtime/process/ports.ts";
import { freshDirectory } from "../../cli/nemcon.ts";
import { sharedServer } from "../../integration/databases/enlist/servers.ts";
import { inSoak } from "../../support/counts.ts";
import { isMissing } from "../../support/database-servers.ts";
import { launch } from "../../support/launch.ts";
import { eventually } from "../processes.ts";

const NAMES = ["left", "right"].map((name) => `unsynced_${name}`);
const FAILURES = inSoak ? 60 : 5;
const AT_ONCE = 9;
const [LOG_HEADER_BYTES, FRAME_HEADER_BYTES] = [32, 24];

/** Makes each log end where its last fsync began. @returns how many have lost a frame */
function loseUnsynced(directory: string): number {
  return globSync(join(directory, "**/*-wal.synced")).filter((note) => {
    const [synced, header, frame] = [readFileSync(note), Buffer.alloc(LOG_HEADER_BYTES), Buffer.alloc(16)];
    const log = openSync(note.replace(/\.synced$/, ""), "r+");
    readSync(log, header, 0, header.length, 0);
    const end = LOG_HEADER_BYTES + synced.readUInt32LE(16) * (FRAME_HEADER_BYTES + header.readUInt32BE(8));
    readSync(log, frame, 0, frame.length, end);
    const isLost = frame.subarray(8).equals(synced.subarray(32, 40));
    if (isLost) writeSync(log, Buffer.alloc(FRAME_HEADER_BYTES), 0, FRAME_HEADER_BYTES, end);
    closeSync(log);
    rmSync(note);
    return isLost;
  }).length;
}

describe.skipIf(isMissing("postgres") || process.platform !== "linux")("nemcon serve on PostgreSQL", () => {
  const server = sharedServer("postgres");

  test(
    "keeps each answer, and both databases alike, when it loses all that no fsync has covered",
    async () => {
      for (const name of NAMES) await server().create(name, "CREATE TABLE orders (id int)");
      const pools = NAMES.map((name) => new Pool({ connectionString: server().urlOf(name) }));
      const services = pools.map((pool) => enlist(pool));
      onTestFinished(async () => void (await Promise.all(pools.map((pool) => pool.end()))));
      const [directory, address] = [freshDirectory(), `127.0.0.1:${(await freePorts(1))[0]}`];
      const served = NAMES.map((name) => `${name}=${server().urlOf(name)}`);
      const serve = async () => {
        const env = { ...process.env, NODE_OPTIONS: `--import ${import.meta.resolve("./slow-syncs.ts")}` };
        const running = launch(["serve", ...served, "--directory", directory, "--listen", address, "--json"], { env });
        onTestFinished(() => void running.child.kill("SIGKILL"));
        await running.line();
        return running;
      };

      /** A third of the orders are submits, a third have a key, and a third have parts. */
      const order = (client: Client, id: number): Promise<Outcome> => {
        const sql = `INSERT INTO orders VALUES (${id})`;
        const branches = NAMES.map((participant) => ({ participant, operations: [{ sql }] }));
        if (id % 3 < 2) return client.submit({ branches, ...(id % 3 === 1 && { key: `order-${id}` }) });
        return client.transact(async (tx) => {
          for (const [at, name] of NAMES.entries())
            await tx.on(name).invite((ticket) => services[at]!.join(ticket, () => pools[at]!.query(sql)));
        });
      };
      const told: string[] = [];
      const committed = () => told.flatMap((kind, id) => (kind === "committed" ? [id] : []));
      let lost = 0;
      for (let failure = 0; failure < FAILURES; failure += 1) {
        const [running, client, wanted] = [await serve(), connect(address), committed().length + 20];
        const callers = Array.from({ length: AT_ONCE }, async () => {
          while (!running.child.killed) {
            const id = told.push("unknown") - 1;
            told[id] = await order(client, id).then(({ kind }) => kind, String);
          }
        });
        await eventually("orders commit", () => Promise.resolve(committed().length >= wanted));
        running.child.kill("SIGKILL");
        await running.finished;
        client.close();
        await Promise.all(callers);
        lost += loseUnsynced(directory);
      }

      await serve();
      await eventually("nothing is prepared", async () => (await server().prepared()).length === 0);
      const client = connect(address);
      onTestFinished(() => client.close());
      for (const id of told.keys()) if (id % 3 === 1) told[id] = (await order(client, id)).kind;
      const [left = [], right] = await Promise.all(
        NAMES.map(async (name) => (await server().sql(name, "SELECT id FROM orders ORDER BY id")).flat().map(Number)),
      );
      expect(right).toEqual([...new Set(left)]);
      expect(left).toEqual(right);
      expect(left.filter((id) => told[id] === "committed" || told[id] === "aborted")).toEqual(committed());
      expect(lost).toBeGreaterThan(0);
    },
    60_000 * FAILURES,
  );
});
