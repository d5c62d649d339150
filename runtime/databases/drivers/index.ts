/** Public API: the addresses of database servers, their drivers, and sessions of PostgreSQL. */

export {
  AddressReader,
  badAddress,
  isUntrusted,
  portOf,
  tlsModes,
  tlsOptionsOf,
  type TlsChoice,
  type TlsMode,
} from "./address.ts";
export { CONNECT_MS, loadDriver, noTls, refusedByServer, untrusted } from "./driver.ts";
export { readAddress as readPostgresAddress } from "./postgres-address.ts";
export { Connector, sharesSessions, type PostgresSession } from "./postgres-connect.ts";
export { replayWarning } from "./postgres-replay.ts";
export { publicationWarning, REPLICATION, standbyWarning, type ReplicationFacts } from "./postgres-replication.ts";
export { REQUIRED_SETTINGS } from "./postgres-settings.ts";
export { LOG_TABLES } from "./postgres-log-tables.ts";
export { mariadbWireOf, withMariadbSocket, type MariadbWire } from "./private-members.ts";
