/** The cases of each database: a client sends an order's statements in one submit or in steps, by gRPC or HTTP. */

import type { BenchDialect } from "../databases/connection.ts";
import { databaseNeeds } from "../databases/servers.ts";
import { inBothSizes, loadOf, warmUpOf, type BenchCase, type Way } from "../harness/case.ts";
import type { Stage } from "../harness/stage.ts";
import { TEN_ROWS } from "../shop/order.ts";
import { createShop, startServe } from "../shop/set-up.ts";
import type { DirectCall, DirectPlan, DirectTurn } from "./client.ts";

const TITLES: Readonly<Record<DirectCall, string>> = {
  plain: "two local commits, not atomic",
  "submit-grpc": "submits by gRPC",
  "submit-http": "submits by HTTP",
  "steps-grpc": "steps by gRPC",
  "steps-http": "steps by HTTP",
};
const DATABASES = { postgres: "PostgreSQL", mysql: "MySQL", mariadb: "MariaDB", sqlite: "SQLite" } as const;
const IN_FLIGHT = 16;

async function start(stage: Stage, kind: BenchDialect, name: "plain" | "nemcon") {
  const { addresses, check } = await createShop(stage, kind, name);
  const server = name === "plain" ? null : await startServe(stage, name, addresses);
  const client = stage.processes.worker(`${name}-client`, "direct");
  const plan: DirectPlan = { kind, addresses, coordinator: server?.address ?? null, workload: stage.plan.workload };
  await client.call("open", plan);
  return { client, check, processes: [{ name: "client", pid: client.pid }, ...(server === null ? [] : [server])] };
}

/** The ways with nemcon share their processes. */
function wayOf(kind: BenchDialect, call: DirectCall, isKeyed = false): Way {
  const setUp = call === "plain" ? "plain" : "nemcon";
  return {
    name: isKeyed ? `${call}-keyed` : call,
    title: isKeyed ? `${TITLES[call]} with a key` : TITLES[call],
    needs: databaseNeeds[kind],
    warmUp: warmUpOf(IN_FLIGHT, call.startsWith("steps") ? 1_500 : 4_000),
    start: async (stage) => {
      const { client, ...rest } = await stage.once(setUp, () => start(stage, kind, setUp));
      return { ...rest, turn: (demand) => client.call("turn", { ...demand, call, isKeyed } satisfies DirectTurn) };
    },
  };
}

export function directCases(kind: BenchDialect): BenchCase[] {
  const baseline = wayOf(kind, "plain");
  const submits = (["submit-grpc", "submit-http"] as const).flatMap((call) => [
    wayOf(kind, call),
    wayOf(kind, call, true),
  ]);
  const common = { title: `on ${DATABASES[kind]}, ${IN_FLIGHT} in flight`, load: loadOf(IN_FLIGHT), baseline };
  return [...submits, wayOf(kind, "steps-grpc"), wayOf(kind, "steps-http")].flatMap((subject) =>
    inBothSizes({ name: `${kind}-${subject.name}`, subject, ...common }, TEN_ROWS),
  );
}
