/** A puppet whose connections lead through PgBouncer in transaction mode. */

import { pgbouncer } from "../support/pgbouncer.ts";
import type { StartPuppet } from "./suite.ts";

/** Each transaction gets a session without any state. */
const SETTINGS = { pool_mode: "transaction", server_reset_query_always: 1 };

export function behindPgbouncer(start: StartPuppet): StartPuppet {
  return async (direct, caller, coordinatorUrl) => {
    let closePooler = () => Promise.resolve();
    const { url } = await pgbouncer(direct, SETTINGS, (close) => void (closePooler = close));
    const puppet = await start(url, caller, coordinatorUrl);
    return { ...puppet, close: () => puppet.close().then(closePooler) };
  };
}
