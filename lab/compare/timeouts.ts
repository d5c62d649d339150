/** The timeouts of a comparison's servers: short ones, the shipped ones, or those of a configuration file. */

import assert from "node:assert/strict";
import { z } from "zod";
import { clusterKeys, keysOf, loadConfig, roles, yamlContentOf } from "../../runtime/host/config/index.ts";
import type { Configs, Key, Role } from "../../runtime/host/config/index.ts";
import { NemconError, usage } from "../../runtime/base/errors/index.ts";

export type ComparedTimeouts = { readonly [R in Role]: Pick<Configs[R], "times" | "links"> } & {
  /** `short`, `shipped`, or the file. */
  readonly source: string;
};

/** How long a client waits for an outcome. This replaces the coordinator's `times.voteMs`. */
export const CLIENT_MS = 10_000;

const group = z.record(z.string(), z.unknown()).nullish();
const node = z.looseObject({ times: group, links: group });
const machine = z.looseObject({ participants: z.record(z.string(), z.union([z.string(), node])).nullish() });
/** Only timeouts are read, so the file's passwords, certificates and databases need not exist on this machine. */
const configuration = node.extend({
  coordinator: node.nullish(),
  participant: node.nullish(),
  acceptor: node.nullish(),
  machines: z.record(z.string(), machine).nullish(),
});
type Written = z.infer<typeof configuration>;

/** With these, an outage of some seconds shows what each protocol does after its timeouts. */
const SHORT: Written = {
  times: { voteMs: 1_000, decisionMs: 500, leaseMs: 2_000 },
  links: { pingMs: 1_000, pingTimeoutMs: 1_000 },
};

/** A configuration is checked as a whole, so its required keys need some value. */
const REQUIRED = { node: "n", listen: "127.0.0.1:1", directory: "d", database: "d.db", coordinators: "127.0.0.1:2" };

/** @param source `short`, `shipped` or a file @throws NemconError USAGE, CONFIG_INVALID */
export function timeoutsFrom(source: string): ComparedTimeouts {
  const written = source === "short" ? SHORT : source === "shipped" ? {} : read(source);
  const of = <R extends Role>(role: R, own: z.infer<typeof node> = {}): Pick<Configs[R], "times" | "links"> => {
    const common = textsOf(written);
    const specific = { ...textsOf(written[role] ?? {}), ...textsOf(own) };
    const unknown =
      Object.keys(common).find((name) => !roles.some((each) => hasKey(each, name))) ??
      Object.keys(specific).find((name) => !hasKey(role, name));
    if (unknown !== undefined) throw usage(`${source} has the unknown key ${unknown}.`);
    const isRequired = (name: string): boolean =>
      keysOf(role).some((key) => key.name === name && key.standard === undefined);
    const flags = Object.fromEntries([
      ...Object.entries(REQUIRED).filter(([name]) => isRequired(name)),
      ...Object.entries({ ...common, ...specific }).filter(([name]) => hasKey(role, name)),
    ]);
    const { times, links } = checked(role, flags, source);
    return { times, links };
  };
  const [participant = of("participant"), ...others] = Object.values(written.machines ?? {})
    .flatMap(({ participants }) => Object.values(participants ?? {}))
    .map((own) => of("participant", typeof own === "string" ? {} : own));
  if (others.some((other) => JSON.stringify(other) !== JSON.stringify(participant)))
    throw usage(
      `The participants of ${source} have different timeouts, and those of a comparison are all alike. Give --timeouts a file with only the groups times and links.`,
    );
  return { source, coordinator: of("coordinator"), participant, acceptor: of("acceptor") };
}

/** The values are checked as a server's flags, which the user has not written. */
function checked<R extends Role>(role: R, flags: Record<string, string>, source: string): Configs[R] {
  try {
    return loadConfig(role, { file: null, environment: {}, flags, subject: source });
  } catch (thrown) {
    if (!NemconError.is(thrown)) throw thrown;
    const nameOf = (flag: string): string => keysOf(role).find((key) => key.flag === flag)?.name ?? flag;
    throw new NemconError(thrown.reason, thrown.message.replaceAll(/--[a-z-]+/g, nameOf));
  }
}

function read(file: string): Written {
  let content: unknown;
  try {
    content = yamlContentOf(file);
  } catch (thrown) {
    const why = thrown instanceof Error ? thrown.message : String(thrown);
    throw usage(`--timeouts takes short, shipped or a configuration file, and ${file} can't be read: ${why}`);
  }
  const { data } = configuration.safeParse(content);
  if (data === undefined) throw usage(`${file} is no configuration of a cluster or a server.`);
  const known = [...clusterKeys(), ...roles.flatMap((role) => keysOf(role))].map(({ name }) => name.split(".")[0]);
  const machines = Object.values(data.machines ?? {});
  if (machines.some((each) => "times" in each || "links" in each))
    throw usage(`${file} has timeouts under a machine. Move them to the top, or under a role.`);
  const participants = machines
    .flatMap((each) => Object.values(each.participants ?? {}))
    .filter((own) => typeof own !== "string");
  const unknown = [data, ...roles.map((role) => data[role] ?? {}), ...participants]
    .flatMap((keys) => Object.keys(keys))
    .find((name) => name !== "format" && !isDotted(name) && !known.includes(name));
  if (unknown !== undefined) throw usage(`${file} has the unknown key ${unknown}.`);
  return data;
}

/** A server's file may also have a key's whole name on one line. */
function isDotted(name: string): boolean {
  return name.includes(".") && roles.some((role) => hasKey(role, name));
}

function hasKey(role: Role, name: string): boolean {
  return keysOf(role).some((key) => key.name === name);
}

/** By names such as `times.voteMs`. */
function textsOf(groups: z.infer<typeof node>): Record<string, string> {
  const nested = (["times", "links"] as const).flatMap((outer) =>
    Object.entries(groups[outer] ?? {}).map(([inner, value]) => [`${outer}.${inner}`, value] as const),
  );
  const dotted = Object.entries(groups).filter(([name]) => /^(times|links)\./.test(name));
  return Object.fromEntries([...nested, ...dotted].map(([name, value]) => [name, String(value)]));
}

/** Defaults are passed too, so that no variable of the environment makes the report untrue. */
export function timeoutFlags(timeouts: ComparedTimeouts, role: Role): string[] {
  const texts = textsOf(timeouts[role]);
  const isTimeout = ({ name }: Key): boolean => /^(times|links)\.\w+Ms$/.test(name);
  return keysOf(role)
    .filter(isTimeout)
    .map(({ name, flag }) => `${flag}=${texts[name] ?? assert.fail(name)}`);
}

/** How long a participant takes to notice that a peer has fallen silent. */
export function silenceMs({ participant: { links } }: ComparedTimeouts): number {
  return links.pingMs + links.pingTimeoutMs;
}
