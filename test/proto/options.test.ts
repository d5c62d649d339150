/** Code that users generate from the protocol buffers keeps its packages. */

import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";

const folder = join(import.meta.dirname, "../../proto");

// protoc-gen-go takes a package's name from go_package even where an M flag gives the path. So that option would rename
// users' packages, and on only some of the files it would give one package two names.
test.each(globSync("**/*.proto", { cwd: folder }))("%s names the released Java package, and no Go package", (file) => {
  const options = readFileSync(join(folder, file), "utf8").match(/^option .*/gm);
  expect(options).toEqual(['option java_package = "nemcon.v1";']);
});
