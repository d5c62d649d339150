/** A process of the benchmark, started as `worker.ts ROLE`. Its parent calls it over the IPC channel. */

import { answerCalls, type Methods, type WorkerRole } from "./calls.ts";

const roles = {
  load: () => import("./workers/load.ts"),
  postgres: () => import("./postgres/load.ts"),
  replicas: () => import("./replicas/load.ts"),
  service: () => import("./postgres/service.ts"),
  "fan-out": () => import("./workers/fan-out-server.ts"),
  storage: () => import("./workers/storage.ts"),
  echo: () => import("./workers/echo.ts"),
  limits: () => import("./workers/limits.ts"),
  collector: () => import("./workers/collector.ts"),
} as const satisfies Readonly<Record<WorkerRole, () => Promise<{ readonly methods: Methods }>>>;

const role = process.argv[2] as WorkerRole;
answerCalls((await roles[role]()).methods);
