/** The signals of a sidecar whose application runs below a shell, and has work after its responses. */

import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { request, type IncomingMessage } from "node:http";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { at, placesFor, Sidecars, type Sidecar } from "../../../support/processes/sidecars.ts";

const SIGNALS = ["SIGHUP", "SIGQUIT", "SIGUSR1", "SIGUSR2", "SIGTTIN", "SIGTTOU", "SIGWINCH"] as const;
const SERVER = `
  const seen = [];
  for (const name of ${JSON.stringify(SIGNALS)}) process.on(name, () => seen.push(name));
  process.on("SIGTERM", () => (console.log("got SIGTERM"), process.exit(0)));
  require("node:http").createServer((_, response) => response.end(seen.join())).listen(process.argv[2], "127.0.0.1");`;

const { shop: place } = await placesFor(["shop"]);
const group = new Sidecars();
let sidecar: Sidecar;

const seen = async (port = place.front): Promise<string[]> => (await (await fetch(at(port))).text()).split(",");
const signal = (name: NodeJS.Signals) => sidecar.running!.child.kill(name);
const declare = () => request(`${at(place.local)}/v1/pending-work`, { method: "POST" }).end();
const accepted = async (work = declare()) => ((await once(work, "response")) as [IncomingMessage])[0];
/** A signal that did not wait would arrive within these round trips. */
const seenLater = async (): Promise<string[]> => {
  for (let trip = 0; trip < 20; trip += 1) await sidecar.isReady();
  return seen(place.application);
};

beforeAll(async () => {
  await group.start();
  const file = join(group.directory, "server.cjs");
  writeFileSync(file, SERVER);
  const command = ["sh", "-c", '"$0" "$1" "$2" && true', process.execPath, file, String(place.application)];
  const args = ["--times-stop-ms", "60s", "--", ...command];
  sidecar = group.add(place, { database: join(group.directory, "shop.db"), callees: {}, args });
  await sidecar.start();
});

afterAll(() => group.close());

test.each(SIGNALS)("%s reaches the application and not its shell, and the proxy serves on", async (name) => {
  signal(name);
  await expect.poll(() => seen()).toContain(name);
  expect(await seenLater()).toContain(name);
});

test("a reload waits for pending work, and keeps the application from declaring more meanwhile", async () => {
  const before = await seen();
  const first = await accepted();
  signal("SIGUSR2");
  expect(await seenLater()).toEqual(before);
  let second: IncomingMessage | null = null;
  const later = accepted().then((response) => (second = response));
  expect([await seenLater(), second]).toEqual([before, null]);
  first.destroy();
  (await later).destroy();
  await expect.poll(() => seen()).toEqual([...before, "SIGUSR2"]);
});

test("a stop waits for pending work", async () => {
  const work = await accepted();
  const stopped = sidecar.kill("SIGTERM");
  await expect.poll(() => sidecar.isReady()).toBe(false);
  await seenLater();
  expect(sidecar.said).not.toContain("got SIGTERM");
  work.destroy();
  await stopped;
  await expect.poll(() => sidecar.said).toContain("got SIGTERM");
});
