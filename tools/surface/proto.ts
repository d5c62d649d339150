/** The gRPC services as an image of buf, and what `buf breaking` finds against one. */

import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { thisCheckout } from "./checkout.ts";

/** buf's exit code if it has findings. */
const FINDINGS = 100;

function buf(checkout: string, ...args: readonly string[]): string {
  const done = spawnSync(join(thisCheckout, "node_modules/.bin/buf"), args, { cwd: checkout, encoding: "utf8" });
  const hasFindings = done.status === FINDINGS && done.stdout !== "";
  if (done.status !== 0 && !hasFindings) throw new Error(`buf ${args[0]}: ${done.error?.message ?? done.stderr}`);
  return done.stdout;
}

export function writeImage(checkout: string, image: string): void {
  buf(checkout, "build", "--exclude-source-info", "--output", image);
}

/** buf's sentences, without the places, which move. */
export function breakingAgainst(image: string): string[] {
  const lines = buf(thisCheckout, "breaking", "--against", image, "--error-format", "json").split("\n");
  return lines.filter((line) => line !== "").map((line) => (JSON.parse(line) as { message: string }).message);
}
