/** The manual's job queues commit with their request, and wake their listeners, also after the participant's death. */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Client } from "pg";
import { expect, onTestFinished, test } from "vitest";
import { connect } from "../../../node/client/index.ts";
import { covering } from "../../support/counts.ts";
import { until } from "../../support/databases/cluster.ts";
import { sharedServer } from "../../support/enlist/servers.ts";
import { ReleaseCluster } from "../../released/data/cluster.ts";
import { runIn, type CommandLine } from "../../support/orms.ts";
import { nodeQueues, pythonQueues } from "../../support/queues.ts";
import { examplesOf } from "../../support/manual/page.ts";
import { main } from "../../support/processes/processes.ts";
import * as manual from "../../support/manual/sections.ts";

const example = (words: string): string => examplesOf(manual.jobQueuesRecipe).find((each) => each.includes(words))!;

/** Each program sets its queue up, and adds a job if it has a ticket. */
const inNode = (queue: string, route: string): string => `
import pg from "pg";
import { connect } from "nemcon";
import { enlist } from "nemcon/orm";

const { DATABASE, COORDINATOR, TICKET } = process.env;
const pool = new pg.Pool({ connectionString: DATABASE });
const service = enlist(pool, { client: connect(COORDINATOR), participant: "shop", route: "${route}" });
${example(queue)}
if (TICKET) await service.join(TICKET, () => addJob(7));
process.exit();`;

const IN_PYTHON = `
import os
from sqlalchemy import create_engine
from nemcon.sqlalchemy import enlist

engine = create_engine(os.environ["DATABASE"].replace("postgres:", "postgresql+psycopg2:"))
service = enlist(engine)
${example("procrastinate")}
if os.environ["TICKET"]:
    service.join(os.environ["TICKET"], lambda: add_job(7))
else:
    # With this connector, apply_schema escapes each percent sign twice.
    with engine.begin() as connection:
        connection.connection.cursor().execute(app.schema_manager.get_schema())`;

/** The table of each queue, and the channel on which its workers listen. */
const QUEUES = {
  "graphile-worker": { table: "graphile_worker.jobs", channel: "'jobs:insert'" },
  "pg-boss": { table: "pgboss.job", channel: "'pgboss_' || left(encode(sha224('pgboss'), 'hex'), 24)" },
  procrastinate: { table: "procrastinate_jobs", channel: "'procrastinate_any_queue_v1'" },
};
type QueueName = keyof typeof QUEUES;

const server = sharedServer("postgres");
let databases = 0;

async function programOf(queue: QueueName, route: string, directory: string): Promise<CommandLine> {
  if (queue === "procrastinate") return [...(await pythonQueues()), "-c", IN_PYTHON];
  writeFileSync(join(directory, "main.mjs"), inNode(queue, route));
  return [...(await nodeQueues(directory)), "main.mjs"];
}

async function open(queue: QueueName, route: string) {
  const directory = mkdtempSync(join(tmpdir(), "nemcon-queues-"));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  const program = await programOf(queue, route, directory);
  const database = `shop_${(databases += 1)}`;
  await server().create(database);
  const url = server().urlOf(database);
  const cluster = await ReleaseCluster.open({
    directory,
    coordinators: ["c"],
    databases: { shop: url, other: null },
    hasAcceptors: false,
  });
  onTestFinished(() => cluster.kill());
  writeFileSync(cluster.fileOf("other"), "");
  await cluster.start(cluster.servers, main);
  const client = connect(cluster.addresses[0]);
  onTestFinished(() => client.close());
  const run = (TICKET: string) =>
    runIn(directory, program, { TICKET, DATABASE: url, COORDINATOR: cluster.addresses[0] });
  await run("");
  const heard: unknown[] = [];
  const listener = new Client(url).on("notification", (each) => heard.push(each));
  await listener.connect();
  onTestFinished(() => listener.end());
  await listener.query(`DO $$ BEGIN EXECUTE format('LISTEN %I', ${QUEUES[queue].channel}); END $$`);
  const sql = (...statements: string[]) => server().sql(database, ...statements);
  const request = async (end: "commit" | "abort"): Promise<string> => {
    const tx = await client.begin({ timeoutMs: 120_000 });
    // A second participant makes the branch prepare.
    await tx.on("other").send("orders", 7);
    await tx.on("shop").invite(run);
    const { kind } = await tx[end]();
    await cluster.settled();
    return kind;
  };
  const effects = async () => {
    await until("all is sent", async () => (await sql("TABLE nemcon.notifications")).length === 0);
    const { rowCount } = await listener.query(`TABLE ${QUEUES[queue].table}`);
    return { jobs: rowCount, notifications: heard.length };
  };
  return { cluster, sql, request, effects };
}

test.for([...covering(["graphile-worker", "pg-boss"], ["branch", "own"]), ["procrastinate", "own"]] as const)(
  "a job of %s on the route %s exists, and is announced, only after a commit",
  async ([queue, route]) => {
    const { request, effects } = await open(queue, route);
    expect(await request("abort")).toBe("aborted");
    expect(await effects()).toEqual({ jobs: 0, notifications: 0 });
    expect(await request("commit")).toBe("committed");
    await expect.poll(effects).toEqual({ jobs: 1, notifications: 1 });
  },
);

test("a participant that is killed between the commit and the sending sends after its restart", async () => {
  const { cluster, sql, request, effects } = await open("graphile-worker", "own");
  await sql(
    "CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'not yet'; END $$",
    "CREATE TRIGGER hold AFTER DELETE ON nemcon.notifications EXECUTE FUNCTION refuse()",
  );
  const participant = cluster.named("shop");
  expect(await request("commit")).toBe("committed");
  await until("the participant has warned", () => participant.stderr.includes("sent later: not yet"));
  await participant.kill();
  expect(await sql("DROP FUNCTION refuse CASCADE", "TABLE nemcon.notifications")).toHaveLength(1);
  await participant.start();
  await expect.poll(effects).toEqual({ jobs: 1, notifications: 1 });
});
