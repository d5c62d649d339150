/** Runs the steps of a Dockerfile in a folder, where no container engine is at hand. */

import { execFile } from "node:child_process";
import { cpSync, globSync, mkdirSync, readFileSync } from "node:fs";
import { basename, join, matchesGlob, relative } from "node:path";
import { promisify } from "node:util";

const run = promisify(execFile);

export interface BuiltImage {
  /** Where the last stage's files are: `/data` is `data` in it. */
  readonly root: string;
  readonly path: string;
}

export interface BuildOptions {
  readonly dockerfile: string;
  /** The folder whose files `COPY` takes. */
  readonly context: string;
  /** Where each stage gets a folder. */
  readonly directory: string;
  /** Called after files were copied from the context into a folder. */
  readonly onCopied: (folder: string) => void;
}

/** Whether a pattern of the context's .dockerignore matches this path. Knows no exceptions with `!`. */
export function isIgnored(context: string, path: string): boolean {
  const lines = readFileSync(join(context, ".dockerignore"), "utf8").split("\n");
  return lines.some((pattern) => /^[^#]/.test(pattern) && matchesGlob(path, pattern));
}

/** Knows the instructions that change files, and PATH. Paths in commands have to be relative. */
export async function build({ dockerfile, context, directory, onCopied }: BuildOptions): Promise<BuiltImage> {
  let root = "";
  let folder = "";
  let path = process.env["PATH"] ?? "";
  const copyContext = (): void => {
    cpSync(context, folder, { recursive: true, filter: (file) => !isIgnored(context, relative(context, file)) });
    onCopied(folder);
  };
  const steps: Readonly<Record<string, (rest: string) => unknown>> = {
    FROM: (rest) => (root = join(directory, / AS (\w+)/.exec(rest)?.[1] ?? "last")),
    WORKDIR: (rest) => mkdirSync((folder = join(root, rest)), { recursive: true }),
    COPY: (rest) => {
      const [, stage, files = ""] = /^--from=(\w+) (\S+)/.exec(rest) ?? [];
      if (stage === undefined) copyContext();
      else for (const file of globSync(join(directory, stage, files))) cpSync(file, join(folder, basename(file)));
    },
    RUN: (rest) => {
      // Who runs this is the user of the image.
      const command = rest.replace("node:node", `${process.getuid?.()}:${process.getgid?.()}`);
      // The base image has no Python.
      const env = { ...process.env, PATH: path, NODE_GYP_FORCE_PYTHON: join(directory, "missing") };
      return run("sh", ["-ec", command], { cwd: folder, env, maxBuffer: 2 ** 24 });
    },
    ENV: (rest) => (path = rest.replace("PATH=", root).replace("$PATH", path)),
  };
  for (const line of readFileSync(dockerfile, "utf8").split("\n")) {
    const [instruction = ""] = line.split(" ");
    await steps[instruction]?.(line.slice(instruction.length + 1));
  }
  return { root, path };
}
