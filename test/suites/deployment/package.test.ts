/** The packed package, installed in a project: the command, its workers and the library work as they do in a clone. */

import { execFile, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import {
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";
import { createInterface } from "node:readline";
import { promisify } from "node:util";
import { validate } from "dockerfile-utils";
import { build as bundle } from "rolldown";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { parse } from "yaml";
import { freePorts } from "../../../runtime/host/process/ports.ts";
import { connect } from "../../../node/client/index.ts";
import { startServer } from "../../support/database-servers.ts";
import { nodeOrms, runIn } from "../../support/orms.ts";
import { ownFolder } from "../../support/programs.ts";
import { dev, type Ready } from "../../support/processes/dev.ts";
import { build, isIgnored, type BuiltImage } from "./image.ts";
import { BOTH_WAYS_PRINTS, bothWays, JEST_FILE, JEST_FIXTURE_FILE, TYPED_FILE } from "./loading.ts";
import * as manual from "../../support/manual/sections.ts";

const root = fileURLToPath(new URL("../../../", import.meta.url));
const directory = mkdtempSync(join(tmpdir(), "nemcon-package-"));
afterAll(() => rmSync(directory, { recursive: true, force: true }));
const run = promisify(execFile);
const manifest = JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as {
  readonly exports: Readonly<Record<string, unknown>>;
  readonly devDependencies: Readonly<Record<string, string>>;
};

/** Links each package by itself: what npm deletes in the folder are links, and not this project's packages. */
function linkModules(folder: string): void {
  const modules = join(folder, "node_modules");
  mkdirSync(modules);
  for (const name of readdirSync(join(root, "node_modules")))
    symlinkSync(join(root, "node_modules", name), join(modules, name));
}

/** The container's image, which has the package as npm installs it. */
let image: BuiltImage;
let nemcon = "";
beforeAll(async () => {
  const dockerfile = join(root, "deploy", "Dockerfile");
  image = await build({ dockerfile, context: root, directory, onCopied: linkModules });
  nemcon = join(image.root, "opt/nemcon/node_modules/nemcon");
  symlinkSync(join(image.root, "opt/nemcon/node_modules"), join(directory, "node_modules"));
});

const isInstalled = (program: string): boolean => spawnSync(program, ["--version"]).error === undefined;

test.runIf(["python3", "curl"].every(isInstalled))("the example runs in a project as npm makes it", async () => {
  writeFileSync(join(directory, "package.json"), '{"type": "commonjs"}');
  cpSync(join(nemcon, "examples", "shop"), join(directory, "shop"), { recursive: true });
  expect((await run(process.execPath, ["shop/run.mts"], { cwd: directory })).stdout).toContain("It adds up");
});

test("a project that installs the package has the command and the library", async () => {
  const command = join(nemcon, "bin", "nemcon.cjs");
  expect(existsSync(join(nemcon, "cli"))).toBe(false);

  const cluster = dev(["--port", "0", "--acceptors", "1", "--directory", join(directory, "data")], command);
  const end = async (): Promise<number | null> => {
    cluster.child.kill("SIGTERM");
    return cluster.ended;
  };
  onTestFinished(async () => void (await end()));
  const {
    coordinators: [coordinator = ""],
    page = "",
  } = await cluster.line<Ready>();
  // The modules of its page are in the package, and the library that they import.
  for (const path of ["/", "/pages/cluster.js", "/pages/format.js", "/pages/preact.mjs", "/pages/hooks.mjs"])
    expect([path, (await fetch(`${page}${path}`)).status]).toEqual([path, 200]);
  const operations = [{ sql: "UPDATE checking SET balance = balance + 1 WHERE customer = 3" }];
  writeFileSync(
    join(directory, "service.mjs"),
    `import { connect } from "nemcon";
     const client = connect(${JSON.stringify(coordinator)});
     const outcome = await client.submit({ branches: [{ participant: "bank-a", operations: ${JSON.stringify(operations)} }] });
     const { rows } = await client.query("bank-a", "SELECT count(*) AS customers FROM checking");
     console.log(outcome.kind, rows[0][0]);
     await client.close();`,
  );
  expect((await run(process.execPath, ["service.mjs"], { cwd: directory })).stdout).toBe("committed 200\n");
  expect(await end(), cluster.stderr()).toBe(0);

  // What one of the protocol buffers imports is found from the folder that docs/use/http-api.md#grpc names.
  writeFileSync(
    join(directory, "load.mjs"),
    `import { createRequire } from "node:module";
     import { fileURLToPath } from "node:url";
     import { loadSync } from "@grpc/proto-loader";
     const name = "nemcon/proto/nemcon/v1/coordinator.proto";
     const file = createRequire(import.meta.url).resolve(name);
     const loaded = loadSync(file, { includeDirs: ["node_modules/nemcon/dist/proto"] });
     console.log(fileURLToPath(import.meta.resolve(name)) === file, "nemcon.v1.Coordinator" in loaded);`,
  );
  expect((await run(process.execPath, ["load.mjs"], { cwd: directory })).stdout).toBe("true true\n");

  // Its schedules run in workers, whose files the bundled command has to find.
  const simulated = await run(process.execPath, [command, "simulate", "--schedules", "4", "--json"]);
  expect(JSON.parse(simulated.stdout)).toMatchObject({ schedules: 28, violations: [] });
});

test("embed finds the program of its child process in the package", async () => {
  writeFileSync(join(directory, "embedded.db"), "");
  const program = `import { readFileSync } from "node:fs";
    import { embed } from "nemcon/embedded";
    const client = await embed({ directory: "embedded", participants: { shop: "embedded.db" } });
    const { kind } = await client.submit({ branches: [{ participant: "shop", operations: [{ sql: "SELECT 1" }] }] });
    console.log(kind, Number(readFileSync("embedded.db-holder", "utf8")) !== process.pid);
    await client.close();`;
  const printed = await run(process.execPath, ["--input-type=module", "-e", program], { cwd: directory });
  expect(printed).toEqual({ stdout: "committed true\n", stderr: "" });
});

/** Finds Jest and esbuild. */
async function requireTools(): Promise<NodeJS.Require> {
  const folder = ownFolder();
  await nodeOrms(folder);
  return createRequire(join(folder, "main.js"));
}

test("a program that imports and requires the library runs as it is, and as a bundle without any package", async () => {
  const cluster = dev(["--port", "0", "--directory", join(directory, "both")], join(nemcon, "bin", "nemcon.cjs"));
  onTestFinished(async () => void (cluster.child.kill("SIGTERM"), await cluster.ended));
  for (const [file, text] of Object.entries(bothWays)) writeFileSync(join(directory, file), text);
  const [input, apart] = [join(directory, "both.mjs"), ownFolder()];
  const [byEsbuild, byRolldown] = [join(apart, "esbuild.cjs"), join(apart, "rolldown.mjs")];
  const esbuild = (await requireTools())("esbuild") as { buildSync(options: object): { readonly warnings: unknown } };
  const options = { entryPoints: [input], bundle: true, minify: true, platform: "node", outfile: byEsbuild };
  expect(esbuild.buildSync(options).warnings).toEqual([]);
  await bundle({ input, platform: "node", logLevel: "silent", output: { file: byRolldown, codeSplitting: false } });
  const { coordinators } = await cluster.line<Ready>();
  for (const program of [[input], ["--no-experimental-require-module", input], [byEsbuild], [byRolldown]])
    expect(await run(process.execPath, [...program, ...coordinators]), program[0]).toEqual({
      stdout: BOTH_WAYS_PRINTS,
      stderr: "",
    });
  const isOneCopy = 'import("nemcon").then(({ connect }) => console.log(connect === require("nemcon").connect))';
  expect((await run(process.execPath, ["-e", isOneCopy], { cwd: directory })).stdout).toBe("true\n");
});

/** Runs two files with this text in one worker of Jest. @returns Jest's report */
async function jestTwice(text: string, environment: Readonly<Record<string, string>> = {}): Promise<string> {
  const project = mkdtempSync(join(directory, "jest-"));
  writeFileSync(join(project, "package.json"), "{}");
  for (const name of ["first", "second"]) writeFileSync(join(project, `${name}.test.js`), text);
  const jest = [(await requireTools()).resolve("jest/bin/jest"), "--runInBand", "--cacheDirectory", ownFolder()];
  return (await run(process.execPath, jest, { cwd: project, env: { ...process.env, ...environment } })).stderr;
}

test("every entry works under Jest's default settings, also in a worker's second file", async () => {
  expect(await jestTwice(JEST_FILE)).toContain("6 passed, 6 total");
});

test("the fixture for enlisted services works under Jest, and lets it end", async () => {
  const database = await startServer("postgres");
  onTestFinished(() => database.close());
  await database.create("orders", "CREATE TABLE orders (id integer)");
  const report = await jestTwice(JEST_FIXTURE_FILE, { TEST_DATABASE_URL: database.urlOf("orders") });
  expect(report).toContain("4 passed, 4 total");
});

test("CommonJS and ES modules have the same types, also where require can't load an ES module", async () => {
  writeFileSync(join(directory, "required.cts"), TYPED_FILE);
  const imported = 'import { client } from "./required.cjs"; export const same: import("nemcon").Client = client;';
  writeFileSync(join(directory, "imported.mts"), imported);
  const flags = "--ignoreConfig --strict --noEmit --skipLibCheck --module node16 --types node imported.mts".split(" ");
  const tsc = join(root, "node_modules", "typescript", "bin", "tsc");
  await expect(runIn(directory, [process.execPath, tsc, ...flags])).resolves.toBeUndefined();
});

test("TypeScript 5.0 finds the types of every entry with moduleResolution node", async () => {
  const tools = ownFolder();
  await runIn(tools, ["npm", "install", "--prefix", tools, "typescript@5.0.4", "@types/node@18.11.19"]);
  cpSync(join(nemcon, ".."), join(tools, "node_modules"), {
    recursive: true,
    filter: (path) => !/(@types.node|\.bin)$/.test(path),
  });
  writeFileSync(join(tools, "old.ts"), TYPED_FILE);
  const flags = "--strict --noEmit --skipLibCheck --target es2020 --module commonjs old.ts".split(" ");
  await expect(runIn(tools, [process.execPath, "node_modules/typescript/bin/tsc", ...flags])).resolves.toBeUndefined();
});

test("the package brings no Node that would take over a project's scripts", () => {
  const commands = readdirSync(join(nemcon, "..", ".bin"));
  expect(commands).toContain("nemcon");
  expect(commands).not.toContain("node");
});

test("the types of every export pass a strict compiler that checks libraries", () => {
  const modules = Object.keys(manifest.exports).filter((path) => !/\.(proto|json)$/.test(path));
  expect(modules).toContain("./participant");
  const lines = modules.map((path, at) => `export * as module${at} from "nemcon${path.slice(1)}";`);
  writeFileSync(join(directory, "types.mts"), lines.join("\n"));
  const compilerOptions = {
    strict: true,
    exactOptionalPropertyTypes: true,
    skipLibCheck: false,
    module: "nodenext",
    lib: ["es2023"],
    types: ["node"],
    noEmit: true,
  };
  writeFileSync(join(directory, "tsconfig.json"), JSON.stringify({ compilerOptions, files: ["types.mts"] }));
  const tsc = join(root, "node_modules", "typescript", "bin", "tsc");
  const { status, stdout } = spawnSync(process.execPath, [tsc], { cwd: directory, encoding: "utf8" });
  expect({ status, stdout }).toEqual({ status: 0, stdout: "" });
});

test.each(["pg", "mariadb"])("the image has the driver %s, in the version that the tests use", (name) => {
  const installed = JSON.parse(readFileSync(join(nemcon, "..", name, "package.json"), "utf8")) as unknown;
  expect(installed).toMatchObject({ version: manifest.devDependencies[name] });
});

test("the image is built without what was installed, built or run in the clone", () => {
  const local = [".git", "node_modules", "dist", "nemcon-1.0.0.tgz", "deploy/certs", "shop.key", "a/journal.db-wal"];
  expect(local.filter((path) => !isIgnored(root, path))).toEqual([]);
});

interface Compose {
  readonly services: Readonly<
    Record<string, { readonly command: readonly string[]; readonly ports?: readonly string[] }>
  >;
}

test("three machines run from the package as compose.yaml says", async () => {
  const data = join(directory, "machines");
  const deploy = join(directory, "deploy");
  mkdirSync(data);
  cpSync(join(root, "deploy"), deploy, { recursive: true });
  // Each container has an address of its own there.
  const ports = await freePorts(3);
  const addressOf = (machine: string): string => `127.0.0.1:${ports[Number(machine.slice(1)) - 1]}`;
  const cluster = readFileSync(join(deploy, "cluster.yaml"), "utf8");
  const own = cluster.replace(
    /"(m\d):7410", listen: "0.0.0.0:7410"/g,
    (_all, machine: string) => `"${addressOf(machine)}"`,
  );
  writeFileSync(join(deploy, "cluster.yaml"), own);
  const { services } = parse(readFileSync(join(deploy, "compose.yaml"), "utf8"), { merge: true }) as Compose;
  const { prepare, ...machines } = services;
  const options = { cwd: data, env: { ...process.env, PATH: image.path } };
  await run("sh", ["-ec", prepare!.command.join(" ").replaceAll("/deploy", deploy)], options);
  const running = Object.values(machines).map(({ command }) => spawn("nemcon", [...command, "--json"], options));
  const ended = running.map((child) => once(child, "exit"));
  onTestFinished(async () => {
    for (const child of running) child.kill("SIGTERM");
    await Promise.all(ended);
  });
  const ready = await Promise.all(running.map(({ stdout }) => once(createInterface(stdout), "line")));
  expect(ready.map(([line]) => (JSON.parse(String(line)) as Ready).ready)).toEqual([true, true, true]);
  const file = (name: string): string => join(data, "certs", name);
  const tls = { certificate: file("shop.pem"), key: file("shop.key"), authority: file("authority.pem") };
  const client = connect(Object.keys(machines).map(addressOf), { tls });
  const branches = ["payments", "stock"].map((participant) => ({
    participant,
    operations: [{ sql: "UPDATE account SET amount = amount - 1", expect: { rows: 1 } }],
  }));
  expect(await client.submit({ branches })).toMatchObject({ kind: "committed" });
  client.close();
});

test("the files for containers and systemd have no mistakes", async () => {
  const dockerfile = readFileSync(join(root, "deploy", "Dockerfile"), "utf8");
  expect(validate(dockerfile)).toEqual([]);
  if (isInstalled("systemd-analyze"))
    expect(
      await run("systemd-analyze", [
        "verify",
        ...["nemcon", "nemcon-serve"].map((name) => join(root, "deploy", `${name}.service`)),
      ]),
    ).toEqual({
      stdout: "",
      stderr: "",
    });
});

test("the manual's line installs a project from its lock file without Python", async () => {
  const project = join(directory, "locked");
  const sources = [join(nemcon, "..", "..", "package*.json"), join(directory, "package", "nemcon", "*.tgz")];
  for (const file of globSync(sources)) cpSync(file, join(project, basename(file)));
  const [line] = /^npm ci .*/m.exec(readFileSync(join(root, manual.installing), "utf8")) ?? [];
  const env = { ...process.env, NODE_GYP_FORCE_PYTHON: join(directory, "missing"), npm_config_prefer_offline: "true" };
  await run("sh", ["-ec", String(line)], { cwd: project, env });
  const program = 'new (require("./node_modules/better-sqlite3"))(":memory:").open';
  expect((await run(process.execPath, ["-p", program], { cwd: project })).stdout).toContain("true");
});

// Last, since it changes the installation.
test("a project that pins the oldest drivers installs the package, and a pg that can't work is refused by name", async () => {
  const project = join(nemcon, "..", "..");
  for (const file of globSync(join(directory, "package", "nemcon", "*.tgz")))
    cpSync(file, join(project, basename(file)));
  await run("npm", ["install", "--save-exact", "--prefer-offline", "pg@8.1.0", "mariadb@3.0.0"], { cwd: project });
  const [port, coordinatorPort] = await freePorts(2);
  const database = `postgres://app@127.0.0.1:${port}/orders`;
  const participant = ["participant", "--node", "orders", "--database", database, "--listen", "127.0.0.1:0"];
  participant.push("--coordinators", `127.0.0.1:${coordinatorPort}`);
  await expect(
    run(process.execPath, [join(nemcon, "bin", "nemcon.cjs"), ...participant], { cwd: directory }),
  ).rejects.toThrow(/needs the driver pg 8\.2 or newer/);
});
