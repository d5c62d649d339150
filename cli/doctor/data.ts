/** Checks a server's configuration, its data directory or database, and the journal in it. */

import { accessSync, constants, existsSync, statfsSync, statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import type { SqliteSettings } from "../../participant/resources/sqlite/index.ts";
import { exit, isReason, reasons, type ExitCode } from "../../runtime/base/errors/index.ts";
import { loadCluster, loadConfig, type Configs, type Role } from "../../runtime/host/config/index.ts";
import type { OwnNode } from "../../runtime/net/index.ts";
import { readCallers } from "../../runtime/server/index.ts";
import { isUrl } from "../../runtime/base/values/index.ts";
import type { JournalDescription } from "../../runtime/journal/index.ts";
import { failed, failedBy, ok, warning, type Check } from "./check.ts";
import { checkParticipant, checkStore } from "./database.ts";
import { checkPort } from "./installation.ts";
import { counted } from "../output.ts";

const LITTLE_SPACE_BYTES = 1024 ** 3;

/** Checks a configuration as the server would read it, then what it points to. */
export async function checkConfig(role: Role, file: string): Promise<readonly Check[]> {
  try {
    const config: Configs[Role] = loadConfig(role, {
      file,
      environment: process.env,
      flags: {},
    });
    const found = ok("configuration", `${file}: ${role} ${config.node} of the cluster ${config.cluster}`);
    return [found, ...(await checkNodes([config]))];
  } catch (error) {
    return [failedBy("configuration", error)];
  }
}

/** Checks what the file of a cluster says of a machine. */
export async function checkMachine(file: string, name: string): Promise<readonly Check[]> {
  try {
    const { cluster, machineOf, nodesOf } = loadCluster(file);
    const configs = nodesOf(machineOf(name)).map(({ config }) => config);
    const all = configs.map(({ node }) => node).join(", ");
    return [ok("configuration", `${file}: ${all} of the cluster ${cluster}`), ...(await checkNodes(configs))];
  } catch (error) {
    return [failedBy("configuration", error)];
  }
}

/** Checks what the nodes of a process need. */
async function checkNodes(configs: readonly Configs[Role][]): Promise<readonly Check[]> {
  const [first] = configs;
  if (first === undefined) return [];
  const data = configs.map((config) =>
    "database" in config && !isUrl(config.database)
      ? checkDatabase(config.database, config)
      : checkDirectory(config.directory),
  );
  const served = configs.filter((config) => "database" in config).map((each) => checkParticipant(each));
  const names = configs.map((config): OwnNode => ({
    node: config.node,
    role: "database" in config ? "participant" : "acceptors" in config ? "coordinator" : "acceptor",
  }));
  return [
    ...(await checkSecurity(first, names)),
    await checkPort("listen", first.listen),
    ...(await Promise.all([...data, ...served, ...configs.map(checkStore)])).flat(),
  ];
}

/** The files with certificates and with the rights of callers. */
async function checkSecurity(
  { tls, plaintext, callers }: Configs[Role],
  nodes: readonly OwnNode[],
): Promise<readonly Check[]> {
  const { securityOf } = await import("../../runtime/net/index.ts");
  const checks: Check[] = [];
  try {
    const { identity } = securityOf({ tls, plaintext }, nodes);
    if (identity !== null) checks.push(ok("tls", `valid until ${new Date(identity.validToMs).toISOString()}`));
    if (callers !== "") checks.push(ok("callers", `${counted(readCallers(callers).size, "name")} in ${callers}`));
  } catch (error) {
    checks.push(failedBy("security", error));
  }
  return checks;
}

/**
 * Checks free space and the right to write. A folder that doesn't exist is created at the first start, so its parent is
 * checked.
 */
function checkFolder(name: string, folder: string): readonly Check[] {
  if (!existsSync(folder)) {
    const parent = dirname(folder);
    return parent === folder
      ? [failed(name, `${folder} does not exist`, exit.configuration)]
      : checkFolder(name, parent);
  }
  if (!statSync(folder).isDirectory()) return [failed(name, `${folder} is not a directory`, exit.configuration)];
  try {
    accessSync(folder, constants.W_OK | constants.X_OK);
  } catch {
    return [failed(name, `${folder} is not writable by this user`, exit.configuration)];
  }
  const { bavail, bsize } = statfsSync(folder);
  const free = bavail * bsize;
  const detail = `${folder} is writable, ${Math.floor(free / 1024 ** 2)} MiB free`;
  return [free < LITTLE_SPACE_BYTES ? warning(name, `${detail}, which may be too little`) : ok(name, detail)];
}

/** A coordinator's data directory. */
export async function checkDirectory(directory: string): Promise<readonly Check[]> {
  const { journalFile } = await import("../../runtime/journal/index.ts");
  const folder = checkFolder("directory", resolve(directory));
  const journal = journalFile(directory);
  return existsSync(journal) ? [...folder, await checkJournal(journal)] : [...folder, ok("journal", "none yet")];
}

export async function checkDatabase(database: string, settings: SqliteSettings = {}): Promise<readonly Check[]> {
  const folder = checkFolder("directory", dirname(database));
  if (!existsSync(database)) {
    const detail = `There is no ${database}: create it with its tables first`;
    return [...folder, failed("database", detail, exit.configuration)];
  }
  const { nodeIn } = await import("../../runtime/journal/index.ts");
  const { missingSettings, partWarnings } = await import("../../participant/resources/sqlite/index.ts");
  try {
    const journal = nodeIn(database) === null ? ok("journal", "none yet") : await checkJournal(database);
    const missing = journal.verdict === "failed" ? [] : missingSettings(database, settings);
    const ofParts = journal.verdict !== "failed" && settings.parts === "allowed" ? partWarnings(database) : [];
    return [
      ...folder,
      journal,
      ...missing.map((detail) => failed("settings", detail, exit.configuration)),
      ...ofParts.map((detail) => warning("parts", detail)),
    ];
  } catch (error) {
    const why = error instanceof Error ? error.message : String(error);
    return [...folder, failed("database", `${database} cannot be read: ${why}`, exit.configuration)];
  }
}

async function checkJournal(file: string): Promise<Check> {
  try {
    const { describeJournal } = await import("../../runtime/journal/index.ts");
    const journal = describeJournal(file);
    const [damage] = journal.damages;
    if (damage !== undefined) return failed("journal", `${damage.reason}: ${damage.message}`, damageExit(journal));
    const { node, rows, openTransactions } = journal;
    return ok(
      "journal",
      `${file}: belongs to ${node}, ${counted(rows.length, "row")}, ${counted(openTransactions.length, "open transaction")}`,
    );
  } catch (error) {
    return failedBy("journal", error);
  }
}

/** The exit code for faults of a journal: 70 where one of them is damage, otherwise that of the first fault. */
export function damageExit(journal: Pick<JournalDescription, "damages">): ExitCode {
  const codes = journal.damages.map(({ reason }) => (isReason(reason) ? reasons[reason].exit : exit.journalDamaged));
  return codes.includes(exit.journalDamaged) ? exit.journalDamaged : (codes[0] ?? exit.done);
}
