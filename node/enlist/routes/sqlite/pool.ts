/** The route of a SQLite service's joined requests, whose statements run at the participant. */

import { BranchRoute } from "../branch/route.ts";
import { BranchSession, type BranchOptions, type BranchPool } from "../branch/session.ts";
import { Gate } from "../../gate/gate.ts";
import { SingleRunQueue } from "../../gate/single-runs.ts";
import type { PartRoute } from "../../core/ports.ts";
import type { RouteScope } from "../../core/scope-ports.ts";
import { type OwnDatabase, pragmasOf } from "./pragmas.ts";
import { sqliteStatement, type SqliteTarget } from "./statement.ts";

/**
 * @param checkFile throws unless the participant serves the service's own file, and gives the service's connection to
 *   that file, if it has one. It runs until it has passed once
 */
export function sqlitePool(options: BranchOptions, checkFile: () => Promise<OwnDatabase> | OwnDatabase): BranchPool {
  let pragmas: (() => string) | null = null;
  const singleRuns = new SingleRunQueue();
  const openRoute = async (scope: RouteScope): Promise<PartRoute> => {
    const session = await BranchSession.open(scope, options, await scope.ticketFor(pool));
    try {
      // Another kind of database would run the service's first write before its answer showed that.
      await sqliteStatement("SELECT 1", []).runOn(session);
      pragmas ??= pragmasOf(await checkFile());
      const comment = pragmas();
      const target: SqliteTarget = {
        send: (text, values) => singleRuns.watch(scope, session.send(comment + text, values)),
      };
      return new BranchRoute({ session, isolation: "serializable", connection: null, target });
    } catch (thrown) {
      await session.leave().catch(() => undefined);
      throw thrown;
    }
  };
  const pool: BranchPool = {
    options,
    gate: new Gate(options),
    openRoute: (scope) => singleRuns.watch(scope, openRoute(scope)),
    // With the option `connections`, the service has said how many transactions may run at once.
    ...(options.connections === undefined && { singleRuns }),
  };
  return pool;
}
