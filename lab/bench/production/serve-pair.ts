/** The set-up of docs/operate/production.md: two processes of `nemcon serve`, with TLS and journals in PostgreSQL. */

import { join } from "node:path";
import { commandFile, freePorts } from "../../../runtime/host/process/index.ts";
import type { StartedServer } from "../processes/processes.ts";
import type { Stage } from "../harness/stage.ts";

export interface ServePairPlan {
  /** The cluster's name. */
  readonly name: string;
  /** The address of the journal database. */
  readonly journal: string;
  /** The address of each participant's database. */
  readonly databases: Readonly<Record<string, string>>;
  /** Returns the `host:port` at which others reach a process. Default: the one on which it listens. */
  readonly through?: (address: string) => Promise<string>;
}

export interface ServePair {
  /** Both processes have a coordinator. The active one also holds the participants. */
  readonly active: StartedServer;
  readonly standby: StartedServer;
  /** Both addresses, with a comma between them. */
  readonly address: string;
  /** The variables that name a client's files for TLS. */
  readonly clientEnvironment: Readonly<Record<string, string>>;
  /** Starts a process again after it was killed. */
  restart(server: StartedServer): Promise<StartedServer>;
}

export async function startServePair(
  { processes, plan: { directory } }: Stage,
  plan: ServePairPlan,
): Promise<ServePair> {
  const { name: cluster, journal, databases, through } = plan;
  const certificates = join(directory, `${cluster}-certificates`);
  const holders = ["--serve", Object.keys(databases).join(), "--hosts", "127.0.0.1", "--callers", "shop"];
  await processes.command("certificates", [
    process.execPath,
    commandFile,
    "certificates",
    "--directory",
    certificates,
    ...holders,
  ]);
  const named = Object.entries(databases).map(([participant, url]) => `${participant}=${url}`);
  const command = ["serve", ...named, "--journal", journal, "--tls", certificates, "--cluster", cluster];

  const start = (name: string, addresses: readonly string[]): Promise<StartedServer> =>
    processes.server(name, [...command, ...addresses, "--directory", join(directory, name)]);
  const newAddresses = async (): Promise<string[]> => {
    const listened = `127.0.0.1:${(await freePorts(1)).join()}`;
    return ["--listen", listened, ...(through === undefined ? [] : ["--address", await through(listened)])];
  };
  const ofActive = await newAddresses();
  const active = await start(`${cluster}-a`, ofActive);
  const ofStandby = await newAddresses();
  const standby = await start(`${cluster}-b`, ofStandby);
  return {
    active,
    standby,
    address: `${active.address},${standby.address}`,
    clientEnvironment: {
      NEMCON_TLS_AUTHORITY: join(certificates, "authority.pem"),
      NEMCON_TLS_CERTIFICATE: join(certificates, "shop.pem"),
      NEMCON_TLS_KEY: join(certificates, "shop.key"),
    },
    restart: ({ name }) => start(name, name === active.name ? ofActive : ofStandby),
  };
}
