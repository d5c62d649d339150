/** A link with TLS is made only to a server whose certificate names the host and the node, also through a proxy. */

import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { connect, type AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { makeCertificates } from "../../../../cli/certificates/make.ts";
import { connectLink, type LinkSocket } from "../../../../runtime/net/link/index.ts";
import { nodesIn, securityOf, type Security } from "../../../../runtime/net/index.ts";
import { serve, type RunningServer } from "../../../../runtime/net/port/index.ts";
import { TestNode } from "./node.ts";

const directory = mkdtempSync(join(tmpdir(), "nemcon-connect-"));
const accepted = Promise.withResolvers<LinkSocket>();
let server: RunningServer;
/** Leads to the server, whatever address is asked for. */
const proxy = createServer().on("connect", (_request, inner) => {
  inner.write("HTTP/1.1 200 OK\r\n\r\n");
  pipeline(inner, connect(server.port, "127.0.0.1"), inner, () => undefined);
});

function securityFor(node: string): Security {
  const file = (name: string): string => join(directory, name);
  const tls = { certificate: file(`${node}.pem`), key: file(`${node}.key`), authority: file("authority.pem") };
  return securityOf({ tls, plaintext: "refused" });
}

function dial(address: string): Promise<LinkSocket> {
  return connectLink(address, {
    security: securityFor("p1"),
    proxy: `127.0.0.1:${(proxy.address() as AddressInfo).port}`,
  });
}

beforeAll(async () => {
  const holders = ["c1", "p1"].map((name) => ({ name, hosts: [`${name}.example`], isNode: true }));
  await makeCertificates(directory, holders, { days: 1, renew: false });
  const linked = [{ names: ["c1"], links: { accept: accepted.resolve } }];
  server = await serve({ address: "127.0.0.1:0", services: [], linked, security: securityFor("c1") });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
});
afterAll(async () => {
  proxy.close();
  await server.shutdown(0);
  rmSync(directory, { recursive: true });
});

test("each end sees the certificate of the other one", async () => {
  const link = await dial("c1.example:7410");
  expect(nodesIn(link.certificate ?? {})).toContain("c1");
  expect(nodesIn((await accepted.promise).certificate ?? {})).toContain("p1");
  link.end();
});

test.each(["c2.example:7410", "192.0.2.1:7410"])(
  "the server is refused at %s, which its certificate does not name",
  async (address) => {
    await expect(dial(address)).rejects.toMatchObject({ code: "ERR_TLS_CERT_ALTNAME_INVALID" });
  },
);

test("where the proxy refuses the connection, the error has its status", async () => {
  const refusing = createServer().on("connect", (_request, inner) => inner.end("HTTP/1.1 403 Forbidden\r\n\r\n"));
  onTestFinished(() => void refusing.close());
  await once(refusing.listen(0, "127.0.0.1"), "listening");
  const { port } = refusing.address() as AddressInfo;
  await expect(connectLink("c1.example:7410", { proxy: `127.0.0.1:${port}` })).rejects.toThrow(
    "the proxy answered 403",
  );
});

test("a dialer refuses a server that has the certificate of another node", async () => {
  const admitted = Promise.withResolvers<string>();
  const impostor = new TestNode("c2", "coordinator", { security: securityFor("c1") });
  const dialer = new TestNode("p1", "participant", {
    security: securityFor("p1"),
    admit: ({ node }) => {
      admitted.resolve(`${node} was admitted`);
      return { ok: true };
    },
  });
  onTestFinished(async () => void (await Promise.all([dialer.close(), impostor.close()])));
  dialer.links.dial(await impostor.listen());
  expect(await Promise.race([dialer.next("refused"), admitted.promise])).toMatchObject({
    refused: { node: "c2", byPeer: false, reason: "CERTIFICATE_MISMATCH" },
  });
});

test.each([
  ["c1", { byPeer: true, reason: "JOURNAL_RESTORED" }],
  ["c1-0123abcd", { byPeer: true, reason: "JOURNAL_RESTORED" }],
  ["c1-b", { byPeer: false, reason: "WRONG_NODE" }],
  ["c2", { byPeer: false, reason: "WRONG_NODE" }],
])("a server with the certificate of c1 refuses a dialer that looks for %s: %j", async (node, refused) => {
  const links = { accept: (link: LinkSocket) => link.end({ reason: "JOURNAL_RESTORED", message: "Stop." }) };
  const linked = [{ names: [node], links }];
  const refusing = await serve({ address: "127.0.0.1:0", services: [], linked, security: securityFor("c1") });
  const dialer = new TestNode("p1", "participant", { security: securityFor("p1") });
  onTestFinished(async () => void (await Promise.all([dialer.close(), refusing.shutdown(0)])));
  dialer.links.dial(refusing.address, node);
  expect(await dialer.next("refused")).toMatchObject({ refused });
});
