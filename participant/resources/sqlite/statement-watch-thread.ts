/** The thread of statement-watch.ts: it looks at the clock while the participant can't. */

import { writeSync } from "node:fs";
import { workerData } from "node:worker_threads";
import { BEGUN, ENDED, TEXT_BYTES, type Watched } from "./statement-watch.ts";

const LOOK_MS = 500;
const STDERR = 2;

const { counters, text, times } = workerData as Watched;
/** Which statement was under way when it was last looked at, and since when. */
let seen = 0;
let sinceMs = 0;
let isNamed = false;

const timer = setInterval(() => {
  const begun = Atomics.load(counters, BEGUN);
  if (Atomics.load(counters, ENDED) === begun || begun !== seen) {
    seen = begun;
    sinceMs = performance.now();
    isNamed = false;
    return;
  }
  const forMs = performance.now() - sinceMs;
  const statement = new TextDecoder().decode(text.slice(0, Atomics.load(counters, TEXT_BYTES)));
  if (forMs > times.limitMs) {
    say(
      "fatal",
      statement,
      `A statement took longer than times.statementMs (${times.limitMs} ms). This participant exits. Restart it: no prepared branch is lost.`,
    );
    process.kill(process.pid, "SIGKILL");
    // Linux drops that signal if an application with this participant is the first process of its container.
    say("fatal", statement, "Process 1 can't end itself. Restart the container, and give it an init process.");
    return clearInterval(timer);
  }
  if (forMs <= times.warnMs || isNamed) return;
  isNamed = true;
  say(
    "warn",
    statement,
    `A statement has run for ${Math.round(forMs / 1_000)} s and holds up everything at this participant.`,
  );
}, LOOK_MS);

/** The log's own lines are written by the thread that is busy. */
function say(level: string, statement: string, msg: string): void {
  const line = { level, time: new Date().toISOString(), pid: process.pid, statement, msg };
  try {
    writeSync(STDERR, `${JSON.stringify(line)}\n`);
  } catch {
    // Nobody reads it, or it goes into a file on a full disk.
  }
}
