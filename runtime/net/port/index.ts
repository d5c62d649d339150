/** Public API: the one port on which a server takes gRPC, HTTP and links. */

export type { HttpHost, LoadHttp } from "./one-port.ts";
export { describePortHolder } from "./port-holder.ts";
export { limitConnections } from "./connection-limit.ts";
export { binding, checkAddressIsFree, serve, type RunningServer } from "./server.ts";
export { CallerCertificates } from "./caller-certificates.ts";
