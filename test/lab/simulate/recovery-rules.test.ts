/** Which outcome of a convoy's member the judge of journals lets follow another. */

import { expect, test } from "vitest";
import { memberOutcome } from "../../../coordinator/convoys/outcomes.ts";
import { RecoveryRules } from "../../../lab/simulate/checks/recovery-rules.ts";
import { World } from "../../../lab/simulate/world/world.ts";

const member = memberOutcome("C.0001.00000009", ["P1", "P2"]);
const bare = { ...member, detail: "", participants: [] };

test.each([
  ["a bare commit may gain its convoy", bare, member, 0],
  ["but no other detail", bare, { ...member, detail: "other" }, 1],
  ["a member may not lose its convoy", member, bare, 1],
  ["or change it", member, memberOutcome("C.0001.00000008", ["P1", "P2"]), 1],
  ["a commit of its own may not become a member's", { ...member, detail: "" }, member, 1],
  ["nor may an abort", { ...bare, outcome: "aborted" }, member, 1],
] as const)("%s", (_name, before, after, count) => {
  const violations: string[] = [];
  const rules = new RecoveryRules((what) => void violations.push(what));
  const world = new World({}, []);
  world.startAll();
  rules.watch(world);
  const about = { kind: "closed", transaction: "C.0001.00000001", protocol: "paxos-commit", atMs: 0 } as const;
  for (const outcome of [before, after])
    rules.wrote("C", { sequence: 1, entries: [{ ...about, outcome }], volatile: null });
  expect(violations).toHaveLength(count);
});
