/** What a restored coordinator keeps of its own entry about a service, and of the participants' entries. */

import { expect, test } from "vitest";
import { mergeServiceEntries, serviceOfNode } from "../../../cli/recovery/service-entries.ts";
import type { ServiceEntry } from "../../../runtime/engine/index.ts";

function entryOf(node: string, sinceMs: number, retired: readonly string[], service = "P"): ServiceEntry {
  return { kind: "service", service, node, sinceMs, retired, reason: "" };
}

const older = entryOf("P2", 2, ["P", "P1"]);
const newer = entryOf("P3", 3, ["P"]);
const merged = entryOf("P3", 3, ["P", "P1", "P2"]);

test.each([
  ["the participant", newer, older],
  ["the coordinator", older, newer],
])("the later node serves and all others are retired, if %s has the newer journal", (_, own, known) => {
  expect(mergeServiceEntries([own], [entryOf("Q1", 9, ["Q"], "Q"), known])).toEqual([merged]);
});

test("another participant may know later nodes than a participant's own backup", () => {
  expect(mergeServiceEntries([older, newer], [])).toEqual([merged]);
});

test("a node that both journals know is not retired", () => {
  expect(mergeServiceEntries([older], [entryOf("P2", 2, ["P"])])).toEqual([older]);
});

test("a retired service stays retired", () => {
  const retirement = entryOf("P2", 5, ["P", "P1", "P2"]);
  expect(mergeServiceEntries([older], [retirement])).toEqual([retirement]);
});

test("present and former nodes belong to their service, and any other node is its own", () => {
  expect(["P1", "P2", "X"].map((node) => serviceOfNode(node, [older]))).toEqual(["P", "P", "X"]);
});
