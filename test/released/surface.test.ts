/** Whatever a release declared for programs is still there. CONTRIBUTING.md, "What is released", says what to do if not. */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { thisCheckout } from "../../tools/surface/checkout.ts";
import { declaredParts } from "../../tools/surface/parts.ts";
import { lostOf, lostOfProto } from "../../tools/surface/snapshots.ts";

test.for(Object.entries(declaredParts))("%s: nothing of a release is lost", async ([part, read]) => {
  expect(lostOf(part, await read(thisCheckout)).join("\n")).toBe("");
});

test("proto: nothing of a release is lost", () => {
  expect(lostOfProto().join("\n")).toBe("");
});

test("every command that does something has a step in a tour, so that the next snapshot has its answer", async () => {
  const commands = Object.keys((await declaredParts.commands(thisCheckout)).members);
  const leaves = commands.filter((name) => !commands.some((other) => other.startsWith(`${name} `)));
  const tours = ["cluster", "tool"].map((name) => readFileSync(join(thisCheckout, `tools/surface/${name}-tour.ts`)));
  const isToured = (name: string): boolean =>
    new RegExp(`\\(\\s*"${name.slice("nemcon ".length)}[",]`).test(tours.join());
  expect(leaves.filter((name) => !isToured(name))).toEqual([]);
});
