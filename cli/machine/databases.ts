/** Runs a coordinator, and a participant for each database of the command line, in this process. */

import { prepareCoordinator } from "../../coordinator/index.ts";
import { connectionBudgets } from "../../participant/connection-budget.ts";
import { checkNewJournal, lacksItsJournal } from "../../participant/database-probes.ts";
import { prepareParticipant } from "../../participant/index.ts";
import type { Configs, Role, ServedDatabases } from "../../runtime/host/config/index.ts";
import { openLog } from "../../runtime/base/telemetry/logs/index.ts";
import {
  serveNodes,
  serveReplica,
  type Misconfiguration,
  type NodeComponents,
  type ServeOptions,
} from "../../runtime/server/index.ts";
import type { Head } from "../../runtime/journal/shared/index.ts";
import { runServer, type Server } from "../serve.ts";
import type { Shell } from "../shell.ts";

/** The command is not repeated, since it may contain passwords. */
const RESTORE = "run the same nemcon serve once with --restore (docs/operate/recovery.md#one-machine).";

export async function serveDatabases(
  shell: Shell,
  { coordinator, participants }: ServedDatabases,
  stopsWithStdin: boolean,
): Promise<void> {
  const { output } = shell;
  const { cluster, journal, tls } = coordinator;
  const log = openLog({ level: coordinator.log.level, bindings: {} });
  const names = participants.map(({ node }) => node);
  const partHosts: ServeOptions["partHosts"] = new Map();
  const optionsOf = (role: Role, { node }: Configs[Role]): ServeOptions => ({
    log: log.log.child({ role, node }),
    servedTogether: names,
    partHosts,
    ...(journal === "" && { restoreCommand: RESTORE }),
    onNotReady: (why, address) => announce(address, { node, ...why }),
  });

  async function start(): Promise<Server> {
    if (journal === "") await Promise.all(participants.map(checkNewJournal));
    // A bad address is reported by its node, and a silent server must not delay the start.
    warnOfConnections().catch(() => undefined);
    const main = prepareCoordinator(coordinator, optionsOf("coordinator", coordinator));
    const neighbours = participants.map((config) => prepareParticipant(config, optionsOf("participant", config)));
    if (journal === "") return (await serveNodes<NodeComponents>([main, ...neighbours])).running;
    return (await serveReplica({ ...main, replication: { ...main.replication, whyNotNew } }, { neighbours })).running;
  }

  async function warnOfConnections(): Promise<void> {
    for (const { isEnough, detail } of await connectionBudgets(participants)) if (!isEnough) log.log.warn(detail);
  }

  /** A coordinator on the wrong store would keep clients from the other process, and could serve none of them. */
  async function whyNotNew(heads: readonly Head[]): Promise<string | null> {
    if (heads.some(({ role }) => role === "participant")) return null;
    if (!(await Promise.all(participants.map(lacksItsJournal))).includes(true)) return null;
    return "The coordinator waits until the journal database has the journal of a participant. Check --journal.";
  }

  function announce(listened: string, refused: (Misconfiguration & { readonly node: string }) | null = null): void {
    const address = coordinator.address || listened;
    const nodes = [
      { node: coordinator.node, role: "coordinator" },
      ...names.map((node) => ({ node, role: "participant" })),
    ];
    const page = `${tls.certificate === "" ? "http" : "https"}://${address}/`;
    if (output.json)
      output.document({ ready: refused === null, cluster, address, pid: process.pid, nodes, ...refused });
    else if (refused !== null) output.note(`${refused.node} is not ready: ${refused.message}`);
    else
      output.note(
        `The coordinator serves on ${address}, with ${names.join(", ")}. Its console is ${page}. Ctrl-C stops it.`,
      );
  }

  await runServer(shell, { log, stopsWithStdin, onReady: announce }, start);
}
