/** Reads configuration values from a YAML file, each with its line and column, and collects all faults. */

import { statSync } from "node:fs";
import type { Document, Node, YAMLMap } from "yaml";
import { checkFileFormat, isError, NemconError, suggestion } from "../../base/errors/index.ts";
import type { Key } from "./keys.ts";
import type { ConfigValue, ConfigFault, Layer } from "./layer.ts";
import { show } from "./layer.ts";
import { meaningOf, type Environment } from "./variables.ts";
import { parseYamlFile, yaml, type YamlFile } from "./yaml.ts";

/** A larger file is certainly no configuration. */
const LARGEST_FILE_BYTES = 1024 * 1024;

function parsed(file: string): YamlFile {
  try {
    const { size } = statSync(file);
    if (size > LARGEST_FILE_BYTES)
      throw new NemconError(
        "CONFIG_UNREADABLE",
        `${file} has ${size} bytes, which is too large for a configuration file.`,
      );
    return parseYamlFile(file);
  } catch (error) {
    if (error instanceof NemconError) throw error;
    const why = isError(error) ? error.message : String(error);
    throw new NemconError("CONFIG_UNREADABLE", `The configuration file ${file} cannot be read: ${why}.`, {
      cause: error,
    });
  }
}

/** Reads the groups that the schema has. Everything below a key is its value. */
class FileReader {
  readonly values = new Map<string, ConfigValue>();
  readonly faults: ConfigFault[] = [];
  private readonly document: Document;
  private readonly place: (offset: number) => string;
  private readonly names: readonly string[];

  constructor(document: Document, place: (offset: number) => string, names: readonly string[]) {
    this.document = document;
    this.place = place;
    this.names = names;
  }

  private at(node: unknown): string {
    const range = (node as Node | null)?.range;
    return this.place(range?.[0] ?? 0);
  }

  private resolved(node: unknown): unknown {
    return yaml().isAlias(node) ? node.resolve(this.document) : node;
  }

  map(map: YAMLMap, prefix: string): void {
    for (const { key, value } of map.items) {
      const name = prefix + (yaml().isScalar(key) ? String(key.value) : String(key));
      const node = this.resolved(value);
      if (this.names.includes(name)) this.leaf(name, node, value ?? key);
      else if (this.names.some((known) => known.startsWith(`${name}.`))) this.group(name, node, value ?? key);
      else this.unknown(name, key);
    }
  }

  private leaf(name: string, node: unknown, where: unknown): void {
    const value: unknown = (node as Node | null)?.toJS(this.document) ?? null;
    this.values.set(name, { value, at: this.at(where) });
  }

  private group(name: string, node: unknown, where: unknown): void {
    if (yaml().isMap(node)) return this.map(node, `${name}.`);
    const value: unknown = (node as Node | null)?.toJS(this.document) ?? null;
    // A group whose keys are all commented out counts as absent.
    if (value === null) return;
    const keys = this.names
      .filter((known) => known.startsWith(`${name}.`))
      .map((known) => known.slice(name.length + 1));
    const message = `expected a group with the keys ${keys.join(", ")}, got ${show(value)}`;
    this.faults.push({ at: this.at(where), key: name, message });
  }

  private unknown(name: string, key: unknown): void {
    const meant = suggestion(name, this.names);
    this.faults.push({
      at: this.at(key),
      key: name,
      message: meant === null ? "unknown key" : `unknown key; did you mean ${meant}?`,
    });
  }
}

/** @throws CONFIG_UNREADABLE if the file can't be read or is not YAML, with the place of each error */
export function readYaml(file: string): YamlFile {
  const yaml = parsed(file);
  const { document, mistakes } = yaml;
  if (mistakes.length > 0)
    throw new NemconError("CONFIG_UNREADABLE", `The configuration file is not YAML:\n  ${mistakes.join("\n  ")}`);
  if (checkFileFormat(file, document.get("format"))) document.delete("format");
  return yaml;
}

/**
 * Reads a file with the given keys.
 * @throws CONFIG_UNREADABLE if it can't be read or is not YAML, with the place of each error
 */
export function readConfigFile(file: string, keys: readonly Key[], environment: Environment): Layer {
  const { document, place } = readYaml(file);
  const reader = new FileReader(
    document,
    place,
    keys.map((key) => key.name),
  );
  const contents: unknown = document.contents;
  if (yaml().isMap(contents)) reader.map(contents, "");
  else if (contents !== null && !(yaml().isScalar(contents) && contents.value === null)) {
    const message = `expected keys with values, got ${show(document.toJS())}`;
    reader.faults.push({ at: place(0), key: "", message });
  }
  const values = new Map<string, ConfigValue>();
  for (const [name, { value: written, at }] of reader.values) {
    const unset: string[] = [];
    const key = keys.find((each) => each.name === name);
    const value = meaningOf(written, key, environment, (message) => void unset.push(message));
    values.set(name, { value, written, unset, at });
  }
  return { values, faults: reader.faults };
}
