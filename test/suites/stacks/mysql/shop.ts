/** Go and Django on two MySQL servers, and users whose orders go to both. Some of the orders are meant to fail. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "vitest";
import { connect, type Client, type Transaction } from "../../../../node/client/index.ts";
import { randomFor } from "../../../../lab/random.ts";
import { ReleaseCluster } from "../../../released/data/cluster.ts";
import { byTier, firstSeed } from "../../../support/counts.ts";
import { progresses } from "../../../support/processes/processes.ts";
import { ITEMS, Side } from "./side.ts";

const USERS = 6;
/** So many orders commit before and after each disturbance. */
const COMMITS = byTier({ quick: 6, ci: 6, soak: 20 });
/** After a failure. Quicker repeats would take the processors from the process that starts. */
const PAUSE_MS = byTier({ quick: 200, ci: 200, soak: 50 });
const PROTOCOLS = ["2pc", "3pc", "paxos-commit"] as const;
/** The last callee throws, the caller throws, a gateway repeats the last call, or the caller gives up while the callee works. */
const FAULTS = ["callee", "caller", "repeat", "impatience"] as const;
type Fault = (typeof FAULTS)[number] | "none";

interface Order {
  readonly ref: string;
  readonly fault: Fault;
  told: string;
}

export const stepsOf = (ref: string, item: number): string[] => [
  `UPDATE item SET sold = sold + 1 WHERE id = ${item}`,
  `INSERT INTO line (ref) VALUES ('${ref}')`,
];
export const posting = (steps: readonly string[]) => ({ method: "POST", body: JSON.stringify({ steps }) });

export class Shop {
  readonly directory = mkdtempSync(join(tmpdir(), "nemcon-mysql-"));
  readonly sides = { go: new Side("go", this.directory), django: new Side("django", this.directory) };
  readonly orders: Order[] = [];
  cluster!: ReleaseCluster;
  client!: Client;
  private readonly random = randomFor(firstSeed);
  /** The references of the requests without a ticket that have succeeded, with their service's name. */
  private readonly plain: string[] = [];

  async start(): Promise<void> {
    const sides = Object.values(this.sides);
    await Promise.all(sides.map((side) => side.start()));
    this.cluster = await ReleaseCluster.open({
      directory: this.directory,
      coordinators: ["coordinator"],
      databases: Object.fromEntries(sides.map((side) => [side.name, side.urlOf("participant")])),
      flags: { participant: ["--parts", "allowed"] },
    });
    await this.cluster.start();
    this.client = connect(this.cluster.addresses);
  }

  /** Orders commit before and after the disturbance, and each is then in both databases once or in neither, as it was told. */
  async expectWholeDuring(disturbance: () => Promise<void>): Promise<void> {
    let isOver = false;
    const users = Array.from({ length: USERS }, async () => {
      // oxlint-disable-next-line no-unmodified-loop-condition
      while (!isOver) await this.order();
    });
    try {
      await this.furtherCommits();
      await disturbance();
      await this.furtherCommits();
    } finally {
      isOver = true;
      await Promise.all(users);
    }
    await this.audit();
  }

  furtherCommits(count: number = COMMITS): Promise<void> {
    const from = this.orders.length;
    const committed = () => this.orders.slice(from).filter(({ told }) => told === "committed").length;
    const what = () => `orders commit: ${JSON.stringify(this.orders.slice(-12))}\n${this.cluster.said()}`;
    return progresses(what, committed, count, 120_000);
  }

  async close(): Promise<void> {
    this.client?.close();
    await Promise.all([this.cluster?.kill(), ...Object.values(this.sides).map((side) => side.close())]);
    rmSync(this.directory, { recursive: true, force: true });
  }

  private async order(): Promise<void> {
    const { random, sides } = this;
    const number = this.orders.length;
    const order: Order = { ref: `o${number}`, fault: random.chance(0.25) ? random.pick(FAULTS) : "none", told: "" };
    this.orders.push(order);
    const steps = stepsOf(order.ref, number % ITEMS);
    // In either order, so that orders also deadlock over the two servers.
    const [first, last] = random.chance(0.8) ? [sides.go, sides.django] : [sides.django, sides.go];
    const work = async (tx: Transaction): Promise<void> => {
      await tx.on(first.name).fetch(first.origin, posting(steps));
      await lastCall(tx, last, steps, order.fault);
    };
    const options = number % 2 === 0 ? { key: order.ref, keyAt: first.name } : { tickets: ["go", "django"] };
    order.told = await this.client
      .transact(work, { protocol: PROTOCOLS[number % PROTOCOLS.length]!, timeoutMs: 20_000, ...options })
      .then(
        (outcome) => (outcome.kind === "aborted" ? `aborted ${outcome.reason}` : outcome.kind),
        (error: unknown) => `threw ${String(error)}`,
      );
    if (order.told !== "committed") await sleep(PAUSE_MS);
    // A request without a ticket gets a connection that parts have used.
    if (!random.chance(0.3)) return;
    const response = await fetch(last.origin, posting([`INSERT INTO plain VALUES ('${order.ref}')`])).catch(() => null);
    await response?.arrayBuffer().catch(() => null);
    if (response?.ok === true) this.plain.push(`${last.name} ${order.ref}`);
  }

  private async audit(): Promise<void> {
    const sides = Object.values(this.sides);
    const [refs = [], others] = await Promise.all(sides.map((side) => side.audit()));
    expect(others).toEqual(refs);
    const isThere = ({ ref, told, fault }: Order): boolean =>
      told === "committed" || (told === "unknown" && ["none", "repeat"].includes(fault) && refs.includes(ref));
    expect(refs).toEqual(this.orders.flatMap((order) => (isThere(order) ? order.ref : [])).toSorted());
    expect(
      this.orders.filter(({ told, fault }) => told === "committed" && !["none", "repeat"].includes(fault)),
    ).toEqual([]);
    const plain = sides.map(({ name, primary }) => primary.sql("shop", `SELECT CONCAT('${name} ', ref) FROM plain`));
    expect((await Promise.all(plain)).flat(2)).toEqual(expect.arrayContaining(this.plain));
    expect(this.cluster.servers.map(({ stderr }) => stderr).join("\n")).not.toMatch(/alarm/);
  }
}

async function lastCall(tx: Transaction, { name, origin }: Side, steps: string[], fault: Fault): Promise<void> {
  const post = async (ticket: string): Promise<boolean> => {
    const response = await fetch(origin, { ...posting(steps), headers: { "Nemcon-Ticket": ticket } });
    await response.arrayBuffer();
    return response.ok;
  };
  if (fault === "repeat")
    return tx.on(name).invite(async (ticket) => {
      if (!(await post(ticket))) throw new Error("The call has failed.");
      await post(ticket);
    });
  if (fault === "impatience") {
    const slow = { ...posting([...steps, "DO SLEEP(0.3)"]), signal: AbortSignal.timeout(100) };
    await tx.on(name).fetch(origin, slow);
  } else await tx.on(name).fetch(origin, posting(fault === "callee" ? [...steps, "RAISE"] : steps));
  if (fault === "caller" || fault === "impatience") throw new Error("The caller has changed its mind.");
}
