/** Combines a configuration from defaults, the file, the environment and flags. Later ones win. */

import { dirname, resolve } from "node:path";
import type { z } from "zod";
import { NemconError } from "../../base/errors/index.ts";
import { isLoopback, parseAddress } from "./address.ts";
import { readEnvironment, readFlags } from "./environment.ts";
import { checkDatabaseTls } from "./database-tls.ts";
import { noFaults, refuseReachableFaults, type Faults } from "./faults.ts";
import { readConfigFile } from "./file.ts";
import { withoutSecrets } from "../../base/text/index.ts";
import { isUrl } from "../../base/values/index.ts";
import { keysOf, type Key } from "./keys.ts";
import { expectedText, type ConfigValue, type ConfigFault, type Layer } from "./layer.ts";
import { schemas, type ConfigInputs, type Configs, type Role } from "./roles.ts";
import { variablesIn } from "./variables.ts";

export interface Sources {
  /** The YAML file; null: no file. */
  readonly file: string | null;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Texts by key name, such as `times.voteMs`. */
  readonly flags: Readonly<Record<string, string>>;
  /** Values that apply where no other source has one, in place of the key's default; written like flags. */
  readonly usual?: Readonly<Record<string, string>>;
  readonly faults?: Faults;
  /** Variables that the command line refers to, and that are therefore no misspelt keys. */
  readonly named?: readonly string[];
  /** What a message calls the configuration. Default: that of the role. */
  readonly subject?: string;
}

/** Replicas of a coordinator are alike, and get their names from the store. */
const REPLICA = { node: "coordinator", directory: "data/coordinator" };

const none: Layer = { values: new Map(), faults: [] };

/** Keys with paths. In a file, relative ones start at the file's directory. */
export const pathKeys: readonly string[] = [
  "directory",
  "database",
  "operations",
  "callers",
  "trace",
  "tls.certificate",
  "tls.key",
  "tls.authority",
];

function withPathFrom(file: string, layer: Layer): Layer {
  const values = new Map(layer.values);
  for (const name of pathKeys) {
    const entry = values.get(name);
    if (typeof entry?.value === "string" && entry.value !== "" && !isUrl(entry.value))
      values.set(name, { ...entry, value: resolve(dirname(file), entry.value) });
  }
  return { ...layer, values };
}

function treeOf(values: ReadonlyMap<string, ConfigValue>): Record<string, unknown> {
  const tree: Record<string, unknown> = {};
  for (const [name, { value }] of values) {
    const [group, inner] = name.split(".");
    if (group === undefined) continue;
    if (inner === undefined) tree[group] = value;
    else tree[group] = { ...(tree[group] as Record<string, unknown> | undefined), [inner]: value };
  }
  return tree;
}

/** Reports one fault for each key and message, even if the value breaks several rules. */
function faultsOf(
  issues: readonly z.core.$ZodIssue[],
  values: ReadonlyMap<string, ConfigValue>,
  keys: readonly Key[],
  file: string | null,
): ConfigFault[] {
  const faults = new Map<string, ConfigFault>();
  for (const issue of issues) {
    const [group, inner] = issue.path.map(String);
    const key = keys.find(({ name }) => name === group || name === `${group}.${inner}`);
    const name = key?.name ?? issue.path.join(".");
    const entry = values.get(name);
    if (entry?.unset?.length) continue;
    const wanted = issue.code === "unrecognized_keys" ? `no key ${issue.keys.join(", ")}` : issue.message;
    const fault =
      entry === undefined && key !== undefined && key.standard === undefined
        ? missing(key, wanted, file)
        : {
            at: entry?.at ?? file ?? "",
            key: name,
            message:
              issue.code === "unrecognized_keys"
                ? `there is ${wanted}${name === "" ? "" : ` in ${name}`} (docs/reference/configuration.md)`
                : expectedText(name, wanted, entry?.written ?? entry?.value),
          };
    faults.set(`${name} ${wanted}`, fault);
  }
  return [...faults.values()];
}

function missing(key: Key, wanted: string, file: string | null): ConfigFault {
  const place = file === null ? "in a file with --config" : "in the file";
  const message = `missing; expected ${wanted} (give it ${place}, as ${key.flag} or as ${key.variable})`;
  return { at: file ?? "", key: key.name, message };
}

function configurationOf(role: Role): string {
  return `The ${role}'s configuration`;
}

/** @param what has the faults, such as "The coordinator's configuration" @throws CONFIG_INVALID */
export function refuse(what: string, faults: readonly ConfigFault[]): never {
  const lines = faults.map(
    ({ at, key, message }) => `  ${[at, withoutSecrets(key), message].filter((part) => part !== "").join(": ")}`,
  );
  const count = faults.length === 1 ? "one fault" : `${faults.length} faults`;
  throw new NemconError(
    "CONFIG_INVALID",
    `${what} has ${count}:\n${lines.join("\n")}\nEvery key is in docs/reference/configuration.md.`,
  );
}

function layersOf(keys: readonly Key[], sources: Sources): Layer[] {
  const { file, environment, flags, usual = {} } = sources;
  const inFile = file === null ? none : withPathFrom(file, readConfigFile(file, keys, environment));
  const named = [...inFile.values.values()].flatMap(({ written }) => variablesIn(written)).concat(sources.named ?? []);
  return [readFlags(usual, keys), inFile, readEnvironment(environment, keys, named), readFlags(flags, keys)];
}

/** The values that the sources have, not yet checked. @throws CONFIG_UNREADABLE */
export function givenValues(keys: readonly Key[], sources: Sources): ReadonlyMap<string, ConfigValue> {
  return new Map(layersOf(keys, sources).flatMap((layer) => [...layer.values]));
}

/**
 * Reads, checks and completes a role's configuration.
 * @throws CONFIG_UNREADABLE, CONFIG_INVALID (with every fault and its place), FAULTS_NOT_ALLOWED, ADDRESS_NOT_LOOPBACK
 */
export function loadConfig<R extends Role>(role: R, sources: Sources): Configs[R] {
  const { file, faults = noFaults } = sources;
  const keys = keysOf(role);
  const layers = layersOf(keys, sources);
  const values = new Map(layers.flatMap((layer) => [...layer.values]));
  const isReplica = role === "coordinator" && Boolean(values.get("journal")?.value);
  const parsed = schemas[role].safeParse({ ...(isReplica && REPLICA), ...treeOf(values) });
  const wrong = [
    ...layers.flatMap((layer) => layer.faults),
    // A value that a later source replaces needs no variables.
    ...[...values].flatMap(([key, { at, unset = [] }]) => unset.map((message) => ({ at, key, message }))),
    ...(parsed.success ? [] : faultsOf(parsed.error.issues, values, keys, file)),
  ];
  if (wrong.length > 0 || !parsed.success) return refuse(sources.subject ?? configurationOf(role), wrong);
  return finished(parsed.data as unknown as Configs[R], faults);
}

/**
 * Checks and completes a configuration that a program or test gives as an object.
 * @throws CONFIG_INVALID, FAULTS_NOT_ALLOWED, ADDRESS_NOT_LOOPBACK
 */
export function completeConfig<R extends Role>(role: R, input: ConfigInputs[R], faults: Faults = noFaults): Configs[R] {
  const parsed = schemas[role].safeParse(input);
  if (parsed.success) return finished(parsed.data as unknown as Configs[R], faults);
  const values = new Map(
    Object.entries(input).flatMap(([name, value]: [string, unknown]) =>
      value !== null && typeof value === "object" && !Array.isArray(value)
        ? Object.entries(value).map(([inner, leaf]): [string, ConfigValue] => [
            `${name}.${inner}`,
            { value: leaf, at: "" },
          ])
        : [[name, { value, at: "" }] satisfies [string, ConfigValue]],
    ),
  );
  return refuse(configurationOf(role), faultsOf(parsed.error.issues, values, keysOf(role), null));
}

function finished<C extends Configs[Role]>(config: C, faults: Faults): C {
  refuseReachableFaults(faults, config.listen);
  const isProtected = config.tls.certificate !== "" || config.plaintext === "allowed";
  if (!isProtected && !isLoopback(parseAddress(config.listen)))
    throw new NemconError(
      "ADDRESS_NOT_LOOPBACK",
      `listen is ${config.listen}, which other machines may reach, and nothing protects it. ` +
        "Give the node a certificate (tls), or listen on 127.0.0.1 or [::1]; names other than localhost do not count as loopback.",
    );
  if (config.plaintext === "refused") {
    if ("database" in config) checkDatabaseTls("database", config.database);
    if ("journal" in config) checkDatabaseTls("journal", config.journal);
  }
  const paths = Object.entries(config)
    .filter(([name, value]) => pathKeys.includes(name) && value !== "" && !isUrl(String(value)))
    .map(([name, value]) => [name, resolve(String(value))] as const);
  if ("database" in config && isUrl(config.database) && config.directory === "")
    paths.push(["directory", resolve("data", config.node)]);
  return { ...config, ...Object.fromEntries(paths), faults };
}
