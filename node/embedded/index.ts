/** Public API: `nemcon/embedded`, a coordinator, participants and their client, started and ended by the application. */

import { join } from "node:path";
import { ConnectedClient, type Client } from "../client/client.ts";
import type { ConnectOptions } from "../client/index.ts";
import { DirectConnection } from "../client/connection/direct.ts";
import { systemTime } from "../client/time.ts";
import { prepareCoordinator } from "../../coordinator/index.ts";
import { serveParticipant, type ServeParticipantOptions } from "../../participant/index.ts";
import type { ConfigInputs } from "../../runtime/host/config/index.ts";
import { NemconError } from "../../runtime/base/errors/index.ts";
import { joinServices, type ServedService } from "../../runtime/net/grpc/index.ts";
import { openLog, type Log } from "../../runtime/base/telemetry/logs/index.ts";
import { exitWith, serveNodes, type RunningPort, type ServeOptions } from "../../runtime/server/index.ts";
import { command } from "../../runtime/base/text/index.ts";
import { databaseKindOf, withoutPassword } from "../../runtime/base/values/index.ts";
import { SqliteProcess, type NodeCallbacks } from "./sqlite-process.ts";

/** A participant's configuration. `operations` is a file, as there, or the functions themselves. */
export type EmbeddedParticipant = Omit<ConfigInputs["participant"], "node" | "coordinators" | "operations"> & {
  readonly operations?: string | ServeParticipantOptions["operations"];
};

export interface EmbedOptions extends Pick<ServeOptions, "log" | "onFatal"> {
  /** Where the journals are. It has to outlive the process, as the databases do. */
  readonly directory: string;
  /** By name: the address of a database or the path of an SQLite file, or a whole configuration. */
  readonly participants: Readonly<Record<string, string | EmbeddedParticipant>>;
  /** The coordinator's configuration. */
  readonly coordinator?: Partial<ConfigInputs["coordinator"]>;
  /** As for `connect`. */
  readonly client?: Omit<ConnectOptions, "tls" | "token">;
}

export type EmbeddedClient = Omit<Client, "close"> & {
  /** `host:port` of the coordinator: for the console, commands and other clients. */
  readonly address: string;
  /** Waits for the submits in flight, ends the client's other calls, and closes the journals. */
  close(): Promise<void>;
};

const COORDINATOR = "coordinator-1";
const listen = "127.0.0.1:0";
/** How long the start waits for a database server, in milliseconds. One that is only down does not fail the start. */
const DATABASE_MS = 3_000;

/**
 * Starts a coordinator and a participant for each database, and resolves when all are ready. SQLite files are served by a
 * child process, unless their operations are functions.
 *
 * @throws NemconError if a configuration, a journal or a database is not usable. Nothing is left running then.
 * @example
 * ```ts
 * const client = await embed({ directory: "data", participants: { orders: "orders.db", stock: "stock.db" } });
 * const outcome = await client.transact(async (tx) => {
 *   await tx.on("orders").sql("INSERT INTO orders VALUES (7, 'lamp', 1)");
 *   await tx.on("stock").sql("UPDATE stock SET free = free - 1 WHERE item = 'lamp'");
 * });
 * await client.close();
 * ```
 */
export async function embed(options: EmbedOptions): Promise<EmbeddedClient> {
  const { directory, participants, coordinator = {}, client: clientOptions = {}, log, onFatal } = options;
  check(options);
  const refused = Promise.withResolvers<never>();
  refused.promise.catch(() => undefined);
  let isStarting = true;
  const root = log ?? openLog({ level: "warn", bindings: {} }).log;
  const serving = (role: string, node: string, level: string | undefined): NodeCallbacks => ({
    onFatal: (error) => {
      // Such an error comes from a first connection, which takes the throw as its failure.
      if (!isStarting || error.reason !== "DATABASE_UNUSABLE")
        return (onFatal ?? exitWith(root.child({ role, node })))(error);
      refused.reject(error);
      throw error;
    },
    restoreCommand: restoreCommandFor(options),
    log: root.child({ role, node }, level === undefined ? {} : { level }),
    onNotReady: ({ reason, message }) => refused.reject(NemconError.fromWire(reason, message)),
  });
  const node = coordinator.node ?? COORDINATOR;
  const prepared = prepareCoordinator(
    { listen, directory: join(directory, node), ...coordinator, node },
    serving("coordinator", node, coordinator.log?.level),
  );
  // The child loads its modules while the coordinator opens its journal.
  const child = Object.values(participants).some(belongsInChild) ? await startChild(root) : null;
  const { running, nodes } = await serveNodes([prepared]).catch(async (thrown: unknown) => {
    await child?.close();
    throw thrown;
  });
  // The application's own read after `transact` would otherwise run before the child has applied the commit.
  if (child !== null) for (const { components } of nodes) components.core.interactive.answerWhen = "applied";
  const { address } = running;
  const started: RunningPort[] = [];
  const inChild: Pick<RunningPort, "ready">[] = [];
  const participantLogs: Log[] = [];
  /** The participants of database servers. */
  const servers: string[] = [];
  const waiting = new Set<() => void>();
  const stop = async (): Promise<void> => {
    // They would warn that their links end.
    for (const each of participantLogs) if (each.isLevelEnabled("warn")) each.level = "error";
    // The coordinator first: its transactions need the participants.
    await running.close();
    for (const end of waiting) end();
    await Promise.all([child?.close(), ...started.map((each) => each.close())]);
  };
  try {
    for (const [name, given] of Object.entries(participants)) {
      const { operations, ...config } = typeof given === "string" ? { database: given, operations: undefined } : given;
      const input = {
        listen,
        ...(coordinator.cluster !== undefined && { cluster: coordinator.cluster }),
        // An SQLite file holds its journal.
        ...(databaseKindOf(config.database ?? "") !== "sqlite" && { directory: join(directory, name) }),
        ...(typeof operations === "string" && { operations }),
        ...config,
        node: name,
        coordinators: [address],
      };
      const own = serving("participant", name, input.log?.level);
      participantLogs.push(own.log);
      if (["postgres", "mariadb"].includes(databaseKindOf(config.database ?? ""))) servers.push(name);
      if (child !== null && belongsInChild(given)) inChild.push(await child.serve(input, own));
      else
        started.push(await serveParticipant(input, { ...own, ...(typeof operations === "object" && { operations }) }));
    }
    await Promise.race([Promise.all([running, ...started, ...inChild].map(({ ready }) => ready)), refused.promise]);
    const client = directClient(address, clientOptions, joinServices(nodes), waiting);
    const reached = servers.map((name) => client.query(name, "SELECT 1", [], { timeoutMs: DATABASE_MS }));
    await Promise.race([refused.promise, Promise.allSettled(reached)]).catch((thrown: unknown) => {
      client.close();
      throw thrown;
    });
    isStarting = false;
    return withClose(client, address, stop);
  } catch (thrown) {
    await stop();
    throw thrown;
  }
}

/** All nodes end with the application, so the restore has to run them itself, as `nemcon serve` does. */
function restoreCommandFor({ directory, participants, coordinator = {} }: EmbedOptions): string {
  const { node = COORDINATOR, cluster } = coordinator;
  const databases = Object.entries(participants).map(
    ([name, given]) => `${name}=${withoutPassword(typeof given === "string" ? given : (given.database ?? ""))}`,
  );
  const flags = [
    "--directory",
    directory,
    "--coordinator",
    node,
    ...(cluster === undefined ? [] : ["--cluster", cluster]),
  ];
  return command("serve", ...databases, ...flags, "--restore");
}

/** Functions can't leave the application's process. */
function belongsInChild(given: string | EmbeddedParticipant): boolean {
  const { database = "", operations } = typeof given === "string" ? { database: given, operations: undefined } : given;
  const hasFunctions = typeof operations === "object" && Object.keys(operations ?? {}).length > 0;
  return databaseKindOf(database) === "sqlite" && !hasFunctions;
}

/** @returns null: the files stay in this process, where their journals watch their locks */
async function startChild(log: Log): Promise<SqliteProcess | null> {
  try {
    return await SqliteProcess.start();
  } catch (thrown) {
    log.warn(
      `The SQLite files are served in this process, since no child process can be started: ${String(thrown)}. Open them only with nemcon's copy of better-sqlite3 (docs/use/sqlite.md#in-the-same-process).`,
    );
    return null;
  }
}

/** Nobody could ask for the outcome of a submit afterwards, so `close` waits for those under way. */
function withClose(client: Client, address: string, stop: () => Promise<void>): EmbeddedClient {
  const [closeClient, send] = [client.close.bind(client), client.submit.bind(client)];
  const underWay = new Set<Promise<unknown>>();
  const submit: Client["submit"] = (...request) => {
    const outcome = send(...request);
    const end = (): void => void underWay.delete(outcome);
    underWay.add(outcome);
    void outcome.then(end, end);
    return outcome;
  };
  let stopped: Promise<void> | null = null;
  const close = async (): Promise<void> => {
    if (underWay.size > 0) await Promise.allSettled(underWay);
    closeClient();
    return (stopped ??= stop());
  };
  return Object.assign(client as Omit<Client, "close">, { address, submit, close });
}

/** @throws NemconError CONFIG_INVALID */
function check({ directory, participants, ...others }: EmbedOptions): void {
  const refuse = (why: string): never => {
    const example = 'embed({ directory: "nemcon", participants: { orders: "postgres://localhost/orders" } })';
    throw new NemconError("CONFIG_INVALID", `${why} For example: ${example}.`);
  };
  const unknown = Object.keys(others).find((key) => !["coordinator", "client", "log", "onFatal"].includes(key));
  if (unknown !== undefined) refuse(`embed has no option ${unknown}.`);
  if (others.log && typeof others.log.child !== "function")
    refuse('The option log takes a pino logger. A level goes to a node, as coordinator: { log: { level: "info" } }.');
  if (typeof directory !== "string" || directory === "") refuse("embed needs a directory for its journals.");
  if (typeof participants !== "object" || Array.isArray(participants) || Object.keys(participants ?? {}).length === 0)
    refuse("embed needs participants, by name.");
  for (const [name, given] of Object.entries(participants))
    if (!given) refuse(`The participant ${name} has no database. Is an environment variable not set?`);
}

/** @param waiting gets the functions that end calls when the coordinator is gone */
function directClient(
  address: string,
  options: ConnectOptions,
  services: readonly ServedService[],
  waiting: Set<() => void>,
): Client {
  const connection = new DirectConnection({
    services,
    nowMs: Date.now,
    after: (delayMs, run) => systemTime.after(delayMs, run),
    onEnd: (run) => {
      waiting.add(run);
      return () => void waiting.delete(run);
    },
  });
  return new ConnectedClient([address], options, { dial: () => Promise.resolve(connection), time: systemTime });
}
