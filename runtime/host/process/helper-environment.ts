/** The environment of a child process that runs only nemcon's code. */

// By its default, since an older Node has no such name to import, and is to be told so (runtime/journal/connect.ts).
import nodeModule from "node:module";
import { dirname } from "node:path";

/** One option of NODE_OPTIONS, with its value after `=` or a space. Double quotes keep spaces in a value. */
const OPTION = /(?:"(?:\\.|[^"\\])*"|[^\s"]|\s+(?=\S)(?!"?-))+/g;
const APPLICATIONS_OWN = /^"?(?:-r|--require|--import|--(?:experimental[-_])?loader|--inspect[-\w]*)(?:[\s="]|$)/;
/** Under Yarn's Plug'n'Play, no package is found without these preloads. */
const RESOLVER = /\.pnp\.(?:c?js|loader\.mjs)/;

/**
 * Leaves out the application's preloads and debugger. In a second process they would take the application's ports, exit on
 * its signals, or wait for a debugger.
 */
export function helperEnvironment(given: NodeJS.ProcessEnv = process.env): NodeJS.ProcessEnv {
  const options: readonly string[] = given["NODE_OPTIONS"]?.match(OPTION) ?? [];
  const kept = options.filter((option) => !APPLICATIONS_OWN.test(option) || RESOLVER.test(option));
  return { ...given, NODE_OPTIONS: kept.join(" "), ...sharedCompileCache() };
}

/** Lets a child read this process's compile cache from its first module on. Node adds the innermost folder itself. */
export function sharedCompileCache(): { readonly NODE_COMPILE_CACHE?: string } {
  const directory = nodeModule.getCompileCacheDir();
  return directory === undefined ? {} : { NODE_COMPILE_CACHE: dirname(directory) };
}
