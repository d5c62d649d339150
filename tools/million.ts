/**
 * `npm run million`: runs a million transactions through real processes, and checks what they leave behind. `--
 * --transactions N` changes their number.
 */

import { spawnSync } from "node:child_process";
import { parseArgs } from "node:util";

const { values } = parseArgs({ options: { transactions: { type: "string", default: "1000000" } } });
if (!(Number(values.transactions) >= 24_000)) {
  process.stderr.write("usage: npm run million -- --transactions N    (24000 or more)\n");
  process.exit(64);
}
const { status } = spawnSync(
  process.execPath,
  ["node_modules/vitest/vitest.mjs", "run", "--testTimeout=0", "test/suites/servers/load/million.test.ts"],
  { stdio: "inherit", env: { ...process.env, TIER: "soak", TRANSACTIONS: values.transactions } },
);
process.exit(status ?? 1);
