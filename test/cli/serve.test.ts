/**
 * Servers as processes: the ready line, the clean end, what keeps one from starting. All tests at once: a server that nobody
 * links with is ready only after a while.
 */

import { once } from "node:events";
import { existsSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test as alone } from "vitest";
import { freePorts } from "../../runtime/host/process/ports.ts";
import { freshDirectory, nemcon, serving, start, type Running } from "./nemcon.ts";

const test = alone.concurrent;

function coordinator(directory: string): string[] {
  return ["coordinator", "--node", "c1", "--directory", directory];
}

function acceptorOf(directory: string, cluster: string): string[] {
  return ["acceptor", "--node", "a1", "--directory", directory, "--cluster", cluster];
}

test("the ready line is the first of stdout, and says where", async ({ onTestFinished }) => {
  const directory = freshDirectory(onTestFinished);
  const { ready, child, finished } = await serving(coordinator(directory), onTestFinished);
  expect(ready).toMatchObject({
    ready: true,
    role: "coordinator",
    node: "c1",
    cluster: "nemcon",
    directory,
    pid: child.pid,
  });
  expect(ready["address"]).toMatch(/^127\.0\.0\.1:[1-9]\d*$/);
  child.kill("SIGTERM");
  expect((await finished).stdout.trim().split("\n")).toHaveLength(1);
});

test("a participant serves no database that is not there, and makes none", async ({ onTestFinished }) => {
  const directory = freshDirectory(onTestFinished);
  const database = join(directory, "typo.db");
  const args = ["participant", "--node", "a", "--database", database, "--coordinators", "127.0.0.1:1"];
  const { code, stderr } = await nemcon([...args, "--listen", "127.0.0.1:0"]);
  expect(code).toBe(78);
  expect(stderr).toContain(`There is no database ${database}`);
  expect(readdirSync(directory)).toEqual([]);
});

test.for(["SIGTERM", "SIGINT"] as const)("%s ends a server cleanly", async (signal, { onTestFinished }) => {
  const { child, finished } = await serving(coordinator(freshDirectory(onTestFinished)), onTestFinished);
  child.kill(signal);
  expect(await finished).toMatchObject({ code: 0, signal: null });
});

/** What a server has said on stderr when it is ready. */
function saidWhenReady({ child }: Running): Promise<string> {
  return new Promise((resolve) => {
    let text = "";
    child.stderr.on("data", (chunk: Buffer) => {
      text += chunk.toString();
      if (text.includes("Ctrl-C stops it.")) resolve(text);
    });
  });
}

test("without --json people are told on stderr", async ({ onTestFinished }) => {
  const server = start([...coordinator(freshDirectory(onTestFinished)), "--listen", "127.0.0.1:0"]);
  const { child, finished } = server;
  expect(await saidWhenReady(server)).toContain("The coordinator c1 serves on 127.0.0.1:");
  child.kill("SIGINT");
  expect(await finished).toMatchObject({ code: 0, stdout: "" });
});

test("a machine of a cluster says where its page is", async ({ onTestFinished }) => {
  const config = join(freshDirectory(onTestFinished), "cluster.yaml");
  const [port] = await freePorts(1);
  writeFileSync(config, `tls: certs\nmachines: { m1: { address: "127.0.0.1:${port}" } }\n`);
  await nemcon(["certificates", "--config", config]);
  const server = start(["serve", "--config", config, "--machine", "m1"]);
  const { child, finished } = server;
  expect(await saidWhenReady(server)).toContain(`Its page is https://127.0.0.1:${port}/.`);
  child.kill("SIGINT");
  expect(await finished).toMatchObject({ code: 0, stdout: "" });
});

test("the log is JSON lines on stderr", async ({ onTestFinished }) => {
  const { child, finished } = await serving(
    [...coordinator(freshDirectory(onTestFinished)), "--log-level", "debug"],
    onTestFinished,
  );
  child.kill("SIGTERM");
  const lines = (await finished).stderr.split("\n").filter((line) => line !== "");
  for (const line of lines) expect(JSON.parse(line)).toMatchObject({ node: "c1", role: "coordinator" });
});

test("a log that nobody reads any more does not keep a server from its end", async ({ onTestFinished }) => {
  const { child } = await serving(
    [...coordinator(freshDirectory(onTestFinished)), "--log-level", "trace"],
    onTestFinished,
  );
  child.stderr.destroy();
  // On its streams only what its end brings is left: the exit itself is waited for.
  const exited = once(child, "exit");
  child.kill("SIGTERM");
  expect(await exited).toEqual([0, null]);
});

describe("a second server", () => {
  test("on the same directory is told to try again", async ({ onTestFinished }) => {
    const directory = freshDirectory(onTestFinished);
    await serving(coordinator(directory), onTestFinished);
    const { code, stdout } = await nemcon([...coordinator(directory), "--listen", "127.0.0.1:0", "--json"]);
    expect(code).toBe(75);
    expect(stdout).toContain("JOURNAL_LOCKED");
  });

  test("on the same port is told who holds it", async ({ onTestFinished }) => {
    const { address, child } = await serving(coordinator(freshDirectory(onTestFinished)), onTestFinished);
    const directory = join(freshDirectory(onTestFinished), "d");
    const { code, stdout } = await nemcon([...coordinator(directory), "--listen", address, "--json"]);
    expect(code).toBe(75);
    const { error } = JSON.parse(stdout) as { error: { reason: string; message: string } };
    expect(error.reason).toBe("PORT_TAKEN");
    expect(error.message).toContain(process.platform === "linux" ? String(child.pid) : address);
    expect(existsSync(directory), "a start that fails for its port writes nothing").toBe(false);
  });
});

test("another node's directory is refused", async ({ onTestFinished }) => {
  const directory = freshDirectory(onTestFinished);
  const acceptor = await serving(acceptorOf(freshDirectory(onTestFinished), "nemcon"), onTestFinished);
  const known = [...coordinator(directory), "--acceptors", `a1@${acceptor.address}`];
  const { child, finished } = await serving(known, onTestFinished);
  child.kill("SIGTERM");
  await finished;
  const other = ["coordinator", "--node", "c2", "--directory", directory, "--listen", "127.0.0.1:0", "--json"];
  const { code, stdout } = await nemcon(other);
  expect(code).toBe(78);
  expect(stdout).toContain("JOURNAL_FOREIGN");
});

test("a server whose peers are of another cluster is not ready, says why, and starts when that is corrected", async ({
  onTestFinished,
}) => {
  const acceptor = await serving(acceptorOf(freshDirectory(onTestFinished), "shop"), onTestFinished);
  const args = [...coordinator(freshDirectory(onTestFinished)), "--acceptors", `a1@${acceptor.address}`];
  const wrong = await serving(args, onTestFinished);
  expect(wrong.ready).toMatchObject({
    ready: false,
    cluster: "nemcon",
    reason: "CLUSTER_MISMATCH",
    message: expect.stringContaining('a1 to "shop"') as string,
  });
  wrong.child.kill("SIGTERM");
  await wrong.finished;
  const { ready } = await serving([...args, "--cluster", "shop"], onTestFinished);
  expect(ready).toMatchObject({ ready: true, cluster: "shop" });
});
