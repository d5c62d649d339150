/**
 * Prisma sends all batches of one tick in the context of the first, so one request's statements would run in another's
 * transaction. The extension gives each joined operation a tick of its own.
 */

import { setImmediate as nextTurn } from "node:timers/promises";

import { propertyOf, type OrmMethod } from "../properties.ts";
import { checkRecognised } from "../packages/prisma.ts";
import { currentScope } from "../core/context.ts";
import { callMarking } from "../effects/local-context.ts";

interface PrismaOperation {
  readonly operation: string;
  readonly args: unknown;
  readonly query: (args: never) => PromiseLike<unknown>;
}

const OTHER_POOL =
  "Prisma has written through a pool that is not enlisted, and that write has committed. Pass the enlisted pool to PrismaMariaDb or PrismaPg. The latter takes it only if both use one copy of the package pg.";
/** Another extension may answer a read from its cache, and an empty batch sends nothing. */
const ALWAYS_SENT = /^(create|update|upsert|delete|\$executeRaw\w*)$/;

/** Runs the method that the client had before this extension, on the extended client. */
function $transaction(this: unknown, ...given: unknown[]): unknown {
  return callMarking(replacedIn(this, false), this, given);
}

function replacedIn(client: unknown, hasPassedOwn: boolean): OrmMethod {
  const method = propertyOf(client, "$transaction");
  if (hasPassedOwn && method !== $transaction) return method as OrmMethod;
  return replacedIn(propertyOf(client, "$parent"), method === $transaction);
}

/** Its type is hidden, so that the client keeps Prisma's own signatures. */
const markingTransactions: object = { client: { $transaction } };

/** For `prisma.$extends`. A joined request fails if it uses Prisma without it. */
export const prismaExtension = {
  name: "nemcon",
  ...markingTransactions,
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
