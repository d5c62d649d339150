/** What keeps the members of a convoy apart in PostgreSQL. */

import type { ServerConvoys, ServerStatement } from "../sql-common/server.ts";
import { BY_KEY } from "./by-key.ts";
import type { PostgresNotifications } from "./notifications.ts";
import type { SequenceValues } from "./sequences.ts";
import { TRIGGER } from "./ticket-functions.ts";

/** A function can leave a cursor open until its transaction ends. The portal of this query has no name. */
const OPEN_CURSORS = "SELECT 'its members would share the cursor ' || name FROM pg_catalog.pg_cursors WHERE name <> ''";
/**
 * What is deferred would be checked, or fire, after the later members. A trigger fires even if it is newer than the
 * transaction's snapshot, as after a wait for a migration.
 */
const DEFERRABLE = `SELECT tgrelid::regclass || ' has a deferrable constraint' FROM pg_catalog.pg_trigger
  WHERE tgdeferrable AND tgname <> '${TRIGGER}' LIMIT 1`;

const reused = (text: string): ServerStatement => ({ text, values: [], isReused: true });

/** @param reset gives the session its settings and its role again, and makes it forget the values of sequences */
export function convoysOf(
  reset: () => readonly ServerStatement[],
  sequences: SequenceValues,
  notifications: PostgresNotifications,
): ServerConvoys {
  return {
    between: (_, next) => [...reset(), ...sequences.before(next)],
    // The last member's role may lack the right to look.
    obstacles: () => [...reset(), BY_KEY, reused(`${OPEN_CURSORS} UNION ALL ${notifications.convoyObstacle} LIMIT 1`)],
    lateObstacles: reused(DEFERRABLE),
  };
}
