/** Everything that the entries of package.json export, as the compiler sees it. No file name gets into the result. */

import { existsSync, globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { API, SymbolFlags, type Project } from "typescript/unstable/sync";
import { TYPE, type Members, type Shape, type Surface } from "./shape.ts";
import { TypeShapes } from "./type-shapes.ts";

interface Manifest {
  readonly name: string;
  readonly exports: Readonly<Record<string, string | { readonly types: string }>>;
}

export function libraryOf(checkout: string): Surface {
  const { name, exports } = JSON.parse(readFileSync(join(checkout, "package.json"), "utf8")) as Manifest;
  const sources = new Map<string, string>();
  const files: Record<string, Shape> = {};
  for (const [entry, target] of Object.entries(exports)) {
    if (typeof target !== "string") sources.set(join(name, entry), join(checkout, sourceOf(target.types)));
    else for (const file of filesOf(checkout, entry, sourceOf(target))) files[join(name, file)] = "file";
  }
  const { members, definitions = {} } = withProject(checkout, [...sources.values()], (project) =>
    exportsOf(project, sources),
  );
  return { members: { ...members, ...files }, definitions };
}

function sourceOf(built: string): string {
  return built.replace(/^\.\/(dist\/)?/, "").replace(/\.d\.ts$/, ".ts");
}

/** The names under which an entry such as `./proto/*.proto` offers files. */
function filesOf(checkout: string, entry: string, source: string): string[] {
  const [before = "", after] = source.split("*");
  if (after === undefined) return existsSync(join(checkout, source)) ? [entry] : [];
  const found = globSync(`${before}**/*${after}`, { cwd: checkout }).toSorted();
  return found.map((file) => entry.replace("*", file.slice(before.length, file.length - after.length)));
}

/** One project of the sources alone: with the checkout's project references the compiler would read what was last built. */
function withProject<T>(checkout: string, files: readonly string[], read: (project: Project) => T): T {
  const folder = mkdtempSync(join(tmpdir(), "nemcon-surface-"));
  const config = join(folder, "tsconfig.json");
  const compilerOptions = { composite: false, noEmit: true, typeRoots: [join(checkout, "node_modules/@types")] };
  writeFileSync(config, JSON.stringify({ extends: join(checkout, "tsconfig.base.json"), compilerOptions, files }));
  const api = new API({ cwd: checkout });
  try {
    const project = api.updateSnapshot({ openProjects: [config] }).getProject(config);
    if (project === undefined) throw new Error(`The compiler can't open ${checkout}.`);
    return read(project);
  } finally {
    api.close();
    rmSync(folder, { recursive: true });
  }
}

function exportsOf({ program, checker }: Project, sources: ReadonlyMap<string, string>): Surface {
  const all = [...sources].flatMap(([entry, file]) => {
    const source = program.getSourceFile(file);
    const module = source && checker.getSymbolAtLocation(source);
    if (module === undefined) throw new Error(`${entry} has no source at ${file}.`);
    const exported = checker.getExportsOfModule(module).toSorted((a, b) => (a.name < b.name ? -1 : 1));
    return exported.map((symbol) => ({
      entry,
      name: symbol.name,
      symbol: symbol.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol,
      file,
    }));
  });
  const types = all.filter(({ symbol }) => symbol.flags & SymbolFlags.Type);
  const shapes = new TypeShapes(
    checker,
    types.map(({ name, symbol }) => [name, checker.getDeclaredTypeOfSymbol(symbol)]),
  );
  const members: Record<string, Record<string, Members>> = {};
  for (const { entry, name, symbol, file } of all) {
    // A class that is exported with `export type` has no constructor for programs.
    const isValue = symbol.flags & SymbolFlags.Value && valuesOf(file).includes(name);
    (members[entry] ??= {})[name] = {
      ...(isValue ? { "(value)": shapes.ofSymbol(symbol) } : {}),
      ...(symbol.flags & SymbolFlags.Type ? { [TYPE]: shapes.of(checker.getDeclaredTypeOfSymbol(symbol)) } : {}),
    };
  }
  return { members, definitions: shapes.definitions() };

  function valuesOf(file: string): string[] {
    const source = program.getSourceFile(file);
    const module = source && checker.getSymbolAtLocation(source);
    const type = module && checker.getTypeOfSymbol(module);
    return type === undefined ? [] : checker.getPropertiesOfType(type).map(({ name }) => name);
  }
}
