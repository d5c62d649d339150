/** test/lab/simulate/not-simulated.ts says which shipped files no simulation runs, and which tests guard them. */
import { execFileSync } from "node:child_process";
import { existsSync, globSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { notSimulated as rows } from "../lab/simulate/not-simulated.ts";

const root = new URL("../../", import.meta.url);
/** All that serve transactions, and the command. Machines are explored, too. */
const FOLDERS = "{acceptor,cli,client,coordinator,participant,runtime,trace}";

/** Files of types alone run nowhere. */
function hasCode(file: string): boolean {
  return /^(export )?((async )?function|(abstract )?class|const .*=>)/m.test(readFileSync(new URL(file, root), "utf8"));
}

test("the list names exactly the files that no simulation runs, and tests that are there", () => {
  const script = fileURLToPath(new URL("../lab/simulate/simulated-files.ts", import.meta.url));
  // V8 does not count the calls of functions that come from a compile cache.
  const env = { ...process.env, NODE_DISABLE_COMPILE_CACHE: "1" };
  const simulated = new Set(
    JSON.parse(execFileSync(process.execPath, [script], { encoding: "utf8", env })) as string[],
  );
  const named = rows.flatMap(({ files }) => files);
  const isNamed = (file: string): boolean =>
    named.some((path) => file === path || (path.endsWith("/") && file.startsWith(path)));
  const shipped = globSync(`${FOLDERS}/**/*.ts`, { cwd: root }).filter(hasCode);
  expect(
    shipped.filter((file) => !simulated.has(file) && !isNamed(file)),
    "run by no simulation, and not in the list",
  ).toEqual([]);
  expect([...simulated].filter(isNamed), "in the list, and run by simulations").toEqual([]);
  expect(
    rows.flatMap(({ tests }) => tests).filter((path) => !existsSync(new URL(path, root))),
    "no such test",
  ).toEqual([]);
  expect(rows.every(({ tests }) => tests.length > 0)).toBe(true);
});
