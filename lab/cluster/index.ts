/** Public API: a cluster of real processes on this machine, which can be broken. */

export { DevBranches, type ListedBranch } from "./branches.ts";
export { BreakableCluster } from "./breakable-cluster.ts";
export { describeExit, launch } from "./launch.ts";
export { layOut, startCluster, traceFile, type DevLayout } from "./layout.ts";
export { LinkProxies } from "./link-proxies.ts";
export { linked, untilLinked } from "./linked.ts";
export { SmallDisk } from "./small-disk.ts";
export { Supervisor, type SupervisorEvents } from "./supervisor.ts";
export { TraceTail } from "./trace-tail.ts";
