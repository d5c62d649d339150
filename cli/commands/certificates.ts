/** `nemcon certificates`: certificates for the nodes and callers of a cluster, from an authority of its own. */

import type { Command } from "commander";
import { isAddress } from "../../runtime/net/index.ts";
import { positive } from "../arguments.ts";
import { usage } from "../../runtime/base/errors/index.ts";
import { POOL } from "../../runtime/base/values/index.ts";
import type { Holder } from "../certificates/make.ts";
import { withExamples, type Shell } from "../shell.ts";

interface CertificatesOptions {
  readonly directory?: string;
  readonly config?: string;
  readonly coordinators: ReturnType<typeof readList>;
  readonly participants: ReturnType<typeof readList>;
  readonly acceptors: ReturnType<typeof readList>;
  readonly nodes: ReturnType<typeof readList>;
  readonly callers: ReturnType<typeof readList>;
  readonly serve: ReturnType<typeof readList>;
  readonly hosts: readonly string[];
  readonly days: number;
  readonly renew?: true;
}

const NAME = /^[A-Za-z][A-Za-z0-9_-]{0,62}$/;

/** The machines of a cluster: each certificate names all nodes there. */
async function machinesIn(
  file: string,
): Promise<{ readonly holders: readonly Holder[]; readonly directory: string | null }> {
  const { loadCluster, parseAddress } = await import("../../runtime/host/config/index.ts");
  const { machines, certificates } = loadCluster(file);
  const holders = machines.map(({ name, address, members }) => ({
    name,
    hosts: [parseAddress(address).host, ...members.map((each) => each.name)],
    isNode: true,
    // A machine with a coordinator or an acceptor is believed in everything anyway.
    roles: members.every(({ role }) => role === "participant")
      ? members.map(({ name: node, role }) => ({ node, role }))
      : [],
  }));
  return { holders, directory: certificates };
}

/** Reads `name` or `name@host` from a list. */
function readList(list: string): Omit<Holder, "isNode">[] {
  return list.split(",").map((text) => {
    const [name = "", ...hosts] = text.trim().split("@");
    if (!NAME.test(name))
      throw usage(`"${text}" is not a valid name: use a letter, then up to 62 letters, digits, "_" or "-".`);
    const wrong = hosts.find((host) => host === "" || isAddress(host));
    if (wrong !== undefined) throw usage(`"${text}": write a host without a port, such as ${name}@10.0.0.1.`);
    return { name, hosts };
  });
}

function readHosts(list: string): string[] {
  const hosts = list.split(",").map((host) => host.trim());
  const wrong = hosts.find((host) => host === "" || isAddress(host));
  if (wrong !== undefined) throw usage(`"${wrong}": write a host without a port, such as 10.0.0.1.`);
  return hosts;
}

/**
 * The one certificate of all processes of `nemcon serve NAME=DATABASE…`.
 *
 * @throws NemconError USAGE if the servers would refuse one of the other certificates
 */
async function servedIn({ serve, hosts }: CertificatesOptions, others: readonly Holder[]): Promise<Holder[]> {
  if (serve.length === 0 && hosts.length > 0) throw usage("--hosts needs --serve.");
  if (serve.length === 0) return [];
  const { checkServedName, SERVE_CERTIFICATE } = await import("../../runtime/host/config/index.ts");
  const names = serve.map(({ name }) => name);
  for (const name of names) checkServedName(name);
  const taken = others.find(({ name }) => [SERVE_CERTIFICATE, POOL, ...names].includes(name));
  if (taken !== undefined)
    throw usage(
      `The certificate of --serve has the name ${taken.name} already. Choose another, such as ${taken.name}-service.`,
    );
  const roles = [
    { node: POOL, role: "coordinator" } as const,
    ...names.map((node) => ({ node, role: "participant" }) as const),
  ];
  return [{ name: SERVE_CERTIFICATE, hosts: [...hosts, ...serve.flatMap((each) => each.hosts)], isNode: true, roles }];
}

/** @throws NemconError USAGE if a name with a role is in another list, too */
function listedIn(options: CertificatesOptions): Holder[] {
  const withRoles = (["coordinator", "participant", "acceptor"] as const).flatMap((role) =>
    options[`${role}s`].map((each) => ({ ...each, isNode: true, roles: [{ node: each.name, role }] })),
  );
  const all = [
    ...withRoles,
    ...options.nodes.map((each) => ({ ...each, isNode: true })),
    ...options.callers.map((each) => ({ ...each, isNode: false })),
  ];
  const twice = withRoles.find((one) => all.some((other) => other !== one && other.name === one.name));
  if (twice !== undefined)
    throw usage(`${twice.name} is named twice, but a name can have only one certificate and one role.`);
  return all;
}

export function define(command: Command, shell: Shell): void {
  command
    .description(
      "Creates TLS certificates: a certificate authority for the cluster on the first run, and a certificate for each name that has none. Copy to each machine only its own key.",
    )
    .option(
      "--serve <names>",
      "the databases of `nemcon serve NAME=DATABASE`: one certificate for all its processes",
      readList,
      [],
    )
    .option("--hosts <hosts>", "with --serve: the DNS names and IP addresses to which clients connect", readHosts, [])
    .option("--config <file>", "a cluster's file (nemcon serve): certificates for all of its machines")
    .option(
      "--directory <directory>",
      "where the files are written (default: the folder that the cluster's file names)",
    )
    .option(
      "--coordinators <names>",
      "coordinators, each with the host at which other nodes reach it: coordinator-1@10.0.0.1,…",
      readList,
      [],
    )
    .option(
      "--participants <names>",
      "nodes of this role, written as for --coordinators; their certificates can't stop or replace another node",
      readList,
      [],
    )
    .option("--acceptors <names>", "likewise", readList, [])
    .option(
      "--nodes <names>",
      "nodes whose certificates are valid in any role, written as for --coordinators",
      readList,
      [],
    )
    .option("--callers <names>", "applications and people that use the cluster", readList, [])
    .option("--days <number>", "how long the certificates are valid", positive, 365)
    .option(
      "--renew",
      "replace existing certificates: those of the given names, or all in the directory if no name or only --config is given",
    )
    .action(async (options: CertificatesOptions) => {
      const { directory: given, config, days, renew } = options;
      const described = config === undefined ? null : await machinesIn(config);
      const directory = given ?? described?.directory ?? null;
      if (directory === null) throw usage("Say where the files are written, with --directory.");
      const singles = listedIn(options);
      const listed = [...(await servedIn(options, singles)), ...singles];
      const all = [...(described?.holders ?? []), ...listed];
      const { holdersIn, makeCertificates } = await import("../certificates/make.ts");
      const isForAll = renew === true && listed.length === 0;
      const others = isForAll ? holdersIn(directory).filter(({ name }) => all.every((each) => each.name !== name)) : [];
      const named = [...all, ...others];
      if (named.length === 0)
        throw usage(
          "Name a node or caller that needs a certificate, with --serve, --config, --coordinators, --participants, --acceptors or --callers.",
        );
      const made = await makeCertificates(directory, named, { days, renew: renew === true });
      const { output } = shell;
      if (output.json) output.document({ directory, ...made });
      const lines = [
        ...(made.isNewAuthority
          ? [`${directory}/authority.pem is for all machines. Keep authority.key where nobody else can read it.`]
          : []),
        ...made.made.map((name) => `${name}: ${directory}/${name}.pem and ${name}.key`),
        ...made.kept.map((name) => `${name} has a certificate; --renew replaces it.`),
      ];
      output.answer(lines.join("\n"));
    });
  withExamples(command, [
    [
      "nemcon certificates --directory certs --serve orders,stock --hosts 10.0.0.1,10.0.0.2 --callers shop",
      "for the processes that serve two databases, and an application",
    ],
    ["nemcon certificates --config cluster.yaml --callers shop", "for all machines of a cluster, and an application"],
    [
      "nemcon certificates --directory certs --coordinators coordinator-1@10.0.0.1 --participants payments@10.0.0.2 --callers shop",
      "an authority, and certificates for two nodes and an application",
    ],
    [
      "nemcon coordinator --node coordinator-1 --directory data --listen 10.0.0.1:7410 --tls-certificate certs/coordinator-1.pem --tls-key certs/coordinator-1.key --tls-authority certs/authority.pem",
      "a node that uses them",
    ],
  ]);
}
