/** Under TLS, a link within one process proves what a socket would prove, or it is not made. */

import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { makeCertificates } from "../../../../cli/certificates/make.ts";
import { checkHello, helloOf, trustOf, type PeerIdentity } from "../../../../runtime/net/link/handshake.ts";
import { connectInProcess, takeOwnLinks } from "../../../../runtime/net/link/in-process.ts";
import { LinkSocket } from "../../../../runtime/net/link/socket.ts";
import { defaultKeepalive, ownMachine, securityOf, type Security } from "../../../../runtime/net/index.ts";
import { freshDirectory } from "../../../cli/nemcon.ts";

const ADDRESS = "127.0.0.1:1";

async function certificates() {
  const directory = freshDirectory();
  const holders = [
    { name: "bank", hosts: [], isNode: true, roles: [{ node: "bank", role: "participant" as const }] },
    { name: "shop", hosts: [], isNode: false },
  ];
  await makeCertificates(directory, holders, { days: 1, renew: false });
  return directory;
}

function securityIn(directory: string, name: string, ofAuthority = directory) {
  const [certificate, key] = [join(directory, `${name}.pem`), join(directory, `${name}.key`)];
  return securityOf({ tls: { certificate, key, authority: join(ofAuthority, "authority.pem") }, plaintext: "refused" });
}

/** @returns both ends; none: the link needs a socket */
async function link(security: Security, dialer = security) {
  const ends: LinkSocket[] = [];
  onTestFinished(
    takeOwnLinks([ADDRESS], { security, take: (end) => ends.push(new LinkSocket(end, defaultKeepalive)) }),
  );
  const own = await connectInProcess(ADDRESS, dialer);
  return own === null ? ends : [...ends, new LinkSocket(own, defaultKeepalive)];
}

test("both ends show the process's certificate, and get only its names, roles and trust", async () => {
  const directory = await certificates();
  const ends = await link(securityIn(directory, "bank"));
  const { raw } = new X509Certificate(readFileSync(join(directory, "bank.pem")));
  expect(ends.map(({ certificate }) => certificate)).toMatchObject([{ raw }, { raw }]);

  const { certificate } = ends[0]!;
  const starts = [{ incarnation: 1, boot: 1, sequence: 0 }];
  const self: PeerIdentity = {
    cluster: "c",
    node: "self",
    role: "participant",
    log: "0",
    sequence: 0,
    starts,
    software: "",
    address: "",
  };
  const verdictOn = (node: string, role: PeerIdentity["role"]) => {
    const hello = { service: "", holder: "", zone: "", ...helloOf({ ...self, node, role }) };
    const judged = checkHello(self, [role], hello as never, certificate);
    return judged.ok || judged.reason;
  };
  expect(verdictOn("bank", "participant")).toBe(true);
  expect(verdictOn("bank", "coordinator")).toBe("CERTIFICATE_MISMATCH");
  expect(verdictOn("other", "participant")).toBe("CERTIFICATE_MISMATCH");
  expect(trustOf(certificate, true).kind).toBe("participant");
});

test("a certificate of another authority, or one that is not for servers, needs a socket", async () => {
  const directory = await certificates();
  expect(await link(securityIn(directory, "bank", await certificates()))).toEqual([]);
  expect(await link(securityIn(directory, "shop"))).toEqual([]);
});

test("a node with another certificate, or with none, does not borrow the port's", async () => {
  const directory = await certificates();
  expect(await link(securityIn(directory, "bank"), securityIn(directory, "shop"))).toEqual([]);
  expect(await link(securityIn(directory, "bank"), ownMachine)).toEqual([]);
});
