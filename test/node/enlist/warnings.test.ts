/** The limit of warnings, and their reference. */

import { globSync, readFileSync } from "node:fs";
import { expect, onTestFinished, test, vi } from "vitest";
import { failureResponse } from "../../../node/enlist/core/failure-response.ts";
import { warnOnce } from "../../../node/enlist/warnings.ts";
import { watchWarnings } from "./globals.ts";
import { saying } from "./recording.ts";

const root = new URL("../../../", import.meta.url);

function codesIn(files: string, pattern: RegExp): string[] {
  const texts = globSync(files, { cwd: root }).map((file) => readFileSync(new URL(file, root), "utf8"));
  return texts.flatMap((text) => [...text.matchAll(pattern)].map(([, code = ""]) => code));
}

test("each code gives ten texts a minute, each of them once", () => {
  const warnings = watchWarnings();
  const clock = vi.spyOn(performance, "now");
  onTestFinished(() => clock.mockRestore());
  const floodAt = (nowMs: number, code: string) => {
    clock.mockReturnValue(nowMs);
    for (let count = 0; count < 200; count += 1) warnOnce(code, String(Math.floor(count / 2)));
    return warnings();
  };
  expect(floodAt(0, "A")).toEqual([...Array.from({ length: 9 }, (_, at) => `A ${at}`), saying("9 (Further")]);
  expect(floodAt(59_999, "A")).toEqual([]);
  expect(floodAt(59_999, "B")).toHaveLength(10);
  expect(floodAt(60_000, "A")).toHaveLength(10);
});

test("many aborted requests do not hide the error of a statement", () => {
  const warnings = watchWarnings();
  const outcome = { reason: "NOT_JOINED", detail: "" };
  for (let count = 0; count < 100; count += 1) failureResponse(Object.assign(new Error(`c.${count}`), { outcome }));
  failureResponse(new Error("statement timeout"));
  expect(warnings().at(-1)).toContain("statement timeout");
});

test("the reference lists exactly the codes of both libraries", () => {
  const used = new Set([
    ...codesIn("node/**/*.ts", /(?:warnOnce\(\s*|code: )"(NEMCON_\w+)"/g),
    ...codesIn("python/src/**/*.py", /warn\w*\(\s*"(NEMCON_\w+)"/g),
  ]);
  expect(new Set(codesIn("docs/use/aborts.md", /^\| `(NEMCON_\w+)`/gm))).toEqual(used);
});
