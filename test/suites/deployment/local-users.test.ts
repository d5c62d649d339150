/** A port without TLS admits only the server's own user, root, and the users that it is told. */

import { spawn } from "node:child_process";
import { hash } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { connect as connectTo, createServer, type AddressInfo, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { connect } from "../../../node/client/index.ts";
import { openSocketDiagnosis, ownerInTables, userAt } from "../../../runtime/net/port/socket-owner.ts";
import { freePorts } from "../../../runtime/host/process/index.ts";
import { shortLog } from "../../support/command.ts";
import { launch } from "../../support/launch.ts";
import { firstOutput } from "../../support/first-output.ts";

const NOBODY = 65_534;
const RELAY = `
  process.setuid(${NOBODY});
  const [host, port] = process.argv.slice(1);
  const relay = net.createServer((near) => stream.pipeline(near, net.connect(Number(port), host), near, () => {}));
  relay.listen(0, "127.0.0.1", () => console.log(relay.address().port));`;

/** The address of a relay, whose connections to the port are those of the user nobody. */
async function asNobody(port: number, host = "127.0.0.1"): Promise<string> {
  const relay = spawn(process.execPath, ["--eval", RELAY, host, String(port)]);
  onTestFinished(() => void relay.kill());
  return `127.0.0.1:${Number(await firstOutput(relay.stdout))}`;
}

function start(args: readonly string[], env = {}, callers = "") {
  const cwd = mkdtempSync(join(tmpdir(), "nemcon-local-users-"));
  writeFileSync(join(cwd, "shop.db"), "");
  writeFileSync(join(cwd, "callers.yaml"), callers);
  const running = launch(args, { cwd, env: { ...process.env, ...shortLog, ...env } });
  onTestFinished(async () => {
    running.child.kill("SIGKILL");
    await running.finished;
    rmSync(cwd, { recursive: true });
  });
  return running;
}

async function statusOf(address: string, path: string, headers = {}): Promise<number> {
  return (await fetch(`http://${address}${path}`, { headers })).status;
}

async function ready(port: number): Promise<void> {
  await expect.poll(() => statusOf(`127.0.0.1:${port}`, "/readyz"), { timeout: 60_000 }).toBe(200);
}

async function serve(env = {}, callers = ""): Promise<number> {
  const [port = 0] = await freePorts(1);
  start(["serve", "shop=shop.db", "--listen", `127.0.0.1:${port}`], env, callers);
  await ready(port);
  return port;
}

function begin(address: string, token?: string) {
  const client = connect(address, token === undefined ? {} : { token });
  onTestFinished(() => client.close());
  return client.begin();
}

const refused = { reason: "CALLER_REFUSED", message: expect.stringContaining(`NEMCON_LOCAL_USERS=${NOBODY}`) };

describe.runIf(process.platform === "linux" && process.getuid?.() === 0)("another user of the machine", () => {
  test("gets only health checks and metrics, and can't link a node", async () => {
    const port = await serve();
    const stranger = await asNobody(port);

    await expect(begin(stranger)).rejects.toMatchObject(refused);
    const answer = await fetch(`http://${stranger}/v1/transactions/begin`, { method: "POST" });
    expect([answer.status, await answer.text()]).toEqual([403, refused.message]);
    expect(await statusOf(stranger, "/v1/transactions", { authorization: "Bearer guessed" })).toBe(403);
    for (const path of ["/livez", "/readyz", "/metrics"]) expect(await statusOf(stranger, path)).toBe(200);
    const flags = ["--node", "p", "--database", "shop.db", "--listen", "127.0.0.1:0", "--coordinators", stranger];
    const { printed } = start(["participant", ...flags]);
    await expect.poll(() => printed.both, { timeout: 60_000 }).toEqual(refused.message);
    await expect(begin(`127.0.0.1:${port}`)).resolves.toBeDefined();
  });

  test.each(["nobody", String(NOBODY), "all"])("is admitted by localUsers: %s", async (users) => {
    const stranger = await asNobody(await serve({ NEMCON_LOCAL_USERS: `12345,${users}` }));

    await expect(begin(stranger)).resolves.toBeDefined();
    expect(await statusOf(stranger, "/v1/transactions")).toBe(200);
  });

  test("is admitted by a caller's token, and not by the rights of others", async () => {
    const callers = `web: { token: "sha256:${hash("sha256", "secret")}", rights: [submit, read] }\nothers: [submit, read]`;
    const stranger = await asNobody(await serve({ NEMCON_CALLERS: "callers.yaml" }, callers));

    await expect(begin(stranger, "secret")).resolves.toBeDefined();
    expect(await statusOf(stranger, "/v1/transactions", { authorization: "Bearer secret" })).toBe(200);
    await expect(begin(stranger)).rejects.toMatchObject(refused);
    expect(await statusOf(stranger, "/v1/transactions", { authorization: "Bearer not one" })).toBe(403);
  });

  test.each([
    ["with", ["--database", "shop.db", "--node", "other", "--listen", "127.0.0.1:0"]],
    ["without", ["--node", "shop"]],
  ])("can't use the application's port of a sidecar %s a database", async (_, flags) => {
    const coordinator = `127.0.0.1:${await serve()}`;
    const [port = 0] = await freePorts(1);
    start(["sidecar", ...flags, "--coordinators", coordinator, "--local", `127.0.0.1:${port}`]);
    await ready(port);
    const stranger = await asNobody(port);

    await expect(begin(stranger)).rejects.toMatchObject(refused);
    expect(await statusOf(stranger, "/v1/transactions")).toBe(403);
    expect(await statusOf(`127.0.0.1:${port}`, "/v1/transactions")).toBe(200);
  });

  test.each(["127.0.0.1", "::1"])("is found at %s both by sock_diag and in the tables", async (host) => {
    const server = createServer().listen(0, host);
    onTestFinished(() => void server.close());
    await once(server, "listening");
    const [, port] = (await asNobody((server.address() as AddressInfo).port, host)).split(":");
    const near = connectTo(Number(port), "127.0.0.1");
    onTestFinished(() => void near.destroy());
    const [socket] = (await once(server, "connection")) as [Socket];

    expect(openSocketDiagnosis()(socket)).toMatchObject({ user: NOBODY });
    expect(ownerInTables(socket)).toMatchObject(openSocketDiagnosis()(socket) ?? {});
  });

  test("does not pass for root by closing its socket, or by having the port of root's server", async () => {
    const server = createServer({ allowHalfOpen: true }).listen(0, "127.0.0.1");
    onTestFinished(() => void server.close());
    await once(server, "listening");
    const { port } = server.address() as AddressInfo;
    const near = connectTo(port, "127.0.0.1");
    const [[socket]] = (await Promise.all([once(server, "connection"), once(near, "connect")])) as [[Socket], unknown];
    onTestFinished(() => void socket.destroy());
    expect(userAt(socket)).toBe(0);

    await once(near.destroy(), "close");
    expect(userAt(socket)).toBeNull();
    expect(
      userAt({ localAddress: "127.0.0.1", localPort: 1, remoteAddress: "127.0.0.1", remotePort: port }),
    ).toBeNull();
  });
});

test.runIf(process.platform === "linux")("a user that the machine lacks stops the start", async () => {
  const { finished } = start(["serve", "shop=shop.db", "--listen", "127.0.0.1:0"], { NEMCON_LOCAL_USERS: "www-dta" });

  expect(await finished).toMatchObject({ code: 78, stderr: expect.stringContaining('no user "www-dta"') });
});
