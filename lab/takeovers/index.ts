/** Public API: replicas that take each other's journals over, in virtual time (docs/internals/lab.md). */

export { runTakeoverBatch, type TakeoverTally } from "./batch.ts";
export type { PlantedInTakeovers } from "./cluster.ts";
export type { TakeoverRule } from "./judges.ts";
export { runTakeovers } from "./run.ts";
export { SimulatedServer, type SimulatedSession } from "./server.ts";
export { SimulatedLogs } from "./store.ts";
