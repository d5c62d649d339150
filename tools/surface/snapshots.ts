/** The kept snapshots, each in a folder named after its release, and what today's surface has lost of them. */

import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { parse } from "yaml";
import { thisCheckout } from "./checkout.ts";
import { lossesBetween, type Loss } from "./compare.ts";
import { breakingAgainst } from "./proto.ts";
import type { Surface } from "./shape.ts";

export const snapshots = join(thisCheckout, "test/released/surface");
export const IMAGE = "proto.binpb";

/** Findings that can't be mended, since a later release relies on the change. */
interface Exception {
  readonly release: string;
  readonly part: string;
  readonly why: string;
  readonly findings: readonly string[];
}

export function releases(): string[] {
  const folders = readdirSync(snapshots, { withFileTypes: true }).filter((entry) => entry.isDirectory());
  return folders.map(({ name }) => name);
}

/** A sentence for everything that a release had in this part and that today's lacks. */
export function lostOf(part: string, today: Surface): string[] {
  return unexcused(part, `${part}.yaml`, (file) =>
    lossesBetween(parse(readFileSync(file, "utf8")) as Surface, today).map(sentenceOf),
  );
}

export function lostOfProto(): string[] {
  return unexcused("proto", IMAGE, breakingAgainst);
}

export function sentenceOf({ path, what }: Loss): string {
  return `${path.filter((name) => !/^\((takes|type|value)\)$/.test(name)).join(" > ")} ${what}.`;
}

function unexcused(part: string, name: string, findingsAgainst: (file: string) => readonly string[]): string[] {
  const exceptions = parse(readFileSync(join(snapshots, "exceptions.yaml"), "utf8")) as readonly Exception[];
  // A part may be younger than a release.
  const having = releases().filter((release) => existsSync(join(snapshots, release, name)));
  if (having.length === 0) return [`No release has a snapshot ${name}.`];
  return having.flatMap((release) => {
    const found = new Set(findingsAgainst(join(snapshots, release, name)));
    const own = exceptions.filter((each) => each.release === release && each.part === part);
    const excused = new Set(own.flatMap(({ findings }) => findings));
    return [
      ...[...found.difference(excused)].map((finding) => `Release ${release}, ${part}: ${finding}`),
      ...[...excused.difference(found)].map((finding) => `Remove from exceptions.yaml, since it is mended: ${finding}`),
    ];
  });
}
