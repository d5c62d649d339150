/** Checks the server or the application that a participant serves, its file of operations, and the store of shared journals. */

import { exit } from "../../runtime/base/errors/index.ts";
import { loadConfig, type Configs, type ParticipantConfig, type Role } from "../../runtime/host/config/index.ts";
import { isUrl, withoutPassword } from "../../runtime/base/values/index.ts";
import { failed, failedBy, ok, warning, type Check } from "./check.ts";

const NO_SERVICE_JOINS = "No service can join a transaction while PostgreSQL has max_prepared_transactions = 0.";

/** That of a participant of which nothing is said but its database and these keys. @throws NemconError CONFIG_INVALID */
export function configFor(database: string, keys: Readonly<Record<string, string>> = {}): ParticipantConfig {
  const flags = { node: "participant", database, coordinators: "127.0.0.1:7410", ...keys };
  return loadConfig("participant", { file: null, environment: process.env, flags });
}

/** @param isAlone false: its connections are counted with those of other participants */
export async function checkParticipant(config: ParticipantConfig, isAlone = true): Promise<readonly Check[]> {
  const { examineDatabase, examineOperations } = await import("../../participant/index.ts");
  const checks: Check[] = [];
  if (config.operations !== "")
    try {
      examineOperations(config);
      checks.push(ok("operations", config.operations));
    } catch (error) {
      checks.push(failedBy("operations", error));
    }
  checks.push(...(await checkOutbox(config)));
  if (!isUrl(config.database)) return checks;
  try {
    const { findings, unreachable, cannotPrepare } = await examineDatabase(config);
    return [
      ...checks,
      unreachable === null
        ? ok("database", `${withoutPassword(config.database)} answers`)
        : failed("database", unreachable),
      ...findings.map(({ name, verdict, detail }) => {
        // A participant starts on such a server, but most uses of it then fail.
        if (name === "prepared transactions" && cannotPrepare !== null)
          return { ...failed(name, detail, exit.configuration), conclusion: NO_SERVICE_JOINS };
        return verdict === "failed"
          ? failed(name, detail, exit.configuration)
          : (verdict === "ok" ? ok : warning)(name, detail);
      }),
      ...(isAlone && unreachable === null ? await checkConnections([config]) : []).filter(
        ({ verdict }) => verdict !== "ok",
      ),
    ];
  } catch (error) {
    return [...checks, failedBy("database", error)];
  }
}

export async function checkOutbox(config: ParticipantConfig): Promise<readonly Check[]> {
  if (!config.outbox) return [];
  const { examineOutbox } = await import("../../participant/outbox/examine.ts");
  // Another check reports a database that gives no answer.
  return examineOutbox(config).then(
    (trouble) => {
      if (trouble === null) return [ok("outbox", config.outbox)];
      const { kind, detail } = trouble;
      return [kind !== "unfit" ? warning("outbox", detail) : failed("outbox", detail, exit.configuration)];
    },
    () => [],
  );
}

export async function checkConnections(participants: readonly ParticipantConfig[]): Promise<readonly Check[]> {
  const { connectionBudgets } = await import("../../participant/connection-budget.ts");
  // `checkParticipant` reports a bad address.
  const budgets = await connectionBudgets(participants).catch(() => []);
  return budgets.map(({ isEnough, detail }) => (isEnough ? ok : warning)("connections", detail));
}

/** Only warns: replicas wait for a store that is away. */
export async function checkStore(config: Configs[Role]): Promise<readonly Check[]> {
  if (!("journal" in config) || config.journal === "") return [];
  const url = "database" in config && config.journal === "database" ? config.database : config.journal;
  const { PostgresStore } = await import("../../runtime/journal/shared/index.ts");
  try {
    const store = PostgresStore.at(url, config.cluster);
    return (await store.examine().finally(() => store.close())).map((detail) => warning("journal", detail));
  } catch (error) {
    return [warning("journal", `The journal's store was not checked: ${(error as Error).message}`)];
  }
}
