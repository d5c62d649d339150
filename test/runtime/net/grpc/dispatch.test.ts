/** Several nodes behind one port: links and calls reach the one that they name. */

import { afterAll, beforeAll, expect, test } from "vitest";
import { fromServiceError, joinServices, OperatorStub, services, unary } from "../../../../runtime/net/grpc/index.ts";
import { serve, type RunningServer } from "../../../../runtime/net/port/index.ts";
import type { Callback } from "../../../../runtime/net/grpc/calls.ts";
import { TestNode } from "../link/node.ts";

const all = ["coordinator", "participant", "acceptor"] as const;
const serving = all.map((role) => new TestNode(`${role}-1`, role, { accepts: all }));
const dialer = new TestNode("a-participant", "participant", { accepts: all });
let server: RunningServer;

beforeAll(async () => {
  const nodes = serving.map(({ links }, index) => {
    const name = `${all[index]}-1`;
    const method = index === 0 ? "ListAcceptors" : "ListInDoubt";
    return {
      names: [name, `service-${index}`],
      links,
      services: [{ definition: services.operator, implementation: { [method]: unary(() => ({ node: name })) } }],
    };
  });
  server = await serve({ address: "127.0.0.1:0", services: joinServices(nodes), linked: nodes });
});
afterAll(async () => {
  await Promise.all([dialer, ...serving].map((node) => node.close()));
  await server.shutdown(0);
});

test("a link goes to the node that is dialled, and to the first one if none is named", async () => {
  const at = server.address;
  dialer.links.dial(at);
  expect((await dialer.next("up")).peer.node).toBe("coordinator-1");
  dialer.links.dial(at, "coordinator-2");
  const { refused } = await dialer.next("refused");
  expect(refused).toMatchObject({ reason: "WRONG_NODE", byPeer: true });
  expect(refused.message).toContain("This server is coordinator-1, participant-1, acceptor-1, not coordinator-2.");
  dialer.links.dial(at, "acceptor-1");
  expect((await dialer.next("up")).peer.node).toBe("acceptor-1");
  expect(dialer.links.peers()).toMatchObject([
    { node: "acceptor-1", up: true },
    { node: "coordinator-1", up: true },
  ]);
});

function ask(node: string, method: "ListInDoubt" | "ListAcceptors"): Promise<string> {
  const stub = new OperatorStub(`${node}${server.address}`);
  return new Promise<string>((resolve) => {
    const done: Callback<{ readonly node: string }> = (error, answer) =>
      resolve(error === null ? (answer?.node ?? "") : fromServiceError(error).message);
    if (method === "ListInDoubt") stub.ListInDoubt({}, done);
    else stub.ListAcceptors({}, done);
  }).finally(() => stub.close());
}

test("a call goes to the node that its address names, and to the first one with the method if it names none", async () => {
  expect(await ask("", "ListAcceptors")).toBe("coordinator-1");
  expect(await ask("", "ListInDoubt")).toBe("participant-1");
  expect(await ask("acceptor-1@", "ListInDoubt")).toBe("acceptor-1");
  expect(await ask("service-2@", "ListInDoubt")).toBe("acceptor-1");
  expect(await ask("acceptor-1@", "ListAcceptors")).toBe("acceptor-1 does not offer ListAcceptors.");
  expect(await ask("acceptor-2@", "ListInDoubt")).toContain("not acceptor-2");
});
