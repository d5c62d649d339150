/** Writes the Compose files' two images as archives into the folder that the argument names, without an image registry. */

import assert from "node:assert/strict";
import { chownSync, mkdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { condaPrograms } from "../support/conda.ts";
import { buildahIn, buildImage, copyInto, makeSystem } from "../support/deployment/buildah.ts";

const [directory] = process.argv.slice(2);
assert(directory !== undefined, "Name a folder for the archives.");
const buildah = buildahIn(directory);

/** The stand-in has conda-forge's PostgreSQL, which works only at the path where it was installed. */
async function buildPostgres(archive: string): Promise<void> {
  const programs = condaPrograms("postgresql");
  assert(programs !== null, "PostgreSQL is not installed. bash .ci/run containers installs it.");
  const container = await buildah("from", "scratch");
  const root = await buildah("mount", container);
  makeSystem(root, ["/bin/sh", "/usr/bin/locale"], "postgres");
  copyInto(root, dirname(programs));
  copyInto(root, join(import.meta.dirname, "postgres-entrypoint.sh"), "/entrypoint.sh");
  const volume = "/var/lib/postgresql";
  mkdirSync(join(root, volume), { recursive: true });
  chownSync(join(root, volume), 1000, 1000);
  const variables = [`--env=PATH=${programs}:/usr/bin`, `--env=PGDATA=${volume}/data`];
  await buildah("config", ...variables, "--user=postgres", '--entrypoint=["sh", "/entrypoint.sh"]', container);
  await buildah("commit", "--rm", container, `docker-archive:${archive}:postgres:18`);
}

await buildPostgres(join(directory, "postgres.tar"));
await buildImage(directory);
await buildah("push", "nemcon", `docker-archive:${join(directory, "nemcon.tar")}:nemcon:latest`);
