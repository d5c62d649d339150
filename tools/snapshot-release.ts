/**
 * Keeps what programs can rely on in a release: `npm run snapshot -- NAME [CHECKOUT]`. Writes the files of
 * test/released/surface/NAME that are missing, from this checkout or from another one. It never changes a file.
 */

import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join, relative, resolve } from "node:path";
import { stringify } from "yaml";
import { thisCheckout } from "./surface/checkout.ts";
import { declaredParts, observedParts, type ReadPart } from "./surface/parts.ts";
import { writeImage } from "./surface/proto.ts";
import { IMAGE, snapshots } from "./surface/snapshots.ts";

const [name = "", given = thisCheckout] = process.argv.slice(2);
const checkout = resolve(given);
if (!/^\w[\w.-]*$/.test(name) || !existsSync(join(checkout, "node_modules"))) {
  console.error("Usage: npm run snapshot -- NAME [CHECKOUT], such as 1.2.0. The checkout needs its packages: npm ci.");
  process.exit(64);
}
const folder = join(snapshots, name);
mkdirSync(folder, { recursive: true });

async function keep(file: string, write: (path: string) => void | Promise<void>): Promise<void> {
  const path = join(folder, file);
  const isKept = existsSync(path);
  if (!isKept) await write(path);
  console.error(`${isKept ? "kept   " : "written"} ${relative(thisCheckout, path)}`);
}

await keep(IMAGE, (path) => writeImage(checkout, path));
for (const [part, read] of Object.entries<ReadPart>({ ...declaredParts, ...observedParts }))
  await keep(`${part}.yaml`, async (path) => {
    const text = stringify(await read(checkout), { lineWidth: 0, aliasDuplicateObjects: false });
    writeFileSync(path, `# Written from release ${name} by tools/snapshot-release.ts. Never edit it.\n${text}`);
    execFileSync(join(thisCheckout, "node_modules/.bin/oxfmt"), [path], { cwd: thisCheckout });
  });
