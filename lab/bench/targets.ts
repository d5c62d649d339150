/** Starts what the benchmark sends transactions to: nemcon's servers, or three servers without coordination. */

import { execFile } from "node:child_process";
import { copyFileSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { commandFile, serverNode } from "../../runtime/process/index.ts";
import { promisify } from "node:util";
import { protocols, type ProtocolName } from "../../protocols/index.ts";
import type { TlsFiles } from "../../runtime/net/index.ts";
import type { Bank } from "../index.ts";
import type { Processes, StartedServer } from "./processes.ts";
import { keyValue, type WorkloadOptions } from "./workload.ts";

/** The servers that transactions are sent to. */
export interface Target {
  /** The protocol of the transactions; null: the coordinator's default, or none. */
  readonly protocol: ProtocolName | null;
  /** The coordinator's address; or, without coordination, each server's address by participant. */
  readonly servers: string | Readonly<Record<string, string>>;
  readonly banks: readonly Bank[];
  /** The client's certificate; null: there is no TLS. */
  readonly tls: TlsFiles | null;
  /** The processes whose CPU time is counted, by name. The client process adds itself as "client". */
  readonly pids: Readonly<Record<string, number>>;
}

const NAMES = ["bank-a", "bank-b", "bank-c"];
/** 2F + 1 acceptors with F = 1. */
const ACCEPTORS = ["acceptor-1", "acceptor-2", "acceptor-3"];
const ANY_PORT = ["--listen", "127.0.0.1:0"];

/** Creates the databases with their rows in a new directory. */
export function makeBanks(directory: string, workload: WorkloadOptions): Bank[] {
  const banks = banksIn(directory);
  keyValue(banks, "ascending", workload).prepare(banks);
  return banks;
}

/** Copies databases to another directory. @param of databases that no process has opened yet */
export function copyBanks(of: readonly Bank[], directory: string): Bank[] {
  const banks = banksIn(directory);
  for (const [index, { file }] of banks.entries()) copyFileSync(of[index]?.file ?? "", file);
  return banks;
}

function banksIn(directory: string): Bank[] {
  mkdirSync(directory);
  return NAMES.map((name) => ({ name, file: join(directory, `${name}.db`) }));
}

export interface Cluster extends Target {
  readonly servers: string;
  /** The journal file of each process, by name. */
  readonly journals: Readonly<Record<string, string>>;
}

export interface TargetOptions {
  readonly protocol?: ProtocolName;
  /** Options for every server. */
  readonly flags?: readonly string[];
  readonly participantFlags?: readonly string[];
  /** Variables for the environment of every server. */
  readonly environment?: Readonly<Record<string, string>>;
  /** The folder with a certificate for each server, and for the client; absent: there is no TLS. */
  readonly certificates?: string;
}

/**
 * Starts a coordinator and three participants with default settings, each in a process of its own, and three acceptors
 * if the protocol has any.
 */
export async function startCluster(
  processes: Processes,
  directory: string,
  banks: readonly Bank[],
  { protocol, flags = [], participantFlags = [], environment = {}, certificates }: TargetOptions = {},
): Promise<Cluster> {
  const start = (name: string, args: readonly string[]): Promise<StartedServer> => {
    const tls = certificates === undefined ? [] : tlsFlags(tlsOf(certificates, name));
    return processes.server(directory, name, [...args, ...tls, ...flags], environment);
  };
  const home = join(directory, "coordinator");
  const needsAcceptors = protocol !== undefined && protocols[protocol].acceptor !== null;
  const acceptors = await Promise.all(
    (needsAcceptors ? ACCEPTORS : []).map((name) =>
      start(name, ["acceptor", ...ANY_PORT, "--directory", join(directory, name)]),
    ),
  );
  const group = acceptors.map(({ name, address }) => `${name}@${address}`).join(",");
  const coordinator = await start("coordinator", [
    "coordinator",
    ...ANY_PORT,
    "--directory",
    home,
    ...(group === "" ? [] : ["--acceptors", group]),
  ]);
  const participants = await Promise.all(
    banks.map(({ name, file }) =>
      start(name, ["participant", ...ANY_PORT, ...dial(coordinator), "--database", file, ...participantFlags]),
    ),
  );
  return {
    protocol: protocol ?? null,
    servers: coordinator.address,
    banks,
    tls: certificates === undefined ? null : tlsOf(certificates, CLIENT),
    pids: Object.fromEntries([coordinator, ...participants, ...acceptors].map(({ name, pid }) => [name, pid])),
    journals: {
      coordinator: join(home, "journal.db"),
      ...Object.fromEntries(banks.map(({ name, file }) => [name, file])),
    },
  };
}

/** The name in the client's certificate. */
const CLIENT = "client";

/** Makes certificates for the servers of a cluster and for the client. */
export async function makeCertificates(directory: string): Promise<string> {
  const [program, ...words] = [...serverNode, commandFile];
  const holders = ["--nodes", ["coordinator", ...NAMES].join(","), "--callers", CLIENT];
  await promisify(execFile)(program, [...words, "certificates", "--directory", directory, ...holders]);
  return directory;
}

function tlsOf(directory: string, name: string): TlsFiles {
  const file = (end: string): string => join(directory, end);
  return { certificate: file(`${name}.pem`), key: file(`${name}.key`), authority: file("authority.pem") };
}

function tlsFlags({ certificate, key, authority }: TlsFiles): string[] {
  return ["--tls-certificate", certificate, "--tls-key", key, "--tls-authority", authority];
}

function dial({ address }: { readonly address: string }): string[] {
  return ["--coordinators", address];
}

export async function startFanOut(processes: Processes, banks: readonly Bank[]): Promise<Target> {
  const servers = await Promise.all(
    banks.map(async ({ name, file }) => {
      const worker = processes.worker(`fan-out-${name}`, "fan-out");
      return { name, pid: worker.pid, address: await worker.call<string>("serve", { file }) };
    }),
  );
  return {
    protocol: null,
    servers: Object.fromEntries(servers.map(({ name, address }) => [name, address])),
    banks,
    tls: null,
    pids: Object.fromEntries(servers.map(({ name, pid }) => [name, pid])),
  };
}
