/** Public API: configurations of servers, addresses, and faults for tests. */

export { fromOwnMachine, formatAddress, isLoopback, parseAddress, type Address } from "./address.ts";
export {
  clusterKeys,
  clusterSchema,
  loadCluster,
  type ClusterFile,
  type ClusterMachine,
  type MachineNode,
} from "./cluster.ts";
export {
  checkServedName,
  commonKeys,
  loadDatabases,
  readDatabases,
  SERVE_CERTIFICATE,
  type ServedDatabases,
} from "./databases.ts";
export { noFaults, type Faults } from "./faults.ts";
export { isUnset, jsonSchemaOf, keysOf, type Key } from "./keys.ts";
export { completeConfig, loadConfig, type Sources } from "./load.ts";
export {
  roles,
  type AcceptorConfig,
  type ConfigInputs,
  type Configs,
  type CoordinatorConfig,
  type ParticipantConfig,
  type Role,
} from "./roles.ts";
export { readGroup, parseNodeAddress, type NodeAddress } from "./kinds.ts";
export type { LogLevel } from "./shared.ts";
export { hasDatabase, loadSidecarConfig, type SidecarConfig } from "./sidecar.ts";
export { yamlContentOf } from "./yaml.ts";
