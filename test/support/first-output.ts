/** Waits for what a program says first, such as its port. */

import { once } from "node:events";
import type { Readable } from "node:stream";

/** @throws if the output ends while it is empty, as it does when the program fails to start */
export async function firstOutput(output: Readable): Promise<string> {
  const hasEnded = once(output, "end").then(() => {
    throw new Error("The program has ended without any output.");
  });
  return String(await Promise.race([once(output, "data"), hasEnded]));
}
