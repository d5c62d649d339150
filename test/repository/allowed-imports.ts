/**
 * Which folder may import which: the table, and a check of the sources against it.
 *
 * The folders of `enlist`, in Node and in Python: `gate` decides which work gets a connection under load. `core` has
 * the context of the running code, and what all others share. `effects` are messages and hooks, which follow local
 * transactions and the decision. `routes` take a part's statements to its database. `scope` is one request or run, with
 * its parts and loans. `calls` gives tickets to outgoing calls. `transactions` are those that a service begins itself.
 * `requests` is the middleware, for tickets and for keys. `adapters` has the service's object, and what each ORM needs.
 */
import { posix } from "node:path";

/** Path from the root, with forward slashes, to source. */
export type Sources = ReadonlyMap<string, string>;

interface Row {
  /** Folders that it may import. "leaf" is every folder of runtime that has no row of its own. */
  readonly folders: readonly string[] | "any";
  readonly packages: RegExp;
  /** The files by which other folders import it, besides its `index.ts`. */
  readonly entries?: readonly string[];
}

const none = /^$/;
const any = /^/;
const grpc = /^(node:|@grpc\/|grpc-)/;
const runtime = (...names: string[]): string[] => names.map((name) => `runtime/${name}`);
const base = ["protocols", "trace", "leaf", "proto"];
const calls = [...base, ...runtime("net", "grpc")];
const node = [
  ...calls,
  ...runtime("engine", "journal", "link", "port", "config", "logs", "operator", "drivers", "shared-journal"),
];
const server = [...node, "runtime/node", "service", "service/grpc", "service/http"];
const roles = ["coordinator", "participant", "acceptor"];
const processes = [...server, "runtime/process", "client", "lab"];
const labs = ["lab/bench", "lab/cluster", "lab/compare", "lab/demo", "lab/takeovers", "lab/testing"];

/** From the lowest folder to the highest. */
const allowed: Readonly<Record<string, Row>> = {
  protocols: { folders: [], packages: none },
  trace: { folders: [], packages: none },
  proto: { folders: [], packages: /^@grpc\//, entries: ["gen/index.ts", "gen/definitions.ts"] },
  leaf: { folders: ["protocols", "leaf"], packages: /^(node:|@opentelemetry\/api$)/ },
  "runtime/engine": { folders: ["protocols", "trace", "leaf"], packages: none },
  "runtime/journal": { folders: ["protocols", "leaf", "runtime/engine"], packages: /^(node:|better-sqlite3$)/ },
  "runtime/drivers": { folders: ["leaf"], packages: /^(node:|pg$|mariadb$)/ },
  "runtime/config": { folders: ["protocols", "leaf"], packages: /^(node:|yaml$|zod$)/ },
  "runtime/logs": { folders: ["leaf"], packages: /^(node:|pino$)/ },
  "runtime/shared-journal": {
    folders: ["protocols", "leaf", ...runtime("engine", "journal", "drivers", "logs")],
    packages: /^(node:|better-sqlite3$|pg$)/,
  },
  "runtime/process": { folders: ["leaf", "runtime/config"], packages: /^node:/ },
  "runtime/net": { folders: ["leaf"], packages: grpc },
  "runtime/grpc": { folders: [...base, "runtime/net"], packages: grpc },
  "runtime/link": { folders: [...calls, "runtime/engine"], packages: grpc },
  "runtime/port": { folders: [...calls, ...runtime("link", "process")], packages: /^(node:|@grpc\/|grpc-|koffi$)/ },
  "runtime/operator": { folders: [...calls, ...runtime("engine", "config", "logs")], packages: grpc },
  "runtime/node": { folders: [...node, "runtime/process"], packages: any },
  service: { folders: ["protocols", "leaf"], packages: none },
  "service/grpc": { folders: [...calls, "service"], packages: /^(node:|@grpc\/grpc-js$)/ },
  "service/document": { folders: ["leaf"], packages: /^(jsonc-parser|zod)$/ },
  "service/http": { folders: ["leaf", "runtime/net", "runtime/process", "service", "service/document"], packages: any },
  // Beside index.ts each role has its core, which knows no gRPC and no SQLite, so that the lab can run it.
  coordinator: {
    folders: server,
    packages: any,
    entries: ["coordinator.ts", "embedded.ts", "api/*", "admission/pace.ts"],
  },
  participant: {
    folders: [...server, "runtime/process"],
    packages: any,
    entries: [
      "participant.ts",
      "test-databases.ts",
      // The command needs more of these than the package exports.
      "{server,database-probes,connection-budget,reset,restore}.ts",
      "outbox/examine.ts",
      "tables/index.ts",
      "messaging/*",
      "resources/sqlite/{index,migration/drain}.ts",
      "resources/external/{resource,tickets,closing,part-states,parts,branch,own-tables,journal-tables}.ts",
      "resources/sql-common/{ownership,connections,server,lock-watch}.ts",
    ],
  },
  acceptor: { folders: server, packages: any, entries: ["acceptor.ts"] },
  // Its index.ts is what applications get. The command and the lab also use what lies below that.
  client: {
    folders: ["leaf", "proto", ...runtime("net", "grpc"), "service", "service/grpc"],
    packages: any,
    entries: ["client.ts", "time.ts", "transaction.ts", "connection/*"],
  },
  // It knows ORMs by their shape, so that a service loads only its own.
  embedded: {
    folders: [...server, "runtime/process", "coordinator", "participant", "client"],
    packages: /^node:/,
    entries: ["sqlite-process.ts"],
  },
  orm: { folders: ["leaf"], packages: /^node:/, entries: ["request-rules.ts"] },
  proxy: {
    folders: ["leaf", "client", "orm", ...runtime("net", "port", "logs")],
    packages: /^node:/,
    entries: ["options.ts"],
  },
  relay: { folders: ["leaf", "client"], packages: /^(node:|@nats-io\/)/, entries: ["marks.ts"] },
  recovery: { folders: [...server, "participant", "client"], packages: grpc },
  lab: {
    folders: [...base, "runtime/engine", "client", "relay", ...roles],
    packages: /^(node:|better-sqlite3$)/,
    entries: ["simulate/world/timeline.ts", "bugs/takeovers.ts"],
  },
  // Apart from lab/simulate, since it runs journals in SQLite.
  "lab/takeovers": {
    folders: [...base, ...runtime("engine", "journal", "logs", "shared-journal"), "lab", ...roles],
    packages: /^node:/,
  },
  "lab/testing": {
    folders: [...processes, ...roles, "embedded"],
    packages: /^(node:|better-sqlite3$|@grpc\/grpc-js$)/,
    entries: ["cluster.ts", "fixture/cluster.ts"],
  },
  "lab/bench": {
    folders: [...processes, "lab/cluster", "orm", "participant"],
    packages: /^(node:|better-sqlite3$|pg$|mariadb$)/,
    entries: ["databases/postgres-server.ts", "shop/pair.ts"],
  },
  // These entries load no gRPC, so that --help need not wait for it.
  "lab/cluster": { folders: processes, packages: any, entries: ["own-participants.ts"] },
  "lab/demo": { folders: [...processes, "lab/cluster"], packages: any, entries: ["orders.ts"] },
  "lab/compare": {
    folders: [...processes, "lab/bench", "lab/cluster", "lab/testing"],
    packages: any,
    entries: ["contenders.ts", "faults.ts"],
  },
  cli: { folders: [...processes, ...roles, ...labs, "service/document", "relay", "proxy", "recovery"], packages: any },
  // What an application may import.
  examples: { folders: [], packages: /^(node:|nemcon(\/orm)?$|better-sqlite3$|express$|pg$|mariadb$)/ },
  tools: { folders: [], packages: any },
  test: { folders: "any", packages: any },
};

/** The kinds of resources. None imports another: what they share is in external/, sql-common/ and participant/sql/. */
const resource = /^participant\/resources\/(sqlite|postgres|mariadb|application)\//;

/** What a file must not reach by any chain of imports. */
const unreachable: readonly { readonly from: RegExp; readonly packages: RegExp }[] = [
  { from: /^protocols\//, packages: any },
  { from: /^trace\//, packages: any },
  { from: /^runtime\/engine\//, packages: /^(@grpc\/|grpc-|better-sqlite3|pino|@opentelemetry\/)/ },
  {
    from: /^(coordinator|participant|acceptor)\/\1\.ts$/,
    packages: /^(@grpc\/|grpc-|better-sqlite3|@opentelemetry\/)/,
  },
  // To load zod would add a sixth to the client's start.
  { from: /^client\//, packages: /^(better-sqlite3|zod)/ },
  { from: /^orm\//, packages: /^(?!node:)/ },
  { from: /^lab\/simulate\//, packages: /^(@grpc|better-sqlite3|pino|@opentelemetry\/)/ },
];

const libraryFolders = ["gate", "core", "effects", "routes", "scope", "calls", "transactions", "requests", "adapters"];

/** Folders within a folder, from the lowest: each may import those before it. */
const layers: readonly (readonly string[])[] = [
  ["statements", "queries", "rows", "outside", "prepare", "parts", "write-turns", "branches"].map(
    (name) => `participant/resources/sqlite/${name}/`,
  ),
  libraryFolders.map((name) => `orm/enlist/${name}/`),
  libraryFolders.map((name) => `python/src/nemcon/_${name}/`),
];

/** One line for each violation; none when every import is allowed. */
export function violations(sources: Sources): string[] {
  const imports = new Map([...sources].map(([file, source]) => [file, importsOf(file, source)]));
  return [
    ...[...imports].flatMap(([file, targets]) =>
      targets.flatMap((target) => [...forbidden(file, target), ...sideways(file, target), ...upward(file, target)]),
    ),
    ...unreachable.flatMap((row) => reached(imports, row.from, row.packages)),
    ...cycles(imports),
  ];
}

/** As `violations`, for the Python package. Imports within functions, and those for types, count too. */
export function pythonViolations(sources: Sources): string[] {
  const targetsOf = (file: string, source: string): string[] =>
    [...source.matchAll(/^\s*from \.(\.*)([\w.]*) import (\w*)/gm)].map(([, up = "", module = "", name]) => {
      const path = posix.join(posix.dirname(file), "../".repeat(up.length), module.replaceAll(".", "/"));
      return sources.has(`${path}.py`) ? `${path}.py` : posix.join(path, `${name}.py`);
    });
  const imports = new Map([...sources].map(([file, source]) => [file, targetsOf(file, source)]));
  return [...[...imports].flatMap(([file, all]) => all.flatMap((target) => upward(file, target))), ...cycles(imports)];
}

/** Relative imports as paths from the root, packages by their name; `import type` counts like any other. */
function importsOf(file: string, source: string): string[] {
  let code = source.replaceAll(/^\s*\/\*[^]*?\*\/|^\s*\/\/.*$/gm, "");
  // The one exception: `enlist` is given a client, so it names the client's types. It may load nothing of it.
  if (file.startsWith("orm/enlist/"))
    code = code.replaceAll(/^import type \{[^}]*\} from "[./]+client\/index\.ts";/gm, "");
  const specifiers = [...code.matchAll(/(?<!\.)\b(?:from|import|import\s*\(|require\s*\()\s*["']([^"'\n]+)["']/g)].map(
    (m) => m[1] ?? "",
  );
  return specifiers.map((name) => (name.startsWith(".") ? posix.join(posix.dirname(file), name) : name));
}

function isFile(target: string): boolean {
  return target.endsWith(".ts");
}

function folderOf(file: string): string {
  const [top = "", inner = "", rest] = file.split("/");
  return rest !== undefined && (top === "runtime" || `${top}/${inner}` in allowed) ? `${top}/${inner}` : top;
}

function rowOf(folder: string): string {
  return folder.startsWith("runtime/") && !(folder in allowed) ? "leaf" : folder;
}

function forbidden(file: string, target: string): string[] {
  const [from, to] = [folderOf(file), folderOf(target)];
  const row = allowed[rowOf(from)];
  if (row === undefined) return [`${file}: the folder ${from} has no row in the table`];
  if (!isFile(target))
    return row.packages.test(target) ? [] : [`${file}: ${from} may not import the package ${target}`];
  if (from === to || row.folders === "any") return [];
  // These bugs are planted in a folder above the lab. Nothing else there imports them, so the simulator loads no SQLite.
  if (file === "lab/bugs/takeovers.ts" && target === "lab/takeovers/index.ts") return [];
  if (!row.folders.includes(rowOf(to))) return [`${file}: ${from} may not import ${to}`];
  // A planted bug changes a machine from outside, and has to know its inside.
  if (file.startsWith("lab/bugs/") && to === "protocols") return [];
  // The lab runs cores, no servers.
  const index = from === "lab" && roles.includes(to) ? [] : ["index.ts"];
  const entries = [...index, ...(allowed[to]?.entries ?? [])];
  const isEntry = entries.some((entry) => posix.matchesGlob(target, `${to}/${entry}`));
  return isEntry ? [] : [`${file}: ${target} is internal to ${to}: import ${to}/${entries[0]}`];
}

function sideways(file: string, target: string): string[] {
  const kind = resource.exec(target)?.[0];
  const isBelow = /^participant\/(resources|sql|tables)\//.test(file);
  return kind !== undefined && isBelow && !file.startsWith(kind) ? [`${file}: ${target} is another resource`] : [];
}

function upward(file: string, target: string): string[] {
  return layers.some((folders) => {
    const level = folders.findIndex((folder) => file.startsWith(folder));
    return level !== -1 && folders.slice(level + 1).some((folder) => target.startsWith(folder));
  })
    ? [`${file}: ${target} lies in a higher folder`]
    : [];
}

function reached(imports: ReadonlyMap<string, string[]>, from: RegExp, packages: RegExp): string[] {
  return [...imports.keys()]
    .filter((file) => from.test(file))
    .flatMap((start) => {
      const seen = new Set([start]);
      // A set grows while it is walked, so this visits everything that the start reaches.
      for (const file of seen) for (const target of imports.get(file) ?? []) seen.add(target);
      const found = [...seen].filter((target) => !isFile(target) && packages.test(target));
      return found.map((name) => `${start}: reaches the package ${name}`);
    });
}

function cycles(imports: ReadonlyMap<string, string[]>): string[] {
  const found: string[] = [];
  const done = new Set<string>();
  const visit = (file: string, path: readonly string[]): void => {
    if (path.includes(file)) found.push(`${[...path.slice(path.indexOf(file)), file].join(" -> ")}: a cycle`);
    if (done.has(file) || path.includes(file)) return;
    for (const target of imports.get(file) ?? []) visit(target, [...path, file]);
    done.add(file);
  };
  // The generated types refer to each other where a message holds itself, as an array of values does.
  for (const file of imports.keys()) if (file.includes("/gen/")) done.add(file);
  for (const file of imports.keys()) visit(file, []);
  return found;
}
