/** The folders of journals. */

import { once } from "node:events";
import { Worker } from "node:worker_threads";
import { expect, test } from "vitest";
import { temporaryDirectory } from "./journals.ts";

const SERVER = `
  const { workerData: { module, directory, arrived }, parentPort } = require("node:worker_threads");
  import(module).then(({ makeDirectory }) => {
    for (Atomics.add(arrived, 0, 1); Atomics.load(arrived, 0) < 2; );
    for (let at = 0; at < 10; at += 1) makeDirectory(directory + "/" + at + "/a/b/c/d/e/f");
    parentPort.postMessage("made");
  });`;

test("two servers that make the same folders at one moment both go on", async () => {
  const module = import.meta.resolve("../../../runtime/journal/directory.ts");
  const workerData = { module, directory: temporaryDirectory(), arrived: new Int32Array(new SharedArrayBuffer(4)) };
  const both = [1, 2].map(() => once(new Worker(SERVER, { eval: true, workerData }), "message"));
  expect(await Promise.all(both)).toEqual([["made"], ["made"]]);
});
