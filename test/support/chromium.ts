/** Chromium, from the PATH. `.ci/run` installs Debian's package. */

import { existsSync } from "node:fs";
import { join } from "node:path";
import { chromium, type Browser } from "playwright-core";
import { RECOVERY_MS } from "./processes/processes.ts";
import { inCi } from "./counts.ts";

const program = (process.env["PATH"] ?? "")
  .split(":")
  .map((folder) => join(folder, "chromium"))
  .find((file) => existsSync(file));

/** null: there is a browser, or there has to be one. */
export const whyNoBrowser = program === undefined && !inCi ? "there is no chromium on the PATH" : null;

/** Each step on its pages waits as long as other waits of the tests do. */
export async function openBrowser(options: readonly string[] = []): Promise<Browser> {
  if (program === undefined) throw new Error("There is no chromium on the PATH. Debian has it as a package.");
  // Its sandbox refuses to run as root, which CI does. The pages are this repository's own.
  const browser = await chromium.launch({ executablePath: program, args: ["--no-sandbox", ...options] });
  return browser.on("context", (context) => context.setDefaultTimeout(RECOVERY_MS));
}
