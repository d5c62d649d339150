/** Joins the built modules of the command, for the package. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { joinModules } from "./join-modules.ts";

const dist = fileURLToPath(new URL("../dist/", import.meta.url));
const command = join(dist, "cli", "command.js");
const bundle = join(dist, "bundle");

const built = await joinModules(command, bundle);
await built.write({ dir: bundle, format: "esm" });
await built.close();
writeFileSync(command, 'import "../bundle/command.js";\n');
