/** Which timeouts a comparison's servers get from a file. */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { timeoutsText } from "../../../lab/compare/situation.ts";
import { timeoutFlags, timeoutsFrom } from "../../../lab/compare/timeouts.ts";

const directory = mkdtempSync(join(tmpdir(), "nemcon-timeouts-"));
afterAll(() => rmSync(directory, { recursive: true }));

function from(text: string) {
  const file = join(directory, "nemcon.yaml");
  writeFileSync(file, text);
  return timeoutsFrom(file);
}

test.each([
  "times: { decisionMs: 300 }",
  "times.decisionMs: 300",
  "node: a\ndatabase: ${UNSET}\ntimes: { decisionMs: 300ms }",
  "participant: { times: { decisionMs: 300 } }\nmachines: { m: { participants: { a: a.db } } }",
  "participant: { times: { decisionMs: 9 } }\nmachines: { m: { participants: { a: { times: { decisionMs: 300 } } } } }",
])("%j changes that timeout, and leaves the others as shipped", (text) => {
  const shipped = timeoutFlags(timeoutsFrom("shipped"), "participant");
  const changed = timeoutFlags(from(text), "participant").filter((flag) => !shipped.includes(flag));
  expect(changed).toEqual(["--times-decision-ms=300"]);
});

test.each([
  ["time: { decisionMs: 300 }", "unknown key time"],
  ["times: { decision: 300 }", "unknown key times.decision"],
  ["coordinator: { times: { decisionMs: 300 } }", "unknown key times.decisionMs"],
  ["times: { decisionMs: soon }", /^(?![^]*--times)[^]*times.decisionMs/],
  ["machines: { m: { times: { decisionMs: 300 } } }", "under a machine"],
  ["machines: { m: { participants: { a: { time: { decisionMs: 300 } } } } }", "unknown key time"],
  ["[1]", "no configuration"],
  ["machines: { m: { participants: { a: a.db, b: { times: { decisionMs: 300 } } } } }", "different timeouts"],
])("%j is refused", (text, why) => {
  expect(() => from(text)).toThrow(why);
});

test("the first screen gives the wait that the limit on retries leaves", () => {
  expect(timeoutsText(from("times: { decisionMs: 30000 }"))).toMatch(/: 5000 ms, by times.retryCapMs,.* 30000 ms more/);
});
