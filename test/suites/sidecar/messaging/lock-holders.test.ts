/** Many processes that want one lock, and are stopped for longer than they may have it: no old token has an effect. */

import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import Database from "better-sqlite3";
import { afterEach, beforeEach, expect, test } from "vitest";
import type { LockHolderLine, LockHolderOptions } from "./lock-holder.ts";
import { Cluster, eventually } from "../../../support/processes/processes.ts";
import { inSoak } from "../../../support/counts.ts";

const script = fileURLToPath(new URL("lock-holder.ts", import.meta.url));
const PROCESSES = 4;
const HOLDERS = inSoak ? 200 : 40;
/** Each holder whose token this number divides is stopped. */
const STOPS_AT = 8;

let cluster: Cluster;
const children: ChildProcess[] = [];
beforeEach(async () => {
  cluster = await Cluster.open({ customers: 1 });
  const database = new Database(cluster.banks[1]!.file);
  database.exec("CREATE TABLE written (number INTEGER PRIMARY KEY AUTOINCREMENT, token INTEGER NOT NULL)");
  database.close();
  await cluster.start();
});
afterEach(async () => {
  for (const child of children) child.kill("SIGKILL");
  await cluster.close();
});

test(`${HOLDERS} holders, some of which are stopped while others have the lock: tokens are written in their order`, async () => {
  const options: LockHolderOptions = {
    address: cluster.coordinator.address,
    at: "bank-a",
    writesAt: "bank-b",
    holders: HOLDERS / PROCESSES,
    keepMs: 1_000,
    stopsAt: STOPS_AT,
  };
  const lines: LockHolderLine[] = [];
  /** Processes that are stopped, by the token that they have. */
  const stopped = new Map<number, ChildProcess>();
  const overtaken = new Set<number>();
  let running = PROCESSES;
  const resumed: Promise<void>[] = [];
  const resume = (token: number, child: ChildProcess): void => {
    stopped.delete(token);
    const goesOn = async (): Promise<boolean> => {
      // It may be about to stop.
      child.kill("SIGCONT");
      return lines.some((line) => line.token === token && line.step === "second");
    };
    resumed.push(eventually(`the holder of ${token} goes on`, goesOn));
  };
  /** If all that still run are stopped, no later holder comes. */
  const continueLast = (): void => {
    if (stopped.size < running) return;
    for (const [token, child] of stopped) resume(token, child);
  };
  const run = async (): Promise<number | null> => {
    const child = spawn(process.execPath, [script, JSON.stringify(options)], {
      stdio: ["ignore", "pipe", "inherit"],
    });
    children.push(child);
    createInterface({ input: child.stdout }).on("line", (text) => {
      const line = JSON.parse(text) as LockHolderLine;
      lines.push(line);
      if (line.step === "second") return;
      // A later holder has written its token: whoever is stopped goes on with an old one.
      for (const [token, other] of stopped)
        if (token < line.token) {
          overtaken.add(token);
          resume(token, other);
        }
      if (line.isStopped) stopped.set(line.token, child);
      continueLast();
    });
    const [code] = (await once(child, "close")) as [number | null];
    running -= 1;
    continueLast();
    return code;
  };
  const codes = await Promise.all(Array.from({ length: PROCESSES }, run));
  expect(codes).toEqual(codes.map(() => 0));
  await Promise.all(resumed);
  await cluster.settled();

  const late = lines.filter(({ step, token }) => step === "second" && overtaken.has(token));
  expect(late.length).toBeGreaterThan(HOLDERS / STOPS_AT / 2);
  expect(late.filter(({ outcome }) => outcome !== "LOCK_LOST")).toEqual([]);
  const database = new Database(cluster.banks[1]!.file, { readonly: true });
  const tokens = database.prepare<[], number>("SELECT token FROM written ORDER BY number").pluck().all();
  database.close();
  expect(tokens).toEqual(tokens.toSorted((a, b) => a - b));
  expect(tokens.length).toBe(lines.filter(({ outcome }) => outcome === "committed").length);
  expect(lines.length).toBe(2 * HOLDERS);
});
