/**
 * What `.ci/run` asks about the suites. It uses no packages, since it runs before they are installed.
 *
 *   node tools/suites.ts hashes         each suite's name, with the hash under which a machine remembers it
 *   node tools/suites.ts inputs SUITE   the files of which that hash is made
 *   node tools/suites.ts needs PART…    the arguments of `.ci/install` for these parts
 */

import { fileURLToPath } from "node:url";
import { hashOf, Inputs, toolchain } from "./suites/inputs.ts";
import { needsOf, suiteNamed, suites } from "./suites/list.ts";

const root = fileURLToPath(new URL("../", import.meta.url));
const [question, ...names] = process.argv.slice(2);

if (question === "hashes") {
  const [inputs, tools] = [new Inputs(root), toolchain()];
  for (const suite of suites) console.log(suite.name, hashOf(root, inputs.of(suite), tools));
} else if (question === "inputs" && names[0] !== undefined) {
  console.log(new Inputs(root).of(suiteNamed(names[0])).join("\n"));
} else if (question === "needs") {
  console.log([...new Set(names.flatMap(needsOf))].join(" "));
} else {
  console.error("usage: node tools/suites.ts hashes | inputs SUITE | needs PART…");
  process.exitCode = 64;
}
