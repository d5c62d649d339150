/** Compares the connections that some participants and their journals may take with what each PostgreSQL server allows. */

import type { ParticipantConfig } from "../runtime/host/config/index.ts";
import { readPostgresAddress } from "../runtime/databases/drivers/index.ts";
import { STANDBYS_FIRST } from "../runtime/base/text/index.ts";
import { databaseKindOf } from "../runtime/base/values/index.ts";
import { unownedServer } from "./database-probes.ts";
import { ServerConnection } from "./resources/sql-common/connections.ts";
import { mostConnections } from "./resources/sql-common/database.ts";

export interface ConnectionBudget {
  readonly isEnough: boolean;
  /** In sentences. */
  readonly detail: string;
}

interface Demand {
  /** Its `database` is the address that the connections go to. */
  readonly config: ParticipantConfig;
  readonly atRest: number;
  readonly most: number;
}

/** Each of two processes watches the store, and holds the journal of its coordinator. */
const OF_PAIR = 4;

/** Servers are told apart by their addresses. One that gives no answer is left out. */
export async function connectionBudgets(participants: readonly ParticipantConfig[]): Promise<ConnectionBudget[]> {
  const demands = participants.flatMap((config, at): Demand[] => {
    const { database, journal, connections } = config;
    const own = { config, atRest: 1, most: mostConnections(connections) };
    if (journal === "") return [own];
    const atRest = 1 + (at === 0 ? OF_PAIR : 0);
    // The session of a lost machine stays for a while beside that of the next holder.
    return [
      own,
      { config: { ...config, database: journal === "database" ? database : journal }, atRest, most: atRest + 1 },
    ];
  });
  const ofPostgres = demands.filter(({ config }) => databaseKindOf(config.database) === "postgres");
  const budgets = Array.from(Map.groupBy(ofPostgres, placeOf), ([place, all]) => budgetAt(place, all));
  return (await Promise.all(budgets)).flat();
}

function placeOf({ config }: Demand): string {
  const { hosts } = readPostgresAddress(config.database);
  return hosts.map(({ host, port }) => `${host}:${port}`).join();
}

async function budgetAt(place: string, demands: readonly Demand[]): Promise<ConnectionBudget[]> {
  let allowed: number | undefined;
  for (const { config } of demands) allowed ??= await allowedAt(config).catch(() => undefined);
  if (allowed === undefined) return [];
  const sum = (field: "atRest" | "most"): number => demands.reduce((total, each) => total + each[field], 0);
  const facts = `The PostgreSQL at ${place} allows ${allowed} connections. nemcon keeps ${sum("atRest")} at rest, and may take ${sum("most")} under load.`;
  if (sum("most") < allowed)
    return [{ isEnough: true, detail: `${facts} That leaves ${allowed - sum("most")} to your services.` }];
  const remedy = `Your services could then be locked out. Raise max_connections, or lower --connections (docs/operate/deployment.md#connections). ${STANDBYS_FIRST}`;
  return [{ isEnough: false, detail: `${facts} ${remedy}` }];
}

async function allowedAt(config: ParticipantConfig): Promise<number | undefined> {
  const server = unownedServer(config);
  const connection = new ServerConnection(await server.connect("own"));
  try {
    return (await server.reports?.capacity(connection.run))?.serverConnections?.size;
  } finally {
    connection.end();
  }
}
