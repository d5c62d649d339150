/** A process of the benchmark, started as `worker.ts ROLE`. Its parent calls it over the IPC channel. */

import { answerCalls, type Methods, type WorkerRole } from "./processes/calls.ts";

const roles = {
  production: () => import("./production/service.ts"),
  direct: () => import("./direct/client.ts"),
  messages: () => import("./messages/service.ts"),
  buyers: () => import("./stacks/buyers.ts"),
  tpcc: () => import("./tpcc/load.ts"),
  "tpcc-participant": () => import("./tpcc/participant.ts"),
  pair: () => import("./shop/pair-service.ts"),
} as const satisfies Readonly<Record<WorkerRole, () => Promise<{ readonly methods: Methods }>>>;

const role = process.argv[2] as WorkerRole;
answerCalls((await roles[role]()).methods);
