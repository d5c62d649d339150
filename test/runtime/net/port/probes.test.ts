/** The port for health probes. */

import { once } from "node:events";
import { connect } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { serveProbes } from "../../../../runtime/net/port/probes.ts";
import { freePorts } from "../../../../runtime/host/process/ports.ts";

test("connections that never finish their request keep no probe out", async () => {
  const [port = 0] = await freePorts(1);
  const probes = await serveProbes(`127.0.0.1:${port}`, () => false);
  onTestFinished(() => probes.close());
  for (let count = 0; count < 100; count += 1) {
    const socket = connect(port, "127.0.0.1").on("error", () => undefined);
    onTestFinished(() => void socket.destroy());
    await once(socket, "connect");
    socket.write("GET /");
  }
  const statusOf = async (path: string) => (await fetch(`http://127.0.0.1:${port}${path}`)).status;
  expect([await statusOf("/livez"), await statusOf("/readyz")]).toEqual([200, 503]);
});
