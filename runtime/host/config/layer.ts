/** The configuration values of one source (file, environment or flags), by key name. */

import { withoutSecrets } from "../../base/text/index.ts";

export interface ConfigValue {
  readonly value: unknown;
  /** The value as its source has it, where that differs. Messages show this, and so never the text of a `${VARIABLE}`. */
  readonly written?: unknown;
  /** A message for each variable in it that is not set. */
  readonly unset?: readonly string[];
  /** The place of the value for error messages: `bank.yaml:4:11`, `NEMCON_LISTEN`, `--listen`. */
  readonly at: string;
}

export interface ConfigFault {
  readonly at: string;
  /** The key's name; "": the fault concerns the whole source. */
  readonly key: string;
  readonly message: string;
}

export interface Layer {
  readonly values: ReadonlyMap<string, ConfigValue>;
  readonly faults: readonly ConfigFault[];
}

export function isGroup(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** The message for a wrong value of the key `name`. */
export function expectedText(name: string, wanted: string, written: unknown): string {
  const units = name.endsWith("Ms") ? "ms, s, m, h and d" : name.endsWith("Bytes") ? "B, KB, MB, GB and TB" : null;
  const hint = units !== null && typeof written === "string" ? `; the units are ${units}` : "";
  // The value of a variable may be secret.
  const of = typeof written === "string" && /(?<!\$)\$\{\w/.test(written) ? "the value of " : "";
  return `expected ${wanted}, got ${of}${show(written)}${hint}`;
}

/** A value as text for error messages: shortened, and without what may be secret. */
export function show(value: unknown): string {
  if (value === undefined || value === null) return "nothing";
  const text = JSON.stringify(value, (name, part: unknown) => {
    if (/pass|pwd|secret|token|key/i.test(name)) return "***";
    if (typeof part !== "string") return part;
    return part.includes("-----BEGIN") ? "***" : withoutSecrets(part);
  });
  return text.length > 60 ? `${text.slice(0, 57)}...` : text;
}
