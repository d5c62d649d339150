/** docs/reference/configuration.md, from the schemas. `vitest -u` writes them anew. */

import { clusterKeys, isUnset, keysOf, roles, type Key, type Role } from "../../../../runtime/host/config/index.ts";

type Described = ReturnType<typeof clusterKeys>[number];

function standardOf({ name, standard, description }: Described): string {
  if (groups.includes(name)) return "a group";
  // A default that depends on other keys is in the description.
  if (standard === undefined) return description.includes("Default: ") ? "optional" : "required";
  return isUnset(standard) ? "not set by default" : `default \`${standard}\``;
}

function keyEntry(key: Described): string {
  const choices = key.choices === null ? "" : ` One of ${key.choices.map((choice) => `\`${choice}\``).join(", ")}.`;
  return `- \`${key.name}\` (${standardOf(key)}): ${key.description}${choices}\n`;
}

const examples: Record<Role, string> = {
  coordinator: "node: coordinator-1\ndirectory: data/coordinator-1\ntimes:\n  voteMs: 3000\n",
  participant: "node: bank-a\ndatabase: data/bank-a.db\ncoordinators: [127.0.0.1:7410]\n",
  acceptor: "node: acceptor-1\ndirectory: data/acceptor-1\n",
};

export const exampleFiles: Readonly<Record<Role, string>> = examples;

export const clusterExample = `cluster: shop
tls: certs # the folder that nemcon certificates writes
machines:
  m1: { address: 10.0.0.1:7410, participants: { payments: payments.db } }
  m2: { address: 10.0.0.2:7410, participants: { stock: stock.db } }
  m3: { address: 10.0.0.3:7410 }
`;

const head = `<!-- Written from runtime/host/config/ by: npx vitest run test/runtime/host/config -u -->

# Configuration

A server reads one YAML file (\`--config FILE\`), then \`NEMCON_…\` in its environment, then its flags; a later source
overrides an earlier source. Each key has one name in three spellings: \`times.voteMs\` in the file is \`NEMCON_TIMES_VOTE_MS\` in the environment
and \`--times-vote-ms\` as a flag. Lists are separated by commas outside the file.

An unknown key or a wrong value stops the server before it does anything (exit code 78); the message names every mistake
with its file, line and column. \`nemcon doctor --config FILE --role ROLE\` checks a file without starting a server.

A duration or size is a whole number in the unit that ends the key's name, or has a unit of its own: \`5s\`, \`1m30s\`,
\`32MB\`. The units are ms, s, m, h and d, and B, KB, MB, GB and TB; 1 KB is 1024 bytes, like 1 KiB. A relative path in a
file is resolved from that file's directory, and any other relative path from the working directory.

Values in the file of a server or a cluster may refer to environment variables:

| written                | means                                                           |
| ---------------------- | --------------------------------------------------------------- |
| \`\${DATABASE_URL}\`      | the variable's text; the server does not start if it is not set |
| \`\${LOCK_WAIT:-1s}\`     | the variable's text, or \`1s\` if it is empty or not set          |
| \`$\${NAME}\`             | the text \`\${NAME}\`; any other \`$\` needs no escape               |
| \`["\${ONE}", "\${TWO}"]\` | a list; within brackets and braces, YAML needs the quotes       |

In a cluster's file, variables in a machine's \`participants\` and \`listen\` need to be set only on that machine.

Editors that support JSON Schema complete and check the keys when a file begins with
\`# yaml-language-server: $schema=…/docs/schema/coordinator.schema.json\` (or the schema of another role, or cluster.schema.json).
`;

const isShared = (key: Key): boolean =>
  roles.every((role) => keysOf(role).some((other) => keyEntry(other) === keyEntry(key)));

function section(role: Role): string {
  const own = keysOf(role).filter((key) => !isShared(key));
  const title = `${role.charAt(0).toUpperCase()}${role.slice(1)}`;
  return `## ${title}\n\n\`\`\`yaml\n${examples[role]}\`\`\`\n\n${own.map(keyEntry).join("")}`;
}

/** Groups with the keys of another part of the page. */
const groups = ["log", "links", "wal", "coordinator", "participant", "acceptor"];

function clusterSection(): string {
  return `## Cluster

\`nemcon serve\` can read an optional cluster file, which is the same on every machine ([deployment](../operate/deployment.md)). The nodes find each other's addresses in this file.

\`\`\`yaml
${clusterExample}\`\`\`

${clusterKeys().map(keyEntry).join("")}
A machine's coordinator is named \`coordinator-NAME\` and its acceptor \`acceptor-NAME\`. A group applies to all
nodes or to the nodes of one role, and contains keys from the sections above. A single participant can also have its own keys:

\`\`\`yaml
participant: { times: { lockWaitMs: 500 } }
machines:
  m1:
    address: 10.0.0.1:7410
    participants:
      payments: { database: payments.db, operations: payments.yaml, sql: refused }
\`\`\`

Variables that begin with \`NEMCON_\` do not override this file. \`nemcon doctor --config cluster.yaml --machine m1\`
checks the file, and the certificates, directories and databases that this machine needs.
`;
}

export function configurationPage(): string {
  const shared = `## All roles\n\n${keysOf("coordinator").filter(isShared).map(keyEntry).join("")}`;
  return [head, shared, section("coordinator"), section("participant"), section("acceptor"), clusterSection()].join(
    "\n",
  );
}
