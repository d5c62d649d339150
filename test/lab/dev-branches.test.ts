/** The lists of branches from which the page of `nemcon dev` names locked rows. */

import { promisify } from "node:util";
import { Server, ServerCredentials, type sendUnaryData } from "@grpc/grpc-js";
import { expect, onTestFinished, test } from "vitest";
import { DevBranches } from "../../lab/cluster/index.ts";
import { freePorts } from "../../runtime/host/process/index.ts";
import { services } from "../../runtime/net/grpc/index.ts";

test("a participant that was down is heard as soon as it is back", async () => {
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  const branches = new DevBranches([{ name: "bank", address }]);
  onTestFinished(() => branches.close());
  await expect(branches.open()).rejects.toThrow("UNAVAILABLE");
  const server = new Server();
  onTestFinished(() => server.forceShutdown());
  server.addService(services.participant, {
    ListBranches: (_call: unknown, answer: sendUnaryData<object>) => answer(null, { branches: [{ locks: ["a row"] }] }),
  });
  await promisify(server.bindAsync.bind(server))(address, ServerCredentials.createInsecure());
  expect(await branches.open()).toMatchObject([{ participant: "bank", locks: ["a row"] }]);
});
