/** What a server learns from the connection of a link, before a node gets it. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Duplex } from "node:stream";
import { expect, onTestFinished, test, vi } from "vitest";
import { makeCertificates } from "../../../../cli/certificates/make.ts";
import { Callers } from "../../../../runtime/server/callers.ts";
import { silentLog } from "../../../../runtime/base/telemetry/logs/index.ts";
import { connectLink, type LinkSocket } from "../../../../runtime/net/link/index.ts";
import { securityOf, type Security } from "../../../../runtime/net/index.ts";
import { serve } from "../../../../runtime/net/port/index.ts";
import { LinkConnections } from "../../../../runtime/net/port/link-connections.ts";
import { defaultKeepalive } from "../../../../runtime/net/keepalive.ts";
import { defaultTuning } from "../../../../runtime/net/link/options.ts";
import { messagePacket } from "../../../../runtime/net/link/packet.ts";

test("once a machine has a link, no caller can have the machine's name", async () => {
  const directory = mkdtempSync(join(tmpdir(), "nemcon-link-connections-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const holders = [
    { name: "c1", hosts: [], isNode: true },
    { name: "m1", hosts: ["payments"], isNode: true },
  ];
  await makeCertificates(directory, holders, { days: 1, renew: false });
  const file = (name: string): string => join(directory, name);
  const securityFor = (name: string): Security => {
    const tls = { certificate: file(`${name}.pem`), key: file(`${name}.key`), authority: file("authority.pem") };
    return securityOf({ tls, plaintext: "refused" });
  };
  const linked = new Set(["payments"]);
  const passesOn = (name: string): boolean => linked.has(name);
  const callers = new Callers({ own: ["c1"], file: "", log: silentLog(), hasTls: true, passesOn });
  const accepted = Promise.withResolvers<LinkSocket>();
  const server = await serve({
    address: "127.0.0.1:0",
    services: [],
    linked: [{ names: ["c1"], links: { accept: accepted.resolve } }],
    security: securityFor("c1"),
    authorize: (credentials, needed) => callers.authorize(credentials, needed),
  });
  onTestFinished(() => server.shutdown(0));

  const link = await connectLink(server.address, { security: securityFor("m1") });
  onTestFinished(() => link.end());
  await accepted.promise;

  const certificate = { subject: { CN: "m1" }, ext_key_usage: ["1.3.6.1.5.5.7.3.2"] };
  expect(() => callers.authorize({ certificate, authorization: "" }, ["submit"])).toThrow("m1 is a node");
});

test("the time limit for naming a node ends a silent connection, and not one that has named its node", () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const nodes = [{ names: ["c1"], links: { accept: () => undefined } }];
  const connections = new LinkConnections(nodes, defaultKeepalive, undefined);
  const open = (): Duplex => new Duplex({ read: () => undefined, write: (_bytes, _encoding, taken) => taken() });
  const [silent, named] = [open(), open()];
  for (const socket of [silent, named]) connections.add(socket);
  named.emit("data", messagePacket({ to: "c1" }));
  vi.advanceTimersByTime(defaultTuning.handshakeMs);
  expect([silent.writableEnded, named.writableEnded]).toEqual([true, false]);
});
