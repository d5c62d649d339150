/** Removes the modules and declarations from dist/ that no user of the package can reach. */

import { existsSync, globSync, readdirSync, readFileSync, rmdirSync, rmSync, statSync } from "node:fs";
import { dirname, join } from "node:path";

/** A relative path in any string: imports, `require`, and the places that joined modules keep for `import.meta.url`. */
const PATH = /(?<=["'`])\.\.?\/[\w./-]*(?=["'`])/g;
/** A worker or child process whose extension depends on whether the sources run: `worker.${extension}`. */
const SIBLING = /(?<=`)[\w./-]+(?=\.\$\{\w+\}`)/g;
/** A folder that a module reads when it runs. */
const FOLDER = /(?<=new URL\(")\.\/[\w/-]+\/(?=")/g;

/** The files that `file` names. Too many are harmless, so any string counts, and not only an import. */
function namedBy(file: string): string[] {
  const text = readFileSync(file, "utf8");
  const found = (pattern: RegExp): string[] => (text.match(pattern) ?? []).map((path) => join(dirname(file), path));
  if (file.endsWith(".d.ts")) return found(PATH).map((path) => path.replace(/(\.js)?$/, ".d.ts"));
  return [
    ...found(PATH).filter((path) => path.endsWith(".js")),
    ...found(SIBLING).map((path) => `${path}.js`),
    ...found(FOLDER).flatMap((folder) => globSync("**/*.js", { cwd: folder }).map((name) => join(folder, name))),
  ];
}

/** The paths in `exports`, `types` or `typesVersions` of package.json, under any condition. */
export function targetsOf(field: unknown): string[] {
  if (typeof field === "string") return [field];
  return typeof field === "object" && field !== null ? Object.values(field).flatMap(targetsOf) : [];
}

/** Files of other kinds, such as the protocol buffers, stay. @param entries the files that users and launchers name */
export function removeUnreachable(dist: string, entries: readonly string[]): void {
  const reached = new Set(entries);
  // A set grows while it is walked, so this visits everything that the entries reach.
  for (const file of reached) for (const named of namedBy(file)) if (existsSync(named)) reached.add(named);
  // The longest path first, so that a folder comes after what is in it.
  for (const name of globSync("**/*", { cwd: dist }).toSorted((a, b) => b.length - a.length)) {
    const path = join(dist, name);
    if (statSync(path).isDirectory()) {
      if (readdirSync(path).length === 0) rmdirSync(path);
    } else if (/\.(js|d\.ts)$/.test(name) && !reached.has(path)) rmSync(path);
  }
}
