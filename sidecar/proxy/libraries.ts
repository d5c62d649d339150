/** Logs the library with which a service joins, so that an operator can tell which services lack a mend. */

import type { Log } from "../../runtime/base/telemetry/logs/index.ts";

export const LIBRARY_HEADER = "Nemcon-Library";

const NAME_AND_VERSION = /^[\w./-]{1,80}\/\d[\w.+-]{0,30}$/;
/** The replicas of a service have two versions during a rollout. */
const MOST_LOGGED = 16;

/** @returns what hears the header of each response of the participant's service */
export function libraryLog(log: Log, participant: string): (library: string) => void {
  const logged = new Set<string>();
  return (library) => {
    if (logged.has(library) || logged.size >= MOST_LOGGED || !NAME_AND_VERSION.test(library)) return;
    logged.add(library);
    log.info({ library }, `The service of ${participant} joins with ${library}`);
  };
}
