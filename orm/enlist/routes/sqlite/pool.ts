/** The route of a SQLite service's joined requests, whose statements run at the participant. */

import { BranchRoute } from "../branch/route.ts";
import { BranchSession, type BranchOptions, type BranchPool } from "../branch/session.ts";
import { Gate } from "../../gate/gate.ts";
import type { PartRoute } from "../../core/ports.ts";
import type { TransactionScope } from "../../core/scope-ports.ts";
import { sqliteStatement } from "./statement.ts";

/** @param checkFile throws unless the participant serves the service's own file. It runs until it has passed once */
export function sqlitePool(options: BranchOptions, checkFile: () => unknown): BranchPool {
  let isChecked = false;
  const openRoute = async (scope: TransactionScope): Promise<PartRoute> => {
    const session = await BranchSession.open(scope, options, await scope.ticketFor(pool));
    try {
      // Another database, or an earlier release, would run the service's first write before its answer showed that.
      await sqliteStatement("SELECT 1", []).runOn(session);
      if (!isChecked) await checkFile();
      isChecked = true;
    } catch (thrown) {
      await session.leave().catch(() => undefined);
      throw thrown;
    }
    return new BranchRoute({ session, isolation: "serializable", connection: null, target: session });
  };
  const pool: BranchPool = { options, gate: new Gate(options), openRoute };
  return pool;
}
