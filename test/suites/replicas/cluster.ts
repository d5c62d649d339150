/**
 * Coordinators behind HAProxy and the replicas of two participants, over a PostgreSQL with a synchronous standby. All of it
 * ends with the test. With EARLIER_COMMAND, the cli/main.ts of another checkout, the first replica of each node runs that.
 */

import { Pool } from "pg";
import { expect, onTestFinished } from "vitest";
import { enlist } from "../../../node/enlist/index.ts";
import { LinkProxies } from "../../../lab/cluster/link-proxies.ts";
import { freePorts } from "../../../runtime/host/process/ports.ts";
import { nemcon } from "../../cli/nemcon.ts";
import { haproxy } from "../../support/haproxy.ts";
import { wayTo } from "../../support/replicas/network.ts";
import { primaryAndStandby } from "../../support/replicas/postgres.ts";
import { replicas, type ReplicaProcess } from "../../support/replicas/replicas.ts";

const SERVICES = ["orders", "stock"];
/** Without keys, so that an effect which is there twice shows. */
const SCHEMA = [
  "CREATE TABLE entry (id text)",
  "CREATE TABLE taken (id text)",
  "CREATE TABLE fenced (at serial, lock text, token bigint)",
];

/** apart: three processes for the coordinator and for each participant. together: two of `nemcon serve`, with TLS. */
export const LAYOUTS = ["apart", "together"] as const;

export type Cluster = Awaited<ReturnType<typeof startCluster>>;

export async function startCluster(layout: (typeof LAYOUTS)[number]) {
  const isTogether = layout === "together";
  const group = replicas(isTogether ? "shop" : null);
  const postgres = await primaryAndStandby();
  if (isTogether) {
    const holders = ["--serve", SERVICES.join(), "--hosts", "127.0.0.1", "--callers", "shop"];
    expect(await nemcon(["certificates", "--directory", group.directory, ...holders])).toMatchObject({ code: 0 });
  }
  // The load balancer has no certificate for its health checks.
  const probePorts = isTogether ? await freePorts(2) : [];
  for (const database of ["journals", ...SERVICES]) await postgres.primary.create(database, ...SCHEMA);
  const ways = new Map<ReplicaProcess, Awaited<ReturnType<typeof wayTo>>>();
  const network = new LinkProxies();
  onTestFinished(() => network.close());
  const replicate = async (name: string, database: string, args: (url: string, index: number) => string[]) => {
    const some: ReplicaProcess[] = [];
    for (const letter of isTogether ? "ab" : "abc") {
      const way = await wayTo(() => postgres.primary.port);
      const [own, url] = [`${name}-${letter}`, `postgres://postgres@127.0.0.1:${way.port}/${database}`];
      some.push(await group.add(own, ...args(url, some.length), "--fault-links-through", await network.proxyFor(own)));
      network.name(some.at(-1)!.address, own);
      ways.set(some.at(-1)!, way);
    }
    return some;
  };
  const serve = (url: string, index: number) => [
    "serve",
    ...SERVICES.map((name) => `${name}=${new URL(name, url).href}`),
    `--tls=${group.directory}`,
    `--probes=127.0.0.1:${probePorts[index]}`,
  ];
  const coordinators = await replicate("coordinator", "journals", (url, index) => [
    ...(isTogether ? serve(url, index) : ["coordinator"]),
    "--journal",
    url,
  ]);
  const address = await haproxy(
    group.directory,
    coordinators.map((each) => each.address),
    probePorts,
  );
  const services: ReplicaProcess[][] = [];
  for (const name of SERVICES)
    services.push(
      isTogether
        ? coordinators
        : await replicate(name, name, (url) => [
            "participant",
            "--node",
            name,
            "--database",
            url,
            "--journal",
            "database",
            "--coordinators",
            address,
            "--connections",
            "6",
          ]),
    );
  const earlier = process.env["EARLIER_COMMAND"];
  if (earlier !== undefined) for (const [first] of [coordinators, ...services]) first!.command = earlier;
  await Promise.all(group.all.map((each) => each.start()));
  const own = await wayTo(() => postgres.primary.port);
  const poolOf = (database: string): Pool => {
    const pool = new Pool({ connectionString: `postgres://postgres@127.0.0.1:${own.port}/${database}` });
    onTestFinished(() => {
      own.mend();
      return pool.end();
    });
    return pool.on("error", () => undefined);
  };
  const pool = poolOf("stock");
  const pools = { pool, service: enlist(pool), poolOf, poolWay: own };
  return { isTogether, group, postgres, ways, network, coordinators, services, address, ...pools };
}
