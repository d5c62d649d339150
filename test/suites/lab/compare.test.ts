/** `nemcon compare` on real processes: what it says of each protocol is what the protocol is known for. */

import { execFileSync } from "node:child_process";
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { afterAll, expect, test } from "vitest";
import { SmallDisk } from "../../../lab/cluster/index.ts";
import { nemconAlone, start } from "../../cli/nemcon.ts";
import { openBrowser, whyNoBrowser } from "../../support/chromium.ts";
import { expectFit } from "../../support/console.ts";
import { expectTrueHeadlines } from "../../lab/compare/recomputed.ts";

const directory = mkdtempSync(join(tmpdir(), "nemcon-compare-test-"));
afterAll(() => rmSync(directory, { recursive: true, force: true }));

interface Comparison {
  readonly verdict: string;
  readonly report: string;
  readonly runs: readonly {
    readonly protocol: string;
    readonly fault: string;
    readonly verdict: string;
    readonly why: string;
    readonly expected: string;
    readonly committed: number;
    readonly inDoubtAtFault: number;
    readonly inDoubtMs: { readonly max: number };
    readonly perCommit: unknown;
    readonly violations: readonly unknown[];
  }[];
}

const OUTAGE_MS = 5_000;
/** A rate that a busy machine keeps up, too: otherwise the comparison ends without a verdict. */
const slowly = ["--rate", "8"];

const faults = ["none", "coordinator-loss", "partition"];

test("the safe protocols agree under every fault, and two-phase commit waits for its coordinator", async () => {
  const { code, stdout } = await nemconAlone([
    "compare",
    "--quick",
    ...slowly,
    "--directory",
    join(directory, "quick"),
    "--json",
    "--report",
    directory,
  ]);
  const { verdict, report, runs } = JSON.parse(stdout) as Comparison;
  // Where the machine is too slow for the load, the comparison says so instead of a verdict; no rule may be broken even then.
  const slow = runs.filter(({ why }) => why.startsWith("this machine is too slow"));
  expect(runs.filter((run) => run.verdict !== "valid" && !slow.includes(run))).toEqual([]);
  expect(runs.flatMap(({ violations }) => violations)).toEqual([]);
  expect({ verdict, code }).toEqual(
    slow.length === 0 ? { verdict: "valid", code: 0 } : { verdict: "unknown", code: 2 },
  );
  expect(runs.map(({ protocol, fault }) => `${fault} ${protocol}`)).toEqual(
    faults.flatMap((fault) => ["2pc", "3pc", "paxos-commit"].map((protocol) => `${fault} ${protocol}`)),
  );
  const longest = (protocol: string): number =>
    runs.find((run) => run.protocol === protocol && run.fault === "coordinator-loss")?.inDoubtMs.max ?? Number.NaN;
  expect(longest("2pc")).toBeGreaterThan(OUTAGE_MS);
  // That Paxos Commit needs no return of the coordinator is in takeover.test.ts, and in virtual time in cli/compare.test.ts.
  // The messages and forced writes of two participants that are asked by a coordinator (docs/internals/protocols.md).
  // A message that is not acknowledged in time is sent again.
  expect(runs.find(({ protocol }) => protocol === "2pc")?.perCommit).toEqual({
    messages: slow.length === 0 ? 6 : expect.any(Number),
    forcedWrites: 3,
    messageDelays: 3,
  });
  const page = readFileSync(report, "utf8");
  if (slow.length === 0) expect(page).toContain("No winner is named");
  expectTrueHeadlines(JSON.parse(stdout), join(directory, "quick"));
  expect(page).not.toMatch(/\b0 nodes;/);
  expect(page).not.toMatch(/<script|<link|src=|url\(|@import/);
  expect(readFileSync(join(directory, "latest", "index.html"), "utf8")).toBe(page);
});

test.for([
  ["the report of the test before", join(directory, "latest", "index.html")],
  ["docs/examples/compare.html", fileURLToPath(new URL("../../../docs/examples/compare.html", import.meta.url))],
])("%s opens from the disk of a phone, in light and dark colours", async ([, file = ""], { skip }) => {
  skip(whyNoBrowser !== null, whyNoBrowser ?? "");
  const browser = await openBrowser();
  try {
    const papers: unknown[] = [];
    for (const colorScheme of ["light", "dark"] as const) {
      const page = await browser.newPage({ colorScheme, viewport: { width: 420, height: 900 } });
      const seen: string[] = [];
      page.on("console", (message) => seen.push(message.text()));
      page.on("pageerror", ({ message }) => seen.push(message));
      page.on("request", (request) => seen.push(request.url()));
      await page.goto(pathToFileURL(file).href);
      await page.evaluate("for (const each of document.querySelectorAll('details')) each.open = true");
      expect(seen).toEqual([pathToFileURL(file).href]);
      expect(await page.evaluate("document.documentElement.scrollWidth")).toBe(420);
      for (const kind of [".chart", ".nemcon-diagram"]) {
        const all = `Array.from(document.querySelectorAll("${kind}"), (each) => each.getBoundingClientRect().height)`;
        const heights = await page.evaluate<number[]>(all);
        expect(heights.length, kind).toBeGreaterThan(3);
        expect(Math.min(...heights), kind).toBeGreaterThan(100);
      }
      papers.push(await page.evaluate("getComputedStyle(document.body).backgroundColor"));
      if (colorScheme === "dark") await expectFit(page, "report");
    }
    expect(papers).toEqual(["rgb(255, 255, 255)", "rgb(18, 22, 31)"]);
  } finally {
    await browser.close();
  }
});

test("plain three-phase commit loses atomicity when the network is cut, which is expected of it", async () => {
  const args = [
    "--protocols",
    "3pc-plain",
    "--faults",
    "partition",
    "--seconds",
    "4",
    ...slowly,
    "--report",
    directory,
  ];
  // Where databases disagree, they are kept.
  const kept = ["--directory", join(directory, "data")];
  const { code, stdout } = await nemconAlone(["compare", ...args, ...kept, "--json"]);
  const { verdict, report, runs } = JSON.parse(stdout) as Comparison;
  expect(runs).toMatchObject([{ verdict: "invalid", expected: "invalid" }]);
  expect({ verdict, code }).toEqual({ verdict: "valid", code: 0 });
  expect(readFileSync(report, "utf8")).toContain("a transaction that changed one database and not the other");
});

/** What the first coordinator has traced so far, in a comparison with this temporary folder. */
function traceIn(temporary: string): string {
  const [cluster = ""] = readdirSync(temporary);
  const file = join(temporary, cluster, "coordinator-1.trace");
  return existsSync(file) ? readFileSync(file, "utf8") : "";
}

test.each([
  ["while servers start", '"kind":"start"'],
  ["under load", '"kind":"step"'],
])("Ctrl-C %s ends all processes, and leaves nothing behind", async (_when, event) => {
  const temporary = mkdtempSync(join(directory, "tmp-"));
  const { child, finished } = start(["compare", "--quick", "--report", directory], { TMPDIR: temporary });

  await expect.poll(() => traceIn(temporary), { timeout: 120_000 }).toContain(event);
  child.kill("SIGINT");
  const { code, stderr } = await finished;
  expect(code).not.toBe(0);
  expect(stderr).toMatch(/^Stopped before all faults had been tried\.\n$/m);
  expect(stderr).not.toMatch(/Error|INTERNAL/);
  expect(readdirSync(temporary)).toEqual([]);
  expect(execFileSync("ps", ["-eo", "args"], { encoding: "utf8" })).not.toContain(temporary);
});

test("a second Ctrl-C ends everything at once, and leaves nothing behind either", async () => {
  const temporary = mkdtempSync(join(directory, "tmp-"));
  const { child, finished } = start(["compare", "--quick", "--report", directory], { TMPDIR: temporary });
  const serving = (): readonly string[] =>
    readdirSync(temporary, { recursive: true, encoding: "utf8" }).filter((name) => name.endsWith(".trace"));
  await expect.poll(serving, { timeout: 120_000 }).toHaveLength(8);
  // Two of the same kind at one moment would be one signal. These two may arrive in any order.
  child.kill("SIGTERM");
  child.kill("SIGINT");
  expect([130, 143]).toContain((await finished).code);
  expect(readdirSync(temporary)).toEqual([]);
  await expect.poll(() => execFileSync("ps", ["-eo", "args"], { encoding: "utf8" })).not.toContain(temporary);
});

test("servers that fall behind the load end the comparison, and the rate is named", async () => {
  const temporary = mkdtempSync(join(directory, "tmp-"));
  const { child, finished } = start(["compare", ...slowly, "--report", directory, "--json"], { TMPDIR: temporary });
  await expect.poll(() => traceIn(temporary), { timeout: 120_000 }).toContain('"kind":"step"');
  const all = execFileSync("ps", ["-eo", "pid=,ppid=,args="], { encoding: "utf8" });
  for (const [, pid, parent] of all.matchAll(/(\d+) +(\d+) .* coordinator --node/g))
    if (Number(parent) === child.pid) process.kill(Number(pid), "SIGSTOP");
  const { code, stdout } = await finished;
  const why = expect.stringMatching(/^Stopped, since this machine is too slow for 8 transactions a second/);
  expect({ code, said: JSON.parse(stdout) }).toEqual({
    code: 2,
    said: { verdict: "unknown", why, runs: [], report: null },
  });
});

test("a rate that no machine keeps up ends the comparison at once, and is named", async () => {
  const { code, stdout } = await nemconAlone(["compare", "--rate", "10000", "--report", directory, "--json"]);
  const why = expect.stringMatching(/^Stopped, since this machine is too slow for 10000 transactions a second/);
  expect({ code, said: JSON.parse(stdout) }).toEqual({
    code: 2,
    said: { verdict: "unknown", why, runs: [], report: null },
  });
});

const disk = SmallDisk.mount(512);
afterAll(() => disk?.unmount());

test.skipIf(disk === null)("a full disk ends the comparison without a verdict, and says what to do", async () => {
  const data = join(disk?.path ?? "", "data");
  const args = ["--faults", "none,coordinator-loss", ...slowly, "--directory", data, "--report", directory, "--json"];
  const { finished } = start(["compare", ...args]);
  const trace = join(data, "cluster-1", "coordinator-1.trace");
  const isUnderLoad = (): boolean => existsSync(trace) && readFileSync(trace, "utf8").includes('"kind":"step"');
  await expect.poll(isUnderLoad, { timeout: 120_000 }).toBe(true);
  disk?.fill();
  const { code, stdout, stderr } = await finished;
  const why = `Stopped, since ${disk?.path} has no space left for traces. Choose another disk with --directory, or a lower --rate.`;
  // On a busy machine it says so first.
  expect({ code, last: stderr.trimEnd().split("\n").at(-1) }).toEqual({ code: 2, last: why });
  expect(JSON.parse(stdout)).toEqual({ verdict: "unknown", why, runs: [], report: null });
  expect(execFileSync("ps", ["-eo", "args"], { encoding: "utf8" })).not.toContain(data);
});
