/** Public API, `nemcon/orm`: ORMs in nemcon's transactions (docs/use/orms.md). It imports no ORM and no gRPC. */

export { NemconError } from "../runtime/errors/index.ts";
export { enlist } from "./enlist/adapters/enlist.ts";
export type { AtomicRequestsOptions, EnlistOptions, IdempotencyOptions, ServiceOptions } from "./enlist/options.ts";
export { prismaExtension } from "./enlist/adapters/prisma.ts";
export type { Service } from "./enlist/adapters/service.ts";
export { drizzleDatabase } from "./enlist/adapters/sqlite/drizzle.ts";
export { kyselyDialect } from "./enlist/adapters/sqlite/kysely.ts";
export { prismaAdapter } from "./enlist/adapters/sqlite/prisma.ts";
export { enlistSqlite } from "./enlist/adapters/sqlite/service.ts";
export type { TicketHeader } from "./tickets.ts";
