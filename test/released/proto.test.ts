/** The gRPC services still serve the clients that were generated from the release before. */

import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";

test("buf finds no breaking change since 0.27.0", () => {
  const against = ["breaking", "--against", "test/released/proto/0.27.0.binpb"];
  const cwd = fileURLToPath(new URL("../../", import.meta.url));
  const { status, stdout, stderr } = spawnSync("node_modules/.bin/buf", against, { cwd, encoding: "utf8" });
  expect([stdout + stderr, status]).toEqual(["", 0]);
});
