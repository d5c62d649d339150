/** A sidecar without a database, and Python's client, in front of `nemcon serve` with TLS and a file of callers. */

import { execFile, execFileSync } from "node:child_process";
import { hash } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import Database from "better-sqlite3";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { connect } from "../../../node/client/index.ts";
import { freePorts } from "../../../runtime/host/process/ports.ts";
import { main } from "../../support/command.ts";
import { launch } from "../../support/launch.ts";
import { Server } from "../../support/processes/processes.ts";

const folder = mkdtempSync(join(tmpdir(), "nemcon-sidecar-"));
const fileOf = (name: string): string => join(folder, name);
const [port, closedPort] = await freePorts(2);
const address = `127.0.0.1:${port}`;
const TOKEN = "a-token-of-this-test";
const CALLERS = `shop: { rights: [submit] }
viewer: { rights: [read] }
web: { token: "sha256:${hash("sha256", TOKEN)}", rights: [submit] }
`;
const served = ["serve", `orders=${fileOf("orders.db")}`, "--tls", fileOf("certs"), "--directory", fileOf("data")];
const server = new Server("serve", address, [...served, "--callers", fileOf("callers.yaml")]);

const tlsOf = (caller: string, certs = "certs") => ({
  NEMCON_TLS_AUTHORITY: fileOf("certs/authority.pem"),
  NEMCON_TLS_CERTIFICATE: fileOf(`${certs}/${caller}.pem`),
  NEMCON_TLS_KEY: fileOf(`${certs}/${caller}.key`),
});

beforeAll(async () => {
  const make = (...args: string[]) => execFileSync(process.execPath, [main, "certificates", ...args], { cwd: folder });
  make("--directory", "certs", "--serve", "orders", "--hosts", "127.0.0.1", "--callers", "shop,viewer,stranger");
  make("--directory", "other", "--callers", "shop");
  writeFileSync(fileOf("callers.yaml"), CALLERS);
  new Database(fileOf("orders.db")).exec("CREATE TABLE orders (name)").close();
  if (!(await server.start())) throw new Error(server.stderr);
});

afterAll(async () => {
  await server.kill();
  rmSync(folder, { recursive: true });
});

function count(name: string): unknown {
  const database = new Database(fileOf("orders.db"), { readonly: true });
  onTestFinished(() => void database.close());
  return database.prepare("SELECT count(*) FROM orders WHERE name = ?").pluck().get(name);
}

async function startSidecar(env: object, ...args: string[]) {
  const [local, probes] = await freePorts(2);
  const cwd = mkdtempSync(fileOf("sidecar-"));
  const own = ["--local", `127.0.0.1:${local}`, "--probes", `127.0.0.1:${probes}`];
  const variables = { ...process.env, NEMCON_NODE: "orders", NEMCON_COORDINATORS: address, ...env };
  const running = launch(["sidecar", ...own, ...args], { cwd, env: variables });
  onTestFinished(async () => void (running.child.kill("SIGKILL"), await running.finished));
  await expect.poll(() => running.printed.both, { timeout: 60_000 }).toContain("serves its application");
  const readiness = async () => (await fetch(`http://127.0.0.1:${probes}/readyz`)).status;
  return { ...running, cwd, local: `127.0.0.1:${local}`, readiness };
}

test("it serves the HTTP API and the library under its certificate, keeps no file, and stops cleanly", async () => {
  const sidecar = await startSidecar(tlsOf("shop"));
  await expect.poll(sidecar.readiness).toBe(200);
  const branches = [{ participant: "orders", operations: [{ sql: "INSERT INTO orders VALUES ('keyed')" }] }];
  const response = await fetch(`http://${sidecar.local}/v1/transactions`, {
    method: "POST",
    headers: { "Content-Type": "application/json", "Idempotency-Key": "one" },
    body: JSON.stringify({ branches, answerWhen: "applied" }),
  });
  const client = connect(sidecar.local);
  const repeated = await client.submit({ branches, key: "one" });
  client.close();
  expect([await response.json(), repeated, count("keyed")]).toMatchObject([
    { outcome: "committed" },
    { kind: "committed" },
    1,
  ]);
  const metrics = await (await fetch(`http://${sidecar.local}/metrics`)).text();
  expect(metrics).toMatch(/^nemcon_certificate_expiry_timestamp_seconds \d/m);
  sidecar.child.kill("SIGTERM");
  expect([(await sidecar.finished).code, readdirSync(sidecar.cwd)]).toEqual([0, []]);
});

test("it delivers its subscriptions", async () => {
  const bodies: string[] = [];
  const application = createServer((request, response) => {
    void text(request).then((body) => (bodies.push(body), response.end()));
  });
  const [own] = await freePorts(1);
  await once(application.listen(own, "127.0.0.1"), "listening");
  onTestFinished(() => application.close().closeAllConnections());
  const { local, printed } = await startSidecar(tlsOf("shop"), "--subscribe", `orders/placed=http://127.0.0.1:${own}/`);
  const client = connect(local);
  onTestFinished(() => client.close());
  const operations = [{ message: { topic: "placed", body: "a lamp" } }];
  await client.submit({ branches: [{ participant: "orders", operations }] });
  await expect.poll(() => bodies.join() || printed.both, { timeout: 60_000 }).toContain("a lamp");
});

test.for<[string, object, string]>([
  ["an unknown participant", { ...tlsOf("shop"), NEMCON_NODE: "mistyped" }, "--node has to be the name"],
  ["a caller that the file does not list", tlsOf("stranger"), "stranger"],
  ["a caller that may not submit", tlsOf("viewer"), "viewer"],
  ["a certificate of another authority", tlsOf("shop", "other"), "certificate"],
  ["no certificate", {}, "It uses TLS, and this caller has no certificate"],
])("with %s it is not ready, and says why", async ([, env, why]) => {
  const { printed, readiness } = await startSidecar(env);
  await expect.poll(() => /is not ready: .*/.exec(printed.stderr)?.[0], { timeout: 60_000 }).toContain(why);
  expect(await readiness()).toBe(503);
});

test("it is ready while the cluster is down, so that plain requests pass", async () => {
  const { readiness } = await startSidecar({ ...tlsOf("shop"), NEMCON_COORDINATORS: `127.0.0.1:${closedPort}` });
  await expect.poll(readiness, { timeout: 60_000 }).toBe(200);
});

test.for<[string[], object, RegExp]>([
  [[], {}, /give --database .* or else --node/],
  [["--node", "orders", "--parts", "allowed"], {}, /--parts: parts: only a participant has this key/],
  [["--node", "orders", "--listen", "127.0.0.1:1"], {}, /the address of --local/],
  [["--node", "orders", "--local", "0.0.0.0:0"], {}, /can be reached from other machines/],
  [["--node", "orders", "--database", ""], {}, /--database/],
])("%j with %j is refused before the application starts", async ([args, env, why]) => {
  const options = { env: { ...process.env, NEMCON_COORDINATORS: address, ...env } };
  const { code, stdout, stderr } = await launch(["sidecar", ...args, "--", "echo", "started"], options).finished;
  expect([code === 0, stdout, stderr]).toEqual([false, "", expect.stringMatching(why)]);
});

test("a participant's variable is named as unused, since another process of the machine may need it", async () => {
  const { printed } = await startSidecar({ ...tlsOf("shop"), NEMCON_JOURNAL: "postgres://journal@db/journal" });
  expect(printed.stderr).toContain("NEMCON_JOURNAL has no effect: only a participant has this key");
});

describe("Python's client", () => {
  const PYTHONPATH = fileURLToPath(new URL("../../../python/src", import.meta.url));
  const order = (name: string, timeoutS = 60) => `
try:
    nemcon.transact(lambda tx: tx.on("orders").sql("INSERT INTO orders VALUES (?)", ["${name}"]), timeout_s=${timeoutS})
    print("committed")
except nemcon.NemconError as error:
    print(error.reason, error)`;
  const python = async (env: object, code: string): Promise<string> => {
    const variables = { ...process.env, PYTHONPATH, NEMCON_URL: `https://${address}`, ...env };
    const { stdout, stderr } = await promisify(execFile)("python3", ["-Bc", `import nemcon\n${code}`], {
      env: variables,
    });
    return stdout + stderr;
  };
  const { NEMCON_TLS_AUTHORITY } = tlsOf("");

  test.for<[string, object]>([
    ["a certificate", tlsOf("shop")],
    ["a token", { NEMCON_TLS_AUTHORITY, NEMCON_CALLER_TOKEN: TOKEN }],
  ])("commits with %s", async ([name, env]) => {
    expect(await python(env, order(name))).toBe("committed\n");
    await expect.poll(() => count(name)).toBe(1);
  });

  test.for<[string, object, RegExp]>([
    ["a wrong token", { NEMCON_TLS_AUTHORITY, NEMCON_CALLER_TOKEN: "wrong" }, /^CALLER_REFUSED/],
    ["a token that no header can have", { NEMCON_CALLER_TOKEN: "secret\n" }, /^CONFIG_INVALID(?!.*secret)/s],
    ["a certificate without its key", { ...tlsOf("shop"), NEMCON_TLS_KEY: "" }, /^CONFIG_INVALID/],
    ["a missing file", tlsOf("missing"), /^CONFIG_INVALID.*missing\.pem/],
    ["no authority", {}, /certificate verify failed.*Check NEMCON_TLS_AUTHORITY/],
    ["a certificate of another authority", tlsOf("shop", "other"), /Check NEMCON_TLS_AUTHORITY/],
  ])("says what is wrong with %s", async ([, env, why]) => {
    expect(await python(env, order("refused", 2))).toMatch(why);
  });

  test("follows renewed files, and keeps the old ones while only one has changed", async () => {
    mkdirSync(fileOf("renewed"));
    const put = (caller: string, kind: string) =>
      `\nshutil.copy("${fileOf(`certs/${caller}.${kind}`)}", "${fileOf(`renewed/own.${kind}`)}")`;
    const steps = [put("shop", "pem"), put("shop", "key"), order("old")];
    steps.push(put("viewer", "pem"), order("half"), put("viewer", "key"), order("new"));
    const printed = await python(tlsOf("own", "renewed"), `import shutil${steps.join("")}`);
    expect(printed).toMatch(/^committed\ncommitted\nCALLER_REFUSED.*viewer/);
  });

  test("sends no token to another machine without TLS", async () => {
    const code = `from nemcon._core.credentials import token_headers\nprint(token_headers("http://nemcon.invalid:7410"))`;
    expect(await python({ NEMCON_CALLER_TOKEN: TOKEN }, code)).toMatch(/^\{\}\nNEMCON_TOKEN_NOT_SENT/);
    expect(await python({ NEMCON_CALLER_TOKEN: TOKEN, NEMCON_PLAINTEXT: "allowed" }, code)).toContain(TOKEN);
  });
});
