/** The Node command line that starts a server process. */

import { fileURLToPath } from "node:url";

/**
 * Node with a larger young generation for V8's garbage collector. The objects of a transaction live as long as the
 * transaction does. With a thousand transactions under way, the default of 16 MiB fills up earlier, and the collector
 * copies live objects again and again. With 64 MiB most of them are garbage by then.
 *
 * Without pretenuring: when many objects from one place in the code survive a collection, V8 makes all later ones in the old
 * generation. There the objects of finished transactions stay, and keep the young objects alive that they refer to.
 *
 * Without the memory reducer: it gives the young generation back to the system after some idle seconds, and the next load
 * pays a page fault for each page.
 */
export const serverNode = [
  process.execPath,
  "--min-semi-space-size=64",
  "--max-semi-space-size=64",
  "--no-allocation-site-pretenuring",
  "--no-memory-reducer",
] as const;

const main = import.meta.url.endsWith(".ts") ? "../../../cli/main.ts" : "../../../cli/main.js";

/** The file of the command `nemcon`, in the sources or in dist/. */
export const commandFile: string = fileURLToPath(new URL(main, import.meta.url));
