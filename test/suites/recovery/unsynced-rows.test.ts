/** `nemcon serve` goes on while another thread forces its journals. A power failure takes rows on which nothing has relied. */

import { closeSync, globSync, openSync, readFileSync, readSync, rmSync, writeSync } from "node:fs";
import { join } from "node:path";
import { Pool } from "pg";
import { describe, expect, onTestFinished, test } from "vitest";
import { connect, type Client, type Outcome, type Transaction } from "../../../node/client/index.ts";
import { enlist } from "../../../node/enlist/index.ts";
import { freePorts } from "../../../runtime/host/process/ports.ts";
import { freshDirectory } from "../../cli/nemcon.ts";
import { sharedServer } from "../../support/enlist/servers.ts";
import { inSoak } from "../../support/counts.ts";
import { isMissing } from "../../support/database-servers.ts";
import { launch } from "../../support/launch.ts";
import { eventually } from "../../support/processes/processes.ts";

const KINDS = ["parts with a key", "parts", "a submit with a key", "a submit"] as const;
type Kind = (typeof KINDS)[number];
const FAILURES = inSoak ? 60 : 4;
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

  async function openShop(name: string) {
    const names = ["left", "right"].map((side) => `${name}_${side}`);
    for (const each of names) await server().create(each, "CREATE TABLE orders (id int)");
    const pools = names.map((each) => new Pool({ connectionString: server().urlOf(each) }));
    const services = pools.map((pool) => enlist(pool));
    onTestFinished(async () => void (await Promise.all(pools.map((pool) => pool.end()))));
    const [directory, address] = [freshDirectory(), `127.0.0.1:${(await freePorts(1))[0]}`];
    const served = names.map((each) => `${each}=${server().urlOf(each)}`);
    const serve = async (variables = {}) => {
      const env = { ...process.env, ...variables, NODE_OPTIONS: `--import ${import.meta.resolve("./slow-syncs.ts")}` };
      const running = launch(["serve", ...served, "--directory", directory, "--listen", address, "--json"], { env });
      onTestFinished(() => void running.child.kill("SIGKILL"));
      await running.line();
      return running;
    };

    const kinds: Kind[] = [];
    const told: string[] = [];
    const send = (client: Client, id: number): Promise<Outcome> => {
      const sql = `INSERT INTO orders VALUES (${id})`;
      const key = kinds[id]!.includes("key") && { key: `order-${id}`, keyAt: names[0]! };
      const branches = names.map((participant) => ({ participant, operations: [{ sql }] }));
      if (kinds[id]!.includes("submit")) return client.submit({ branches, ...key });
      const work = async (tx: Transaction) => {
        for (const [at, each] of names.entries())
          await tx.on(each).invite((ticket) => services[at]!.join(ticket, () => pools[at]!.query(sql)));
      };
      return client.transact(work, { ...key });
    };
    const order = async (client: Client, kind: Kind) => {
      const id = kinds.push(kind) - 1;
      told[id] = "unknown";
      told[id] = await send(client, id).then((outcome) => outcome.kind, String);
    };
    const committed = () => told.flatMap((kind, id) => (kind === "committed" ? [id] : []));
    const settled = () => eventually("nothing is prepared", async () => (await server().prepared()).length === 0);

    /** Repeats each key first. */
    const expectWhole = async () => {
      await serve();
      await settled();
      const client = connect(address);
      onTestFinished(() => client.close());
      for (const [id, kind] of kinds.entries()) if (kind.includes("key")) told[id] = (await send(client, id)).kind;
      const [left = [], right] = await Promise.all(
        names.map(async (each) => (await server().sql(each, "SELECT id FROM orders ORDER BY id")).flat().map(Number)),
      );
      expect(right).toEqual([...new Set(left)]);
      expect(left).toEqual(right);
      expect(left.filter((id) => told[id] === "committed" || told[id] === "aborted")).toEqual(committed());
      expect(told.filter((outcome, id) => kinds[id]!.includes("key") && outcome !== "committed")).toEqual([]);
    };
    return { directory, address, serve, order, committed, settled, expectWhole };
  }

  test(
    "keeps each answer, and both databases alike, when it loses all that no fsync has covered",
    async () => {
      const { directory, address, serve, order, committed, expectWhole } = await openShop("under_load");
      let [lost, placed] = [0, 0];
      for (let failure = 0; failure < FAILURES; failure += 1) {
        const [running, client, wanted] = [await serve(), connect(address), committed().length + 20];
        const callers = Array.from({ length: AT_ONCE }, async () => {
          while (!running.child.killed) await order(client, KINDS[(placed += 1) % KINDS.length]!);
        });
        await eventually("orders commit", () => Promise.resolve(committed().length >= wanted));
        running.child.kill("SIGKILL");
        await running.finished;
        client.close();
        await Promise.all(callers);
        lost += loseUnsynced(directory);
      }
      await expectWhole();
      expect(lost).toBeGreaterThan(0);
    },
    60_000 * FAILURES,
  );

  const aims = KINDS.flatMap((kind) => ["before", "after"].map((moment) => [moment, kind] as const));
  test.for(aims.slice(0, inSoak ? aims.length : 1))(
    "does so after a power failure just %s each forced write of %s",
    async ([moment, kind]) => {
      const { directory, address, serve, order, settled, expectWhole } = await openShop(
        `aim_${moment}_${KINDS.indexOf(kind)}`,
      );
      // An order has two votes, the decision and two outcomes. Those of the order before it may come first.
      let lost = 0;
      for (let write = 1; write <= 7; write += 1) {
        const [running, client] = [await serve({ KILL_AT_SYNC: `${moment} ${write}` }), connect(address)];
        await settled();
        // Each log then has an fsync, whose note says where to cut it.
        await order(client, kind);
        running.child.kill("SIGUSR2");
        await running.line();
        const isOver = running.finished.then(() => client.close());
        while (running.child.signalCode === null) await order(client, kind);
        await isOver;
        lost += loseUnsynced(directory);
      }
      await expectWhole();
      if (moment === "before") expect(lost).toBeGreaterThanOrEqual(7);
    },
  );
});
