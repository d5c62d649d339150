/** The supervisor of `nemcon dev`: what is held stays down, what dies comes back, what is stopped stays stopped. */

import { existsSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { supervisorNotes } from "../../../cli/dev/tell.ts";
import { Supervisor } from "../../../lab/cluster/supervisor.ts";
import { freshDirectory } from "../../cli/nemcon.ts";
import { isAlive } from "../../support/processes/dev.ts";

const name = "coordinator-1";

/** A supervised coordinator; `events` has what the supervisor told. */
async function supervised(logFile?: string) {
  const directory = freshDirectory();
  const events: string[] = [];
  const back = Promise.withResolvers<number>();
  const supervisor = new Supervisor({
    died: (who, how) => void events.push(`${who} died: ${how}`),
    back: (_who, pid) => back.resolve(pid),
  });
  onTestFinished(() => supervisor.stop());
  const args = ["coordinator", "--node", name, "--listen", "127.0.0.1:0", "--directory", join(directory, name)];
  const pid = await supervisor.start({ name, args, logFile: logFile ?? join(directory, "log") });
  return { supervisor, pid, events, back: back.promise };
}

test("a held server is down until it is released; to release it twice starts one", async () => {
  const { supervisor, pid, events } = await supervised();
  await supervisor.hold(name);
  expect([isAlive(pid), supervisor.pid(name)]).toEqual([false, null]);
  const next = await supervisor.release(name);
  expect(await supervisor.release(name)).toBe(next);
  expect([isAlive(next), next === pid, events]).toEqual([true, false, []]);
});

test("orders that come at once are carried out one after the other, and leave one process", async () => {
  const { supervisor, pid, events } = await supervised();
  const down = supervisor.hold(name);
  const interrupted = supervisor.release(name).catch(String);
  const downAgain = supervisor.hold(name);
  const next = await supervisor.release(name);
  await Promise.all([down, downAgain]);
  expect(await interrupted).toContain("ended before it served (SIGKILL)");
  expect([isAlive(pid), isAlive(next), supervisor.pid(name), supervisor.state(name)]).toEqual([
    false,
    true,
    next,
    "running",
  ]);
  expect(events).toEqual([]);
});

test("a first start that fails is reported, and nobody is told that it is repeated", async () => {
  const events: string[] = [];
  const supervisor = new Supervisor({ died: (who) => void events.push(who), back: (who) => void events.push(who) });
  onTestFinished(() => supervisor.stop());
  const spec = { name, args: ["coordinator", "--listen", "nowhere"], logFile: join(freshDirectory(), "log") };
  await expect(supervisor.start(spec)).rejects.toThrow(/nowhere/);
  expect(events).toEqual([]);
});

test("a server that is killed by others comes back", async () => {
  const { pid, events, back } = await supervised();
  process.kill(pid, "SIGKILL");
  expect(isAlive(await back)).toBe(true);
  expect(events).toEqual([`${name} died: SIGKILL`]);
});

// Each write to this file fails as on a full disk.
test.skipIf(!existsSync("/dev/full"))("a server whose log file lies on a full disk goes on", async () => {
  const { supervisor, pid, events } = await supervised("/dev/full");
  await supervisor.hold(name);
  const next = await supervisor.release(name);
  expect([isAlive(next), next === pid, events]).toEqual([true, false, []]);
});

test("stop ends all, and nothing is started after it", async () => {
  const { supervisor, pid } = await supervised();
  await supervisor.hold(name);
  await supervisor.stop();
  await supervisor.release(name);
  expect([isAlive(pid), supervisor.pids()]).toEqual([false, { [name]: null }]);
});

test("a paused server can be killed, started again and stopped", async () => {
  const { supervisor } = await supervised();
  const states = [supervisor.state(name)];
  supervisor.pause(name);
  states.push(supervisor.state(name));
  await supervisor.hold(name);
  states.push(supervisor.state(name));
  const released = supervisor.release(name);
  await expect.poll(() => supervisor.state(name)).toBe("starting");
  await released;
  states.push(supervisor.state(name));
  expect(states).toEqual(["running", "paused", "stopped", "running"]);
  supervisor.pause(name);
  const pid = supervisor.pid(name) ?? 0;
  // It has to end by itself: the timer after which it would be killed never fires.
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  await supervisor.stop().finally(() => vi.useRealTimers());
  expect(isAlive(pid)).toBe(false);
});

test("a server that can't start is reported with its own reason", async () => {
  const directory = freshDirectory();
  const supervisor = new Supervisor({ died: () => undefined, back: () => undefined });
  onTestFinished(() => supervisor.stop());
  const args = [
    "participant",
    "--node",
    "p",
    "--coordinators",
    "127.0.0.1:9",
    "--database",
    join(directory, "none.db"),
  ];
  await expect(supervisor.start({ name: "p", args, logFile: join(directory, "log") })).rejects.toMatchObject({
    reason: "DATABASE_UNUSABLE",
    message: expect.stringMatching(/^p: There is no database/),
  });
});

test("the reason why a server is refused at its restarts is printed once, and the server is back when it is mended", async () => {
  const [directory, notes] = [join(freshDirectory(), name), [] as string[]];
  const events = supervisorNotes({ note: (text) => void notes.push(text) });
  const died = vi.spyOn(events, "died");
  const supervisor = new Supervisor(events);
  onTestFinished(() => supervisor.stop());
  const args = ["coordinator", "--node", name, "--listen", "127.0.0.1:0", "--directory", directory];
  process.kill(await supervisor.start({ name, args, logFile: `${directory}.log` }), "SIGKILL");
  renameSync(directory, `${directory}.away`);
  writeFileSync(directory, "no directory");
  await expect.poll(() => died.mock.calls.length).toBeGreaterThan(2);
  rmSync(directory);
  renameSync(`${directory}.away`, directory);
  await expect.poll(() => notes.at(-1)).toContain("is back");
  expect(notes.slice(0, -1)).toEqual([expect.stringContaining("SIGKILL"), expect.stringContaining(directory)]);
});
