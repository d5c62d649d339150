/** Nodes on several addresses, with TLS: who has no certificate of the authority, or another one's, gets nowhere. */

import { execFile } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect as connectTls } from "node:tls";
import { promisify } from "node:util";
import { Client as GrpcClient, status } from "@grpc/grpc-js";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { makeCertificates } from "../../../cli/certificates/make.ts";
import { connect, NemconError, type Client } from "../../../node/client/index.ts";
import { channelOptions } from "../../../runtime/net/grpc/channel.ts";
import { channelTo, securityOf } from "../../../runtime/net/index.ts";
import { rightsOfMethods, services } from "../../../runtime/net/grpc/index.ts";
import { rightsOfEndpoints } from "../../../runtime/api/http/rights.ts";
import { main } from "../../support/processes/dev.ts";
import { eventually } from "../../support/processes/processes.ts";
import { SecuredNodes, type Answer, type Started } from "../../support/deployment/secured.ts";

const nodes = new SecuredNodes();
const { directory, certs } = nodes;
const tlsOf = (name: string, authority?: string) => nodes.tlsOf(name, authority);
const start = (...given: Parameters<SecuredNodes["start"]>) => nodes.start(...given);

let coordinator: Started;
beforeAll(async () => {
  await nodes.certify(
    { "coordinator-1": "127.0.0.2", "bank-a": "127.0.0.3", "bank-b": "127.0.0.4", "bank-c": "127.0.0.6" },
    ["shop", "auditor", "operator", "nobody"],
  );
  writeFileSync(join(directory, "callers.yaml"), "shop: [submit]\nauditor: [read]\noperator: [operate]\n");
  await makeCertificates(join(directory, "others"), [{ name: "shop", hosts: [], isNode: false }], {
    days: 1,
    renew: false,
  });
  for (const bank of ["bank-a", "bank-b", "stranger"]) nodes.createDatabase(bank);
  coordinator = await start("coordinator", "coordinator-1", "127.0.0.2", [
    "--directory=coordinator-1",
    "--callers=callers.yaml",
  ]);
  const dial = ["--coordinators", coordinator.address];
  await start("participant", "bank-a", "127.0.0.3", ["--database", "bank-a.db", ...dial]);
  await start("participant", "bank-b", "127.0.0.4", ["--database", "bank-b.db", ...dial]);
});
afterAll(() => nodes.close());

const branches = ["bank-a", "bank-b"].map((participant) => ({
  participant,
  operations: [{ sql: "UPDATE account SET n = n + 1" }],
}));

/** Asks over HTTP with the certificate of `name`, or without one. null: there was no connection. */
function ask(path: string, name: string | null, body?: string): Promise<Answer | null> {
  return nodes.ask(coordinator.address, path, name === null ? {} : { certificate: name }, body);
}

test("a caller with a certificate runs transactions, over gRPC and HTTP", async () => {
  const client = connect(coordinator.address, { tls: tlsOf("shop") });
  expect(await client.submit({ branches })).toMatchObject({ kind: "committed" });
  client.close();
  expect(await ask("/v1/transactions", "shop", JSON.stringify({ branches }))).toMatchObject({ status: 200 });
});

/** Whether a transaction reaches the coordinator. */
async function isSent(client: Client): Promise<boolean> {
  const unreachable = (error: unknown): null => {
    if (NemconError.is(error, "COORDINATOR_UNREACHABLE")) return null;
    throw error;
  };
  const outcome = await client.submit({ branches, timeoutMs: 500 }).catch(unreachable);
  return outcome !== null && outcome.transaction !== null;
}

test("without a certificate of the authority nobody is heard", async () => {
  expect(await ask("/livez", null)).toBeNull();
  expect(() => connect(coordinator.address.replace("127.0.0.2", "192.0.2.1"))).toThrow("without TLS");
  const plain = connect(coordinator.address);
  expect(await isSent(plain)).toBe(false);
  plain.close();
  const { certificate, key } = {
    certificate: join(directory, "others", "shop.pem"),
    key: join(directory, "others", "shop.key"),
  };
  const other = connect(coordinator.address, { tls: { certificate, key, authority: tlsOf("shop").authority } });
  expect(await isSent(other)).toBe(false);
  other.close();
});

test("an expired certificate opens nothing, for a caller as for a node", async () => {
  const holders = [
    { name: "late", hosts: [], isNode: false },
    { name: "stranger", hosts: ["127.0.0.5"], isNode: true },
  ];
  await makeCertificates(certs, holders, { days: -1, renew: true });
  expect(await ask("/livez", "late")).toBeNull();
  expect(await ask("/livez", "shop")).toMatchObject({ status: 200 });
  const more = ["--database", "stranger.db", "--coordinators", coordinator.address];
  const { error } = await start("participant", "stranger", "127.0.0.5", more);
  expect(error).toMatchObject({ reason: "CONFIG_INVALID", message: expect.stringContaining("was valid until") });
});

test.each([
  ["bank-a", "bank-a.pem is the certificate of bank-a, and this is stranger."],
  ["shop", "shop.pem is the certificate of a caller, and not of a node, and this is stranger."],
])("a node does not start with the certificate of %s", async (holder, message) => {
  const more = ["--database", "stranger.db", "--coordinators", coordinator.address];
  const { error } = await start("participant", "stranger", "127.0.0.5", more, holder);
  expect(error).toMatchObject({ reason: "CERTIFICATE_MISMATCH", message: expect.stringContaining(message) });
});

test("a node with the certificate of another authority is not ready, and says why", async () => {
  const others = join(directory, "others");
  const holder = { name: "stranger", hosts: ["127.0.0.5"], isNode: true };
  await makeCertificates(others, [holder], { days: 1, renew: false });
  const more = ["--database", "stranger.db", "--coordinators", coordinator.address];
  const own = [...more, `--tls-authority=${join(others, "authority.pem")}`];
  const started = await start("participant", "stranger", "127.0.0.5", own, "../others/stranger");
  expect(started).toMatchObject({ ready: false, reason: "CERTIFICATE_REFUSED" });
});

test("a caller is told that TLS is the trouble", async () => {
  const tried = (tls?: Parameters<typeof tlsOf>[0], authority?: string): Promise<string> => {
    const client = connect(coordinator.address, tls === undefined ? {} : { tls: tlsOf(tls, authority) });
    return client
      .begin({ timeoutMs: 5_000 })
      .then(
        () => "begun",
        (error: unknown) => String(error),
      )
      .finally(() => client.close());
  };
  expect(await tried()).toContain("It uses TLS, and this caller has no certificate");
  expect(await tried("shop", join(directory, "others"))).toContain("Its TLS certificate is not accepted");
  expect(await tried("shop")).toBe("begun");
});

test("an application beside a sidecar needs no certificate of its own", async () => {
  const { certificate, key, authority } = tlsOf("bank-c");
  const tls = [`--tls-certificate=${certificate}`, `--tls-key=${key}`, `--tls-authority=${authority}`];
  const body = JSON.stringify({
    branches: [{ participant: "bank-a", operations: [{ sql: "SELECT n FROM account" }] }],
  });
  const script = `const headers = { "Content-Type": "application/json" };
    const response = await fetch(process.env.NEMCON_URL + "/v1/transactions", { method: "POST", headers, body: ${JSON.stringify(body)} });
    console.log((await response.json()).outcome);`;
  const options = ["--database=bank-c.db", `--coordinators=${coordinator.address}`, "--log-level=error", ...tls];
  const application = [process.execPath, "--input-type=module", "--eval", script];
  const { stdout } = await promisify(execFile)(process.execPath, [main, "sidecar", ...options, "--", ...application], {
    cwd: directory,
  });
  expect(stdout).toBe("committed\n");
});

test("browsers, which would take HTTP/2, get HTTP/1.1", async () => {
  const [host = "", port] = coordinator.address.split(":");
  const { certificate, key, authority } = tlsOf("shop");
  const own = { cert: readFileSync(certificate), key: readFileSync(key), ca: readFileSync(authority) };
  const socket = connectTls({ host, port: Number(port), ...own, ALPNProtocols: ["h2", "http/1.1"] });
  await once(socket, "secureConnect");
  expect(socket.alpnProtocol).toBe("http/1.1");
  socket.destroy();
});

test("a renewed certificate is used without a restart, and names the same hosts", async () => {
  const serial = (): Promise<string> =>
    new Promise((resolve, reject) => {
      const [host = "", port] = coordinator.address.split(":");
      const own = { cert: readFileSync(tlsOf("shop").certificate), key: readFileSync(tlsOf("shop").key) };
      const socket = connectTls({ host, port: Number(port), ca: readFileSync(tlsOf("shop").authority), ...own }, () => {
        resolve(socket.getPeerCertificate().serialNumber);
        socket.destroy();
      });
      socket.once("error", reject);
    });
  const before = await serial();
  const holder = { name: "coordinator-1", hosts: [], isNode: true };
  expect(await makeCertificates(certs, [holder], { days: 1, renew: true })).toMatchObject({ made: ["coordinator-1"] });
  await eventually("the new certificate is in use", async () => (await serial()) !== before);
  const client = connect(coordinator.address, { tls: tlsOf("shop") });
  expect(await client.submit({ branches })).toMatchObject({ kind: "committed" });
  client.close();
});

const granted: Readonly<Record<string, readonly string[]>> = {
  shop: ["submit"],
  auditor: ["read"],
  operator: ["operate"],
  nobody: [],
  "bank-a": ["submit"],
};

describe.each(Object.entries(granted))("%s has the rights %j", (name, own) => {
  test("and may use what needs one of them over gRPC, and nothing else", async () => {
    const { credentials, options } = channelTo(
      coordinator.address,
      securityOf({ tls: tlsOf(name), plaintext: "refused" }),
    );
    const client = new GrpcClient(coordinator.address, credentials, { ...channelOptions, ...options });
    const expected = Object.values(rightsOfMethods).map((needed) => !needed.some((right) => own.includes(right)));
    const isRefused = (path: string, at: number): Promise<boolean> =>
      new Promise((resolve) => {
        // A stream that is let in does not end by itself.
        const deadline = expected[at] === true ? {} : { deadline: Date.now() + 2_000 };
        const bytes = (value: Buffer): Buffer => value;
        client.makeUnaryRequest(path, bytes, bytes, Buffer.alloc(0), deadline, (error) =>
          resolve(error?.code === status.PERMISSION_DENIED),
        );
      });
    const refused = await Promise.all(Object.keys(rightsOfMethods).map(isRefused));
    client.close();
    expect(refused).toEqual(expected);
  });

  test.each(Object.entries(rightsOfEndpoints))("over HTTP: %s needs one of %j", async (route, needed) => {
    const [method, path = ""] = route.split(" ");
    const may = needed.length === 0 || needed.some((right) => own.includes(right));
    const answer = await ask(path.replaceAll(/:\w+/g, "unknown"), name, method === "POST" ? "{}" : undefined);
    expect([answer?.status === 403, answer?.text.includes("CALLER_REFUSED")]).toEqual([!may, !may]);
  });
});

test("a caller whose right is taken away is refused, without a restart", async () => {
  const listed = async (): Promise<number | undefined> => (await ask("/v1/transactions", "auditor"))?.status;
  expect(await listed()).toBe(200);
  writeFileSync(join(directory, "callers.yaml"), "auditor: []\n");
  await eventually("the right is gone", async () => (await listed()) === 403);
});

test("each method of the API needs a right", () => {
  const all = Object.values(services).flatMap((service) => Object.values(service).map(({ path }) => path));
  expect(Object.keys(rightsOfMethods).toSorted()).toEqual(all.toSorted());
});
