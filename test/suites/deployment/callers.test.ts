/** Who a caller is, by its certificate or its token, and what it may do at coordinators and participants. */

import { hash, randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Metadata, type ServiceError } from "@grpc/grpc-js";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { makeCertificates } from "../../../cli/certificates/make.ts";
import { connect, type NemconError } from "../../../node/client/index.ts";
import { CHECKED_STEP } from "../../../coordinator/ids/check.ts";
import {
  CoordinatorStub,
  fromServiceError,
  metadataFor,
  OperatorStub,
  ParticipantStub,
} from "../../../runtime/net/grpc/index.ts";
import { operationToProto } from "../../../runtime/api/grpc/index.ts";
import { securityOf, type SecurityConfig } from "../../../runtime/net/index.ts";
import type { BranchOperation } from "../../../runtime/base/values/index.ts";
import { eventually } from "../../support/processes/processes.ts";
import { SecuredNodes, type Shown } from "../../support/deployment/secured.ts";
import { Stranger } from "../../support/processes/stranger.ts";

const nodes = new SecuredNodes();
const token = randomBytes(32).toString("hex");
const ofBatch = randomBytes(32).toString("hex");
const ofNode = randomBytes(32).toString("hex");
const web = { token: `sha256:${hash("sha256", token)}`, rights: ["submit"] };
const log: string[] = [];

let coordinator = "";
let payments = "";
beforeAll(async () => {
  await nodes.certify({ "coordinator-1": "127.0.0.2", payments: "127.0.0.3", orders: "127.0.0.4" }, [
    "shop",
    "auditor",
    "worker",
    "stranger",
    "anna",
  ]);
  const write = (name: string, content: unknown): void =>
    writeFileSync(join(nodes.directory, name), JSON.stringify(content));
  write("callers.yaml", {
    shop: ["submit"],
    auditor: ["read"],
    worker: ["submit"],
    stranger: ["submit"],
    anna: ["submit", "operate"],
    web,
    batch: { token: `sha256:${hash("sha256", ofBatch)}`, rights: ["submit"], rate: 0.1 },
    // A mistake: a node needs its certificate.
    orders: { token: `sha256:${hash("sha256", ofNode)}`, rights: ["submit"] },
    others: ["submit", "read"],
  });
  write("payments-callers.yaml", {
    shop: { rights: ["submit"], operations: ["charge"] },
    auditor: { rights: ["read"], operations: ["sql"] },
    worker: { rights: ["submit"], operations: ["messages", "locks"] },
    web: ["submit"],
    anna: ["submit", "operate"],
  });
  const change = { arguments: { by: "integer" }, statements: ["UPDATE account SET n = n + :by"] };
  write("operations.yaml", { charge: change, refund: change });
  for (const name of ["payments", "orders"]) nodes.createDatabase(name);
  const onLog = (line: string): void => void log.push(line);
  const coordinatorArgs = ["--directory=coordinator-1", "--callers=callers.yaml"];
  ({ address: coordinator } = await nodes.start(
    "coordinator",
    "coordinator-1",
    "127.0.0.2",
    coordinatorArgs,
    undefined,
    onLog,
  ));
  const dial = ["--coordinators", coordinator];
  const own = ["--database=payments.db", "--operations=operations.yaml", "--callers=payments-callers.yaml"];
  ({ address: payments } = await nodes.start(
    "participant",
    "payments",
    "127.0.0.3",
    [...own, ...dial],
    undefined,
    onLog,
  ));
  await nodes.start("participant", "orders", "127.0.0.4", ["--database=orders.db", ...dial]);
});
afterAll(() => nodes.close());

const callers: Readonly<Record<string, Shown>> = {
  shop: { certificate: "shop" },
  worker: { certificate: "worker" },
  stranger: { certificate: "stranger" },
  web: { token },
  payments: { certificate: "payments" },
  orders: { certificate: "orders" },
};

const operations = {
  charge: { call: "charge", arguments: { by: 1 } },
  refund: { call: "refund", arguments: { by: 1 } },
  sql: { sql: "UPDATE account SET n = n + 1" },
  messages: { message: { topic: "changes", body: {} } },
  locks: { fence: { lock: "nightly", at: "orders", token: 1 } },
};

/** What the participant lets each caller do. */
const allowed: Readonly<Record<string, readonly string[]>> = {
  shop: ["charge"],
  worker: ["messages", "locks"],
  stranger: [],
  web: Object.keys(operations),
  // The application beside a participant is its owner's own.
  payments: Object.keys(operations),
  orders: [],
};

interface Told {
  readonly outcome?: string;
  readonly reason?: string;
  readonly detail?: string;
}

async function submit(name: string, operation: unknown, participant = "payments", key?: string): Promise<Told> {
  const body = JSON.stringify({ branches: [{ participant, operations: [operation] }], ...(key && { key }) });
  const answer = await nodes.ask(coordinator, "/v1/transactions", callers[name] ?? {}, body);
  return JSON.parse(answer?.text ?? "{}") as Told;
}

describe.each(Object.keys(callers))("%s, at a participant", (name) => {
  test.each(Object.entries(operations))("%s", async (operation, given) => {
    const told = await submit(name, given);
    if (allowed[name]?.includes(operation) === true) expect(told).toMatchObject({ outcome: "committed" });
    else
      expect(told).toMatchObject({
        outcome: "aborted",
        reason: "OPERATION_FORBIDDEN",
        detail: expect.stringContaining(name),
      });
  });
});

test("a refused operation is named", async () => {
  expect((await submit("shop", operations.refund)).detail).toContain("shop may not call payments.refund.");
  expect((await submit("shop", operations.sql)).detail).toContain("shop may not use SQL at payments.");
});

test("a participant keeps the keys only of callers who may submit there", async () => {
  const branches = [{ participant: "orders", operations: [operations.sql] }];
  const body = JSON.stringify({ key: "at home", keyAt: "payments", branches });
  const told = async (name: string): Promise<unknown> =>
    JSON.parse((await nodes.ask(coordinator, "/v1/transactions", callers[name] ?? {}, body))?.text ?? "{}");
  expect(await told("worker")).toMatchObject({ outcome: "committed" });
  expect(await told("stranger")).toMatchObject({
    reason: "OPERATION_FORBIDDEN",
    detail: expect.stringContaining("stranger may not keep idempotency keys at payments"),
  });
});

test("the holder of a ticket works under its own name and rights, and commits nothing", async () => {
  const ask = async (name: string, path: string, body: object = {}) =>
    JSON.parse(
      (await nodes.ask(coordinator, `/v1/transactions/${path}`, callers[name] ?? {}, JSON.stringify(body)))?.text ??
        "{}",
    );
  const refused = `${(await ask("shop", "begin")).transaction}/branches/payments`;
  expect(await ask("shop", refused, { operations: [{ ticket: {} }] })).toMatchObject({
    abortReason: "OPERATION_FORBIDDEN",
  });

  const [caller, holder] = [{ token }, nodes.tlsOf("shop")].map((shown) =>
    connect(
      coordinator,
      "token" in shown ? { ...shown, tls: { authority: nodes.tlsOf("shop").authority } } : { tls: shown },
    ),
  );
  onTestFinished(() => [caller, holder].forEach((each) => each?.close()));
  const outcome = await caller!.transact((tx) =>
    tx.on("payments").invite((ticket) =>
      holder!.join(ticket, async (own) => {
        await expect(own.on("payments").sql("SELECT 1")).rejects.toThrow("shop may not use SQL");
        expect(await ask("shop", `${own.id}/commit`)).toMatchObject({ reason: "CALLER_REFUSED" });
        await own.on("payments").call("charge", { by: 0 });
      }),
    ),
  );
  expect(outcome.kind).toBe("committed");
});

test("two callers can use the same idempotency key", async () => {
  const keyed = (name: string) => submit(name, operations.charge, "payments", "order 1");
  const first = await keyed("shop");
  expect(first).toMatchObject({ outcome: "committed" });
  expect(await keyed("shop")).toEqual(first);
  const other = await keyed("web");
  expect(other).toMatchObject({ outcome: "committed" });
  expect(other).not.toEqual(first);
});

const { authority } = nodes.tlsOf("");

test("a token does in place of a certificate, over gRPC too", async () => {
  const client = connect(coordinator, { tls: { authority }, token });
  const branches = [{ participant: "payments", operations: [operations.sql] }];
  expect(await client.submit({ branches })).toMatchObject({ kind: "committed" });
  await client.transact(async (transaction) => {
    await transaction.on("payments").sql("UPDATE account SET n = n + 1");
  });
  client.close();
});

test("a consumer that only the participant refuses says so", async () => {
  const client = connect(coordinator, { tls: nodes.tlsOf("shop") });
  onTestFinished(() => client.close());
  const told = await new Promise((onNotice) => {
    void client.consume("changes", { at: "payments", as: "shop", onNotice }, () => Promise.resolve());
  });
  expect(told).toMatchObject({ kind: "waits", text: expect.stringContaining("shop may not use messages") });
});

test("a wrong token, and none, are refused", async () => {
  const asked = (shown: Shown) => nodes.ask(coordinator, "/v1/transactions/coordinator-1.0001.00000001", shown);
  expect(await asked({ token: token.replace(/./, (first) => (first === "0" ? "1" : "0")) })).toMatchObject({
    status: 403,
  });
  expect(await asked({})).toMatchObject({ status: 403 });
  expect(await asked({ token: ofNode })).toMatchObject({ status: 403 });
  expect(await asked({ token })).toMatchObject({ status: 404 });
  expect(log.join("\n")).not.toContain(token);
});

test("where tokens are taken, a certificate of another authority is still refused, and a node needs one", async () => {
  const others = join(nodes.directory, "others");
  await makeCertificates(others, [{ name: "shop", hosts: [], isNode: false }], { days: 1, renew: false });
  const tls = { certificate: join(others, "shop.pem"), key: join(others, "shop.key"), authority };
  const client = connect(coordinator, { tls, token, defaultTimeoutMs: 1_000 });
  await expect(client.begin()).rejects.toMatchObject({ reason: "COORDINATOR_UNREACHABLE" });
  client.close();
  expect(await linkAs("orders", { tls: { certificate: "", key: "", authority }, token })).toContain(
    "CERTIFICATE_MISMATCH",
  );
});

/** Introduces itself as a node. @returns why it was refused */
function linkAs(node: string, security: Omit<SecurityConfig, "plaintext">): Promise<string | null> {
  const stranger = new Stranger(coordinator, { node }, securityOf({ ...security, plaintext: "refused" }));
  return stranger.link().finally(() => stranger.close());
}

test.each(["a coordinator", "the participant"])("who may not use SQL can't query, at %s", async (where) => {
  const query = async (name: string): Promise<string> => {
    const address = where === "a coordinator" ? coordinator : payments;
    const client = connect(address, { tls: nodes.tlsOf(name) });
    const asked = client.query("payments", "SELECT 1").then(
      () => "answered",
      (error: unknown) => (error as NemconError).reason,
    );
    return asked.finally(() => client.close());
  };
  expect(await Promise.all(["auditor", "shop", "stranger"].map(query))).toEqual([
    "answered",
    "CALLER_REFUSED",
    "CALLER_REFUSED",
  ]);
});

const charge = { kind: "call", name: "charge", arguments: { by: 1n } } as const;
const message = { kind: "message", topic: "changes", key: "", body: "{}", delayMs: 0 } as const;

/** Adds work at `payments` to an open transaction. */
function executing(transaction: string) {
  return async (address: string, name: string, operation: BranchOperation, askedBy?: string): Promise<string> => {
    const stub = new ParticipantStub(address, securityOf({ tls: nodes.tlsOf(name), plaintext: "refused" }));
    const request = { transaction, participant: "payments", operations: [operationToProto(operation)] };
    const told = await new Promise<string>((resolve) => {
      stub.Execute(request, askedBy === undefined ? new Metadata() : metadataFor(askedBy), (error) =>
        resolve(error === null ? "done" : (fromServiceError(error).reason ?? error.message)),
      );
    });
    stub.close();
    return told;
  };
}

test("an open transaction takes work from its own caller alone, at the participant, too", async () => {
  const client = connect(coordinator, { tls: nodes.tlsOf("shop") });
  const transaction = await client.begin();
  const execute = executing(transaction.id);
  expect(await execute(payments, "shop", charge)).toBe("done");
  expect(await execute(payments, "shop", message)).toBe("CALLER_REFUSED");
  expect(await execute(coordinator, "worker", message)).toBe("CALLER_REFUSED");
  // The participant lets this caller do that, but not in somebody else's transaction.
  expect(await execute(payments, "worker", message)).toBe("CALLER_REFUSED");
  expect(await execute(coordinator, "orders", charge)).toBe("CALLER_REFUSED");
  // Only the participant itself may say that it passes on what another caller asks.
  expect(await execute(coordinator, "worker", charge, "shop")).toBe("CALLER_REFUSED");
  expect(await execute(coordinator, "orders", charge, "shop")).toBe("CALLER_REFUSED");
  expect(await transaction.commit()).toMatchObject({ kind: "committed" });
  client.close();
});

test("the transaction of a participant's own application takes no work from those who may use the participant", async () => {
  const client = connect(coordinator, { tls: nodes.tlsOf("payments") });
  const transaction = await client.begin();
  const execute = executing(transaction.id);
  expect(await execute(payments, "payments", charge)).toBe("done");
  expect(await execute(payments, "shop", charge)).toBe("CALLER_REFUSED");
  expect(await execute(payments, "worker", message)).toBe("CALLER_REFUSED");
  expect(await transaction.commit()).toMatchObject({ kind: "committed" });
  client.close();
});

test("nobody can use ids that were given to another caller", async () => {
  const client = connect(coordinator, { tls: nodes.tlsOf("shop") });
  const branches = [{ participant: "orders", operations: [{ sql: "UPDATE account SET n = n + 1" }] }];
  const { transaction } = await client.submit({ branches });
  if (transaction === null) throw new Error("the transaction has no id");
  // The client's next ids are the following ones.
  const next =
    transaction.slice(0, -8) + (parseInt(transaction.slice(-8), 36) + CHECKED_STEP).toString(36).padStart(8, "0");
  const stub = new CoordinatorStub(coordinator, securityOf({ tls: nodes.tlsOf("worker"), plaintext: "refused" }));
  const work = { kind: "sql", statement: "SELECT 1", parameters: [], expectRows: null } as const;
  const request = { transaction: next, branches: [{ participant: "orders", operations: [operationToProto(work)] }] };
  const error = await new Promise<ServiceError | null>((resolve) => stub.Submit(request, resolve));
  stub.close();
  expect(error && fromServiceError(error)).toMatchObject({ reason: "CALLER_REFUSED" });
  expect(await client.submit({ branches })).toMatchObject({ transaction: next, results: { orders: [{}] } });
  client.close();
});

test("who has begun as much as its rate allows has to wait", async () => {
  const body = JSON.stringify({ branches: [{ participant: "orders", operations: [operations.sql] }] });
  const asked = [1, 2, 3].map(() => nodes.ask(coordinator, "/v1/transactions", { token: ofBatch }, body));
  const told = (await Promise.all(asked)).map((answer) => JSON.parse(answer?.text ?? "{}") as Told);
  expect(told.filter(({ reason }) => reason === "OVERLOADED")).toHaveLength(2);
});

test("what an operator does is in the log, with who and why", async () => {
  const stub = new OperatorStub(coordinator, securityOf({ tls: nodes.tlsOf("anna"), plaintext: "refused" }));
  const request = { participant: "gone", reason: "scrapped", knownElsewhere: true };
  await new Promise<void>((resolve, reject) => {
    stub.Retire(request, (error) => (error === null ? resolve() : reject(error)));
  });
  stub.close();
  await eventually("the line is written", () => Promise.resolve(log.some((line) => line.includes("scrapped"))));
  const act = { caller: "anna", participant: "gone", reason: "scrapped" };
  expect(log.map((line) => JSON.parse(line) as unknown)).toContainEqual(expect.objectContaining(act));
});

test("to delete a consumer is an operator's act: it needs that right, and is in the log", async () => {
  const forget = { forget: { topic: "changes", consumer: "billing" } };
  expect(await submit("worker", forget)).toMatchObject({
    reason: "OPERATION_FORBIDDEN",
    detail: expect.stringContaining("needs the right operate"),
  });
  const client = connect(coordinator, { tls: nodes.tlsOf("anna") });
  const outcome = await client.submit({ branches: [{ participant: "payments", operations: [forget] }] });
  client.close();
  expect(outcome).toMatchObject({ kind: "committed" });
  const lines = () => log.filter((line) => line.includes("billing")).map((line) => JSON.parse(line) as unknown);
  await eventually("the line is written", () => Promise.resolve(lines().length > 0));
  expect(lines()).toEqual([expect.objectContaining({ caller: "anna", topic: "changes", consumer: "billing" })]);
});

test("without tokens in its file a server hears nobody without a certificate", async () => {
  expect(await nodes.ask(payments, "/livez", { certificate: "shop" })).toMatchObject({ status: 200 });
  expect(await nodes.ask(payments, "/livez", {})).toBeNull();
});

test("a stream that is open ends when its caller is taken out of the file", async () => {
  const stub = new CoordinatorStub(coordinator, securityOf({ tls: nodes.tlsOf("shop"), plaintext: "refused" }));
  const stream = stub.KeepOpen({ client: "a client" });
  const ended = new Promise<unknown>((resolve) =>
    stream.on("error", (error) => resolve(fromServiceError(error as ServiceError).reason)),
  );
  // The server has the stream when it answers a later call on the same connection.
  await new Promise((resolve) => stub.GetTransaction({}, resolve));
  writeFileSync(join(nodes.directory, "callers.yaml"), "anna: [operate]\n");
  expect(await ended).toBe("CALLER_REFUSED");
  stub.close();
});
