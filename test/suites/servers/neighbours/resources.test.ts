/** No client and no statement can take all descriptors or all memory of `nemcon serve`. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { Socket } from "node:net";
import { join } from "node:path";
import Database from "better-sqlite3";
import { describe, expect, onTestFinished, test } from "vitest";
import { connect } from "../../../../node/client/index.ts";
import { freePorts } from "../../../../runtime/host/process/ports.ts";
import { freshDirectory } from "../../../cli/nemcon.ts";
import { main, shortLog } from "../../../support/command.ts";
import { eventually } from "../../../support/processes/processes.ts";

const NAMES = ["shop", "bank"];
const FILES = 256;

async function serve() {
  const cwd = freshDirectory();
  for (const name of NAMES)
    new Database(join(cwd, `${name}.db`)).exec("CREATE TABLE sale (body); CREATE TABLE refund (body)").close();
  const [port = 0] = await freePorts(1);
  const address = `127.0.0.1:${port}`;
  const command = [process.execPath, main, "serve", ...NAMES.map((name) => `${name}=${name}.db`), "--listen", address];
  const env = { ...process.env, ...shortLog };
  const child = spawn("sh", ["-c", `ulimit -n ${FILES} && exec "$@"`, "sh", ...command], { cwd, env, stdio: "ignore" });
  const ended = once(child, "close").then(() => ({ kind: "the process has ended" }));
  const client = connect(address, { defaultTimeoutMs: 600_000 });
  onTestFinished(async () => {
    client.close();
    child.kill("SIGKILL");
    await ended;
  });
  const submit = async (sql: string, names = NAMES): Promise<string> => {
    const branches = names.map((participant) => ({ participant, operations: [{ sql }] }));
    return (await Promise.race([client.submit({ branches }), ended])).kind;
  };
  const isServing = async () => (await submit("INSERT INTO sale SELECT 1").catch(String)) === "committed";
  await eventually("it serves", isServing);
  const peakMib = () => Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${child.pid}/status`, "utf8"))?.[1]) / 1024;
  return { port, address, client, submit, peakMib };
}

describe.skipIf(process.platform !== "linux")("nemcon serve", () => {
  test("closes the connections that would take its last descriptors, and still opens files and processes", async () => {
    const { port, address, client, submit } = await serve();
    const sockets = Array.from({ length: FILES }, () => new Socket().on("error", () => undefined));
    const leave = () => sockets.forEach((socket) => socket.destroy());
    onTestFinished(leave);
    const answers = sockets.map((socket) => {
      socket.connect(port, "127.0.0.1").write(`GET /livez HTTP/1.1\r\nHost: ${address}\r\n\r\n`);
      return new Promise((end) => socket.once("data", () => end("answered")).once("close", () => end("closed")));
    });
    const ends = await Promise.all(answers);
    expect(new Set(ends)).toEqual(new Set(["answered", "closed"]));
    // If the server was held up, the client has given up its connection, and one of the sockets has taken its place.
    sockets[ends.indexOf("answered")]?.destroy();
    expect(await submit("INSERT INTO refund VALUES (1)")).toBe("committed");
    expect((await client.query("shop", "SELECT 1")).rows).toHaveLength(1);
    leave();
    await eventually("it accepts again", () => fetch(`http://${address}/livez`).then(Boolean, () => false));
  });

  test("keeps a sort of 300 MB out of its memory", async () => {
    const { submit, peakMib } = await serve();
    const before = peakMib();
    const sorted = `WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 30000)
      SELECT count(*) FROM (SELECT 1 FROM n GROUP BY i || zeroblob(10000))`;
    expect(await submit(sorted, ["shop"])).toBe("committed");
    expect(peakMib() - before).toBeLessThan(150);
  });
});
