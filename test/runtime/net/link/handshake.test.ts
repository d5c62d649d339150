/** Whom a node talks to, by the hello alone; how a stranger on the wire is answered; how long a dialer waits. */

import * as fc from "fast-check";
import { afterEach, describe, expect, test } from "vitest";
import type * as proto from "../../../../proto/gen/index.ts";
import { checkHello, type PeerIdentity } from "../../../../runtime/net/link/index.ts";
import { backoffMs, defaultBackoff } from "../../../../runtime/base/timers/index.ts";
import { Stranger } from "../../../support/processes/stranger.ts";
import { TestNode } from "./node.ts";

const self: PeerIdentity = {
  cluster: "test",
  node: "c1",
  role: "coordinator",
  log: "log-of-c1",
  sequence: 5,
  starts: [{ incarnation: 1, boot: 7, sequence: 0 }],
  software: "nemcon 0.1.0",
  address: "",
};

const hello: proto.Hello__Output = {
  cluster: "test",
  node: "p1",
  role: "participant",
  log: "log-of-p1",
  sequence: "1234567890123",
  starts: [
    { incarnation: 3, boot: 8, sequence: "0" },
    { incarnation: 4, boot: 4_294_967_295, sequence: "1234567890100" },
  ],
  versions: [5],
  software: "nemcon 0.2.0",
  address: "",
  service: "",
  serviceSinceMs: "0",
  holder: "",
  zone: "",
};

const start = (incarnation: number, sequence: number): proto.Hello__Output["starts"][number] => ({
  incarnation,
  boot: 0,
  sequence: String(sequence),
});

test("a hello is read with all that it says", () => {
  expect(checkHello(self, ["participant"], { ...hello, versions: [6, 5, 4, 3, 2, 1] })).toEqual({
    ok: true,
    version: 5,
    peer: {
      cluster: "test",
      node: "p1",
      role: "participant",
      log: "log-of-p1",
      sequence: 1_234_567_890_123,
      starts: [
        { incarnation: 3, boot: 8, sequence: 0 },
        { incarnation: 4, boot: 4_294_967_295, sequence: 1_234_567_890_100 },
      ],
      software: "nemcon 0.2.0",
      address: "",
    },
  });
});

test.each<[what: string, changed: Partial<proto.Hello__Output>, reason: string]>([
  ["no version in common", { versions: [6, 7] }, "VERSION_MISMATCH"],
  ["a newer version with a role that is none yet", { versions: [6], role: "king" }, "VERSION_MISMATCH"],
  ["only versions from before 0.24.0", { versions: [4, 3, 2, 1] }, "VERSION_MISMATCH"],
  ["no version at all", { versions: [] }, "VERSION_MISMATCH"],
  ["another cluster", { cluster: "" }, "CLUSTER_MISMATCH"],
  ["our own name", { node: "c1" }, "NODE_NAME_TAKEN"],
  ["a role that does not link to ours", { role: "acceptor" }, "ROLE_NOT_ACCEPTED"],
  ["a role that is none", { role: "king" }, "LINK_BROKEN"],
  ["no log", { log: "" }, "LINK_BROKEN"],
  ["a name with a dot, which ids use", { node: "p.1" }, "LINK_BROKEN"],
  ["a sequence past 2^53", { sequence: "18446744073709551615" }, "LINK_BROKEN"],
  ["no starts", { starts: [] }, "LINK_BROKEN"],
  ["endless starts", { starts: Array.from({ length: 1_001 }, (_, at) => start(at, at)) }, "LINK_BROKEN"],
  ["a start twice", { starts: [start(1, 0), start(1, 0)] }, "LINK_BROKEN"],
  ["starts that go back", { starts: [start(1, 9), start(2, 8)] }, "LINK_BROKEN"],
  ["a start past 2^53", { starts: [{ incarnation: 1, boot: 0, sequence: "18446744073709551615" }] }, "LINK_BROKEN"],
  ["an address that is none, which others would dial", { address: "nowhere" }, "LINK_BROKEN"],
  ["endless versions", { versions: Array.from({ length: 17 }, (_, at) => at) }, "LINK_BROKEN"],
  ["an endless text", { software: "x".repeat(1000) }, "LINK_BROKEN"],
])("refused: %s", (_what, changed, reason) => {
  expect(checkHello(self, ["participant"], { ...hello, ...changed })).toMatchObject({ ok: false, reason });
});

test.each([
  ["its own name", { subject: { CN: "p1" } }, true],
  ["its name among its hosts", { subject: { CN: "db.example.org" }, subjectaltname: "DNS:db, DNS:p1" }, true],
  ["its name at the end of a URI", { subjectaltname: "URI:spiffe://example.org/p1" }, true],
  ["another node's name", { subject: { CN: "p2" }, subjectaltname: "DNS:p2, DNS:localhost" }, false],
  ["its name, and is a caller's", { subject: { CN: "p1" }, ext_key_usage: ["1.3.6.1.5.5.7.3.2"] }, false],
  ["no name", {}, false],
])("a node whose certificate has %s", (_what, certificate, ok) => {
  const judged = checkHello(self, ["participant"], hello, certificate);
  expect(judged).toMatchObject(ok ? { ok } : { ok, reason: "CERTIFICATE_MISMATCH" });
});

test("a restored copy has the certificate of the participant that it replaces", () => {
  const copy = { ...hello, node: "p1-0a1b2c3d", log: "0a1b2c3d-0000", service: "p1", serviceSinceMs: "1" };
  expect(checkHello(self, ["participant"], copy, { subject: { CN: "p1" } })).toMatchObject({ ok: true });
  expect(checkHello(self, ["participant"], copy, { subject: { CN: copy.node } })).toMatchObject({ ok: false });
  // Any other name would be that of another node.
  for (const node of ["p2", "p1", "p1-copy"])
    expect(checkHello(self, ["participant"], { ...copy, node }, { subject: { CN: "p1" } })).toMatchObject({
      ok: false,
      reason: "CERTIFICATE_MISMATCH",
    });
});

test.each(["a", "eu-north"])("p1 can't pass for the node p1-%s as a copy of itself with such a journal", (log) => {
  const copy = { ...hello, node: `p1-${log}`, log, service: "p1", serviceSinceMs: "1" };
  const judged = checkHello(self, ["participant"], copy, { subject: { CN: "p1" } });
  expect(judged).toMatchObject({ ok: false, reason: "CERTIFICATE_MISMATCH" });
});

test("the back-off doubles to its cap, and the jitter takes all of it", async () => {
  const longest = [1, 2, 3, 4, 5, 6, 7, 8, 1000].map((failures) => backoffMs(defaultBackoff, failures, 1));
  expect(longest).toEqual([50, 100, 200, 400, 800, 1000, 1000, 1000, 1000]);
  await fc.assert(
    fc.property(fc.integer({ min: 1, max: 2000 }), fc.double({ min: 0, max: 1, noNaN: true }), (failures, random) => {
      const waitMs = backoffMs(defaultBackoff, failures, random);
      return waitMs >= 0 && waitMs <= defaultBackoff.capMs;
    }),
  );
});

describe("a stranger on the wire", () => {
  const nodes: TestNode[] = [];
  const strangers: Stranger[] = [];

  afterEach(async () => {
    for (const stranger of strangers.splice(0)) stranger.close();
    await Promise.all(nodes.splice(0).map((node) => node.close()));
  });

  async function connect(handshakeMs = 5_000): Promise<{ c: TestNode; stranger: Stranger }> {
    const c = new TestNode("c1", "coordinator", { tuning: { handshakeMs } });
    nodes.push(c);
    const stranger = new Stranger(await c.listen(), hello);
    strangers.push(stranger);
    return { c, stranger };
  }

  test("that says nothing is sent away after a while", async () => {
    const { stranger } = await connect(50);
    expect(await stranger.refused()).toBe("LINK_BROKEN");
  });

  test("that begins with a frame is sent away", async () => {
    const { stranger } = await connect();
    stranger.frame(Buffer.alloc(0));
    expect(await stranger.refused()).toBe("LINK_BROKEN");
  });

  test("that sends an empty message is sent away", async () => {
    const { stranger } = await connect();
    stranger.write({});
    expect(await stranger.refused()).toBe("LINK_BROKEN");
  });

  test("that begins with a goodbye has refused nobody: a refusal can stop a node", async () => {
    const { c, stranger } = await connect();
    stranger.write({ goodbye: { reason: "JOURNAL_RESTORED", message: "Stop." } });
    expect((await c.next("refused")).refused).toMatchObject({ byPeer: false, reason: "LINK_BROKEN" });
  });

  test("that turns into another node between its hellos is sent away", async () => {
    const { stranger } = await connect();
    stranger.greet();
    stranger.write({ hello: { ...hello, node: "p2" } });
    expect(await stranger.refused()).toBe("LINK_BROKEN");
  });

  test.each([
    ["bytes that are no frame", { version: 5, rows: Buffer.from([63]) }],
    ["a version that was not agreed", { version: 2, rows: Buffer.alloc(0) }],
  ])("that sends %s loses its connection", async (_what, { version, rows }) => {
    const { c, stranger } = await connect();
    await stranger.link();
    await c.next("up");
    stranger.frame(rows, version);
    await c.next("down");
    expect(await stranger.refused()).toBe("LINK_BROKEN");
  });
});
