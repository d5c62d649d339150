/** The parts of the surface. Each is read from a checkout, and is one file of a release's snapshot. */

import { existsSync } from "node:fs";
import { join } from "node:path";
import { tourCluster } from "./cluster-tour.ts";
import { commandsOf } from "./commands.ts";
import { configurationOf } from "./configuration.ts";
import { errorsOf } from "./errors.ts";
import { libraryOf } from "./library.ts";
import { openApiOf } from "./openapi.ts";
import { Recorder } from "./recorder.ts";
import type { Surface } from "./shape.ts";
import { tourLoads, tourTools } from "./tool-tour.ts";

/** @param main the file that starts the checkout's command, if not its source */
export type ReadPart = (checkout: string, main?: string) => Surface | Promise<Surface>;

/** Parts that the sources tell. */
export const declaredParts = {
  library: libraryOf,
  commands: commandsOf,
  configuration: configurationOf,
  errors: errorsOf,
  openapi: openApiOf,
} satisfies Record<string, ReadPart>;

/** Parts that only running processes tell: `--json`, exit codes, answers over HTTP, metrics. */
export const observedParts = {
  "cluster-answers": touring((nemcon, checkout) =>
    tourCluster(
      nemcon,
      ["service/http", "http"].some((folder) => existsSync(join(checkout, folder))),
    ),
  ),
  "tool-answers": touring(tourTools),
  "load-answers": touring(tourLoads),
} satisfies Record<string, ReadPart>;

function touring(tour: (nemcon: Recorder, checkout: string) => Promise<void>): ReadPart {
  return async (checkout, main = join(checkout, "cli", "main.ts")) => {
    const nemcon = new Recorder(main, await commandsOf(checkout));
    try {
      await tour(nemcon, checkout);
      return nemcon.surface();
    } finally {
      await nemcon.close();
    }
  };
}
