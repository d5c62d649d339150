/** Starts what the benchmark sends transactions to: nemcon's servers, or three servers without coordination. */

import { execFile } from "node:child_process";
import { copyFileSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import type { TlsFiles } from "../../../runtime/net/index.ts";
import { commandFile, serverNode } from "../../../runtime/process/index.ts";
import type { Bank } from "../../index.ts";
import { BenchCluster, type BenchClusterPlan } from "../harness/cluster.ts";
import type { Stage } from "../harness/stage.ts";
import type { StartedServer } from "../processes/processes.ts";
import type { WorkloadOptions } from "../report/report.ts";
import type { MeasuredSystem } from "./measurement.ts";
import { keyValue } from "./workload.ts";

export interface Target {
  /** The coordinator first; without coordination, a server for each bank. */
  readonly servers: readonly StartedServer[];
  readonly banks: readonly Bank[];
  readonly client: { readonly protocol?: "paxos-commit"; readonly tls?: TlsFiles };
}

const NAMES = ["bank-a", "bank-b", "bank-c"];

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

/**
 * Each system has servers of its own, in which V8 compiles the code for one kind of transaction only.
 *
 * @param template the databases, which are copied to a directory with the system's name
 */
export async function startTarget(stage: Stage, system: MeasuredSystem, template: readonly Bank[]): Promise<Target> {
  const banks = copyBanks(template, join(stage.directory, system));
  if (system === "fan-out") return { servers: await startFanOut(stage, banks), banks, client: {} };
  const { client = {}, ...settings } = await settingsOf(stage, system);
  const databases = Object.fromEntries(banks.map(({ name, file }) => [name, file]));
  const cluster = await BenchCluster.start(stage, { name: system, databases, ...settings });
  // Fresh servers are measured from their very first transaction.
  if (system !== "2pc-fresh") await cluster.reach(client);
  return { servers: cluster.servers, banks, client };
}

type Settings = Partial<BenchClusterPlan & Pick<Target, "client">>;

async function settingsOf({ processes, directory }: Stage, system: MeasuredSystem): Promise<Settings> {
  if (system === "paxos-commit") return { hasAcceptors: true, client: { protocol: system } };
  if (system === "2pc-unsynced") return { flags: () => ["--fault-no-sync"] };
  if (system === "2pc-unguarded")
    return { flags: (role) => (role === "participant" ? ["--outside-writes", "detected"] : []) };
  if (system === "2pc-traced") {
    const collector = await processes.worker("collector", "collector").call<string>("serve", null);
    return { environment: { OTEL_EXPORTER_OTLP_ENDPOINT: collector } };
  }
  if (system === "2pc-tls") {
    const certificates = await makeCertificates(join(directory, "certificates"));
    return { flags: (_, name) => tlsFlags(tlsOf(certificates, name)), client: { tls: tlsOf(certificates, CLIENT) } };
  }
  return {};
}

/** The name in the client's certificate. */
const CLIENT = "client";

/** Makes certificates for the servers of a cluster and for the client. */
async function makeCertificates(directory: string): Promise<string> {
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

function startFanOut({ processes }: Stage, banks: readonly Bank[]): Promise<StartedServer[]> {
  return Promise.all(
    banks.map(async ({ name, file }) => {
      const worker = processes.worker(`fan-out-${name}`, "fan-out");
      return { name, pid: worker.pid, address: await worker.call<string>("serve", { file }) };
    }),
  );
}
