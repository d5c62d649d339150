/**
 * Joins the modules of the command `nemcon` into few files: a server starts in two thirds of the time if Node need not
 * look for hundreds of modules. The modules stay where they are for libraries, workers and types, and `import.meta.url`
 * keeps its meaning.
 */

import { isAbsolute, relative, sep } from "node:path";
import { rolldown, type RolldownBuild } from "rolldown";

/** Packages are not joined, but imported when the command runs. @param folder where the joined files will be */
export function joinModules(entry: string, folder: string): Promise<RolldownBuild> {
  return rolldown({
    input: entry,
    platform: "node",
    external: (id) => !id.startsWith(".") && !isAbsolute(id),
    plugins: [
      {
        name: "keep import.meta.url",
        transform(code, id) {
          const path = relative(folder, id).split(sep).join("/");
          return code.replaceAll("import.meta.url", `new URL(${JSON.stringify(path)}, import.meta.url).href`);
        },
      },
    ],
  });
}
