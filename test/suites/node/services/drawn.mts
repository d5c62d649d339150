/** The programs of test/contract/drawn-programs.ts, and their callee: `drawn.mts URL PORT`. */

import { EventEmitter, on, once } from "node:events";
import type { AddressInfo } from "node:net";
import { inspect } from "node:util";
import axios from "axios";
import express from "express";
import knexOf from "knex";
import { Kysely, PostgresDialect } from "kysely";
import { connect } from "nemcon";
import { enlist, NemconError } from "nemcon/orm";
import { Pool } from "pg";

type Job = () => Promise<unknown>;
type Program = Record<
  "call" | "task" | "connection" | "result" | "ending" | "first" | "second" | "url" | "body",
  string
>;

const [connectionString = "", port] = process.argv.slice(2);
const { NEMCON_PARTICIPANT: participant, NEMCON_SERVICES: named = "" } = process.env;
const services = Object.fromEntries(
  named
    .split(",")
    .filter((entry) => entry.startsWith("http://"))
    .map((entry) => entry.split("=") as [string, string]),
);
const savedFetch = fetch;
const pool = new Pool({ connectionString });
const service = enlist(pool, participant === undefined ? {} : { client: connect(), participant, services });
const kysely = new Kysely<{ item: { name: string } }>({ dialect: new PostgresDialect({ pool }) });
const second = knexOf({ client: "pg", connection: connectionString });
enlist(second);

const headers = { "Content-Type": "application/json" };
const insert = (name: string) => pool.query("INSERT INTO item VALUES ($1)", [name]);
const posting = (send: () => typeof fetch) => async (url: string, body: string) => {
  const response = await send()(url, { method: "POST", headers, body });
  if (!response.ok) throw new Error(await response.text());
};

const CALLS: Record<string, (url: string, body: string) => Promise<unknown>> = {
  fetch: posting(() => fetch),
  axios: (url, body) => axios.post(url, body, { headers, proxy: false }),
  "a fetch from before enlist": posting(() => savedFetch),
};

const CONNECTIONS: Record<string, (name: string) => Promise<unknown>> = {
  "the pool": insert,
  "a local transaction of Kysely": (name) =>
    kysely.transaction().execute((db) => db.insertInto("item").values({ name }).execute()),
  "a second pool": async (name) => await second("item").insert({ name }),
};

const settle = (job: Job, { resolve, reject }: PromiseWithResolvers<unknown>) => void job().then(resolve, reject);
const emitter = new EventEmitter().on("job", settle);
/** Its loop belongs to no request. */
const queue = new EventEmitter();
void Array.fromAsync(on(queue, "job"), ([job, ending]) => settle(job, ending));
const handingTo = (take: typeof settle) => (jobs: Job[]) =>
  Promise.all(
    jobs.map((job) => {
      const ending = Promise.withResolvers();
      take(job, ending);
      return ending.promise;
    }),
  );

const TASKS: Record<string, (jobs: Job[]) => Promise<unknown>> = {
  none: (jobs) => Array.fromAsync(jobs, (job) => job()),
  "Promise.all": (jobs) => Promise.all(jobs.map((job) => job())),
  setImmediate: handingTo((...given) => setImmediate(settle, ...given)),
  "an emitter": handingTo((...given) => emitter.emit("job", ...given)),
  "bound jobs in a shared queue": handingTo((job, ending) => queue.emit("job", service.bind(job), ending)),
};

async function work(program: Program): Promise<unknown> {
  const inserted = await insert(program.first);
  await TASKS[program.task]([
    () => CONNECTIONS[program.connection](program.second),
    () => CALLS[program.call](program.url, program.body),
  ]);
  if (program.ending === "throw") throw new Error("the order has failed");
  if (program.ending === "500") return new Response(null, { status: 500 });
  if (program.ending === "rollback-only") service.setRollbackOnly();
  const receipt = { id: 2n ** 53n + 1n, placed: new Date(), items: new Map([[program.second, 2]]) };
  return program.result === "a driver's result" ? inserted : receipt;
}

async function answerOf(key: string | null, run: Job): Promise<object> {
  try {
    if (key === null) return await run().then(() => ({ ended: "returned" }));
    const outcome = await service.transact(run, { key, timeoutMs: 200_000 });
    if (outcome.kind === "committed") return { ended: "returned", value: inspect(outcome.value) };
    return outcome.kind === "aborted" ? { ended: outcome.reason, detail: outcome.detail } : { ended: outcome.kind };
  } catch (error) {
    return { ended: error instanceof NemconError ? error.reason : "own error", detail: String(error) };
  }
}

const app = express().use(service.middleware, express.json());
app.post("/", (request, response) => pool.query(request.body.steps[0]).then(() => response.end()));
app.post("/drawn", (request, response) => {
  let runs = 0;
  const counted = () => ((runs += 1), work(request.body));
  return answerOf(request.body.key, counted).then((answer) => response.json({ detail: "", ...answer, runs }));
});
const server = app.listen(Number(port), "127.0.0.1");
await once(server, "listening");
process.stdout.write(`${(server.address() as AddressInfo).port}\n`);
