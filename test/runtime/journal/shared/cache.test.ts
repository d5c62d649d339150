/** The folders of replicas that share a directory. */

import { existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { openCache } from "../../../../runtime/journal/shared/cache.ts";
import { temporaryDirectory } from "../journals.ts";

test("a replica takes the first folder that no other one has, and neither finds nor leaves files there", () => {
  const directory = temporaryDirectory();
  const first = openCache(directory);
  const make = () => mkdirSync(first.fileOf("a"), { recursive: true });
  const next = () => {
    const cache = openCache(directory);
    onTestFinished(() => cache.close());
    return [cache.place.slot, existsSync(first.fileOf("a"))];
  };
  make();
  expect(next()).toEqual([2, true]);
  first.close();
  expect(existsSync(first.fileOf("a"))).toBe(false);
  make();
  expect(next()).toEqual([1, false]);
});

test("a folder whose lock can't be made is reported, and not passed over", () => {
  const directory = temporaryDirectory();
  mkdirSync(join(directory, "cache", "1-lock"), { recursive: true });
  expect(() => openCache(directory)).toThrow(expect.objectContaining({ reason: "DIRECTORY_UNWRITABLE" }));
});
