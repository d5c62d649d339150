/** The set-up of docs/operate/production.md: two processes of `nemcon serve`, with TLS and journals in PostgreSQL. */

import { join } from "node:path";
import { freePorts } from "../../../runtime/process/index.ts";
import type { StartedServer } from "../processes/processes.ts";
import type { Stage } from "./stage.ts";

export interface ServePairPlan {
  /** The cluster's name. */
  readonly name: string;
  /** The address of the journal database. */
  readonly journal: string;
  /** The address of each participant's database. */
  readonly databases: Readonly<Record<string, string>>;
  /** Returns the `host:port` at which others reach a process. Default: the one on which it listens. */
  readonly through?: (address: string) => Promise<string>;
  readonly flags?: readonly string[];
}

export interface ServePair {
  /** Both processes have a coordinator. The active one also holds the participants. */
  readonly active: StartedServer;
  readonly standby: StartedServer;
  /** Both addresses, with a comma between them. */
  readonly address: string;
  /** The files for a client, and the environment variables that name them. */
  readonly tls: Readonly<Record<"authority" | "certificate" | "key", string>>;
  readonly clientEnvironment: Readonly<Record<string, string>>;
  /** Starts a process again after it was killed. */
  restart(server: StartedServer): Promise<StartedServer>;
}

export async function startServePair({ processes, directory }: Stage, plan: ServePairPlan): Promise<ServePair> {
  const { name: cluster, journal, databases, through, flags = [] } = plan;
  const certificates = join(directory, `${cluster}-certificates`);
  const holders = ["--serve", Object.keys(databases).join(), "--hosts", "127.0.0.1", "--callers", "shop"];
  await processes.command(["certificates", "--directory", certificates, ...holders]);
  const named = Object.entries(databases).map(([participant, url]) => `${participant}=${url}`);
  const command = ["serve", ...named, "--journal", journal, "--tls", certificates, "--cluster", cluster, ...flags];

  const start = (name: string, addresses: readonly string[]): Promise<StartedServer> =>
    processes.server(directory, name, [...command, ...addresses, "--directory", join(directory, name)]);
  const newAddresses = async (): Promise<string[]> => {
    const listened = `127.0.0.1:${(await freePorts(1)).join()}`;
    return ["--listen", listened, ...(through === undefined ? [] : ["--address", await through(listened)])];
  };
  const ofActive = await newAddresses();
  const active = await start(`${cluster}-a`, ofActive);
  const ofStandby = await newAddresses();
  const standby = await start(`${cluster}-b`, ofStandby);
  const tls = {
    authority: join(certificates, "authority.pem"),
    certificate: join(certificates, "shop.pem"),
    key: join(certificates, "shop.key"),
  };
  return {
    tls,
    active,
    standby,
    address: `${active.address},${standby.address}`,
    clientEnvironment: {
      NEMCON_TLS_AUTHORITY: tls.authority,
      NEMCON_TLS_CERTIFICATE: tls.certificate,
      NEMCON_TLS_KEY: tls.key,
    },
    restart: ({ name }) => start(name, name === active.name ? ofActive : ofStandby),
  };
}
