/** `nemcon simulate`: what scripts and people see. */

import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { nemcon } from "../../cli/nemcon.ts";

const directory = mkdtempSync(join(tmpdir(), "nemcon-simulate-"));
afterAll(() => rmSync(directory, { recursive: true }));

test("counts what happened as JSON, the same each time, and exits 0", async () => {
  const args = ["simulate", "--protocol", "2pc", "--seed", "5", "--schedules", "40", "--json"];
  const { code, stdout, stderr } = await nemcon(args);
  expect({ code, stderr }).toEqual({ code: 0, stderr: "" });
  const document = JSON.parse(stdout) as Record<string, unknown>;
  expect(document).toMatchObject({
    seed: 5,
    schedules: 40,
    violations: [],
    hash: expect.stringMatching(/^[0-9a-f]{16}$/),
  });
  expect(document["events"]).toBeGreaterThan(10_000);
  expect(document["eventsPerSecond"]).toBeGreaterThan(0);
  expect((document["faults"] as Record<string, number>)["crash at write"]).toBeGreaterThan(0);
  const again = JSON.parse((await nemcon([...args, "--workers", "1"])).stdout) as Record<string, unknown>;
  expect(again["hash"]).toBe(document["hash"]);
});

test("shows a planted bug with its shrunk schedule and the command that runs it again, and exits 1", async () => {
  const args = ["simulate", "--bug", "lost-promise", "--schedules", "10"];
  const { code, stdout } = await nemcon(args);
  expect(code).toBe(1);
  expect(stdout).toMatch(/broken: paxos: A\d answers phase-1b/);
  expect(stdout).toContain("INVALID");
  const again = /Run it again: nemcon (.*)/.exec(stdout)?.[1]?.split(" ") ?? [];
  expect(again).toContain("lost-promise");
  expect((await nemcon(again)).code).toBe(1);
});

test("shows a broken takeover with its story and its command, and refuses options that takeovers lack", async () => {
  const takeovers = ["simulate", "--workload", "takeovers"];
  const { code, stdout } = await nemcon([...takeovers, "--seed", "19", "--bug", "repeat-over-any-row"]);
  expect(code).toBe(1);
  expect(stdout).toMatch(/serves P1 as incarnation 1[^]*broken: (told is kept|fenced)/);
  expect(stdout).toMatch(
    /again: nemcon simulate --workload takeovers --seed \d+ --schedules 1 --bug repeat-over-any-row/,
  );
  const refused = await nemcon([...takeovers, "--protocol", "3pc"]);
  expect(refused).toMatchObject({ code: 64, stderr: expect.stringContaining("leave out --protocol") });
});

test("writes a run as a trace that nemcon check reads", async () => {
  const file = join(directory, "run.ndjson");
  const args = ["simulate", "--protocol", "3pc", "--seed", "7", "--schedules", "1", "--trace", file];
  expect((await nemcon(args)).code).toBe(0);
  expect(readFileSync(file, "utf8").split("\n").length).toBeGreaterThan(20);
  expect((await nemcon(["check", file])).code).toBe(0);
});

test("a bug of another protocol is refused with a word", async () => {
  const { code, stderr } = await nemcon(["simulate", "--protocol", "2pc", "--bug", "lost-promise"]);
  expect(code).toBe(64);
  expect(stderr).toContain('"lost-promise" is a bug of paxos-commit');
});

test("what is known to be unsafe is never called valid", async () => {
  const simulate = (...more: string[]) => nemcon(["simulate", "--protocol", "3pc-plain", ...more]);
  const broken = await simulate("--schedules", "200");
  expect(broken.code).toBe(1);
  expect(broken.stdout).toContain('INVALID: 3pc-plain breaks "agreement"');
  const missed = await simulate("--schedules", "5");
  expect(missed.code).toBe(2);
  expect(missed.stdout).toContain("UNSAFE: 3pc-plain is not safe: atomicity breaks");
  const assumed = await simulate("--schedules", "50", "--faults", "crashes");
  expect(assumed.code).toBe(0);
  expect(assumed.stdout).toContain("HOLDS: as long as every message arrives in time. 3pc-plain is not safe");
  const explored = await nemcon("explore --protocol 3pc-plain --participants 1 --losses 0 --crashes 0".split(" "));
  expect(explored.code).toBe(0);
  expect(explored.stdout).toContain("HOLDS: within these budgets. Beyond them the protocol is not safe");
});
