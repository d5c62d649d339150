/**
 * Which folder may import which: two ordered lists, the rules about packages, and a check of the sources against them.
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

/** The top folders, from the lowest: each may import those of earlier rows. */
const TOP = [
  ["proto", "protocols"],
  ["runtime"],
  ["coordinator", "participant", "acceptor"],
  ["node"],
  ["sidecar"],
  ["lab"],
  ["cli"],
];
/** These import none of the others by its path. Tests may import anything. */
const APART = ["examples", "tools"];
/** The same for the folders of runtime/. */
const RUNTIME = ["base", "host", "databases", "engine", "journal", "net", "api", "server"];

const any = /^/;

/** The kinds of resources. None imports another: what they share is in external/, sql-common/ and participant/sql/. */
const resource = /^participant\/resources\/(sqlite|postgres|mariadb|application)\//;

/** What a file must not reach by any chain of imports. */
const unreachable: readonly { readonly from: RegExp; readonly packages: RegExp }[] = [
  { from: /^protocols\//, packages: any },
  { from: /^runtime\/engine\//, packages: /^(?!node:(crypto|util|buffer)$)/ },
  { from: /^runtime\/journal\//, packages: /^(@grpc\/|grpc-)/ },
  { from: /^runtime\/net\//, packages: /^better-sqlite3/ },
  // Beside index.ts each role has its core, which the lab can run.
  {
    from: /^(coordinator|participant|acceptor)\/\1\.ts$/,
    packages: /^(@grpc\/|grpc-|better-sqlite3|@opentelemetry\/)/,
  },
  // To load zod would add a sixth to the client's start.
  { from: /^node\/client\//, packages: /^(better-sqlite3|zod)/ },
  // It knows ORMs by their shape, so that a service loads only its own.
  { from: /^node\/enlist\//, packages: /^(?!node:)/ },
  { from: /^lab\/simulate\//, packages: /^(@grpc|better-sqlite3|pino|@opentelemetry\/)/ },
  // What an application may import.
  { from: /^examples\//, packages: /^(?!node:|nemcon(\/orm)?$|better-sqlite3$|express$|pg$|mariadb$)/ },
];

const libraryFolders = ["gate", "core", "effects", "routes", "scope", "calls", "transactions", "requests", "adapters"];

/** Folders within a folder, from the lowest: each may import those before it. */
const layers: readonly (readonly string[])[] = [
  RUNTIME.map((name) => `runtime/${name}/`),
  ["client", "enlist", "embedded"].map((name) => `node/${name}/`),
  ["statements", "queries", "rows", "outside", "prepare", "parts", "write-turns", "branches"].map(
    (name) => `participant/resources/sqlite/${name}/`,
  ),
  libraryFolders.map((name) => `node/enlist/${name}/`),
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
  if (file.startsWith("node/enlist/"))
    code = code.replaceAll(/^import type \{[^}]*\} from "[./]+client\/index\.ts";/gm, "");
  const specifiers = [...code.matchAll(/(?<!\.)\b(?:from|import|import\s*\(|require\s*\()\s*["']([^"'\n]+)["']/g)].map(
    (m) => m[1] ?? "",
  );
  return specifiers.map((name) => (name.startsWith(".") ? posix.join(posix.dirname(file), name) : name));
}

function isFile(target: string): boolean {
  return target.endsWith(".ts");
}

function forbidden(file: string, target: string): string[] {
  const [[from = "", inner = ""], [to = ""]] = [file.split("/"), target.split("/")];
  const levelOf = (folder: string): number => TOP.findIndex((row) => row.includes(folder));
  if (from === "test") return [];
  if ((levelOf(from) === -1 && !APART.includes(from)) || (from === "runtime" && !RUNTIME.includes(inner)))
    return [`${file}: its folder is in no list`];
  if (!isFile(target) || from === to) return [];
  const isLower = levelOf(to) !== -1 && levelOf(to) < levelOf(from);
  return isLower ? [] : [`${file}: ${from} may not import ${to}`];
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
