/** Node with `node:http`, `fetch` and a pool of `pg`. */

import { fileURLToPath } from "node:url";
import type { Stack } from "../stack.ts";

const shop = fileURLToPath(new URL(import.meta.url.endsWith(".ts") ? "./shop.ts" : "./shop.js", import.meta.url));

export const node: Stack = {
  name: "node",
  title: "Node",
  needs: [],
  command: ({ processes }, { name }) => [process.execPath, ...processes.profiling(name), shop],
  callsDirectly: true,
};
