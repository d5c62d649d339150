/**
 * Prisma sends all batches of one tick in the context of the first, so one request's statements would run in another's
 * transaction. The extension gives each joined operation a tick of its own.
 */

import { setImmediate as nextTurn } from "node:timers/promises";

import { checkRecognised } from "../packages/prisma.ts";
import { currentScope } from "./context.ts";

interface PrismaOperation {
  readonly operation: string;
  readonly args: unknown;
  readonly query: (args: never) => PromiseLike<unknown>;
}

export const WITHOUT_EXTENSION =
  "Prisma is used without prismaExtension, so it could mix the statements of several requests. Use only the client that prisma.$extends(prismaExtension) returns.";

const OTHER_POOL =
  "Prisma has written through a pool that is not enlisted, and that write has committed. Pass the enlisted pool to PrismaPg, which takes it only if both use one copy of the package pg.";
/** Another extension may answer a read from its cache, and an empty batch sends nothing. */
const ALWAYS_SENT = /^(create|update|upsert|delete|\$executeRaw\w*)$/;

/** For `prisma.$extends`. A joined request fails if it uses Prisma without it. */
export const prismaExtension = {
  name: "nemcon",
  query: {
    async $allOperations({ operation, args, query }: PrismaOperation): Promise<unknown> {
      const scope = currentScope();
      if (scope === undefined) return query(args as never);
      const release = scope.hold();
      scope.prismaOperations += 1;
      try {
        await nextTurn();
        const before = scope.finished;
        const result = await query(args as never);
        if (scope.isClosed || !ALWAYS_SENT.test(operation)) return result;
        if (scope.finished === before) throw scope.refuse(OTHER_POOL);
        checkRecognised(scope);
        return result;
      } finally {
        scope.prismaOperations -= 1;
        release();
      }
    },
  },
};
