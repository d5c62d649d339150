/** Loaded into a server, this delays each fsync of another thread, and then notes how much of the log it has covered. */

import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { setTimeout as sleep } from "node:timers/promises";

const MOST_DELAY_MS = 20;
/** The header of SQLite's index of a log has the count of its frames, and its salt. */
const INDEX_HEADER_BYTES = 48;
/** By log. A close would drop SQLite's locks. */
const indexes = new Map<string, number>();

/** After SIGUSR2, the process dies just before or after the fsync with this number has covered anything. */
const [moment, fatalNumber] = (process.env["KILL_AT_SYNC"] ?? "").split(" ");
let count = Number.NaN;
process.on("SIGUSR2", () => ((count = 0), process.stdout.write("counting\n")));

async function delayed(descriptor: number, done: (error: null) => void): Promise<void> {
  const log = fs.readlinkSync(`/proc/self/fd/${descriptor}`);
  const index = indexes.get(log) ?? fs.openSync(log.replace(/wal$/, "shm"), "r");
  indexes.set(log, index);
  const header = Buffer.alloc(INDEX_HEADER_BYTES);
  fs.readSync(index, header, 0, header.length, 0);
  await sleep(Math.random() * MOST_DELAY_MS);
  count += 1;
  const dieIf = (now: string) =>
    now === moment && count === Number(fatalNumber) && process.kill(process.pid, "SIGKILL");
  dieIf("before");
  fs.writeFileSync(`${log}.next`, header);
  fs.renameSync(`${log}.next`, `${log}.synced`);
  dieIf("after");
  done(null);
}

Object.assign(fs, { fdatasync: delayed });
syncBuiltinESMExports();
