/** Faults strike at their moment, and break the links that they name, in the directions that they name, and no others. */

import { appendFileSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, onTestFinished, test, vi } from "vitest";
import type { ComparedCluster } from "../../../lab/compare/cluster.ts";
import { FirstSends } from "../../../lab/compare/aim.ts";
import { injectFault } from "../../../lab/compare/inject.ts";
import { TraceTail } from "../../../lab/cluster/trace-tail.ts";
import { LinkProxies } from "../../../lab/cluster/index.ts";
import type { Moment, SingleFault } from "../../../lab/compare/faults.ts";
import type { ProtocolName } from "../../../protocols/index.ts";
import type { Fields } from "../../../protocols/trace/index.ts";

const directory = mkdtempSync(join(tmpdir(), "nemcon-strike-"));
afterAll(() => rmSync(directory, { recursive: true }));

const coordinators = ["coordinator-1", "coordinator-2"];
const participants = ["bank-a", "bank-b", "bank-c"];
const acceptors = ["acceptor-1"];
const servers = [...coordinators, ...participants, ...acceptors];
const named = (names: readonly string[]) => names.map((name) => ({ name }));

const traceOf = (name: string): string => join(directory, `${name}.trace`);

/** A cluster without processes, whose servers have written nothing yet. */
function clusterWith(proxies: LinkProxies): ComparedCluster {
  for (const name of servers) writeFileSync(traceOf(name), "");
  const cluster: Partial<Record<keyof ComparedCluster, unknown>> = {
    proxies,
    hosts: servers,
    layout: { coordinators: named(coordinators), participants: named(participants), acceptors: named(acceptors) },
    slowWrites: join(directory, "slow-writes"),
    trace: traceOf,
  };
  return cluster as unknown as ComparedCluster;
}

const isCutOff = (name: string): boolean => name === "coordinator-1" || name === "bank-a";

interface Struck {
  readonly isCut: (from: string, to: string) => boolean;
  /** Participants that no protocol can reach. */
  readonly unreachable: readonly string[];
}

test.each<[fault: SingleFault, struck: Struck]>([
  ["partition", { isCut: (from, to) => isCutOff(from) !== isCutOff(to), unreachable: ["bank-a"] }],
  ["one-way-partition", { isCut: (from) => from === "coordinator-1", unreachable: [] }],
  ["slow-disk", { isCut: () => false, unreachable: [] }],
])("%s", async (fault, { isCut, unreachable }) => {
  const proxies = new LinkProxies();
  const links = servers.flatMap((from) => servers.filter((to) => to !== from).map((to) => ({ from, to })));
  const changed = () =>
    links
      .map(({ from, to }) => ({ from, to, ...proxies.condition(from, to) }))
      .filter((link) => Object.keys(link).length > 2);
  const { heal, isolated } = await injectFault(fault, clusterWith(proxies), [], { moment: "voted", perSecond: 25 });
  expect(changed()).toEqual(links.filter(({ from, to }) => isCut(from, to)).map((link) => ({ ...link, isCut: true })));
  expect(isolated).toEqual(unreachable);
  await heal();
  expect(changed()).toEqual([]);
});

test.each<[moment: Moment, protocol: ProtocolName, from: string, to: string, message: Fields]>([
  ["prepared", "2pc", "bank-b", "coordinator-1", { kind: "vote", vote: "yes" }],
  ["prepared", "paxos-commit", "bank-b", "acceptor-1", { kind: "phase-2a" }],
  ["voted", "3pc", "coordinator-1", "bank-b", { kind: "precommit" }],
  ["decided", "2pc", "coordinator-1", "bank-b", { kind: "decision", decision: "commit" }],
])(
  "%s: under %s the fault strikes as soon as %s has sent %s its message",
  async (moment, protocol, from, to, message) => {
    // The clock stands still: after some seconds a fault would strike whatever is under way.
    vi.useFakeTimers({ toFake: ["Date"] });
    onTestFinished(() => void vi.useRealTimers());
    const struck = injectFault("partition", clusterWith(new LinkProxies()), [protocol], { moment, perSecond: 25 });

    const header = { lamport: 1, node: from, host: from, incarnation: 1, atMs: Date.now() };
    const sent = { ...header, kind: "send", transaction: "c.0001.00000001", protocol, to, message };
    const prepare = { kind: protocol === "paxos-commit" ? "paxos-prepare" : "prepare" };
    const heard = { ...sent, kind: "receive", from: to, sent: 1, message: prepare };
    appendFileSync(traceOf(from), `${JSON.stringify(heard)}\n${JSON.stringify(sent)}\n`);
    expect(await struck).toMatchObject({ atMs: header.atMs, isolated: ["bank-a"] });
  },
);

test("at a low rate a message stays under way until the next one leaves, so that those of all protocols meet", async () => {
  vi.useFakeTimers({ toFake: ["Date"] });
  onTestFinished(() => void vi.useRealTimers());
  const protocols = ["2pc", "paxos-commit"] as const;
  const proxies = new LinkProxies();
  const struck = injectFault("partition", clusterWith(proxies), protocols, { moment: "decided", perSecond: 8 });
  // Each of two coordinators gets a transaction every 250 ms, and the two loads are half of that apart.
  for (const [at, protocol] of protocols.entries()) {
    const header = { lamport: 1, node: "coordinator-1", host: "h", incarnation: 1, atMs: Date.now() - 125 * at };
    const sent = { ...header, kind: "send", transaction: `c.0001.0000000${at}`, protocol, to: "bank-b" };
    for (const message of [{ kind: "prepare" }, { kind: "decision", decision: "commit" }])
      appendFileSync(traceOf("coordinator-1"), `${JSON.stringify({ ...sent, message })}\n`);
  }
  expect(proxies.condition("coordinator-1", "bank-b").delayMs).toBeGreaterThan(250);
  expect(await struck).toMatchObject({ atMs: Date.now() });
});

test("a vote of Paxos Commit is held up like any other, and one for the second coordinator is no hit", async () => {
  vi.useFakeTimers({ toFake: ["Date"] });
  onTestFinished(() => void vi.useRealTimers());
  const proxies = new LinkProxies();
  const struck = injectFault("partition", clusterWith(proxies), ["paxos-commit"], {
    moment: "prepared",
    perSecond: 25,
  });
  for (const from of ["acceptor-1", "bank-b"])
    expect(proxies.condition(from, "coordinator-1")).toEqual({ delayMs: 180 });
  vi.setSystemTime(Date.now() + 60_000);
  const header = { lamport: 1, node: "bank-b", host: "h", incarnation: 1, atMs: Date.now(), kind: "send" };
  const sent = { ...header, transaction: "coordinator-2.0001.00000001", protocol: "paxos-commit", to: "acceptor-1" };
  for (const kind of ["paxos-prepare", "phase-2a"])
    appendFileSync(traceOf("bank-b"), `${JSON.stringify({ ...sent, message: { kind } })}\n`);
  expect(await struck).toMatchObject({ missed: ["paxos-commit"] });
});

test("a repeated message is none that is under way: its receiver may have had it long ago", () => {
  const sends = new FirstSends();
  const step = { lamport: 1, node: "C", host: "C", incarnation: 1, atMs: 0, protocol: "3pc" } as const;
  const decision = (transaction: string) =>
    ({ ...step, kind: "send", transaction, to: "P", message: { kind: "decision" } }) as const;
  const hear = (transaction: string, kind: string): void =>
    sends.note({ ...step, kind: "receive", transaction, from: "P", sent: 1, message: { kind } });
  expect(sends.isFirst(decision("before it was watched"))).toBe(false);
  // Three-phase commit decides when a majority has acknowledged, so the last acknowledgement follows the first decision.
  for (const late of ["attempt-ack", "ack"]) {
    hear("before it was watched", late);
    expect(sends.isFirst(decision("before it was watched"))).toBe(false);
  }
  sends.note({ ...decision("new"), message: { kind: "prepare" } });
  expect(sends.isFirst(decision("new"))).toBe(true);
  expect(sends.isFirst(decision("new"))).toBe(false);
});

test("an event that a server has half written is read as soon as it is whole", () => {
  const file = join(directory, "server.trace");
  writeFileSync(file, "");
  const tail = new TraceTail(file);
  const line = JSON.stringify({ lamport: 1, node: "P", host: "P", incarnation: 1, atMs: 0, kind: "note", text: "it" });
  appendFileSync(file, line.slice(0, 20));
  expect(tail.next()).toEqual([]);
  appendFileSync(file, `${line.slice(20)}\n`);
  expect(tail.next()).toMatchObject([{ kind: "note", text: "it" }]);
  tail.close();
});
