/**
 * Runs one server in this process: reads its configuration, opens its log, reports when it is ready, and stops it
 * cleanly.
 */

import { flushCompileCache } from "node:module";
import { Option, type Command } from "commander";
import { exit } from "../runtime/base/errors/index.ts";
import {
  isUnset,
  keysOf,
  loadConfig,
  type Configs,
  type Faults,
  type Key,
  type Role,
  type Sources,
} from "../runtime/host/config/index.ts";
import { openLog, type Log, type OpenLog } from "../runtime/base/telemetry/logs/index.ts";
import type { Misconfiguration } from "../runtime/server/index.ts";
import { notifyReady } from "../runtime/host/process/index.ts";
import { forcedWrite } from "./arguments.ts";
import type { Json } from "../runtime/api/index.ts";
import type { Shell } from "./shell.ts";
import { startTelemetry } from "./telemetry.ts";

export interface ServeContext {
  readonly log: Log;
  /** Called when the server is not ready because its peers refuse it. */
  readonly onNotReady: (why: Misconfiguration, address: string) => void;
}

/** A server that accepts requests. */
export interface Server {
  /** The address on which it listens. Where port 0 was configured, this has the actual port. */
  readonly address: string;
  /** Resolves when a peer has linked, or when none has for a moment. */
  readonly ready: Promise<void>;
  /** Refuses new work, finishes what is under way, and closes the files. */
  close(): Promise<void>;
}

/** What the command needs in order to run a server of one role. */
export interface ServedRole<R extends Role> {
  readonly role: R;
  serve(config: Configs[R], context: ServeContext): Promise<Server>;
  /** Fields of the ready line in addition to the node's name and address. */
  describe(config: Configs[R]): Readonly<Record<string, Json>>;
}

/** Keys that most starts need. --help lists all others under a heading of their own. */
const main = ["node", "listen", "directory", "database", "journal", "coordinators", "cluster", "outbox"];

/** @param usual the default that this command has instead of the role's; absent: it has none */
function optionOf(key: Key, usual: string | undefined): Option {
  const value = key.kind === "number" ? "number" : key.kind === "list" ? "a,b" : key.name.split(".").at(-1);
  const known = usual ?? key.standard;
  const standard = known === undefined ? "" : ` (default: ${isUnset(known) ? "not set" : known})`;
  const option = new Option(`${key.flag} <${value}>`, `${key.description}${standard}`);
  return main.includes(key.name) ? option : option.helpGroup("More options (docs/reference/configuration.md):");
}

/**
 * Adds --config, a flag for every key of the role, and the hidden flags that plant faults.
 *
 * @param usual as for `configFrom`: by key, what counts in this command instead of the role's defaults
 */
export function withConfigOptions(command: Command, role: Role, usual: Readonly<Record<string, string>> = {}): Command {
  command.option("--config <file>", "a YAML file; NEMCON_… variables and flags override it");
  return withKeyOptions(command, keysOf(role), usual);
}

/** Adds a flag for each of these keys, and the hidden flags. */
export function withKeyOptions(
  command: Command,
  keys: readonly Key[],
  usual: Readonly<Record<string, string>> = {},
): Command {
  for (const key of keys) command.addOption(optionOf(key, usual[key.name]));
  for (const when of ["before", "after"])
    command.addOption(new Option(`--fault-kill-${when}-write <number>`).argParser(forcedWrite).hideHelp());
  command.addOption(new Option("--fault-no-sync").hideHelp());
  command.addOption(new Option("--fault-links-through <address>").hideHelp());
  command.addOption(new Option("--fault-slow-writes <file>").hideHelp());
  command.addOption(new Option("--fault-trace-while <file>").hideHelp());
  command.addOption(new Option("--dev-page <url>").hideHelp());
  // For a supervisor: the server stops when its stdin ends, so that it never outlives the process that started it.
  command.addOption(new Option("--stop-with-stdin").hideHelp());
  return command;
}

/** Returns the options by key name. commander names them in camel case; keys have dots. */
function flagsOf(command: Command, keys: readonly Key[]): Record<string, string> {
  const given = command.opts<Readonly<Record<string, string | undefined>>>();
  const pairs = keys.map((key) => [key.name, given[new Option(key.flag).attributeName()]] as const);
  return Object.fromEntries(pairs.filter((pair): pair is readonly [string, string] => pair[1] !== undefined));
}

interface OwnOptions {
  readonly config?: string;
  readonly faultKillBeforeWrite?: number;
  readonly faultKillAfterWrite?: number;
  readonly faultNoSync?: true;
  readonly faultLinksThrough?: string;
  readonly faultSlowWrites?: string;
  readonly faultTraceWhile?: string;
  readonly devPage?: string;
  readonly stopWithStdin?: boolean;
}

function faultsOf({
  faultKillBeforeWrite: before,
  faultKillAfterWrite: after,
  faultNoSync: noSync,
  faultLinksThrough: linksThrough,
  faultSlowWrites: slowWrites,
  faultTraceWhile: traceWhile,
  devPage,
}: OwnOptions): Faults {
  return {
    ...(before === undefined ? {} : { killBeforeWrite: before }),
    ...(after === undefined ? {} : { killAfterWrite: after }),
    ...(noSync === undefined ? {} : { noSync }),
    ...(linksThrough === undefined ? {} : { linksThrough }),
    ...(slowWrites === undefined ? {} : { slowWrites }),
    ...(traceWhile === undefined ? {} : { traceWhile }),
    ...(devPage === undefined ? {} : { devPage }),
  };
}

function aborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve();
    else signal.addEventListener("abort", () => resolve(), { once: true });
  });
}

function stdinEnded(): Promise<void> {
  return new Promise((resolve) => {
    process.stdin.once("close", resolve).once("end", resolve).resume();
  });
}

/**
 * The configuration from a file, the environment and flags.
 *
 * @param usual values that apply where none of these has one
 * @throws NemconError CONFIG_INVALID, CONFIG_UNREADABLE
 */
export function configFrom<R extends Role>(
  command: Command,
  role: R,
  usual: Readonly<Record<string, string>> = {},
): Configs[R] {
  return loadConfig(role, allSourcesOf(command, role, usual));
}

/** What the file, the environment and the flags of `withConfigOptions` say. */
export function allSourcesOf(command: Command, role: Role, usual: Readonly<Record<string, string>>): Sources {
  const { config: file = null } = command.opts<OwnOptions>();
  return { ...sourcesOf(command, keysOf(role)), file, usual };
}

/** What the environment and the flags of `withKeyOptions` say. */
export function sourcesOf(command: Command, keys: readonly Key[]): Pick<Sources, "environment" | "flags" | "faults"> {
  return { environment: process.env, flags: flagsOf(command, keys), faults: faultsOf(command.opts<OwnOptions>()) };
}

export interface RunServerOptions {
  readonly log: OpenLog;
  /** Whether it also stops when stdin ends. */
  readonly stopsWithStdin: boolean;
  /** Called when peers have taken it up. */
  readonly onReady: (address: string) => void;
}

/** Runs a server until Ctrl-C or SIGTERM. */
export async function runServer(
  shell: Shell,
  { log: { log, flush }, stopsWithStdin, onReady }: RunServerOptions,
  start: () => Promise<Server>,
): Promise<void> {
  const { signal } = shell;
  const telemetry = await startTelemetry(process.env, log);
  try {
    const server = await start();
    // Node writes the compile cache only at a clean exit, and a server that is killed has none.
    flushCompileCache();
    const stopped = Promise.race(stopsWithStdin ? [aborted(signal), stdinEnded()] : [aborted(signal)]);
    const isReady = await Promise.race([server.ready.then(() => true), stopped.then(() => false)]);
    if (isReady) {
      onReady(server.address);
      await notifyReady().catch((error: unknown) => log.error(`systemd has not heard of the start: ${String(error)}`));
    }
    await stopped;
    await server.close();
    shell.exitCode = exit.done;
  } finally {
    await telemetry?.shutdown();
    flush();
  }
}

/** Runs the server of one role. */
export async function serve<R extends Role>(service: ServedRole<R>, command: Command, shell: Shell): Promise<void> {
  const { role } = service;
  const { stopWithStdin = false } = command.opts<OwnOptions>();
  const config = configFrom(command, role);
  const { output } = shell;
  const opened = openLog({ level: config.log.level, bindings: { role, node: config.node } });
  const { log } = opened;
  if (config.faults.noSync === true)
    log.warn(
      "Nothing is forced to the disk: use this for measurements only. A power failure can undo committed transactions.",
    );
  const onNotReady: ServeContext["onNotReady"] = ({ reason, message }, address) =>
    announce(address, { reason, message });
  await runServer(shell, { log: opened, stopsWithStdin: stopWithStdin, onReady: announce }, () =>
    service.serve(config, { log, onNotReady }),
  );

  function announce(address: string, refused: Misconfiguration | null = null): void {
    const { node, cluster } = config;
    const ready = refused === null;
    const self = { role, node, cluster, address, pid: process.pid, ...service.describe(config) };
    if (output.json) output.document({ ready, ...self, ...refused });
    else if (ready) output.note(`The ${role} ${node} serves on ${address}. Ctrl-C stops it.`);
    else output.note(`The ${role} ${node} is not ready: ${refused.message}`);
  }
}
