/** On SQLite, requests whose handlers can run only once take turns (node/enlist/README.md#conflicts-on-sqlite). */

import { randomUUID } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import Database from "better-sqlite3";
import { afterAll, beforeAll, expect, test } from "vitest";
import { embed } from "../../../../node/embedded/index.ts";
import { enlistSqlite, type EnlistOptions } from "../../../../node/enlist/index.ts";
import { patchingHttp } from "../../../node/enlist/globals.ts";
import { serveHttp } from "../../../support/http-server.ts";

let directory: string;
let client: Awaited<ReturnType<typeof embed>>;

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), "nemcon-single-runs-"));
  const database = join(directory, "site.db");
  new Database(database).exec("CREATE TABLE user (id TEXT PRIMARY KEY)").close();
  client = await embed({ directory, participants: { site: { database } } });
});
afterAll(async () => {
  await client.close();
  rmSync(directory, { recursive: true });
});

const open = () => new Database(join(directory, "site.db"));

type Service = ReturnType<typeof enlistSqlite>;

async function worker(
  handle: (service: Service, path?: string) => Promise<unknown>,
  options: Pick<EnlistOptions, "atomicRequests"> = {},
) {
  const timeoutMs = 60_000;
  const own = { atomicRequests: { when: () => true, timeoutMs }, idempotency: { user: () => "ann", timeoutMs } };
  const url = await serveHttp((request, response) =>
    service.middleware(request, response, () => handle(service, request.url).then(() => response.end())),
  );
  const service = patchingHttp(() =>
    enlistSqlite({ client, participant: "site", services: { [url]: "site" }, open, ...own, ...options }),
  );
  return url;
}

const post = async (url: string, headers = {}) => (await fetch(url, { method: "POST", headers })).status;
const insert = (service: Service) => service.query("INSERT INTO user VALUES (?)", [randomUUID()]);
const scanAndInsert = (service: Service) => service.query("SELECT count(*) FROM user").then(() => insert(service));
const eight = (send: (at: number) => Promise<number>) => Promise.all(Array.from({ length: 8 }, (_, at) => send(at)));

test("requests that scan and write one table all commit, with or without a key", async () => {
  const url = await worker(scanAndInsert);
  const statuses = await eight((at) => post(url, at % 2 === 0 ? {} : { "idempotency-key": randomUUID() }));
  expect(new Set(statuses)).toEqual(new Set([200]));
});

test("a request's calls to its own service pass the queue with their tickets", async () => {
  const url: string = await worker(async (service, path) => {
    await scanAndInsert(service);
    if (path !== "/") return;
    for (const step of ["/first", "/second"]) await post(url + step);
  });
  expect(new Set(await eight(() => post(url)))).toEqual(new Set([200]));
});

test("two workers whose requests await each other's queues do not deadlock", async () => {
  const bothRun = Promise.withResolvers<void>();
  const inner = bothRun.promise.then(() => Promise.all(urls.map((url) => post(`${url}/inner`))));
  let begun = 0;
  const handle = async (service: Service, path?: string): Promise<void> => {
    await insert(service);
    if ((begun += 1) === 2) bothRun.resolve();
    if (path === "/") await inner;
  };
  const options = { atomicRequests: { when: () => true, timeoutMs: 15_000 } };
  const urls = [await worker(handle, options), await worker(handle, options)];
  expect([...(await Promise.all(urls.map((url) => post(url)))), ...(await inner)]).toEqual([200, 200, 200, 200]);
});
