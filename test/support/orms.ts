/**
 * ORMs for tests, in four languages. They are no dependencies of nemcon: test/node/enlist/packages/ names their versions, and
 * the first test that needs them installs them beside the servers.
 */

import { execFile } from "node:child_process";
import { hash } from "node:crypto";
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { delimiter, dirname, extname, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { serversFolder } from "./conda.ts";

const root = fileURLToPath(new URL("../../", import.meta.url));
/** test/suites/node/versions.ts names a folder with other versions. */
const packages = process.env["ORM_PACKAGES"] ?? join(root, "test", "node", "enlist", "packages");

/** A program and its first arguments. */
export type CommandLine = readonly [program: string, ...rest: string[]];

export const NPM_INSTALL: CommandLine = [
  "npm",
  "ci",
  "--ignore-scripts",
  "--no-audit",
  "--no-fund",
  "--prefer-offline",
];
export const PIP_INSTALL: CommandLine = [
  "sh",
  "-c",
  "python3 -m venv venv && venv/bin/python -m pip install --quiet --requirement requirements.txt",
];

/** @throws with all that the program printed */
export async function runIn(cwd: string, [program, ...rest]: CommandLine, env = {}): Promise<void> {
  await promisify(execFile)(program, rest, { cwd, env: { ...process.env, ...env } }).catch((error: unknown) => {
    throw new Error(`${String(error)}\n${(error as { readonly stdout?: string }).stdout}`);
  });
}

/** Runs the command once on a copy of the files. @returns the folder in which it has run */
export function installed(
  name: string,
  files: readonly string[],
  command: CommandLine,
  from = packages,
): Promise<string> {
  const content = files.map((file) => readFileSync(join(from, file), "utf8")).join();
  return madeOnce(join(serversFolder, `orms-${name}`), content, async (folder) => {
    for (const file of files) cpSync(join(from, file), join(folder, file));
    await runIn(folder, command);
  });
}

/** For the programs that several files of a run build from the same sources. */
export const BUILDS = join(root, "node_modules", ".cache", "builds");

/** The folder's name follows from the inputs, and it appears whole, so that runs can share it. @returns that folder */
export async function madeOnce(
  prefix: string,
  inputs: string,
  fill: (folder: string) => Promise<void>,
): Promise<string> {
  const kept = `${prefix}-${hash("sha256", inputs).slice(0, 12)}`;
  if (existsSync(kept)) return kept;
  mkdirSync(dirname(kept), { recursive: true });
  const own = mkdtempSync(`${kept}-`);
  try {
    await fill(own);
    renameSync(own, kept);
  } catch (error) {
    rmSync(own, { recursive: true, force: true });
    if (!existsSync(kept)) throw error;
  }
  return kept;
}

/** @returns the folder with Node's ORMs */
export async function nodeModules(): Promise<string> {
  return join(await installed("node", ["package.json", "package-lock.json"], NPM_INSTALL), "node_modules");
}

/**
 * Makes an empty folder a project whose modules can import Node's ORMs, `nemcon` and `nemcon/orm`.
 *
 * @param prismaModels with them, the folder `generated` has the client of Prisma
 * @returns what runs a module of that folder
 */
export async function nodeOrms(folder: string, prismaModels?: string, provider = "postgresql"): Promise<CommandLine> {
  const modules = await nodeModules();
  const { dependencies } = JSON.parse(readFileSync(join(packages, "package.json"), "utf8")) as { dependencies: object };
  for (const scope of ["@hono", "@nestjs", "@prisma", "@sentry", "@trpc", "@types"])
    mkdirSync(join(folder, "node_modules", scope), { recursive: true });
  for (const name of Object.keys(dependencies)) symlinkSync(join(modules, name), join(folder, "node_modules", name));
  for (const name of ["better-sqlite3", "@types/better-sqlite3"])
    symlinkSync(join(root, "node_modules", name), join(folder, "node_modules", name));
  symlinkSync(root, join(folder, "node_modules", "nemcon"));
  writeFileSync(join(folder, "package.json"), '{ "type": "module" }');
  if (prismaModels !== undefined) {
    writeFileSync(join(folder, "schema.prisma"), PRISMA.replace("postgresql", provider) + prismaModels);
    // Prisma would download an engine that `generate` does not use, and ask for news.
    const offline = { PRISMA_SCHEMA_ENGINE_BINARY: process.execPath, CHECKPOINT_DISABLE: "1" };
    await runIn(folder, [process.execPath, join(modules, "prisma", "build", "index.js"), "generate"], offline);
  }
  return [process.execPath, "--conditions=nemcon-source"];
}

const PRISMA = `
generator client {
  provider            = "prisma-client"
  output              = "generated"
  importFileExtension = "ts"
}
datasource db {
  provider = "postgresql"
}
`;

/** @returns a Python that has SQLAlchemy, Django and psycopg */
export async function pythonOrms(): Promise<CommandLine> {
  return [join(await installed("python", ["requirements.txt"], PIP_INSTALL), "venv", "bin", "python")];
}

/** Builds the folder's Go files, which may import GORM and its driver for PostgreSQL. @returns the program */
export async function goOrms(folder: string): Promise<CommandLine> {
  for (const file of ["go.mod", "go.sum"]) cpSync(join(packages, file), join(folder, file));
  await runIn(folder, ["go", "build", "-buildvcs=false", "-o", "service", "."]);
  return [join(folder, "service")];
}

/** @param stack a folder with another pom.xml @returns the class path of Spring Boot, Hibernate, MyBatis and pgJDBC */
export async function javaLibraries(stack = ""): Promise<string> {
  const install = [
    "env",
    `MAVEN_OPTS=${QUICK_JAVA.join(" ")} ${process.env["MAVEN_OPTS"] ?? ""}`,
    "mvn",
    "--batch-mode",
    "--quiet",
    "dependency:copy-dependencies",
  ] as const;
  return join(await installed("java", ["pom.xml"], install, join(packages, stack)), "target", "dependency", "*");
}

/** @returns a folder with the classes and resources of java/, which javac builds faster than Maven does */
export async function javaStarter(): Promise<string> {
  const sources = join(root, "java", "src", "main");
  const files = readdirSync(sources, { recursive: true, encoding: "utf8" }).filter((file) => extname(file) !== "");
  const compile = `javac ${QUICK_JAVAC.join(" ")} -proc:none -parameters -cp '${await javaLibraries()}' -d resources java/*/*/*.java`;
  return join(await installed("starter", files.toSorted(), ["sh", "-c", compile], sources), "resources");
}

/** These programs run for seconds. To verify the libraries' classes would take a fifth of a start. */
const QUICK_JAVA = [
  "-XX:TieredStopAtLevel=1",
  "-XX:+UseSerialGC",
  "-XX:MetaspaceSize=256m",
  "-XX:+UnlockDiagnosticVMOptions",
  "-XX:-BytecodeVerificationRemote",
];
const QUICK_JAVAC = QUICK_JAVA.map((option) => `-J${option}`);

/**
 * Compiles Java files into the folder, with Spring and its libraries.
 *
 * @param files may begin with options of javac
 * @returns what runs one of their classes
 */
export async function javaOrms(
  folder: string,
  files: readonly string[],
  hasStarter = true,
  stack = "",
): Promise<CommandLine> {
  const libraries = [await javaLibraries(stack), ...(hasStarter ? [await javaStarter()] : [])].join(delimiter);
  const inputs = files.map((word) => (word.endsWith(".java") ? readFileSync(resolve(folder, word), "utf8") : word));
  const classes = await madeOnce(join(serversFolder, "classes"), [libraries, ...inputs].join(), (own) =>
    runIn(folder, ["javac", ...QUICK_JAVAC, "-proc:none", "-cp", libraries, "-d", own, ...files]),
  );
  for (const name of readdirSync(classes)) cpSync(join(classes, name), join(folder, name), { recursive: true });
  return ["java", ...QUICK_JAVA, "-cp", [folder, libraries].join(delimiter)];
}
