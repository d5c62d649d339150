/**
 * What `.ci/run` asks about the suites. It uses no packages, since it runs before they are installed.
 *
 *   node tools/suites.ts hashes         each suite's name, with the hash under which a machine remembers it
 *   node tools/suites.ts inputs SUITE   the files of which that hash is made
 *   node tools/suites.ts after FILE…    the suites that a change of these files makes due
 *   node tools/suites.ts needs PART…    the arguments of `.ci/install` for these parts
 */

import { fileURLToPath } from "node:url";
import { hashOf, Inputs, toolchain } from "./suites/inputs.ts";
import { needsOf, suites } from "./suites/list.ts";

const root = fileURLToPath(new URL("../", import.meta.url));
const [question, ...names] = process.argv.slice(2);
const suite = suites.find(({ name }) => name === names[0]);

if (question === "hashes") {
  const [inputs, tools] = [new Inputs(root), toolchain()];
  for (const each of suites) console.log(each.name, hashOf(root, inputs.of(each), tools));
} else if (question === "inputs" && suite !== undefined) {
  console.log(new Inputs(root).of(suite).join("\n"));
} else if (question === "after") {
  const inputs = new Inputs(root);
  for (const each of suites) if (inputs.of(each).some((file) => names.includes(file))) console.log(each.name);
} else if (question === "needs") {
  console.log([...new Set(names.flatMap(needsOf))].join(" "));
} else {
  console.error("usage: node tools/suites.ts hashes | inputs SUITE | after FILE… | needs PART…");
  console.error(`The suites are: ${suites.map(({ name }) => name).join(" ")}`);
  process.exitCode = 64;
}
