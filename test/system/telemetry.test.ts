/** One transaction is one trace of OpenTelemetry, from the application's own span through every role. */

import { spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { request } from "node:http";
import * as api from "@opentelemetry/api";
import { NodeSDK } from "@opentelemetry/sdk-node";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { Collector } from "../support/collector.ts";
import { Cluster, eventually } from "../support/processes/processes.ts";

const { trace } = api;
const collector = new Collector();
let cluster: Cluster;
let sdk: NodeSDK;

beforeAll(async () => {
  await collector.start();
  // The servers inherit these.
  Object.assign(process.env, {
    OTEL_EXPORTER_OTLP_ENDPOINT: collector.endpoint,
    OTEL_EXPORTER_OTLP_PROTOCOL: "http/json",
    OTEL_BSP_SCHEDULE_DELAY: "50",
  });
  sdk = new NodeSDK({ serviceName: "shop", metricReaders: [], logRecordProcessors: [] });
  sdk.start();
  cluster = await Cluster.open({ acceptors: 3 });
  await cluster.start();
  await cluster.meshed();
});

afterAll(async () => {
  await cluster.close();
  await sdk.shutdown();
  collector.close();
});

const add = (participant: string, amount = 1) => ({
  participant,
  operations: [
    {
      sql: "UPDATE checking SET balance = balance + ? WHERE customer = 1",
      parameters: [amount],
      expect: { rows: 1 },
    },
  ],
});

/** Runs `work` in a span of the application, and returns its trace. */
function underSpan(work: () => Promise<unknown>): Promise<string> {
  return trace.getTracer("shop").startActiveSpan("order", async (span) => {
    await work().finally(() => span.end());
    return span.spanContext().traceId;
  });
}

/** Spans arrive when each process sends them. @param parent the span above the tree; "": it begins the trace */
async function expectTree(id: string, parent: string, tree: string): Promise<void> {
  const wanted = tree.trim().split("\n");
  await eventually("", () => Promise.resolve(collector.of(id).length >= wanted.length)).catch(() => undefined);
  expect(collector.tree(id, parent)).toEqual(wanted);
}

const attributesOf = (id: string, name: string) => collector.of(id).find((span) => span.name === name)?.attributes;

test("Paxos Commit over gRPC: acceptors store each vote below the participant's prepare", async () => {
  const id = await underSpan(() =>
    cluster.client.submit({ branches: [add("bank-a"), add("bank-b")], protocol: "paxos-commit" }),
  );
  await expectTree(
    id,
    "",
    `
order
  client.submit
    transaction c
      commit bank-a
        forced write
      commit bank-b
        forced write
      in doubt bank-a
      in doubt bank-b
      prepare bank-a
        accept acceptor-1
          forced write
        accept acceptor-2
          forced write
        forced write
      prepare bank-b
        accept acceptor-1
          forced write
        accept acceptor-2
          forced write
        forced write`,
  );
  const submit = attributesOf(id, "client.submit");
  expect(submit).toMatchObject({ "nemcon.outcome": "committed" });
  expect(attributesOf(id, "transaction c")).toEqual({
    "nemcon.transaction": submit?.["nemcon.transaction"],
    "nemcon.protocol": "paxos-commit",
    "nemcon.node": "c",
    "nemcon.role": "coordinator",
    "nemcon.outcome": "committed",
  });
  expect(attributesOf(id, "prepare bank-a")).toMatchObject({ "nemcon.vote": "prepared" });
});

test("two-phase commit over HTTP: the header traceparent names the span above", async () => {
  const [id, parent] = ["0af7651916cd43dd8448eb211c80319c", "b7ad6b7169203331"];
  const response = await fetch(`http://${cluster.coordinator.address}/v1/transactions`, {
    method: "POST",
    headers: { "Content-Type": "application/json", traceparent: `00-${id}-${parent}-01` },
    body: JSON.stringify({ protocol: "2pc", branches: [add("bank-a"), add("bank-b")] }),
  });
  expect(await response.json()).toMatchObject({ outcome: "committed" });
  await expectTree(
    id,
    parent,
    `
transaction c
  commit bank-a
    forced write
  commit bank-b
    forced write
  forced write
  in doubt bank-a
  in doubt bank-b
  prepare bank-a
    forced write
  prepare bank-b
    forced write`,
  );
});

test("an interactive transaction, with the application's own spans below it", async () => {
  const id = await underSpan(() =>
    cluster.client.transact(
      async (tx) => {
        await tx.on("bank-a").run(add("bank-a").operations[0]!);
        trace.getTracer("shop").startSpan("price").end();
        await tx.on("bank-b").run(add("bank-b").operations[0]!);
      },
      { protocol: "2pc" },
    ),
  );
  await expectTree(
    id,
    "",
    `
order
  client.transact
    client.commit
    price
    transaction c
      commit bank-a
        forced write
      commit bank-b
        forced write
      forced write
      in doubt bank-a
      in doubt bank-b
      prepare bank-a
        forced write
      prepare bank-b
        forced write
      work bank-a
      work bank-b`,
  );
});

const tracestate = "rojo=00f067aa0ba902b7,congo=t61rcWkgMzE";
const branches = [add("bank-a"), add("bank-b")];

/** Runs `work` below a span of another process, which has sent `tracestate`. */
function underRemote(traceId: string, work: () => Promise<unknown>): Promise<unknown> {
  const remote = { traceId, spanId: "b7ad6b7169203331", traceFlags: 1, traceState: api.createTraceState(tracestate) };
  return api.context.with(trace.setSpanContext(api.ROOT_CONTEXT, remote), work);
}

test.each<[string, (id: string) => Promise<unknown>]>([
  ["the library's stream", (id) => underRemote(id, () => cluster.client.submit({ branches }))],
  ["a submit with a key", (id) => underRemote(id, () => cluster.client.submit({ branches, key: id }))],
  [
    "gRPC's metadata",
    (id) =>
      underRemote(id, () =>
        cluster.client.transact(async (tx) => {
          for (const { participant, operations } of branches) await tx.on(participant).run(operations[0]!);
        }),
      ),
  ],
  [
    "several fields of HTTP",
    (id) => {
      const headers = {
        "Content-Type": "application/json",
        traceparent: `00-${id}-b7ad6b7169203331-01`,
        tracestate: tracestate.split(","),
      };
      const url = `http://${cluster.coordinator.address}/v1/transactions`;
      const sent = request(url, { method: "POST", headers }, (response) => response.resume());
      return once(sent.end(JSON.stringify({ branches })), "close");
    },
  ],
])("tracestate reaches the spans of every role, from %s", async (_, send) => {
  const id = randomBytes(16).toString("hex");
  await send(id);
  const names = ["transaction c", "commit bank-a", "commit bank-b", "accept acceptor-1"];
  await eventually(
    () =>
      `the spans arrive: ${collector
        .of(id)
        .map(({ name }) => name)
        .join()}`,
    () => Promise.resolve(names.every((name) => attributesOf(id, name) !== undefined)),
  );
  expect(new Set(collector.of(id).map((span) => span.tracestate))).toEqual(new Set([tracestate]));
});

test("an abort says why", async () => {
  const missing = { ...add("bank-b").operations[0]!, expect: { rows: 2 } };
  const id = await underSpan(() =>
    cluster.client.submit({
      branches: [add("bank-a"), { participant: "bank-b", operations: [missing] }],
      protocol: "2pc",
    }),
  );
  const aborted = { "nemcon.outcome": "aborted", "nemcon.reason": "EXPECTATION_FAILED" };
  const names = ["client.submit", "transaction c", "prepare bank-b", "abort bank-a"];
  await eventually("the spans arrive", () =>
    Promise.resolve(names.every((name) => attributesOf(id, name) !== undefined)),
  );
  expect(attributesOf(id, "client.submit")).toMatchObject(aborted);
  expect(attributesOf(id, "transaction c")).toMatchObject(aborted);
  expect(attributesOf(id, "prepare bank-b")).toMatchObject({ "nemcon.vote": "no" });
  const failed = collector.of(id).filter(({ error }) => error !== null);
  expect(Object.fromEntries(failed.map(({ name, error }) => [name, error]))).toEqual({
    "client.submit": "EXPECTATION_FAILED",
    "transaction c": "EXPECTATION_FAILED The statement changed 1 row(s) where 2 were expected.",
  });
});

test("what the application does not sample, no server shows", async () => {
  const before = collector.spans.length;
  const context = { traceId: "0af7651916cd43dd8448eb211c80319d", spanId: "b7ad6b7169203331", traceFlags: 0 };
  await api.context.with(trace.setSpanContext(api.ROOT_CONTEXT, context), () =>
    cluster.client.submit({ branches: [add("bank-a"), add("bank-b")] }),
  );
  const later = await underSpan(() => cluster.client.submit({ branches: [add("bank-a"), add("bank-b")] }));
  await eventually("a later trace arrives", () => Promise.resolve(attributesOf(later, "commit bank-a") !== undefined));
  expect(collector.of(context.traceId)).toEqual([]);
  expect(collector.spans.slice(before).filter(({ name, parent }) => name === "transaction c" && parent === "")).toEqual(
    [],
  );
});

/** Writes to stderr which of OpenTelemetry's modules a process loads. */
const tellModules = `data:text/javascript,${encodeURIComponent(`
  import { registerHooks } from "node:module";
  registerHooks({ load(url, context, next) {
    if (url.includes("@opentelemetry/")) process.stderr.write(url + "\\n");
    return next(url, context);
  } });`)}`;

test.each([
  ["no server and no client loads anything of OpenTelemetry without its variables", false],
  ["the SDK is loaded where they are set", true],
])("%s", async (_, isOn) => {
  const { OTEL_EXPORTER_OTLP_ENDPOINT: endpoint } = process.env;
  if (!isOn) delete process.env["OTEL_EXPORTER_OTLP_ENDPOINT"];
  const own = await Cluster.open({ coordinatorArgs: [], acceptors: 1 });
  onTestFinished(() => own.close());
  process.env["NODE_OPTIONS"] = `--import=${tellModules}`;
  await own.start().finally(() => {
    delete process.env["NODE_OPTIONS"];
    process.env["OTEL_EXPORTER_OTLP_ENDPOINT"] = endpoint;
  });
  const client = `
    import { connect } from ${JSON.stringify(new URL("../../node/client/index.ts", import.meta.url).href)};
    const client = connect("${own.coordinator.address}");
    const outcome = await client.submit({ branches: ${JSON.stringify([add("bank-a"), add("bank-b")])} });
    process.stderr.write(outcome.kind);
    client.close();`;
  const ran = spawnSync(process.execPath, ["--import", tellModules, "--input-type=module", "-e", client]);
  expect(ran.stderr.toString()).toBe("committed");
  for (const { name, stderr } of own.servers)
    expect([name, stderr.includes("@opentelemetry/sdk-node")]).toEqual([name, isOn]);
  if (!isOn) expect(own.servers.map(({ stderr }) => stderr).join("")).not.toContain("@opentelemetry");
});
