/**
 * Power fails everywhere under load, and one node comes back from a copy of its files that was taken while it ran. What
 * must hold: it is refused, or it lacks at most the last decisions, of which no other node had written anything down.
 */

import { execFileSync } from "node:child_process";
import { copyFileSync, existsSync, readdirSync, rmSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { SeededRandom } from "../../../lab/index.ts";
import type { ProtocolName } from "../../../protocols/index.ts";
import { acceptJournal, describeJournal } from "../../../runtime/journal/index.ts";
import { replayable } from "../../support/processes/checks.ts";
import { contradictionsIn } from "../../support/processes/ledgers.ts";
import { Cluster, eventually, progresses, type Server } from "../../support/processes/processes.ts";
import { settingFor } from "../../support/processes/settings.ts";
import { inSoak } from "../../support/counts.ts";

export type Victim = "participant" | "coordinator" | "acceptor";

export interface PowerCut {
  readonly protocol: ProtocolName;
  readonly victim: Victim;
  readonly seed: number;
}

const CUSTOMERS = 100;
const CLIENTS = 32;
/** So many transfers are committed before the copy is made, at least. */
const BEFORE = 50;
/** And so many after it, at most, before power fails. With `AFTER=12`, often only some peers have seen more than the copy. */
const AFTER = Number(process.env["AFTER"] ?? (inSoak ? 400 : 100));
const LIMIT_MS = 30_000;
/** A database, its log and its witness: the files of one moment. */
const parts = ["", "-wal", "-witness"];

/** @returns what became of the copy: it was refused, or it served on; in words what is wrong then */
export async function cutPower(
  cut: PowerCut,
): Promise<{ readonly end: "refused" | "admitted"; readonly wrong: string[] }> {
  const cluster = await Cluster.open({ customers: CUSTOMERS, ...settingFor(cut.protocol) });
  try {
    const again = `SEED=${cut.seed} COUNT=1 AFTER=${AFTER} npx vitest run test/suites/recovery/old-copies.test.ts`;
    return await replayable(cluster, again, () => run(cluster, cut));
  } finally {
    await cluster.close();
  }
}

async function run(cluster: Cluster, { victim: role, seed }: PowerCut): Promise<Awaited<ReturnType<typeof cutPower>>> {
  const random = new SeededRandom(seed);
  const victim = victimIn(cluster, role);
  const database = cluster.databaseOf(victim);
  await cluster.start();
  await cluster.meshed();
  const load = new Load(cluster, random);
  await load.committed(BEFORE + random.between(0, BEFORE));
  await copyOf(victim, database, "copy");
  await load.committed(load.done.length + random.between(0, AFTER));
  load.stop();
  await Promise.all(cluster.servers.map((server) => server.kill()));
  for (const server of cluster.servers) keep(cluster.databaseOf(server), "latest");
  putBack(database, "copy");
  const others = cluster.servers.filter((server) => server !== victim);
  const said = new Map(others.map((server) => [server, server.stderr.length]));
  await Promise.all(cluster.servers.map((server) => server.start(["--log-level", "info"])));
  const knowing = others.filter((server) => cluster.knownTo(server).includes(victim.name));
  // Whoever knew it has compared it with what was seen of it; or somebody could not go on.
  await eventually(
    `${knowing.map(({ name }) => name).join(", ")} link with ${victim.name}, or one of them stops`,
    () =>
      Promise.resolve(
        cluster.servers.some(({ isAlive }) => !isAlive) ||
          knowing.every((server) =>
            server.stderr.slice(said.get(server)).includes(`Linked with ${role} ${victim.name}`),
          ),
      ),
    LIMIT_MS,
  );
  const isSettled = async (): Promise<boolean> =>
    cluster.servers.some(({ isAlive }) => !isAlive) || (await cluster.caller.branchesOrNull())?.length === 0;
  await eventually("no branch is open, or somebody stops", isSettled, LIMIT_MS);
  const stopped = cluster.servers.filter(({ isAlive }) => !isAlive);
  if (stopped.length > 0) {
    for (const server of stopped) {
      const { code } = await server.ended;
      if (code !== 70) throw new Error(`${server.name} ended with ${code}`);
    }
    await bringLatestBack(cluster, victim);
  }
  await load.over();
  await cluster.settled();
  const end = stopped.length > 0 ? "refused" : "admitted";
  // The limit in docs/internals/formats.md: no other node may have written down that a decision was made. A participant's
  // vote is always written down by another node before a client is told.
  const mayBeLost = end === "admitted" && role !== "participant" ? load.lastCommitted : [];
  const committed = load.done.filter((number) => !mayBeLost.includes(number));
  return { end, wrong: contradictionsIn(cluster.banks, { committed, notDone: load.notDone }) };
}

/**
 * A peer that linked with the copy admits the latest files once an operator has accepted them, unless the copy wrote more
 * rows than they have. That happens if power failed just after the copy was made, and needs `nemcon operator restore`
 * (way-back.test.ts). Here all servers then go back to their files of the power failure. Either way the ledgers must
 * agree with what clients were told while the copy ran.
 */
async function bringLatestBack(cluster: Cluster, victim: Server): Promise<void> {
  const database = cluster.databaseOf(victim);
  await victim.kill();
  const lastRow = (): number => describeJournal(database).lastSequence ?? 0;
  const lastOfCopy = lastRow();
  putBack(database, "latest");
  if (lastRow() >= lastOfCopy) acceptJournal(database);
  else {
    await Promise.all(cluster.servers.map((server) => server.kill()));
    for (const server of cluster.servers) putBack(cluster.databaseOf(server), "latest");
  }
  await cluster.start();
}

function victimIn({ coordinator, participants, acceptors }: Cluster, role: Victim): Server {
  const [server] = { coordinator: [coordinator], participant: participants, acceptor: acceptors }[role];
  if (server === undefined) throw new Error(`the cluster has no ${role}`);
  return server;
}

/** Transfers between the two banks, each with its number in both ledgers. */
class Load {
  readonly done: number[] = [];
  readonly notDone: number[] = [];
  /** Of each client, the last transfer that it was told before the stop, and the one that was under way. */
  readonly lastCommitted: number[] = [];
  private readonly clients: readonly Promise<void>[];
  private next = 0;
  private stopped = false;

  constructor({ client, banks }: Cluster, random: SeededRandom) {
    const one = async (): Promise<void> => {
      let last: number[] = [];
      while (!this.stopped) {
        const number = (this.next += 1);
        const customer = random.between(1, CUSTOMERS);
        const branches = banks.map(({ name: participant }, at) => ({
          participant,
          operations: [
            {
              sql: "UPDATE checking SET balance = balance + ? WHERE customer = ?",
              parameters: [at === 0 ? -1 : 1, customer],
              expect: { rows: 1 },
            },
            { sql: "INSERT INTO ledger VALUES (?, ?)", parameters: [number, at === 0 ? -1 : 1] },
          ],
        }));
        const outcome = await client.submit({ branches }).catch(() => null);
        // Refused: nothing was begun.
        if (outcome === null || outcome.kind === "aborted") this.notDone.push(number);
        if (outcome?.kind !== "committed") continue;
        this.done.push(number);
        last = this.stopped ? [...last, number] : [number];
      }
      this.lastCommitted.push(...last);
    };
    this.clients = Array.from({ length: CLIENTS }, one);
  }

  committed(count: number): Promise<void> {
    return progresses("transfers are committed", () => this.done.length, count, LIMIT_MS);
  }

  stop(): void {
    this.stopped = true;
  }

  /** Every client has its answer, or has given up. */
  async over(): Promise<void> {
    await Promise.all(this.clients);
  }
}

/** Of one moment: the process stands still meanwhile. */
async function copyOf(server: Server, database: string, name: string): Promise<void> {
  server.signal("SIGSTOP");
  const state = (): string => execFileSync("ps", ["-o", "stat=", "-p", String(server.pid)], { encoding: "utf8" });
  await eventually(`${server.name} stands still`, () => Promise.resolve(state().startsWith("T")));
  keep(database, name);
  server.signal("SIGCONT");
}

function keep(database: string, name: string): void {
  for (const part of parts) move(`${database}${part}`, `${database}${part}.${name}`);
}

function move(from: string, to: string): void {
  if (existsSync(from)) copyFileSync(from, to);
}

/** Nothing of the files that were there is left beside them. */
function putBack(database: string, name: string): void {
  const [directory, prefix] = [dirname(database), basename(database)];
  for (const each of readdirSync(directory))
    if (each.startsWith(prefix) && !/\.(copy|latest)$/u.test(each)) rmSync(join(directory, each));
  for (const part of parts) move(`${database}${part}.${name}`, `${database}${part}`);
}
