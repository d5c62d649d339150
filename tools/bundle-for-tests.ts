/**
 * Before the tests, which start a thousand servers: joins the command's modules, as the package has them, and those of
 * the packages that every server loads. A start then takes half the CPU time that it takes from the sources.
 */

import { existsSync, mkdirSync, renameSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { rolldown } from "rolldown";

const root = fileURLToPath(new URL("../", import.meta.url));
const folder = join(root, "node_modules", ".cache", "command");
/** A file's name follows from its content, so that runs can share the folder, and V8's compile cache stays valid. */
const NAMES = "[name]-[hash].mjs";
/** Packages that have native code, or that few commands load, and those that `pg` only tries. */
const APART =
  /^(better-sqlite3|koffi|pg-native|pg-cloudflare|@peculiar|reflect-metadata|jsonc-parser|@nats-io|@opentelemetry)($|\/)/;
/** How `dev`, `compare` and `bench` find the command with which they start servers. */
const OWN_COMMAND = /import\.meta\.url\.endsWith\("\.ts"\) \? "[./]+cli\/main\.ts" : "[./]+cli\/main\.js"/g;

/** proto-loader describes each message for reflection, which takes a quarter of a start. nemcon has its own descriptors. */
const DESCRIPTORS = /protobufjs[\\/]ext[\\/]descriptor([\\/]index)?\.js$/;
const NO_DESCRIPTORS = `const { Root, Type, Enum } = require("protobufjs");
Root.prototype.toDescriptor = () => ({ file: [] });
Type.prototype.toDescriptor = Enum.prototype.toDescriptor = () => ({ $type: { toObject: () => ({}) } });`;

/** Lets a module find the files beside its source, and the joined command. */
function inItsPlace(code: string, file: string): string {
  return code
    .replaceAll(OWN_COMMAND, "process.env.JOINED_COMMAND")
    .replaceAll("import.meta.url", JSON.stringify(pathToFileURL(file).href))
    .replaceAll(/\b__dirname\b/g, JSON.stringify(dirname(file)));
}

export async function setup(): Promise<void> {
  const built = await rolldown({
    input: join(root, "cli", "main.ts"),
    platform: "node",
    external: APART,
    logLevel: "silent",
    plugins: [
      { name: "no descriptors", load: (file) => (DESCRIPTORS.test(file) ? NO_DESCRIPTORS : null) },
      { name: "keep places", transform: inItsPlace },
    ],
  });
  const { output } = await built.generate({ format: "esm", entryFileNames: NAMES, chunkFileNames: NAMES });
  await built.close();
  mkdirSync(folder, { recursive: true });
  for (const chunk of output) {
    const file = join(folder, chunk.fileName);
    if (chunk.type !== "chunk" || existsSync(file)) continue;
    writeFileSync(`${file}.${process.pid}`, chunk.code);
    renameSync(`${file}.${process.pid}`, file);
  }
  process.env["JOINED_COMMAND"] = join(folder, output[0].fileName);
}
