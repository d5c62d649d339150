/** The nodes of `nemcon serve NAME=DATABASE…`: a coordinator and a participant for each database, with common settings. */

import { join } from "node:path";
import { NemconError, usage } from "../../base/errors/index.ts";
import { isOfPool, isUrl, POOL } from "../../base/values/index.ts";
import { formatAddress, fromOwnMachine, parseAddress } from "./address.ts";
import { keysOf, type Key } from "./keys.ts";
import { nodeName } from "./kinds.ts";
import { loadConfig, type Sources } from "./load.ts";
import type { CoordinatorConfig, ParticipantConfig } from "./roles.ts";
import { meaningOf, variablesIn, type Environment } from "./variables.ts";

/** The name of the certificate that all processes of the command share. */
export const SERVE_CERTIFICATE = "serve";

export interface DatabaseSources extends Pick<Sources, "environment" | "flags" | "faults"> {
  /** `NAME=DATABASE`, where the database may contain `${VARIABLE}`. */
  readonly databases: readonly string[];
  /** The folder that `nemcon certificates --serve` has written; null: the keys of `tls` count. */
  readonly certificates: string | null;
  /** Default: `POOL`. */
  readonly coordinatorName?: string | undefined;
  /** Replaces the port 0, since the participants are configured with the coordinator's port. */
  readonly freePort: (host: string) => Promise<number>;
}

export interface ServedDatabases {
  /** It has a folder for each node. */
  readonly directory: string;
  readonly coordinator: CoordinatorConfig;
  readonly participants: readonly ParticipantConfig[];
}

/** Keys that differ from node to node. */
const PER_NODE = ["node", "database", "coordinators", "operations"];
const DIRECTORY = "data";

const MEANINGS: Readonly<Record<string, Partial<Key>>> = {
  directory: { description: "The directory that holds a folder for each node's journal.", standard: DIRECTORY },
  outbox: {
    description:
      "The table whose committed rows become messages (docs/use/outbox.md#sending): TABLE in every database, or NAME=TABLE,… in those that have one.",
  },
  journal: {
    description:
      "The address (postgres://…) of a database for all journals. Processes with the same journal database take over from each other (docs/operate/production.md).",
  },
};

/** The settings of the command. One that both roles have applies to both. */
export function commonKeys(): readonly Key[] {
  const all = [...keysOf("coordinator"), ...keysOf("participant")].filter(({ name }) => !PER_NODE.includes(name));
  return all
    .filter((key) => all.find(({ name }) => name === key.name) === key)
    .map((key) => ({ ...key, ...MEANINGS[key.name] }));
}

/** @throws NemconError USAGE, CONFIG_INVALID, ADDRESS_NOT_LOOPBACK */
export async function loadDatabases({
  databases,
  certificates,
  coordinatorName = POOL,
  freePort,
  ...given
}: DatabaseSources): Promise<ServedDatabases> {
  const urls = readDatabases(databases, given.environment);
  const directory = given.flags["directory"] ?? given.environment["NEMCON_DIRECTORY"] ?? DIRECTORY;
  const sources = { ...given, file: null, named: variablesIn(databases) };
  const flagsOf = (node: string): Sources["flags"] => ({
    ...tlsFlags(certificates),
    ...given.flags,
    node,
    directory: join(directory, node),
  });
  const coordinator = loadConfig("coordinator", { ...sources, flags: flagsOf(coordinatorName) });
  checkShared(coordinator);
  const { host, port: configured } = parseAddress(coordinator.listen);
  const port = configured === 0 ? await freePort(host) : configured;
  const listen = formatAddress({ host, port });
  const coordinators = fromOwnMachine(listen);
  const outboxes = readOutboxes(given.flags["outbox"] ?? given.environment["NEMCON_OUTBOX"] ?? "", urls);
  const participants = Array.from(urls, ([node, database]) => {
    const own = { database, ...(outboxes !== null && { outbox: outboxes.get(node) ?? "" }) };
    const flags = { ...flagsOf(node), ...own, listen, coordinators, ...(!isUrl(database) && { directory: "" }) };
    return loadConfig("participant", { ...sources, flags, subject: `The configuration of ${node}` });
  });
  return { directory, coordinator: { ...coordinator, listen }, participants };
}

/** @throws NemconError USAGE if the name can't be that of a participant beside the coordinator */
export function checkServedName(name: string): void {
  if (name === POOL || isOfPool(name)) throw usage(`${name} is a coordinator's name. Give the database another name.`);
}

/** No message repeats an argument, since it may contain a password. @returns the databases by name */
export function readDatabases(written: readonly string[], environment: Environment): Map<string, string> {
  const databases = new Map<string, string>();
  for (const [index, text] of written.entries()) {
    const [, name = "", value = ""] = /^([^=]*)=(.*)$/s.exec(text) ?? [];
    if (!nodeName().safeParse(name).success)
      throw usage(
        `Database ${index + 1} has no valid name. Write NAME=DATABASE, such as orders=postgres://app@127.0.0.1/orders. A name is a letter, then up to 62 letters, digits, "_" or "-".`,
      );
    checkServedName(name);
    if (databases.has(name)) throw usage(`${name} is named twice. Give each database a name of its own.`);
    const database = meaningOf(value, undefined, environment, (message) => {
      throw new NemconError("CONFIG_INVALID", `In the database of ${name}, ${message}.`);
    });
    if (database === "") throw usage(`The database of ${name} is empty. Is it a variable without a value?`);
    databases.set(name, String(database));
  }
  return databases;
}

/** @returns the tables by the names of their databases; null: the setting is the same for all */
function readOutboxes(setting: string, databases: ReadonlyMap<string, string>): Map<string, string> | null {
  if (!setting.includes("=")) return null;
  const outboxes = new Map<string, string>();
  for (const text of setting.split(",")) {
    const [, name = "", table = ""] = /^\s*([^=]*)=(.+)$/s.exec(text) ?? [];
    if (!databases.has(name) || outboxes.has(name))
      throw usage(
        `--outbox has "${text}". Write TABLE, or NAME=TABLE at most once for each of ${[...databases.keys()].join(", ")}.`,
      );
    outboxes.set(name, table);
  }
  return outboxes;
}

/** @throws NemconError CONFIG_INVALID if several nodes can't share these settings */
function checkShared({ listen, address, trace }: CoordinatorConfig): void {
  if (address === "" && fromOwnMachine(listen) !== listen)
    throw new NemconError(
      "CONFIG_INVALID",
      `Others can't reach this process at ${listen}. Give it its own address too, such as --address 10.0.0.1:7410.`,
    );
  if (trace !== "" && !trace.includes("{node}"))
    throw new NemconError("CONFIG_INVALID", "Each node needs a trace of its own: put {node} into the path of --trace.");
}

function tlsFlags(folder: string | null): Sources["flags"] {
  if (folder === null) return {};
  return {
    "tls.certificate": join(folder, `${SERVE_CERTIFICATE}.pem`),
    "tls.key": join(folder, `${SERVE_CERTIFICATE}.key`),
    "tls.authority": join(folder, "authority.pem"),
  };
}
