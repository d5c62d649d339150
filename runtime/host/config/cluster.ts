/** One file for a whole cluster, which every machine reads: which nodes run where. Who connects to whom follows from it. */

import { dirname, join, resolve } from "node:path";
import { z } from "zod";
import { NemconError, suggestion } from "../../base/errors/index.ts";
import { acceptorSchema } from "./acceptor.ts";
import { clusterValuesOf } from "./cluster-values.ts";
import { coordinatorSchema } from "./coordinator.ts";
import { readYaml } from "./file.ts";
import { keyOf, type Key } from "./keys.ts";
import { address, databaseAddress, nodeName, path, withUnits } from "./kinds.ts";
import { expectedText, isGroup, type ConfigFault } from "./layer.ts";
import { completeConfig, pathKeys, refuse } from "./load.ts";
import { participantSchema } from "./participant.ts";
import type { ConfigInputs, Configs, Role } from "./roles.ts";
import { isUrl } from "../../base/values/index.ts";
import { callers, cluster, links, localUsers, log, plaintext, probes, tls, wal } from "./shared.ts";
import type { Environment } from "./variables.ts";
import { yaml, type YamlFile } from "./yaml.ts";

/** Keys of a node that follow from the rest of the file. */
const derived = [
  "cluster",
  "node",
  "host",
  "listen",
  "probes",
  "directory",
  "acceptors",
  "coordinators",
  "tls",
  "plaintext",
  "localUsers",
];

/** Keys of a process that is one of several alike, which a machine of this file is not. */
const ofReplicas = ["journal", "address", "zone"];

/** Keys that stand at the top of the file, and count for all nodes. */
const sharedKeys = ["cluster", "plaintext", "localUsers", "callers", "log", "links", "wal"] as const;

/** What a role's nodes may be told, with the keys of the role's own configuration. */
function settingsOf(shape: z.core.$ZodLooseShape, ...more: readonly string[]): z.ZodObject {
  const left = Object.entries(shape).filter(([name]) => ![...derived, ...ofReplicas, ...more].includes(name));
  return z.strictObject(Object.fromEntries(left), { error: "a group of keys" });
}

const participant = z
  .union([databaseAddress(), settingsOf(participantSchema.shape)])
  .describe(
    "The participant's SQLite file or database address, or a group with `database` and other participant keys.",
  );

const machine = z.strictObject(
  {
    address: address()
      .refine((text) => !text.endsWith(":0"), { error: "an address with a port, like 10.0.0.1:7410" })
      .describe("The host:port at which other machines and clients reach all nodes of this machine."),
    listen: address()
      .optional()
      .describe(
        "The host:port on which the machine listens, such as 0.0.0.0:7410 in a container. Default: the machine's address.",
      ),
    probes,
    participants: z
      .record(nodeName(), participant, { error: "participants by their names, each with its database" })
      .optional()
      .describe(
        "The participants on this machine, by the names that clients use. Each value is an SQLite file, the address of a database server or application, or a group of participant keys. Default: none.",
      ),
  },
  { error: "a group with the machine's address" },
);

function machineNames(): z.ZodOptional<z.ZodArray<z.ZodString>> {
  const error = "a list of machines, like [m1, m2, m3]";
  return z.array(z.string({ error }), { error }).optional();
}

const schema = z
  .strictObject({
    cluster,
    tls: z
      .union([path(), tls.unwrap()])
      .optional()
      .describe(
        "The folder that `nemcon certificates` writes, with MACHINE.pem, MACHINE.key and authority.pem; or the three files, as `certificate`, `key` and `authority`. Default: no TLS, so all addresses must be on loopback unless `plaintext` is allowed.",
      ),
    machines: z
      .record(nodeName(), machine, { error: "machines by their names, each with its address" })
      .describe("All machines of the cluster, by name. Never reuse a name for another machine."),
    coordinators: machineNames().describe("The machines that run a coordinator. Default: all."),
    acceptors: machineNames().describe(
      "The machines that run an acceptor: 1, 3 or 5 machines, or none. Default: the first three machines, or none in a cluster of fewer than three.",
    ),
    directory: path()
      .optional()
      .describe(
        "The directory that holds a folder for each node's journal. An SQLite participant keeps its journal in its database instead. Default: data.",
      ),
    plaintext,
    localUsers,
    callers,
    log,
    links,
    wal,
    coordinator: settingsOf(coordinatorSchema.shape)
      .optional()
      .describe("Coordinator keys that apply to all coordinators."),
    participant: settingsOf(participantSchema.shape, "database", "operations")
      .optional()
      .describe("Participant keys that apply to all participants."),
    acceptor: settingsOf(acceptorSchema.shape).optional().describe("Acceptor keys that apply to all acceptors."),
  })
  .describe("A nemcon cluster, for `nemcon serve`.");

type Given = z.input<typeof schema>;
type Settings = Readonly<Record<string, unknown>>;

interface Member {
  readonly name: string;
  readonly role: Role;
  /** What only this node has. */
  readonly own: Settings;
}

export interface ClusterMachine {
  readonly name: string;
  /** `host:port` where others reach it. */
  readonly address: string;
  /** `host:port` where it listens. */
  readonly listen: string;
  /** `host:port` for health probes; empty: none. */
  readonly probes: string;
  /** Its nodes, a coordinator first. */
  readonly members: readonly Member[];
}

/** The role and the configuration of a node. */
export type MachineNode = { readonly [R in Role]: { readonly role: R; readonly config: Configs[R] } }[Role];

export interface ClusterFile {
  readonly cluster: string;
  readonly machines: readonly ClusterMachine[];
  /** The folder with the certificates; null: the file names none. */
  readonly certificates: string | null;
  /** @throws NemconError USAGE if there is no machine of this name */
  readonly machineOf: (name: string) => ClusterMachine;
  /** The configurations of a machine's nodes, in the order of its members. @throws NemconError CONFIG_INVALID, ADDRESS_NOT_LOOPBACK */
  readonly nodesOf: (machine: ClusterMachine) => readonly MachineNode[];
}

/** The keys of the file, without those of its groups. */
export function clusterKeys(): readonly Pick<Key, "name" | "description" | "standard" | "choices">[] {
  const keys = (prefix: string, { shape }: { readonly shape: Readonly<Record<string, z.ZodType>> }) =>
    Object.entries(shape).map(([name, key]) => keyOf(prefix + name, key));
  return keys("", schema).flatMap((key) =>
    key.name === "machines" ? [key, ...keys("machines.NAME.", machine)] : [key],
  );
}

/** The JSON schema of the file. */
export function clusterSchema(): Readonly<Record<string, unknown>> {
  return z.toJSONSchema(schema, { io: "input", override: withUnits });
}

/** How many machines have an acceptor if the file does not say: one of three may be lost. */
const USUAL_ACCEPTORS = 3;

/** @throws NemconError CONFIG_UNREADABLE, CONFIG_INVALID (with every fault and its place) */
export function loadCluster(file: string, environment: Environment = process.env): ClusterFile {
  const yaml = readYaml(file);
  const written: unknown = yaml.document.toJS() ?? {};
  const { values, unset } = clusterValuesOf(written, environment);
  const checkVariablesOf = (needing: string | null): void => {
    const missing = unset.filter((each) => each.machine === needing);
    if (missing.length > 0)
      refuse(
        file,
        missing.map(({ at, message }) => ({ at: placeOf(at, yaml), key: at.join("."), message })),
      );
  };
  checkVariablesOf(null);
  const given = values as Given;
  const parsed = schema.safeParse(given);
  if (!parsed.success) refuse(file, faultsOf(parsed.error.issues, written, yaml));
  const names = Object.keys(given.machines);
  const { coordinators = names, acceptors = names.length < USUAL_ACCEPTORS ? [] : names.slice(0, USUAL_ACCEPTORS) } =
    given;
  const machines = Object.entries(given.machines).map(
    ([name, { address: at, listen = at, probes: probesAt = "", participants = {} }]) => ({
      name,
      address: at,
      listen,
      probes: probesAt,
      members: [
        ...(coordinators.includes(name) ? [member("coordinator", name)] : []),
        ...Object.entries(participants).map(([participantName, value]): Member => {
          const own = typeof value === "string" ? { database: value } : value;
          return { name: participantName, role: "participant", own };
        }),
        ...(acceptors.includes(name) ? [member("acceptor", name)] : []),
      ],
    }),
  );
  const faults = Array.from(contradictions(machines, coordinators, acceptors), ({ at, message }) => ({
    at: placeOf(at, yaml),
    key: at.join("."),
    message,
  }));
  if (faults.length > 0) refuse(file, faults);
  const addressesOf = (some: readonly string[]): ClusterMachine[] => machines.filter(({ name }) => some.includes(name));
  const derivedFor = {
    coordinator: {
      acceptors: addressesOf(acceptors).map((each) => `${nameOf("acceptor", each.name)}@${each.address}`),
    },
    participant: { coordinators: addressesOf(coordinators).map((each) => each.address) },
    acceptor: {},
  };
  const configOf = (
    { role, name, own }: Member,
    { name: host, listen, probes: probesAt }: ClusterMachine,
  ): MachineNode => {
    const shared = Object.fromEntries(sharedKeys.map((key) => [key, given[key]]));
    const directory =
      role === "participant" && !isUrl(String(own["database"]))
        ? {}
        : { directory: join(given.directory ?? "data", name) };
    const more = merged(merged(shared, given[role] ?? {}), own);
    const input = {
      ...more,
      ...derivedFor[role],
      ...directory,
      node: name,
      host,
      listen,
      probes: probesAt,
      tls: tlsOf(given.tls, host),
    };
    // The schema has checked all of it, but the types of the keys are those of three roles.
    const config = completeConfig(role, fromFile(file, input) as unknown as ConfigInputs[typeof role]);
    return { role, config } as MachineNode;
  };
  return {
    cluster: parsed.data.cluster,
    machines,
    certificates: typeof given.tls === "string" ? resolve(dirname(file), given.tls) : null,
    machineOf: (name) => {
      const machine = machines.find((each) => each.name === name);
      if (machine !== undefined) return machine;
      throw new NemconError("USAGE", `${file} has no machine ${name}. It has ${names.join(", ")}.`);
    },
    nodesOf: (machine) => {
      checkVariablesOf(machine.name);
      return machine.members.map((each) => configOf(each, machine));
    },
  };
}

function nameOf(role: Role, machine: string): string {
  return `${role}-${machine}`;
}

function member(role: Role, machine: string): Member {
  return { name: nameOf(role, machine), role, own: {} };
}

function tlsOf(given: Given["tls"], machine: string): NonNullable<ConfigInputs[Role]["tls"]> {
  if (typeof given !== "string") return given ?? {};
  const [certificate, key] = [join(given, `${machine}.pem`), join(given, `${machine}.key`)];
  return { certificate, key, authority: join(given, "authority.pem") };
}

/** Settings of which the later ones count, key by key also inside of a group. */
function merged(one: Settings, other: Settings): Settings {
  const result: Record<string, unknown> = { ...one };
  for (const [name, value] of Object.entries(other)) {
    const before = result[name];
    result[name] = isGroup(before) && isGroup(value) ? { ...before, ...value } : value;
  }
  return result;
}

/** Relative paths start at the file. */
function fromFile(file: string, input: Settings): Settings {
  const from = (prefix: string, group: Settings): Settings =>
    Object.fromEntries(
      Object.entries(group).map(([name, value]) => {
        if (isGroup(value)) return [name, from(`${name}.`, value)];
        const isPath = pathKeys.includes(prefix + name) && typeof value === "string" && value !== "" && !isUrl(value);
        return [name, isPath ? resolve(dirname(file), value) : value];
      }),
    );
  return from("", input);
}

interface Contradiction {
  readonly at: readonly string[];
  readonly message: string;
}

/** What no single key shows. */
function* contradictions(
  machines: readonly ClusterMachine[],
  coordinators: readonly string[],
  acceptors: readonly string[],
): Generator<Contradiction> {
  const known = machines.map(({ name }) => name);
  if (known.length === 0) yield { at: ["machines"], message: "expected at least one machine" };
  for (const [key, list] of Object.entries({ coordinators, acceptors }))
    for (const name of list)
      if (!known.includes(name))
        yield { at: [key], message: `there is no machine ${name}; there are ${known.join(", ")}` };
  if (known.length > 0 && coordinators.length === 0) yield { at: ["coordinators"], message: "expected at least one" };
  if (![0, 1, 3, 5].includes(acceptors.length) || new Set(acceptors).size < acceptors.length)
    yield { at: ["acceptors"], message: `expected 1, 3 or 5 machines, each once, or none; got ${acceptors.length}` };
  const [places, owners] = [new Map<string, string>(), new Map<string, string>()];
  for (const { name, address: at, members } of machines) {
    const other = places.get(at);
    if (other !== undefined) yield { at: ["machines", name, "address"], message: `${other} has this address, too` };
    places.set(at, name);
    for (const each of members) {
      const owner = owners.get(each.name);
      if (owner !== undefined)
        yield { at: ["machines", name, "participants", each.name], message: `${owner} has a node of this name, too` };
      owners.set(each.name, name);
    }
  }
}

/** All faults that the schema finds, each with its place. */
function faultsOf(issues: readonly z.core.$ZodIssue[], given: unknown, yaml: YamlFile): ConfigFault[] {
  return issues.flatMap((issue) => {
    const at = issue.path.map(String);
    const value = at.reduce<unknown>((inner, name) => (isGroup(inner) ? inner[name] : undefined), given);
    if (issue.code === "invalid_union") {
      // The second kind is a group in each union here.
      const inner = issue.errors[isGroup(value) ? 1 : 0] ?? [];
      return faultsOf(
        inner.map((each) => ({ ...each, path: [...issue.path, ...each.path] })),
        given,
        yaml,
      );
    }
    if (issue.code === "unrecognized_keys")
      return issue.keys.map((key) => {
        const meant = suggestion(key, keysAt(at));
        const message = `unknown key${meant === null ? "" : `; did you mean ${meant}?`}`;
        return { at: placeOf([...at, key], yaml), key: [...at, key].join("."), message };
      });
    return [{ at: placeOf(at, yaml), key: at.join("."), message: expectedText(at.join("."), issue.message, value) }];
  });
}

/** The keys that the group at a place of the file may have. */
function keysAt(at: readonly string[]): readonly string[] {
  const groupOf = (key: z.core.JSONSchema._JSONSchema | undefined): z.core.JSONSchema.BaseSchema => {
    if (typeof key !== "object") return {};
    return key.anyOf === undefined ? key : groupOf(key.anyOf.find((each) => groupOf(each).type === "object"));
  };
  const group = at.reduce(
    ({ properties = {}, additionalProperties }, name) =>
      groupOf(Object.hasOwn(properties, name) ? properties[name] : additionalProperties),
    groupOf(z.toJSONSchema(schema, { io: "input" })),
  );
  return Object.keys(group.properties ?? {});
}

/** `cluster.yaml:4:11`: where the key is, or the innermost group that is there. */
function placeOf(at: readonly string[], { document, place }: YamlFile): string {
  let node: unknown = document.contents;
  let offset = 0;
  for (const name of at) {
    const pair = yaml().isMap(node)
      ? node.items.find(({ key }) => yaml().isScalar(key) && String(key.value) === name)
      : undefined;
    if (pair === undefined) break;
    offset = (yaml().isNode(pair.key) ? pair.key.range?.[0] : undefined) ?? offset;
    node = pair.value;
  }
  return place(offset);
}
