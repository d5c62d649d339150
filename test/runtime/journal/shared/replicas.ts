/** Replicas over the simulated store, whose nodes are only their journals. All of it ends with the test. */

import { join } from "node:path";
import { onTestFinished } from "vitest";
import { LEASE_MS } from "../../../../lab/takeovers/scene.ts";
import { openJournal, type OpenedJournal } from "../../../../runtime/journal/index.ts";
import type { Log } from "../../../../runtime/base/telemetry/logs/index.ts";
import { Replica, type ReplicaOptions } from "../../../../runtime/journal/shared/replica.ts";
import { temporaryDirectory, write } from "../journals.ts";
import { simulatedStore } from "./store.ts";

export const [C1, C2] = ["coordinator-1", "coordinator-2"];

export function replicasOf(usualRole: ReplicaOptions["role"]) {
  const [world, folder] = [simulatedStore(), temporaryDirectory()];
  const usualNode = usualRole === "participant" ? "a" : C1;
  const journalOptions = { own: true, cluster: "test", walBytes: 0, faults: { noSync: true } } as const;
  let [replicas, holders] = [0, 0];

  function create(more: Partial<ReplicaOptions> = {}) {
    const address = `host-${(replicas += 1)}`;
    const { role = usualRole, directory = join(folder, address) } = more;
    const { process, store } = world.connect();
    const journals = new Map<string, OpenedJournal>();
    const seen = {
      /** What its nodes were told to do. */
      events: [] as string[],
      logged: { info: [] as unknown[], warn: [] as unknown[], error: [] as unknown[] },
      /** The reason for which it has stopped. */
      fatal: null as string | null,
      /** Its own name and its trouble, whenever it has told of a look. */
      looks: [] as (string | null)[][],
      lacks: [] as string[],
      whileOpening: (): unknown => undefined,
    };
    const log = Object.fromEntries(
      Object.entries(seen.logged).map(([level, lines]) => [level, (first: unknown) => lines.push(first)]),
    );
    const replica: Replica = new Replica({
      url: "",
      ports: { store, clock: process.clock, newHolderId: () => `holder-${(holders += 1)}` },
      cluster: "test",
      role,
      node: usualNode,
      directory,
      zone: "west",
      leaseMs: LEASE_MS,
      scheduler: process.scheduler,
      log: log as unknown as Log,
      onFatal: ({ reason }) => ((seen.fatal = reason), void replica.stop()) as never,
      address: () => address,
      open: async ({ name, file, holder }) => {
        await seen.whileOpening();
        const opened = openJournal({ ...journalOptions, file, node: name, role, replication: holder });
        journals.set(name, opened);
        return {
          node: `node of ${name}`,
          serve: () => seen.events.push(`serve ${name}`),
          close: () => (seen.events.push(`close ${name}`), opened.journal.close()),
        };
      },
      whyNotNew: async () => null,
      reach: {
        patienceMs: 0,
        needs: () => ["peer"],
        lacks: async (needs) => needs.filter((need) => seen.lacks.includes(need)),
      },
      onLook: () => seen.looks.push([replica.own, replica.trouble]),
      ...more,
    });
    let closing: Promise<void> | undefined;
    const close = () => (closing ??= world.finish(replica.close()));
    onTestFinished(close);
    return Object.assign(seen, {
      replica,
      process,
      store,
      directory,
      journals,
      close,
      start: async () => void (await world.finish(replica.start()), await world.runFor(0)),
      write: () => (journals.forEach((journal) => write(journal, 1)), world.runFor(0)),
    });
  }

  const start = async (more?: Partial<ReplicaOptions>) => {
    const made = create(more);
    await made.start();
    return made;
  };
  return {
    ...world,
    create,
    start,
    /** Starts a replica, and waits until it serves a name. */
    serving: async (more?: Partial<ReplicaOptions>) => {
      const made = await start(more);
      await world.until(() => made.events.length > 0);
      await world.runFor(0);
      return made;
    },
    /** The state and the address of each name. */
    states: () => world.logs.heads(null).map(({ state, address }) => `${state} ${address}`),
    /** A directory with a journal of one row, which a node has used without a store. */
    localJournal: () => {
      const directory = temporaryDirectory();
      const options = { ...journalOptions, file: join(directory, "journal.db"), node: usualNode, role: usualRole };
      const opened = openJournal(options);
      write(opened, 1);
      opened.journal.close();
      return { directory, log: opened.log, file: options.file };
    },
  };
}
