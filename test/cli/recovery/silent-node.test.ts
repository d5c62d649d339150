import { once } from "node:events";
import { createServer, type AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { Operator } from "../../../cli/recovery/client.ts";

test("a restore does not wait for ever for the commits of a node that accepts and is silent", async () => {
  const server = createServer((socket) => void socket.unref().on("error", String)).listen(0, "127.0.0.1");
  await once(server, "listening");
  const operator = new Operator(`127.0.0.1:${(server.address() as AddressInfo).port}`, new AbortController().signal);
  onTestFinished(() => void (operator.close(), server.close()));
  await expect(operator.committed({ participant: "a" }, [], String, 10)).rejects.toThrow("did not answer in time");
});
