/**
 * Builds dist/, as the package has it: the modules, also as CommonJS, their types, the protocol buffers, and the command.
 * Modules and types that nothing reaches are left out.
 */

import { execFileSync } from "node:child_process";
import { cpSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { buildCommonJs } from "./commonjs.ts";
import { joinModules } from "./join-modules.ts";
import { removeUnreachable, targetsOf } from "./reachable.ts";

const root = fileURLToPath(new URL("../", import.meta.url));
const dist = join(root, "dist");
const command = join(dist, "cli", "command.js");
const bundle = join(dist, "bundle");

rmSync(dist, { recursive: true, force: true });
// Types are checked by `npm run check`.
const tsc = join(root, "node_modules", "typescript", "bin", "tsc");
execFileSync(process.execPath, [tsc, "--build", "--noCheck"], { cwd: root, stdio: "inherit" });
cpSync(join(root, "proto"), join(dist, "proto"), { recursive: true, filter: (file) => !file.endsWith(".ts") });

const { exports, types, typesVersions } = JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as {
  readonly exports: Readonly<Record<string, string | { readonly default: string }>>;
  readonly types: string;
  readonly typesVersions: unknown;
};
const entries = Object.values(exports).flatMap((target) =>
  typeof target === "string" ? [] : target.default.slice("./dist/".length, -"/index.js".length),
);
await buildCommonJs(dist, entries);

const built = await joinModules(command, bundle);
// V8 keeps the text of each file in memory, with two bytes for every character if one of them is not Latin-1.
const minify = { compress: false, mangle: false, codegen: { removeWhitespace: false, asciiOnly: true } };
await built.write({ dir: bundle, format: "esm", comments: false, minify });
await built.close();
writeFileSync(command, 'import "../bundle/command.js";\n');

const exported = targetsOf([exports, types, typesVersions]).filter((path) => /^\.\/dist\/.*\.[jt]s$/.test(path));
// bin/nemcon.cjs starts cli/main.js.
removeUnreachable(dist, [...exported.map((path) => join(root, path)), join(dist, "cli", "main.js")]);
