/** Starts a stack's two services in one of the ways, with their databases and their coordinator. */

import { commandFile, freePorts } from "../../../runtime/host/process/index.ts";
import { createDatabase } from "../databases/servers.ts";
import { loadOf, type RunningWay } from "../harness/case.ts";
import type { Stage } from "../harness/stage.ts";
import { sumOf, type TurnTally } from "../harness/tally.ts";
import type { TimedProcess } from "../processes/usage.ts";
import type { ShopServiceName } from "../shop/order.ts";
import { createShop, DECISIONS, startServe } from "../shop/set-up.ts";
import type { StackTurn } from "./buyers.ts";
import type { Stack, StackWay } from "./stack.ts";

const at = (port: number): string => `127.0.0.1:${port}`;

/** A way with a key shares the processes of the one without. */
export async function startStack(stage: Stage, stack: Stack, way: StackWay, isKeyed: boolean): Promise<RunningWay> {
  const { buy, ...rest } = await stage.once(way, () => start(stage, stack, way));
  const key = !isKeyed ? "none" : way === "proxy" ? "header" : "parameter";
  return { ...rest, turn: (demand) => buy({ ...demand, key }) };
}

async function start(stage: Stage, stack: Stack, way: StackWay) {
  const { processes } = stage;
  const peer = way === "peer" ? stack.peer : undefined;
  const { addresses, check } = await createShop(stage, "postgres", way, peer?.tables);
  const store = way === "manual" ? await createDatabase(stage, "postgres", 2, way, [DECISIONS]) : null;
  const [orders = 0, stock = 0, front = 0, call = 0, ofPeer = 0] = await freePorts(5);
  const server = way === "code" || way === "proxy" ? await startServe(stage, way, addresses) : null;
  const servers: TimedProcess[] = server === null ? [] : [server];
  if (peer !== undefined) servers.push({ name: peer.name, pid: await peer.start(stage, ofPeer) });

  const hasCallPort = way === "proxy" && stack.callsDirectly !== true;
  const startService = async (service: ShopServiceName, port: number): Promise<TimedProcess> => {
    const name = `${way}-${service}`;
    const command = await stack.command(stage, { name, way, port, database: new URL(addresses[service]) });
    const environment = {
      WAY: way,
      PORT: String(port),
      DATABASE: addresses[service],
      STOCK: `http://${at(hasCallPort ? call : stock)}`,
      PEER: at(ofPeer),
      STORE: store?.address ?? "",
      ...(server !== null && { NEMCON_URL: `http://${server.address}`, NEMCON_PARTICIPANT: service }),
      ...(server !== null && service === "orders" && !hasCallPort && { NEMCON_SERVICES: `${at(stock)}=stock` }),
    };
    if (way !== "proxy" || service === "stock")
      return { name: service, pid: await processes.program(name, command, [port], { environment }) };
    const sidecar = [
      [process.execPath, ...processes.profiling("sidecar"), commandFile, "sidecar"],
      ["--node", service, "--coordinators", server?.address ?? ""],
      ["--proxy", `${at(front)}=${at(port)}`, "--atomic", "/orders", "--atomic-attempts", "100"],
      hasCallPort ? ["--call", `${call}=stock@http://${at(stock)}`] : [],
    ].flat();
    const pid = await processes.program(name, [...sidecar, "--", ...command], [port, front], { environment });
    return { name: "sidecar", pid, descendants: service };
  };
  const services = await Promise.all([startService("orders", orders), startService("stock", stock)]);

  const buyers = processes.worker(`${way}-buyers`, "buyers");
  await buyers.call("open", stage.plan.workload);
  const origin = `http://${at(way === "proxy" ? front : orders)}`;
  const buy = (demand: Omit<StackTurn, "origin">): Promise<TurnTally> => buyers.call("turn", { ...demand, origin });

  // The second order fails after its call, so the books show whether both services have really joined.
  const one = { ...loadOf(1), durationMs: 0, key: "none" } as const;
  const told = sumOf([await buy(one), ...(way === "plain" ? [] : [await buy({ ...one, fails: true })])]);
  const problems = told.committed === 1 ? await check(told, one) : [JSON.stringify(told.reasons)];
  if (problems.length > 0)
    throw new Error(
      `${stack.name} does not work as ${way}: ${problems.join("; ")}. ${processes.lastWords(`${way}-orders`)}`,
    );
  return { processes: [{ name: "client", pid: buyers.pid }, ...services, ...servers], buy, check };
}
