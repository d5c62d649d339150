/** The commands and health checks of deploy/compose.replicas.yaml work. No Docker takes part. */

import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { parse } from "yaml";
import { freePorts } from "../../../runtime/process/ports.ts";
import { isMissing, startServer } from "../../support/database-servers.ts";
import {
  Containers,
  deploy,
  hasManyLoopbacks,
  type ComposeService,
  type Running,
  type Variables,
} from "./containers.ts";

test.skipIf(isMissing("postgres") || !hasManyLoopbacks)("orders commit, also after the loss of replicas", async () => {
  const text = readFileSync(join(deploy, "compose.replicas.yaml"), "utf8");
  const { services } = parse(text, { merge: true }) as {
    readonly services: Readonly<Record<string, ComposeService>>;
  };
  const postgres = await startServer("postgres");
  onTestFinished(() => postgres.close());
  execFileSync("psql", [postgres.urlOf("postgres"), "-v", "ON_ERROR_STOP=1", "-f", join(deploy, "replicas.sql")]);

  const containers = new Containers();
  const certs = `${containers.folder("certs")}/`;
  const shared: Record<string, string> = { "postgres:5432": `127.0.0.1:${postgres.port}`, "/tls/": certs };
  const servers = new Map<string, Variables>();
  for (const [index, [, name = "", inside = ""]] of [...text.matchAll(/--address,\s+"(.*):(\d+)"/g)].entries()) {
    const [ip, [port = 0]] = [`127.0.0.${index + 2}`, await freePorts(1)];
    await containers.forward(ip, port, () => [port]);
    Object.assign(shared, { [name]: ip, [`${name}:${inside}`]: `${ip}:${port}` });
    servers.set(name, { [`0.0.0.0:${inside}`]: `127.0.0.1:${port}`, [inside]: `${port}` });
  }
  const start = (name: string, data = `${containers.folder(name)}/`): Running => {
    const { entrypoint = ["nemcon"], command = [], environment = {} } = services[name]!;
    const standIns = { ...shared, ...servers.get(name), "/data/": data };
    return containers.start(name, { command: [...entrypoint, ...command], variables: environment, standIns });
  };
  const startHealthy = async (name: string): Promise<Running> => {
    const running = start(name);
    await containers.untilReady(running, () => running.exec(services[name]!.healthcheck!.test.slice(1)));
    return running;
  };

  expect(await once(start("certificates", certs).child, "exit")).toEqual([0, null]);
  const first = await Promise.all(["coordinator-a", "orders-a"].map(startHealthy));
  await startHealthy("coordinator-b");
  const application = await startHealthy("orders-b");
  await containers.nextOrder(application);
  await Promise.all(first.map((each) => containers.kill(each)));
  // The first one may have been under way before the loss.
  await containers.nextOrder(application);
  const id = await containers.nextOrder(application);
  await expect.poll(() => postgres.sql("orders", `SELECT FROM orders WHERE id = '${id}'`)).toHaveLength(1);
});
