/**
 * Builds deploy/Dockerfile with buildah, and runs commands in the image. Isolation by chroot needs no container engine, and
 * shares this machine's network. The base image is a stand-in with Node, npm and a shell, and without Python or a compiler.
 */

import { execFile, execFileSync } from "node:child_process";
import {
  chmodSync,
  cpSync,
  existsSync,
  mkdirSync,
  readFileSync,
  realpathSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { basename, dirname, join } from "node:path";
import { promisify } from "node:util";
import { deploy, type Image } from "./containers.ts";

const BUILDAH = "/usr/bin/buildah";
export const canBuildImages = existsSync(BUILDAH) && process.getuid?.() === 0;

/** The programs of Debian's smallest image that the Dockerfile, the Compose files and the packages' scripts use. */
const PROGRAMS = ["sh", "env", "rm", "chown", "cp"];
const AUTHORITIES = "/etc/registry-authorities.pem";

const shell = (command: string): string => execFileSync("sh", ["-c", command], { encoding: "utf8" }).trim();

/** Copies a file or folder of this machine into an image's root folder. */
export function copyInto(root: string, from: string, to = from): void {
  cpSync(realpathSync(from), join(root, to), { recursive: true, verbatimSymlinks: true });
}

/** Fills an image's root folder with these programs of this machine, their libraries, and a user with the id 1000. */
export function makeSystem(root: string, programs: readonly string[], user: string): void {
  for (const file of programs) {
    copyInto(root, file, `/usr/bin/${basename(file)}`);
    // The image has no cache of the loader, which then looks only in the usual folders.
    for (const [library] of shell(`ldd ${file}`).matchAll(/\/\S+/g))
      copyInto(root, library, /^(\/usr)?\/lib/.test(library) ? library : `/usr/lib/${basename(library)}`);
  }
  // Native modules need parts of the C library that Node itself does not.
  for (const library of shell("dpkg --listfiles libc6").split("\n"))
    if (/^lib.*\.so\.\d/.test(basename(library))) copyInto(root, library);
  symlinkSync("usr/bin", join(root, "bin"));
  for (const folder of ["etc", "root", "tmp", `home/${user}`]) mkdirSync(join(root, folder), { recursive: true });
  chmodSync(join(root, "tmp"), 0o1777);
  writeFileSync(join(root, "etc/passwd"), `root:x:0:0::/root:/bin/sh\n${user}:x:1000:1000::/home/${user}:/bin/sh\n`);
  writeFileSync(join(root, "etc/group"), `root:x:0:\n${user}:x:1000:\n`);
  writeFileSync(join(root, "etc/nsswitch.conf"), "hosts: files dns\n");
}

function makeBase(root: string): void {
  makeSystem(root, [...PROGRAMS.map((name) => `/bin/${name}`), process.execPath], "node");
  copyInto(root, dirname(dirname(realpathSync(shell("command -v npm")))), "/usr/lib/node_modules/npm");
  symlinkSync("../lib/node_modules/npm/bin/npm-cli.js", join(root, "usr/bin/npm"));
  const { NODE_EXTRA_CA_CERTS: authorities } = process.env;
  writeFileSync(join(root, AUTHORITIES), authorities === undefined ? "" : readFileSync(authorities));
}

function storageIn(directory: string): string[] {
  return ["--root", join(directory, "storage"), "--runroot", join(directory, "run"), "--storage-driver=vfs"];
}

/** @returns a function that runs buildah with all its files in this directory, and returns its output */
export function buildahIn(directory: string): (...args: string[]) => Promise<string> {
  return async (...args) =>
    (await promisify(execFile)(BUILDAH, [...storageIn(directory), ...args], { maxBuffer: 2 ** 24 })).stdout.trim();
}

/** @param directory gets all of buildah's files */
export async function buildImage(directory: string): Promise<Image> {
  const buildah = buildahIn(directory);
  const dockerfile = join(deploy, "Dockerfile");
  const base = await buildah("from", "scratch");
  makeBase(await buildah("mount", base));
  const settings = [
    "PATH=/usr/bin",
    `npm_config_registry=${shell("npm config get registry")}`,
    `NODE_EXTRA_CA_CERTS=${AUTHORITIES}`,
  ];
  await buildah("config", ...settings.map((each) => `--env=${each}`), base);
  await buildah("commit", "--rm", base, /^FROM (\S+)/m.exec(readFileSync(dockerfile, "utf8"))![1]!);
  await buildah("build", "--isolation=chroot", "--pull-never", "--file", dockerfile, "--tag=nemcon", dirname(deploy));
  const container = await buildah("from", "--pull-never", "nemcon");
  return (command, variables, folder) => {
    // An engine gives new volumes, and Kubernetes also Secrets, to the image's user. Running servers delete files meanwhile.
    shell(`chown -fhR 1000:1000 ${folder} || true`);
    const environment = Object.entries(variables).map(([name, value]) => `--env=${name}=${value}`);
    return [
      BUILDAH,
      ...storageIn(directory),
      "run",
      "--isolation=chroot",
      `--volume=${folder}:${folder}`,
      ...environment,
      container,
      "--",
      ...command,
    ];
  };
}
