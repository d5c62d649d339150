/** Checks what `nemcon serve` would use with the same arguments. */

import { existsSync } from "node:fs";
import { loadDatabases, type CoordinatorConfig, type ParticipantConfig } from "../../runtime/host/config/index.ts";
import { exit } from "../../runtime/base/errors/index.ts";
import { isUrl, withoutPassword } from "../../runtime/base/values/index.ts";
import { failed, ok, warning, type Check } from "./check.ts";
import { checkDatabase } from "./data.ts";
import { checkConnections, checkOutbox, checkParticipant } from "./database.ts";

/** @throws NemconError USAGE, CONFIG_INVALID */
export async function checkServed(
  databases: readonly string[],
  flags: Readonly<Record<string, string>>,
): Promise<readonly Check[]> {
  const sources = { databases, flags, environment: process.env, certificates: null };
  const { coordinator, participants } = await loadDatabases({ ...sources, freePort: () => Promise.resolve(1) });
  const checks: Check[] = [];
  for (const config of participants)
    for (const check of await checkOne(config)) checks.push({ ...check, name: `${config.node}: ${check.name}` });
  return [...checks, ...(await checkJournalDatabase(coordinator)), ...(await checkConnections(participants))];
}

async function checkOne(config: ParticipantConfig): Promise<readonly Check[]> {
  if (isUrl(config.database)) return checkParticipant(config, false);
  if (existsSync(config.database))
    return [...(await checkDatabase(config.database, config)), ...(await checkOutbox(config))];
  // It may be a mistyped address with a password, so it is not repeated.
  return [
    failed(
      "database",
      "This is neither an address, such as postgres://app@db/orders, nor an existing SQLite file.",
      exit.configuration,
    ),
  ];
}

async function checkJournalDatabase({ journal, cluster }: CoordinatorConfig): Promise<readonly Check[]> {
  if (journal === "") return [];
  const { PostgresStore } = await import("../../runtime/journal/shared/index.ts");
  const store = PostgresStore.at(journal, cluster);
  try {
    const warnings = (await store.examine()).map((detail) => warning("journal", detail));
    return [ok("journal", `${withoutPassword(journal)} answers`), ...warnings];
  } catch (error) {
    return [failed("journal", `The journal database can't be used: ${(error as Error).message}`)];
  } finally {
    store.close();
  }
}
