/** Which unhandled errors are only warned of after an abort, and for how long. rejections.test.ts has real processes. */

import { randomUUID } from "node:crypto";
import { expect, onTestFinished, test, vi } from "vitest";
import { within } from "../../../node/enlist/core/context.ts";
import { invalid } from "../../../node/enlist/options.ts";
import type * as Rejections from "../../../node/enlist/core/rejections.ts";
import { watchWarnings } from "./globals.ts";
import { saying } from "./recording.ts";

const emitter = process as unknown as { emit: (...event: unknown[]) => boolean };
const THROWN = "uncaughtException";
const isKept = (error: Error, origin = THROWN) => emitter.emit(THROWN, error, origin);
const isKeptIn = (failure: Error | null) =>
  within({ kind: "scope", failure } as never, () => emitter.emit("unhandledRejection", new Error()));

/** The module is loaded anew, since it remembers the failures of earlier tests for a second. */
async function withoutListeners() {
  const { expectUnhandled } = (await import(
    `../../../node/enlist/core/rejections.ts?${randomUUID()}`
  )) as typeof Rejections;
  const [{ emit }, plain] = [emitter, () => false];
  vi.useFakeTimers({ toFake: ["setTimeout"] });
  emitter.emit = plain;
  onTestFinished(() => void ((emitter.emit = emit), vi.useRealTimers()));
  return { expectUnhandled, plain, warnings: watchWarnings() };
}

test("only rejections of a failed request, and throws of nemcon's cause, are kept from the process", async () => {
  const { expectUnhandled, warnings } = await withoutListeners();
  const [cause, own] = [invalid("rolled back"), new Error("NemconError: own")];
  for (const failure of [cause, own]) expectUnhandled(failure);
  expect([isKept(new Error("driver: rolled back")), warnings()]).toEqual([true, [saying("NEMCON_UNAWAITED")]]);
  expect(isKeptIn(own)).toBe(true);
  expect([
    isKept(own),
    isKept(cause, "unhandledRejection"),
    isKeptIn(null),
    emitter.emit("unhandledRejection", cause),
    emitter.emit("other", cause, "other"),
  ]).not.toContain(true);
});

test("each cause is expected for a second after its last use, and then the process is as before", async () => {
  const { expectUnhandled, plain } = await withoutListeners();
  const [first, second] = [invalid("first"), invalid("second")];
  for (const failure of [first, second]) expectUnhandled(failure);
  vi.advanceTimersByTime(999);
  expectUnhandled(second);
  vi.advanceTimersByTime(1);
  expect([isKept(first), isKept(second)]).toEqual([false, true]);
  vi.advanceTimersByTime(999);
  expect(emitter.emit).toBe(plain);
  expectUnhandled(first);
  expect(isKept(first)).toBe(true);
});

test("another library's wrapper stays, and nemcon's beneath it lets everything pass", async () => {
  const { expectUnhandled } = await withoutListeners();
  expectUnhandled(invalid("first"));
  const foreign = (emitter.emit = emitter.emit.bind(process));
  vi.advanceTimersByTime(1_000);
  expect(isKeptIn(new Error())).toBe(false);
  expectUnhandled(invalid("second"));
  expect(emitter.emit).toBe(foreign);
});
