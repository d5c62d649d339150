/** Writes the images of a private Kubernetes as archives into the folder that the argument names, without an image registry. */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { buildahIn, buildImage } from "../support/deployment/buildah.ts";

const [directory] = process.argv.slice(2);
assert(directory !== undefined, "Name a folder for the archives.");
const buildah = buildahIn(directory);

/** Each pod's first container only holds the pod's namespaces. */
const PAUSE = `#include <signal.h>
#include <unistd.h>
int main(void) { signal(SIGTERM, _exit); signal(SIGCHLD, SIG_IGN); for (;;) pause(); }`;

const pause = await buildah("from", "scratch");
execFileSync("cc", ["-static", "-x", "c", "-o", join(await buildah("mount", pause), "pause"), "-"], { input: PAUSE });
await buildah("config", '--entrypoint=["/pause"]', pause);
await buildah("commit", "--rm", pause, `docker-archive:${join(directory, "pause.tar")}:registry.example.com/pause:1`);

await buildImage(directory);
await buildah("push", "nemcon", `docker-archive:${join(directory, "nemcon.tar")}:registry.example.com/nemcon:1`);
