/** Which folder may import which, as a table, and a check of the sources against it that shares nothing with the linter. */
import { posix } from "node:path";

/** Path from the root, with forward slashes, to source. */
export type Sources = ReadonlyMap<string, string>;

interface Row {
  /** Folders that it may import, by their `index.ts`. "leaf" is every folder of runtime that has no row of its own. */
  readonly folders: readonly string[] | "any";
  readonly packages: RegExp;
}

const none = /^$/;
const any = /^/;
const roles = ["coordinator", "participant", "acceptor"];
const servers = ["protocols", "trace", "runtime", "leaf", "runtime/engine", "runtime/journal", "runtime/link"];

export const allowed: Readonly<Record<string, Row>> = {
  protocols: { folders: [], packages: none },
  proto: { folders: [], packages: /^@grpc\// },
  trace: { folders: [], packages: none },
  leaf: { folders: ["protocols", "leaf"], packages: /^(node:|@opentelemetry\/api$)/ },
  "runtime/engine": { folders: ["protocols", "trace", "leaf"], packages: none },
  "runtime/journal": { folders: ["protocols", "leaf", "runtime/engine"], packages: /^(node:|better-sqlite3$)/ },
  "runtime/link": { folders: ["protocols", "leaf", "runtime/engine"], packages: /^(node:|@grpc\/|grpc-)/ },
  "runtime/config": { folders: ["protocols", "leaf"], packages: /^(node:|yaml$|zod$)/ },
  "runtime/logs": { folders: ["leaf"], packages: /^(node:|pino$)/ },
  runtime: { folders: [...servers, "runtime/config", "runtime/logs"], packages: any },
  service: { folders: ["protocols", "leaf"], packages: none },
  "service/grpc": { folders: ["protocols", "leaf", "runtime/link", "service"], packages: /^(node:|@grpc\/grpc-js$)/ },
  "service/document": { folders: ["leaf"], packages: /^(jsonc-parser|zod)$/ },
  http: { folders: ["leaf", "service", "service/document"], packages: any },
  coordinator: { folders: [...servers, "service", "service/grpc", "http"], packages: any },
  participant: { folders: [...servers, "http"], packages: any },
  acceptor: { folders: [...servers, "http"], packages: any },
  client: { folders: ["leaf", "runtime/link", "service", "service/grpc"], packages: any },
  // Of each role its core, which knows no gRPC and no SQLite.
  lab: {
    folders: ["protocols", "trace", "leaf", "runtime/engine", "client", "relay", ...roles],
    packages: /^(node:|better-sqlite3$)/,
  },
  // Starts servers as processes, and measures what they are compared with over the same stack.
  "lab/bench": {
    folders: ["protocols", "leaf", "runtime/engine", "runtime/journal", "runtime/link", "client", "lab"],
    packages: /^(node:|better-sqlite3$|pg$|@grpc\/grpc-js$)/,
  },
  // For users' tests: a cluster of the lab on the participant's own database, with the library's client and without a network.
  testing: {
    folders: [...servers, "service/grpc", "coordinator", "participant", "client", "lab"],
    packages: /^(node:|better-sqlite3$|@grpc\/grpc-js$)/,
  },
  relay: { folders: ["leaf", "client"], packages: /^(node:|@nats-io\/)/ },
  cli: {
    folders: [
      ...servers,
      "service",
      "service/document",
      "http",
      "coordinator",
      "participant",
      "acceptor",
      "client",
      "relay",
      "lab",
      "lab/bench",
      "testing",
    ],
    packages: any,
  },
  // What an application may import.
  examples: { folders: [], packages: /^(node:|nemcon$|pg$|mariadb$)/ },
  tools: { folders: [], packages: any },
  test: { folders: "any", packages: any },
};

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
  { from: /^lab\/simulate\//, packages: /^(@grpc|better-sqlite3|pino|@opentelemetry\/)/ },
];

/** Folders within a folder, from the lowest: each may import those before it. */
const layers: readonly (readonly string[])[] = [
  ["statements", "rows", "prepare"].map((name) => `participant/resources/sqlite/${name}/`),
];

/** One line for each violation; none when every import is allowed. */
export function violations(sources: Sources): string[] {
  const imports = new Map([...sources].map(([file, source]) => [file, importsOf(file, source)]));
  return [
    ...[...imports].flatMap(([file, targets]) =>
      targets.flatMap((target) => [...forbidden(file, target), ...upward(file, target)]),
    ),
    ...unreachable.flatMap((row) => reached(imports, row.from, row.packages)),
    ...cycles(imports),
  ];
}

/** Relative imports as paths from the root, packages by their name; `import type` counts like any other. */
function importsOf(file: string, source: string): string[] {
  const code = source.replaceAll(/^\s*\/\*[^]*?\*\/|^\s*\/\/.*$/gm, "");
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
  if (target === "proto/gen/index.ts") return [];
  if (from === to || row.folders === "any") return [];
  if (!row.folders.includes(rowOf(to))) return [`${file}: ${from} may not import ${to}`];
  // A planted bug changes a machine from outside, and has to know its inside.
  if (file.startsWith("lab/bugs/") && to === "protocols") return [];
  // A client over connections of its own, and the coordinator's end of them.
  if (
    from === "testing" &&
    (to === "client" || to === "coordinator" || target === "participant/messaging/messaging.ts")
  )
    return [];
  // What any resource does with nemcon's own tables, also a simulated one, and who reads messages in them.
  if (from === "lab" && ["participant/tables/index.ts", "participant/messaging/deliveries.ts"].includes(target))
    return [];
  // What any external database is behind, also a simulated one.
  if (from === "lab" && target === "participant/resources/external/resource.ts") return [];
  // What a relay knows of a stream, also of a simulated one.
  if (from === "lab" && target === "relay/marks.ts") return [];
  // A coordinator's service from afar, without what the library makes of it.
  if (from === "cli" && ["client/connection/coordinator.ts", "client/connection/any-coordinator.ts"].includes(target))
    return [];
  const entry = from === "lab" && roles.includes(to) ? `${to}.ts` : "index.ts";
  return target === `${to}/${entry}` ? [] : [`${file}: ${target} is internal to ${to}: import ${to}/${entry}`];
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
