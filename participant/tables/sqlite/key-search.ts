/** Finds idempotency keys for an operator. No index serves these searches, so they read the table in short turns. */

import { setImmediate as nextTurn } from "node:timers/promises";
import type Database from "better-sqlite3";

const KEYS_IN_TURN = 1_000;
/** The middleware and the proxy store a request's origin with its response, under a key that is a hash. */
const originField = (name: string): string =>
  `iif(key LIKE 'http:%' AND json_valid(value), value ->> '$.origin.${name}', NULL)`;

export interface KeyUse {
  readonly caller: string;
  readonly transaction: string;
  /** As its client has sent it. */
  readonly key: string;
  /** The method and the path; empty: they are not stored. */
  readonly request: string;
}

interface Place {
  readonly caller: string;
  readonly key: string;
}

/** @param by `key`: the key that a client has sent to the middleware or the proxy */
export async function searchKeys(
  database: Database.Database,
  by: "key" | "transaction",
  wanted: string,
): Promise<KeyUse[]> {
  const rest = "FROM main.nemcon_keys WHERE (caller, key) > (:caller, :key) ORDER BY caller, key";
  const matches = database.prepare<[Place & { wanted: string }], KeyUse>(
    `SELECT caller, "transaction", coalesce(${originField("key")}, key) AS key, coalesce(${originField("request")}, '') AS request
    FROM (SELECT caller, key, "transaction", value ${rest} LIMIT ${KEYS_IN_TURN})
    WHERE ${by === "key" ? originField("key") : '"transaction"'} = :wanted`,
  );
  const last = database.prepare<[Place], Place>(`SELECT caller, key ${rest} LIMIT 1 OFFSET ${KEYS_IN_TURN - 1}`);
  const found: KeyUse[] = [];
  for (let place: Place | undefined = { caller: "", key: "" }; place !== undefined; await nextTurn()) {
    found.push(...matches.all({ ...place, wanted }));
    place = last.get(place);
  }
  return found;
}
