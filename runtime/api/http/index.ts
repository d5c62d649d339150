/** Public API: what a server answers over HTTP/1.1, on the port that also serves gRPC, and pages for browsers. */

export { httpListener, type HttpServices } from "./app.ts";
export type {
  ConsoleService,
  ConsumerPlace,
  ListFilters,
  ParkedAct,
  ResolveAllAct,
  TransactionAct,
} from "./console.ts";
export type * from "./pages/console/views.ts";
export { palette } from "./page-style.ts";
export * from "./pages/cluster-state.ts";
export { serveSite, type HttpSite } from "./site.ts";
export { bodyOf } from "./exchange.ts";
