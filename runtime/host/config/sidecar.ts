/** The configuration of a sidecar without a database: those keys of a participant that need neither journal nor links. */

import { keysOf } from "./keys.ts";
import { givenValues, loadConfig, refuse, type Sources } from "./load.ts";
import type { ParticipantConfig } from "./roles.ts";

export type SidecarConfig = Pick<
  ParticipantConfig,
  "node" | "coordinators" | "tls" | "plaintext" | "localUsers" | "probes" | "log"
> & {
  readonly times: Pick<ParticipantConfig["times"], "stopMs">;
};

const SUBJECT = "The configuration of a sidecar without a database";
const OWN_KEYS = /^(?:node|coordinators|tls\..*|plaintext|localUsers|probes|log\..*|times\.stopMs)$/;
/** A participant's schema demands a database. This one is never opened. */
const NO_DATABASE = "none.db";

export function hasDatabase(sources: Sources): boolean {
  return givenValues(keysOf("participant"), { ...sources, usual: {} }).has("database");
}

/**
 * Refuses a participant's key in a flag or in the file. Its variable may be meant for another process of this machine.
 *
 * @param onUnused hears of each such variable
 * @throws NemconError CONFIG_INVALID, CONFIG_UNREADABLE
 */
export function loadSidecarConfig(all: Sources, onUnused: (text: string) => void): SidecarConfig {
  const keys = keysOf("participant");
  const unused = keys.filter(({ name, variable }) => !OWN_KEYS.test(name) && all.environment[variable] !== undefined);
  for (const { name, variable } of unused) onUnused(`${variable} has no effect: ${adviceOn(name)}.`);
  const unset = Object.fromEntries(unused.map(({ variable }) => [variable, undefined]));
  const sources = { ...all, environment: { ...all.environment, ...unset } };
  const given = givenValues(keys, { ...sources, usual: {} });
  const faults = [...given].flatMap(([key, { at }]) =>
    OWN_KEYS.test(key) ? [] : [{ at, key, message: adviceOn(key) }],
  );
  if (!given.has("node")) {
    const message =
      "missing; give --database for a sidecar that serves its application's database, or else --node with the name under which nemcon serve has that database";
    faults.unshift({ at: sources.file ?? "", key: "database", message });
  }
  if (faults.length > 0) refuse(SUBJECT, faults);
  return loadConfig("participant", {
    ...sources,
    usual: { ...sources.usual, database: NO_DATABASE },
    subject: SUBJECT,
  });
}

function adviceOn(key: string): string {
  return key === "listen"
    ? "this sidecar serves only its application, at the address of --local"
    : "only a participant has this key; set it where the database is served, or give this sidecar --database";
}
