/** Reads configuration values from `NEMCON_…` variables and from flags. */

import { keysOf, type Key } from "./keys.ts";
import type { ConfigValue, ConfigFault, Layer } from "./layer.ts";
import { roles } from "./roles.ts";
import { suggestion } from "../../base/errors/index.ts";
import { bytesIn, millisecondsIn } from "../../base/text/index.ts";

const PREFIX = "NEMCON_";

/** Variables that clients read, and those that a sidecar or a lock sets for its command. */
const ours: readonly string[] = [
  "NEMCON_AT",
  "NEMCON_CALLER_TOKEN",
  "NEMCON_COORDINATOR",
  "NEMCON_LOCK",
  "NEMCON_LOCK_AT",
  "NEMCON_NO_PROBE",
  "NEMCON_PARTICIPANT",
  "NEMCON_SERVICES",
  "NEMCON_SUBSCRIPTION_TOKEN",
  "NEMCON_TOKEN",
  "NEMCON_URL",
];

/**
 * Variables that Kubernetes and Docker set for a service called nemcon or nemcon-something. They must be ignored, or
 * the server would not start there.
 */
const SERVICE_LINK = /_SERVICE_(HOST|PORT)(_[A-Z0-9_]+)?$|_PORT(_\d+_(TCP|UDP|SCTP)(_(ADDR|PORT|PROTO))?)?$/;

/** Converts a text to the key's type. If it is no number it stays text, and is refused later with a clear message. */
export function fromText(key: Pick<Key, "name" | "kind">, text: string): unknown {
  if (key.kind === "list") return text.split(",").map((item) => item.trim());
  if (key.kind !== "number") return text;
  if (/^-?\d+$/.test(text)) return Number(text);
  return (key.name.endsWith("Ms") ? millisecondsIn(text) : key.name.endsWith("Bytes") ? bytesIn(text) : null) ?? text;
}

/**
 * Unknown variables are refused, except those of other roles: processes of one machine may share an environment.
 *
 * @param named the variables that the file names
 */
export function readEnvironment(
  environment: Readonly<Record<string, string | undefined>>,
  keys: readonly Key[],
  named: readonly string[],
): Layer {
  const values = new Map<string, ConfigValue>();
  const faults: ConfigFault[] = [];
  const known = new Set([...ours, ...named, ...roles.flatMap((role) => keysOf(role).map((key) => key.variable))]);
  for (const [name, text] of Object.entries(environment)) {
    if (!name.startsWith(PREFIX) || text === undefined) continue;
    const key = keys.find((candidate) => candidate.variable === name);
    if (key !== undefined) values.set(key.name, { value: fromText(key, text), at: name });
    else if (!known.has(name) && !SERVICE_LINK.test(name)) {
      const meant = suggestion(
        name,
        keys.map((candidate) => candidate.variable),
      );
      faults.push({
        at: name,
        key: "",
        message: `unknown variable${meant === null ? "" : `; did you mean ${meant}?`}`,
      });
    }
  }
  return { values, faults };
}

/** @param flags texts from the command line, by key name */
export function readFlags(flags: Readonly<Record<string, string>>, keys: readonly Key[]): Layer {
  const values = new Map<string, ConfigValue>();
  for (const key of keys) {
    const text = flags[key.name];
    if (text !== undefined) values.set(key.name, { value: fromText(key, text), at: key.flag });
  }
  return { values, faults: [] };
}
