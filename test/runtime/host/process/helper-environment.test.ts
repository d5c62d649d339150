import { expect, test } from "vitest";
import { helperEnvironment } from "../../../../runtime/host/process/index.ts";

const YARN = '--require "/my app/.pnp.cjs" --experimental-loader file:///app/.pnp.loader.mjs';

test.each([
  [undefined, ""],
  [" -r  a.cjs   --max-old-space-size=512 --import=./b.mjs ", "--max-old-space-size=512"],
  [String.raw`--require "/a \" -b/c.cjs" -C development --loader ts-node/esm`, "-C development"],
  ['--inspect-brk --inspect-port 9230 "--require=a b" --require-module', "--require-module"],
  [`${YARN} --import tsx`, YARN],
])("a child process gets no preloads but Yarn's, and no debugger: %s", (given, kept) => {
  expect(helperEnvironment({ NODE_OPTIONS: given, TZ: "UTC" })).toMatchObject({ NODE_OPTIONS: kept, TZ: "UTC" });
});
