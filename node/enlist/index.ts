/** Public API, `nemcon/orm`: ORMs in nemcon's transactions (docs/use/orms.md). It imports no ORM and no gRPC. */

export { NemconError } from "../../runtime/base/errors/index.ts";
export { enlist } from "./adapters/enlist.ts";
export type { AtomicRequestsOptions, EnlistOptions, IdempotencyOptions, ServiceOptions } from "./options.ts";
export { prismaExtension } from "./adapters/prisma.ts";
export type { Service } from "./adapters/service.ts";
export { drizzleDatabase } from "./adapters/sqlite/drizzle.ts";
export { kyselyDialect } from "./adapters/sqlite/kysely.ts";
export { prismaAdapter } from "./adapters/sqlite/prisma.ts";
export { enlistSqlite } from "./adapters/sqlite/service.ts";
export type { TicketHeader } from "./tickets.ts";
