import { expect, test } from "vitest";
import { appOf } from "../../../../runtime/api/http/app.ts";
import { rightsOfEndpoints } from "../../../../runtime/api/http/rights.ts";
import { NemconError } from "../../../../runtime/base/errors/index.ts";
import { rightsOfMethods } from "../../../../runtime/net/grpc/index.ts";

test("each route says which right it needs", () => {
  const services = { transactions: {}, messages: {}, console: {} };
  const options = { role: "coordinator", node: "c1", devPage: null, stopping: new AbortController().signal, services };
  const app = appOf(options as unknown as Parameters<typeof appOf>[0]);
  const routes = app.routes.filter(({ method }) => method !== "ALL").map(({ method, path }) => `${method} ${path}`);
  // It only says that there is nothing: an id is no word.
  const known = [
    ...Object.keys(rightsOfEndpoints),
    ...["begin", "join", "leave"].map((word) => `GET /v1/transactions/${word}`),
  ];
  expect([...new Set(routes)].toSorted()).toEqual(known.toSorted());
});

test.each([
  ["GET /v1/events", "Coordinator/WatchTransactions"],
  ["GET /v1/transactions", "Coordinator/ListTransactions"],
  ["GET /v1/transactions/:id", "Coordinator/GetTransaction"],
  ["POST /v1/transactions", "Coordinator/Submit"],
  ["POST /v1/transactions/begin", "Coordinator/Begin"],
  ["POST /v1/transactions/:id/branches/:participant", "Participant/Execute"],
  ["POST /v1/transactions/:id/commit", "Coordinator/Commit"],
  ["POST /v1/transactions/:id/abort", "Coordinator/Abort"],
  ["GET /v1/cluster", "Console/Describe"],
  ["GET /v1/cluster/transactions/:id", "Console/FindTransactions"],
  ["POST /v1/cluster/transactions/:id/abort", "Operator/AbortTransaction"],
  ["POST /v1/cluster/transactions/:id/resolve", "Operator/Resolve"],
  ["POST /v1/cluster/transactions/:id/forget", "Operator/Forget"],
  ["GET /v1/messages", "Messages/ListTopics"],
  ["GET /v1/messages/:topic", "Messages/ReadMessages"],
])("%s needs the same right as %s", (route, method) => {
  expect(rightsOfEndpoints[route]).toEqual(rightsOfMethods[`/nemcon.v1.${method}`]);
});

test("metrics and what is in doubt are for those who may read", () => {
  expect([rightsOfEndpoints["GET /metrics"], rightsOfEndpoints["GET /v1/in-doubt"]]).toEqual([["read"], ["read"]]);
});

test("events end for a caller who has lost the right", async () => {
  let hasRight = true;
  const status = { transaction: "c.1.1", protocol: "2pc", state: "committed", participants: [] };
  const transactions = {
    watch: async function* () {
      yield status;
      hasRight = false;
      yield { ...status, transaction: "c.1.2" };
    },
  };
  const authorize = (): null => {
    if (hasRight) return null;
    throw new NemconError("CALLER_REFUSED", "no longer");
  };
  const site = { scheme: "http", isLocal: true };
  const services = { transactions, messages: {} };
  const options = { role: "coordinator", node: "c", devPage: null, stopping: new AbortController().signal };
  const app = appOf({ ...options, services, authorize, site } as unknown as Parameters<typeof appOf>[0]);
  const env = { incoming: { socket: { once: () => undefined } } };
  const text = await (await app.request("/v1/events", { headers: { Host: "localhost" } }, env)).text();
  expect(text).toContain('"transaction":"c.1.1"');
  expect(text).not.toContain("c.1.2");
  expect(text).toContain("CALLER_REFUSED");
});
