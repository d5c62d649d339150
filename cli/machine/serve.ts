/** Runs the nodes of a machine, as the file of its cluster describes them. */

import { NemconError } from "../../runtime/base/errors/index.ts";
import { loadCluster, type MachineNode } from "../../runtime/host/config/index.ts";
import { openLog } from "../../runtime/base/telemetry/logs/index.ts";
import { serveNodes, type Misconfiguration, type PreparedNode, type ServeOptions } from "../../runtime/server/index.ts";
import { runServer } from "../serve.ts";
import type { Shell } from "../shell.ts";

export interface ServeMachineOptions {
  readonly config: string;
  readonly machine: string;
  readonly stopWithStdin?: boolean;
}

export async function serveMachine(
  shell: Shell,
  { config: file, machine: name, stopWithStdin = false }: ServeMachineOptions,
): Promise<void> {
  const { output } = shell;
  const { cluster, machines, machineOf, nodesOf } = loadCluster(file);
  const machine = machineOf(name);
  const configurations = nodesOf(machine);
  if (configurations.length === 0)
    throw new NemconError(
      "CONFIG_INVALID",
      `${file} has nothing to run on the machine ${name}: give that machine participants.`,
    );
  const log = openLog({ level: "trace", bindings: { machine: name } });
  const isSecure = configurations.some(({ config }) => config.tls.certificate !== "");
  const page = `${isSecure ? "https" : "http"}://${machine.address}/`;
  const keptWith = machines.length === 1 ? [] : machine.members.map((each) => each.name);

  const start = async () => {
    const nodes: PreparedNode[] = [];
    const partHosts: ServeOptions["partHosts"] = new Map();
    for (const each of configurations) {
      const { role, config } = each;
      const own = log.log.child({ role, node: config.node }, { level: config.log.level });
      const onNotReady: ServeOptions["onNotReady"] = (why) => announce(machine.address, { node: config.node, ...why });
      nodes.push(await prepared(each, { log: own, keptWith, onNotReady, partHosts }));
    }
    const { running } = await serveNodes(nodes, { address: machine.address });
    return running;
  };
  const onReady = (): void => announce(machine.address);
  await runServer(shell, { log, stopsWithStdin: stopWithStdin, onReady }, start);

  function announce(address: string, refused: (Misconfiguration & { readonly node: string }) | null = null): void {
    const nodes = machine.members.map(({ name: node, role }) => ({ node, role }));
    if (output.json)
      output.document({
        ready: refused === null,
        machine: name,
        cluster,
        address,
        pid: process.pid,
        nodes,
        ...refused,
      });
    else if (refused === null)
      output.note(
        `${name} serves ${nodes.map(({ node }) => node).join(", ")} on ${address}. Its page is ${page}. Ctrl-C stops it.`,
      );
    else output.note(`${refused.node} is not ready: ${refused.message}`);
  }
}

/** Only the roles that run here are loaded. */
async function prepared({ role, config }: MachineNode, options: ServeOptions): Promise<PreparedNode> {
  switch (role) {
    case "coordinator":
      return (await import("../../coordinator/index.ts")).prepareCoordinator(config, options);
    case "participant":
      return (await import("../../participant/index.ts")).prepareParticipant(config, options);
    case "acceptor":
      return (await import("../../acceptor/index.ts")).prepareAcceptor(config, options);
    default:
      return role satisfies never;
  }
}
