/**
 * The files on which a suite's result is taken to depend: its folder, the code that it is about, the lock files, and the
 * helpers, programs and pages that its files name. Too many only cost a run, so any string counts, and not only an import.
 */

import { execFileSync, spawnSync } from "node:child_process";
import { createHash, hash } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { posix } from "node:path";
import { folderOf, type Suite } from "./list.ts";

/** What decides how every suite runs. */
const COMMON = [
  ".ci/install",
  ".ci/newest",
  ".ci/packages",
  ".ci/run",
  "package-lock.json",
  "package.json",
  "test/support/shared-worker.ts",
  "tools/bundle-for-tests.ts",
  "tools/quick-go.ts",
  "tools/tiers.ts",
  "vitest.config.ts",
];
/** The files that count where a test names them. The server's sources count only for a suite that is about them. */
const FOLLOWED = /^(test|tools|docs|examples|deploy)\/|\.md$|^LICENSE$/;
/** Also after a `${root}`, and the folder before a `${name}`. */
const PATH = /(?<=["'`}])([\w./-]+(?=["'`#\s])|[\w./-]+\/(?=\$\{))/g;
const VARIABLE = /(?<=\benv\[")\w+/g;
const MODULE = /\.[cm]?ts$/;
const IMPORT = /(?<=^(?:import|export|\}).* from "|^import ")\.[^"]+/gm;

/** A test takes a page from this table as `manual.KEY`, so the table's own strings don't count. */
const SECTIONS = "test/support/manual/sections.ts";
const SECTION_KEY = /(?<=\bmanual\.)\w+/g;
/** These lists name files that a suite does not use. */
const LISTS = [SECTIONS, "tools/suites/list.ts", "tools/tiers.ts", "vitest.config.ts"];

const isTest = (file: string): boolean => file.endsWith(".test.ts");

export class Inputs {
  readonly #root: string;
  /** Each file by its own path, and by that of each folder above it. */
  readonly #filesAt = new Map<string, string[]>();
  /** The files that tests run or read, and don't import, by the nearest folder that has a test or a helper. */
  readonly #programsIn: Map<string, string[]>;
  readonly #named = new Map<string, string[]>();

  constructor(root: string) {
    this.#root = root;
    const listed = execFileSync("git", ["ls-files", "-z"], { cwd: root, encoding: "utf8" });
    const files = listed.split("\0").filter((file) => file !== "" && existsSync(posix.join(root, file)));
    for (const file of files) for (const path of upFrom(file)) this.#filesAt.getOrInsert(path, []).push(file);
    const ofTests = files.filter((file) => file.startsWith("test/"));
    const imported = ofTests.flatMap((file) => this.#find(file, IMPORT).map((path) => beside(file, path)));
    const loaded = new Set([...imported, ...ofTests.filter(isTest)]);
    const homes = new Set(loaded.values().map((file) => posix.dirname(file)));
    const programs = ofTests.filter((file) => !loaded.has(file));
    this.#programsIn = Map.groupBy(programs, (file) => upFrom(file).find((path) => homes.has(path)) ?? "test");
  }

  /** @throws if the suite is about a path that has no files */
  of(suite: Suite): string[] {
    const filesAt = (path: string): string[] => {
      const files = this.#filesAt.get(path);
      if (files === undefined) throw new Error(`The suite ${suite.name} names ${path}, which has no files.`);
      return files;
    };
    const reached = new Set([folderOf(suite), ...COMMON].flatMap(filesAt));
    // A set grows while it is walked.
    for (const file of reached) for (const named of this.#namedBy(file)) reached.add(named);
    return [...reached.union(new Set(suite.about.flatMap(filesAt)))].toSorted();
  }

  #namedBy(file: string): string[] {
    if (!MODULE.test(file) || LISTS.includes(file)) return [];
    return this.#named.getOrInsertComputed(file, () => {
      const paths = this.#find(file, PATH).flatMap((path) => [beside(file, path), path.replace(/\/$/, "")]);
      paths.push(...this.#find(file, SECTION_KEY).flatMap((key) => this.#pageOf(key)));
      // A string such as "." is seldom a path, and never a way to name all helpers.
      const above = upFrom(file);
      const named = paths
        .filter((path) => FOLLOWED.test(path) && !above.includes(path))
        .flatMap((path) => this.#filesAt.get(path) ?? []);
      return [...named.filter((each) => !isTest(each)), ...(this.#programsIn.get(posix.dirname(file)) ?? [])];
    });
  }

  #pageOf(key: string): string[] {
    return this.#find(SECTIONS, new RegExp(String.raw`(?<=\bconst ${key} = tested\(\s*")[^"#]+`, "g"));
  }

  #find(file: string, pattern: RegExp): string[] {
    return MODULE.test(file) ? (readFileSync(posix.join(this.#root, file), "utf8").match(pattern) ?? []) : [];
  }
}

const beside = (file: string, path: string): string => posix.join(posix.dirname(file), path).replace(/\/$/, "");

/** A path, and the folders above it, the nearest first. */
function upFrom(path: string): string[] {
  return path === "." ? [] : [path, ...upFrom(posix.dirname(path))];
}

/** The languages' versions, which change a result from outside the repository. */
export function toolchain(): string[] {
  const commands = ["node --version", "go version", "java --version", "python3 --version", "cat /etc/os-release"];
  return commands.map((command) => spawnSync(command, { shell: true, encoding: "utf8" }).stdout);
}

/** Variables that say only where things are. */
const PLACES = new Set(["HOME", "NODE_COMPILE_CACHE", "PATH", "SERVERS", "XDG_CACHE_HOME"]);
const RUNNERS_VARIABLES = ["GOFLAGS", "NODE_OPTIONS", "PYTEST_ADDOPTS"];

/** The hash also has each variable that the tests read, since such a one can choose other counts or versions. */
export function hashOf(root: string, files: readonly string[], tools: readonly string[]): string {
  const sum = createHash("sha256").update(JSON.stringify(tools));
  const variables = new Set(RUNNERS_VARIABLES);
  for (const file of files) {
    const content = readFileSync(posix.join(root, file));
    sum.update(`${file}\0${hash("sha256", content)}\0`);
    if (file.startsWith("test/")) for (const name of content.toString().match(VARIABLE) ?? []) variables.add(name);
  }
  for (const name of variables.difference(PLACES)) sum.update(`${name}=${process.env[name] ?? ""}\0`);
  return sum.digest("hex").slice(0, 32);
}
