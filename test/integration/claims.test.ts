/** No participant's key, and no stranger on a port without TLS, stops or replaces another node. */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ServiceError } from "@grpc/grpc-js";
import Database from "better-sqlite3";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { serveAcceptor } from "../../acceptor/index.ts";
import { makeCertificates } from "../../cli/certificates/make.ts";
import { connect } from "../../node/client/index.ts";
import { serveCoordinator } from "../../coordinator/index.ts";
import { serveParticipant } from "../../participant/index.ts";
import { BALLOT_ZERO, transactionId } from "../../protocols/index.ts";
import type * as proto from "../../proto/gen/index.ts";
import type { Envelope } from "../../runtime/engine/index.ts";
import { fromServiceError, OperatorStub } from "../../runtime/net/grpc/index.ts";
import { silentLog } from "../../runtime/base/telemetry/logs/index.ts";
import { securityOf, type NodeRole } from "../../runtime/net/index.ts";
import { Stranger } from "../support/processes/stranger.ts";
import { until } from "./client/cluster.ts";

const certs = mkdtempSync(join(tmpdir(), "nemcon-claims-"));
const roles = { c1: "coordinator", a1: "acceptor", bank: "participant", liar: "participant", other: "participant" };
beforeAll(async () => {
  const nodes = Object.entries(roles).map(([name, role]) => ({
    name,
    // Without roles, a host's name would be that of a node.
    hosts: ["bank", "coordinator"],
    isNode: true,
    roles: [{ node: name, role } as NodeRole],
  }));
  const others = [true, false].map((isNode) => ({ name: isNode ? "any" : "shop", hosts: [], isNode }));
  await makeCertificates(certs, [...nodes, ...others], { days: 1, renew: false });
});
afterAll(() => rmSync(certs, { recursive: true }));

const filesOf = (name: string) => ({
  certificate: join(certs, `${name}.pem`),
  key: join(certs, `${name}.key`),
  authority: join(certs, "authority.pem"),
});

/** A coordinator, and a participant that has linked with it. */
async function start(hasTls: boolean, callers = "") {
  const directory = mkdtempSync(join(certs, "cluster-"));
  const stopped: string[] = [];
  const errors: string[] = [];
  const configOf = (node: string) => ({
    node,
    listen: "127.0.0.1:0",
    wal: { extendBytes: 0 },
    ...(hasTls && { tls: filesOf(node) }),
  });
  const optionsOf = (node: string) => ({
    log: Object.assign(silentLog(), {
      error: ({ alarm }: { alarm?: string }) => void errors.push(`${node} ${alarm}`),
    }),
    onFatal: ({ reason }: { reason: string }) => void stopped.push(`${node} ${reason}`) as never,
  });
  const file = join(directory, "callers.yaml");
  writeFileSync(file, callers);
  const serve = (listen = "127.0.0.1:0") =>
    serveCoordinator({ ...configOf("c1"), listen, directory, callers: callers && file }, optionsOf("c1"));
  let c1 = await serve();
  const { address } = c1;
  const database = join(directory, "bank.db");
  new Database(database).exec("CREATE TABLE entry (id INTEGER PRIMARY KEY)").close();
  const bank = await serveParticipant({ ...configOf("bank"), database, coordinators: [address] }, optionsOf("bank"));
  const client = connect(address, hasTls ? { tls: filesOf("shop") } : {});
  onTestFinished(async () => void (client.close(), await Promise.all([c1.close(), bank.close()])));
  await c1.ready;
  const operations = [{ sql: "INSERT INTO entry VALUES (NULL)" }];
  return {
    stopped,
    errors,
    address,
    bank,
    engine: () => c1.coordinator.engine,
    submit: () => client.submit({ branches: [{ participant: "bank", operations }] }),
    restart: async () => {
      await c1.close();
      c1 = await serve(address);
      await until(() => c1.coordinator.engine.isJournalConfirmed || stopped.length > 0);
    },
    startAcceptor: async () => {
      const a1 = await serveAcceptor({ ...configOf("a1"), directory: join(directory, "a1") }, optionsOf("a1"));
      onTestFinished(() => a1.close());
      return a1;
    },
    /** @param holder whose key it has */
    stranger: (at: string, hello: Partial<proto.Hello> = {}, holder = hello.node ?? "liar") => {
      const security = hasTls ? securityOf({ tls: filesOf(holder), plaintext: "refused" }) : undefined;
      const stranger = new Stranger(at, { node: "liar", ...hello }, security);
      onTestFinished(() => stranger.close());
      return stranger;
    },
  };
}

/** An incarnation that no journal has reached. */
const LATER = 35 * 36 ** 3;

async function refuse(stranger: Stranger, reason = "JOURNAL_RESTORED"): Promise<void> {
  expect(await stranger.link()).toBeNull();
  stranger.write({ goodbye: { reason, message: "It is an old copy." } });
  await stranger.refused();
}

describe.each([
  ["a participant's key", true],
  ["a stranger without TLS", false],
])("%s", (_who, hasTls) => {
  test("stops no node by refusing it, and the coordinator tells nothing of earlier starts meanwhile", async () => {
    const cluster = await start(hasTls);
    await cluster.restart();
    const earlier = transactionId("c1", cluster.engine().env.incarnation - 1, 7);
    expect(cluster.engine().mayTell(earlier)).toBe(true);
    for (const reason of ["JOURNAL_RESTORED", "IDENTITY_MISMATCH", "NODE_REPLACED", "PARTICIPANT_RETIRED"])
      for (const at of [cluster.address, cluster.bank.address]) await refuse(cluster.stranger(at), reason);
    expect(await cluster.submit()).toMatchObject({ kind: "committed" });
    expect(cluster.stopped).toEqual([]);
    expect(cluster.errors).toEqual(["c1 journal-disputed", "bank journal-disputed"]);
    expect(cluster.engine().mayTell(earlier)).toBe(false);
  });

  test("stops no participant by a commit that it knows nothing of", async () => {
    const cluster = await start(hasTls);
    const stranger = cluster.stranger(cluster.bank.address);
    expect(await stranger.link()).toBeNull();
    const body = { kind: "precommit", election: { round: 1, node: "liar" } } as const;
    stranger.say([{ transaction: transactionId("c1", LATER, 1), protocol: "3pc", body }]);
    await expect.poll(() => [...cluster.errors, ...cluster.stopped]).toHaveLength(2);
    expect([cluster.errors, cluster.stopped]).toEqual([["bank lost-memory", "bank journal-disputed"], []]);
  });

  test("gets no node refused by overstating its journal", async () => {
    const cluster = await start(hasTls);
    const stranger = cluster.stranger(cluster.address);
    expect(await stranger.link()).toBeNull();
    const question = {
      transaction: transactionId("c1", cluster.engine().env.incarnation, 1_000),
      protocol: "2pc",
      body: { kind: "inquire" },
    } as const;
    stranger.say([question], [{ node: "bank", incarnation: 1, sequence: 1_000_000 }]);
    await refuse(cluster.stranger(cluster.address), "LINK_BROKEN");
    expect(cluster.engine().cluster.peer("bank")?.sequence).toBeLessThan(1_000);
  });

  test("neither decides for a coordinator, nor votes for another participant", async () => {
    const cluster = await start(hasTls);
    const acceptor = await cluster.startAcceptor();
    const [atBank, atAcceptor] = [cluster.stranger(cluster.bank.address), cluster.stranger(acceptor.address)];
    expect([await atBank.link(), await atAcceptor.link()]).toEqual([null, null]);
    const [forged, own] = [transactionId("c1", LATER, 1), transactionId("c1", LATER, 2)];
    atBank.say([
      { transaction: forged, protocol: "2pc", body: { kind: "decision", decision: "abort" } },
      { transaction: own, protocol: "3pc", body: { kind: "decision", decision: "abort" } },
    ]);
    const membership = { coordinator: "c1", participants: ["bank", "liar"], group: { version: 1, acceptors: ["a1"] } };
    const vote = (transaction: string, participant: string): Envelope => {
      const proposals = [{ participant, value: "prepared" }] as const;
      const body = { kind: "phase-2a", ballot: BALLOT_ZERO, membership, proposals, words: [], begins: false } as const;
      return { transaction, protocol: "paxos-commit", body };
    };
    atAcceptor.say([vote(forged, "bank"), vote(own, "liar")]);
    for (const { engine } of [cluster.bank.participant, acceptor.acceptor]) {
      const isKnown = (id: string) => engine.isLive(id) || engine.outcomes.get(id) !== undefined;
      await expect.poll(() => isKnown(own)).toBe(true);
      expect(isKnown(forged)).toBe(false);
    }
  });

  test.each([0, Date.now()])("does not replace a participant that serves", async (serviceSinceMs) => {
    const cluster = await start(hasTls);
    const hello = { node: "bank-00000000", service: "bank", serviceSinceMs };
    const reason = await cluster.stranger(cluster.address, hello, "liar").link();
    expect(reason).toBe(hasTls ? "CERTIFICATE_MISMATCH" : "NODE_NAME_TAKEN");
    expect(await cluster.submit()).toMatchObject({ kind: "committed" });
  });
});

test("a participant's key is valid in no other role, and under none of its hosts' names", async () => {
  const cluster = await start(true);
  const { address } = await cluster.startAcceptor();
  const link = (hello: Partial<proto.Hello>, holder: string) => cluster.stranger(address, hello, holder).link();
  const posed = [{ role: "coordinator" }, { role: "coordinator", node: "coordinator-9" }, { node: "bank" }];
  for (const hello of posed) expect(await link(hello, "liar")).toBe("CERTIFICATE_MISMATCH");
  expect(await link({}, "liar")).toBeNull();
  expect(await link({ role: "coordinator", node: "any" }, "any")).toBeNull();
});

test("a server does not start with the certificate of another role", async () => {
  const config = { node: "bank", listen: "127.0.0.1:0", directory: join(certs, "never"), tls: filesOf("bank") };
  await expect(serveAcceptor(config, { log: silentLog() })).rejects.toThrow(
    /certificate of the participant bank, and this is the acceptor bank.*--acceptors bank/,
  );
});

test.each([
  ["two participants", true, ["liar", "other"]],
  ["a certificate without roles", true, ["any"]],
])("the refusal of %s stops a coordinator", async (_who, hasTls, names) => {
  const cluster = await start(hasTls);
  for (const node of names) {
    expect(cluster.stopped).toEqual([]);
    await refuse(cluster.stranger(cluster.address, { node }));
  }
  expect(cluster.stopped).toEqual(["c1 JOURNAL_RESTORED"]);
});

test("without TLS, the refusal of a peer from before its start stops a coordinator", async () => {
  const cluster = await start(false);
  await refuse(cluster.stranger(cluster.address), "LINK_BROKEN");
  const { incarnation } = cluster.engine().env;
  const restarted = cluster.restart();
  await until(() => cluster.engine().env.incarnation > incarnation);
  await refuse(cluster.stranger(cluster.address));
  await restarted;
  expect(cluster.stopped).toEqual(["c1 JOURNAL_RESTORED"]);
});

test.each([
  ["", "CALLER_REFUSED"],
  ["others: [submit, operate]", "CALLER_REFUSED"],
  ["liar: [operate]", "PARTICIPANT_LINKED"],
])("a participant's key operates only by its own entry in the file of callers: %j", async (callers, reason) => {
  const { address } = await start(true, callers);
  const stub = new OperatorStub(address, securityOf({ tls: filesOf("liar"), plaintext: "refused" }));
  onTestFinished(() => stub.close());
  const error = await new Promise((resolve) => stub.Retire({ participant: "bank", reason: "gone" }, resolve));
  expect(fromServiceError(error as ServiceError).reason).toBe(reason);
});
