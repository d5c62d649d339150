/** The servers of a development cluster: names, ports, files, and how each is started. */

import { mkdirSync, mkdtempSync, readdirSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import type { PeerRole } from "../../runtime/engine/index.ts";
import { NemconError } from "../../runtime/base/errors/index.ts";
import { describePortHolder } from "../../runtime/net/port/index.ts";
import { isUrl } from "../../runtime/base/values/index.ts";
import { freePorts, whyTaken } from "../../runtime/host/process/index.ts";
import { bankNames } from "../index.ts";
import { databaseOf, type OwnParticipant } from "./own-participants.ts";
import { Supervisor, type SupervisorEvents } from "./supervisor.ts";

export interface ClusterOptions {
  /** null: a new temporary directory. */
  readonly directory: string | null;
  readonly coordinators: number;
  /** How many banks there are, or their names. */
  readonly participants: number | readonly string[];
  /** The user's own participants, which replace the banks; empty: the banks are used. */
  readonly own: readonly OwnParticipant[];
  /** 1, 3 or 5; or 0 for none. */
  readonly acceptors: number;
  /** The first port; 0: any free ones. */
  readonly port: number;
}

export interface Member {
  readonly name: string;
  readonly address: string;
}

export interface DevLayout {
  readonly directory: string;
  /** The directory was empty, so no node knows another one from an earlier run. */
  readonly isNew: boolean;
  readonly coordinators: readonly Member[];
  readonly participants: readonly (Member & { readonly database: string })[];
  readonly acceptors: readonly Member[];
}

const HOST = "127.0.0.1";
const COORDINATORS_FROM = 10;
const PARTICIPANTS_FROM = 20;
const ACCEPTORS_FROM = 50;
/** The most coordinators: participants have the ports after these ten. */
const MOST = 10;
const LETTERS = 26;
/** Two of five acceptors may be lost. */
const MOST_ACCEPTORS = 5;

/**
 * Chooses the name, the port and the files of each server.
 *
 * @throws NemconError PORT_TAKEN, which names the process that holds the port; USAGE
 */
export async function layOut({
  directory,
  coordinators,
  participants: banks,
  own,
  acceptors,
  port,
}: ClusterOptions): Promise<DevLayout> {
  const names = typeof banks === "number" ? bankNames(banks) : banks;
  const participants = own.length === 0 ? names.length : own.length;
  if (coordinators < 1 || participants < 1)
    throw new NemconError("USAGE", "A cluster needs at least one coordinator and one participant.");
  if (coordinators > MOST || participants > LETTERS)
    throw new NemconError(
      "USAGE",
      `A development cluster has at most ${MOST} coordinators and ${LETTERS} participants.`,
    );
  if (acceptors > MOST_ACCEPTORS || (acceptors > 0 && acceptors % 2 === 0))
    throw new NemconError(
      "USAGE",
      `A cluster has 1, 3 or 5 acceptors, or none, and not ${acceptors}: an even number tolerates no more failures than the odd number below it.`,
    );
  const count = coordinators + participants + acceptors;
  const ports =
    port === 0
      ? await freePorts(count)
      : [
          ...Array.from({ length: coordinators }, (_, index) => port + COORDINATORS_FROM + index),
          ...Array.from({ length: participants }, (_, index) => port + PARTICIPANTS_FROM + index),
          ...Array.from({ length: acceptors }, (_, index) => port + ACCEPTORS_FROM + index),
        ];
  for (const each of ports) await checkFree(each);
  const where = directory === null ? mkdtempSync(join(tmpdir(), "nemcon-dev-")) : resolve(directory);
  mkdirSync(where, { recursive: true });
  const address = (index: number): string => `${HOST}:${ports[index]}`;
  return {
    directory: where,
    isNew: readdirSync(where).length === 0,
    coordinators: Array.from({ length: coordinators }, (_, index) => ({
      name: `coordinator-${index + 1}`,
      address: address(index),
    })),
    participants: Array.from({ length: participants }, (_, index) => {
      const at = { address: address(coordinators + index) };
      const named = own[index];
      if (named !== undefined) return { ...at, name: named.name, database: databaseOf(named, where) };
      const name = names[index] ?? "";
      return { ...at, name, database: join(where, `${name}.db`) };
    }),
    acceptors: Array.from({ length: acceptors }, (_, index) => ({
      name: `acceptor-${index + 1}`,
      address: address(coordinators + participants + index),
    })),
  };
}

/**
 * Many servers start at once on one disk, and each forces its extended write-ahead log. The default of 32 MiB is for
 * servers under load, and would take a second here.
 */
const SHORT_LOG = `--wal-extend-bytes=${4 * 1024 * 1024}`;

/**
 * Starts all servers; resolves when all of them serve.
 *
 * @param allowUnsafe true: allow protocols that lose atomicity under faults that do happen
 * @param signal aborting it stops the servers that have started by then
 * @param argumentsFor more arguments for the server of this name
 * @param journals for each coordinator, the address of the empty PostgreSQL that they share; null: each has its directory
 */
export async function startCluster(
  layout: DevLayout,
  allowUnsafe: boolean,
  events: SupervisorEvents,
  signal: AbortSignal,
  argumentsFor: (name: string) => readonly string[] = () => [],
  journals: ReadonlyMap<string, string> | null = null,
): Promise<Supervisor> {
  const { directory, coordinators, participants, acceptors } = layout;
  const { journalFile, nodeIn, NOBODY, restoreUnderNewName } = await import("../../runtime/journal/index.ts");
  let isNew = layout.isNew;
  /**
   * Returns the node name of a server. A server whose data was deleted gets a new one, since other nodes remember what
   * the old node had stored. Clients go on using the name that they know.
   */
  const begin = (role: PeerRole, name: string, file: string): string => {
    const known = nodeIn(file);
    if (known !== null || isNew) return known ?? name;
    return restoreUnderNewName(
      { file, meta: null, final: [] },
      { cluster: "nemcon", role, node: name, reason: "deleted", before: NOBODY },
    ).node;
  };
  const prepare = (role: PeerRole, name: string, file: string) => () => {
    try {
      begin(role, name, file);
    } catch {
      // The server finds the same fault when it starts, and says what to do.
    }
  };
  const supervisor = new Supervisor(events);
  const logFile = (name: string): string => join(directory, `${name}.log`);
  const dial = coordinators.map(({ address }) => address).join(",");
  // Coordinators know an acceptor by its node name only, so a new name makes a new group.
  const group = acceptors
    .map(({ name, address }) => `${begin("acceptor", name, journalFile(join(directory, name)))}@${address}`)
    .join(",");
  const more = [
    ...(group === "" ? [] : ["--acceptors", group]),
    ...(allowUnsafe ? ["--protocol-unsafe", "allowed"] : []),
  ];
  const startCoordinator = ({ name, address }: Member): Promise<number> => {
    const [own, journal] = [join(directory, name), journals?.get(name)];
    const storing = journal === undefined ? ["--node", name, SHORT_LOG] : ["--journal", journal];
    return supervisor.start({
      name,
      logFile: logFile(name),
      args: ["coordinator", ...storing, "--listen", address, "--directory", own, ...more, ...argumentsFor(name)],
      ...(journal === undefined && { prepare: prepare("coordinator", name, journalFile(own)) }),
    });
  };
  let hasFailed = false;
  /** A replica takes the next name that is free, so in this order each gets the one that it has in the layout. */
  const startReplicas = async (): Promise<void> => {
    for (const coordinator of coordinators) if (!hasFailed && !signal.aborted) await startCoordinator(coordinator);
    signal.throwIfAborted();
  };
  const stop = (): void => void supervisor.stop();
  signal.addEventListener("abort", stop);
  try {
    signal.throwIfAborted();
    // All at once, so that no core is idle. A server repeats its connection attempts until the other one serves.
    await Promise.all([
      ...acceptors.map(({ name, address }) =>
        supervisor.start({
          name,
          logFile: logFile(name),
          args: [
            "acceptor",
            "--node",
            name,
            "--listen",
            address,
            "--directory",
            join(directory, name),
            SHORT_LOG,
            ...argumentsFor(name),
          ],
        }),
      ),
      journals === null ? Promise.all(coordinators.map(startCoordinator)) : startReplicas(),
      ...participants.map(({ name, address, database }) =>
        supervisor.start({
          name,
          logFile: logFile(name),
          args: [
            "participant",
            "--node",
            name,
            "--listen",
            address,
            "--database",
            database,
            ...(isUrl(database) ? ["--directory", join(directory, name)] : []),
            "--coordinators",
            dial,
            SHORT_LOG,
            ...argumentsFor(name),
          ],
          prepare: prepare("participant", name, isUrl(database) ? journalFile(join(directory, name)) : database),
        }),
      ),
    ]);
    isNew = false;
    return supervisor;
  } catch (thrown) {
    hasFailed = true;
    await supervisor.stop();
    throw thrown;
  } finally {
    signal.removeEventListener("abort", stop);
  }
}

async function checkFree(port: number): Promise<void> {
  const why = await whyTaken({ host: HOST, port });
  if (why === null) return;
  const holder = describePortHolder(port);
  throw new NemconError(
    "PORT_TAKEN",
    `Port ${port} is not free (${why}): ${holder} Stop that process, or choose other ports with --port (0: any free ports).`,
  );
}

export function traceFile(directory: string, name: string): string {
  return join(directory, `${name}.trace`);
}
