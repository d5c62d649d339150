/** A disk with no byte left under a running cluster: what is prepared ends, new work is refused, and all goes on when there is space. */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { NemconError } from "../../../../runtime/base/errors/index.ts";
import { openJournal } from "../../../../runtime/journal/index.ts";
import { readBooks } from "../../../support/processes/books.ts";
import { Cluster, eventually } from "../../../support/processes/processes.ts";
import { SmallDisk } from "../../../../lab/cluster/index.ts";

const DISK_MIB = 32;
const LOG = ["--wal-extend-bytes", "1048576"];

const disk = SmallDisk.mount(DISK_MIB);
const within = disk?.path ?? "";
afterAll(() => disk?.unmount());

const add = (participant: string, amount: number, customer: number) => ({
  participant,
  operations: [
    {
      sql: "UPDATE checking SET balance = balance + ? WHERE customer = ?",
      parameters: [amount, customer],
      expect: { rows: 1 },
    },
  ],
});
const transfer = (protocol: string, customer: number) => ({
  protocol,
  branches: [add("bank-a", -1, customer), add("bank-b", 1, customer)],
});
const moneyOf = (cluster: Cluster): number[] => [...readBooks(cluster.banks).values()].map(({ money }) => money);

async function inDoubt({ caller }: Cluster): Promise<number> {
  return ((await caller.branchesOrNull()) ?? []).filter(({ state }) => state === "in-doubt").length;
}
const sum = (numbers: readonly number[]): number => numbers.reduce((all, each) => all + each, 0);

/** Lets branches vote and keeps the decision from them; what it returns lets it come, by a start on the full disk too. */
type Hold = (cluster: Cluster) => Promise<() => Promise<boolean>>;

const withoutCoordinator: Hold = async ({ coordinator }) => {
  await coordinator.kill();
  // It dies when the outcome is durable, and before anybody is told.
  await coordinator.start(["--fault-kill-after-write", "1"]);
  return async () => {
    await coordinator.ended;
    return coordinator.start();
  };
};

const withoutQuorum: Hold = async ({ acceptors: [, second, third] }) => {
  await second?.kill();
  third?.signal("SIGSTOP");
  return async () => {
    third?.signal("SIGCONT");
    return (await second?.start()) === true;
  };
};

const cases: readonly [protocol: string, acceptors: number, hold: Hold][] = [
  ["2pc", 0, withoutCoordinator],
  ["paxos-commit", 3, withoutQuorum],
];

test.skipIf(disk === null).each(cases)(
  "under %s a full disk costs no promise and no process, and work goes on when there is space",
  async (protocol, acceptors, hold) => {
    const cluster = await Cluster.open({ acceptors, within, coordinatorArgs: LOG, acceptorArgs: LOG });
    const { client, servers } = cluster;
    const reasonNow = async (customer: number): Promise<string> => {
      try {
        const outcome = await client.submit({ ...transfer(protocol, customer), timeoutMs: 500 });
        return outcome.kind === "aborted" ? outcome.reason : outcome.kind;
      } catch (error) {
        if (!NemconError.is(error)) throw error;
        return `refused: ${error.message}`;
      }
    };
    try {
      await cluster.start();
      await cluster.meshed();
      const [a = 0, b = 0] = moneyOf(cluster);
      const release = await hold(cluster);
      await cluster.linked();
      const promised = client.submit(transfer(protocol, 1));
      await eventually("both have voted", async () => (await inDoubt(cluster)) === 2);

      disk?.fill();
      expect(await release(), cluster.said()).toBe(true);
      expect((await promised).kind).toBe("committed");
      await cluster.settled();
      expect(moneyOf(cluster)).toEqual([a - 1, b + 1]);
      expect(await reasonNow(2)).toMatch(/^refused: The disk of \S+ is full: .* Free space on the disk/);

      disk?.empty();
      await eventually("transfers commit again", async () => (await reasonNow(3)) === "committed");

      // In the middle of work.
      const over = new AbortController();
      const seen = new Set<string>();
      const load = Array.from({ length: 8 }, async (_, index) => {
        while (!over.signal.aborted) seen.add((await reasonNow(10 + index)).split(":")[0] ?? "");
      });
      disk?.fill();
      await eventually("transfers are refused", () => Promise.resolve(seen.has("refused")));
      disk?.empty();
      seen.clear();
      await eventually("transfers commit again", () => Promise.resolve(seen.has("committed")));
      over.abort();
      await Promise.all(load);
      await cluster.settled();
      expect(sum(moneyOf(cluster))).toBe(a + b);
      expect(
        servers.filter((server) => !server.isAlive),
        cluster.said(),
      ).toEqual([]);
      // Once for each time, and not for each transaction.
      for (const { stderr } of servers)
        expect(stderr.match(/New transactions are refused/g)?.length ?? 0).toBeLessThan(4);
    } finally {
      disk?.empty();
      await cluster.close();
    }
  },
);

test.skipIf(disk === null)("a first start that has space for its journal only says that the disk is full", async () => {
  const cluster = await Cluster.open({ within, banks: 1 });
  const [participant] = cluster.participants;
  try {
    const file = cluster.databaseOf(participant!);
    const self = { cluster: "nemcon", node: participant!.name, role: "participant" } as const;
    openJournal({ file, own: false, walBytes: 0, ...self }).journal.close();
    writeFileSync(join(cluster.directory, "spare"), Buffer.alloc(100 * 1024));
    disk?.fill();
    rmSync(join(cluster.directory, "spare"));
    expect(await participant?.start()).toBe(false);
    expect(cluster.said() + participant?.stdout).toContain("DISK_FULL");
    disk?.empty();
    await cluster.start();
  } finally {
    disk?.empty();
    await cluster.close();
  }
});

test.skipIf(disk === null)(
  "a coordinator with space refuses what needs the full disks of others, and names one",
  async () => {
    const directory = mkdtempSync(join(tmpdir(), "nemcon-c-"));
    const cluster = await Cluster.open({ within, coordinatorArgs: ["--directory", directory] });
    try {
      await cluster.start();
      let last = "";
      const says = async (start: string): Promise<boolean> => {
        try {
          last = (await cluster.client.submit({ ...transfer("2pc", 1), timeoutMs: 500 })).kind;
        } catch (error) {
          last = NemconError.is(error) ? error.message : String(error);
        }
        return last.startsWith(start);
      };
      expect(await cluster.client.submit(transfer("2pc", 1))).toMatchObject({ kind: "committed" });
      disk?.fill();
      await eventually(
        () => `refused for bank-a, and not: ${last}`,
        () => says("The disk of bank-a is full"),
      );
      disk?.empty();
      await eventually(
        () => `committed again, and not: ${last}`,
        () => says("committed"),
      );
    } finally {
      disk?.empty();
      await cluster.close();
      rmSync(directory, { recursive: true, force: true });
    }
  },
);
