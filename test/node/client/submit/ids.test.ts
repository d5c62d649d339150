/** Ids that a client stamps its submits with. */
import { expect, test } from "vitest";
import { Ids } from "../../../../coordinator/ids/ids.ts";
import { coordinatorOf, IdSupply, textOf } from "../../../../node/client/submit/ids.ts";

const form = { group: "k3f9x2ab", groupProtocols: ["", "paxos-commit"] };

function take(supply: IdSupply, protocol: string): string | null {
  const id = supply.take();
  return id && textOf(id, protocol);
}

test("the ids of a block are the ones that its coordinator will know, each once", () => {
  const ids = new Ids("coordinator-1", 7);
  const supply = new IdSupply();
  supply.add({ ...ids.openBlock(3), ...form });
  supply.add({ ...ids.openBlock(2), ...form });
  const taken = Array.from({ length: 5 }, (_, at) => take(supply, at % 2 === 0 ? "2pc" : ""));
  expect(taken.map((id) => ids.use(id ?? ""))).toEqual([true, true, true, true, true]);
  expect(take(supply, "")).toBe(null);
});

test("an id names the acceptors' group under the protocols that have one", () => {
  const supply = new IdSupply();
  supply.add({ prefix: "c.0001.", first: 1, count: 3, step: 1, ...form });
  expect(["", "2pc", "paxos-commit"].map((protocol) => take(supply, protocol))).toEqual([
    "c.0001.00000001-k3f9x2ab",
    "c.0001.00000002",
    "c.0001.00000003-k3f9x2ab",
  ]);
});

test("an id that was not begun with is the next one under any protocol, so that none is left unused", () => {
  const supply = new IdSupply();
  supply.add({ prefix: "c.0001.", first: 35, count: 2, step: 1, ...form });
  const first = supply.take()!;
  expect(textOf(first, "paxos-commit")).toBe("c.0001.0000000z-k3f9x2ab");
  supply.giveBack(first);
  expect(["2pc", "2pc", "2pc"].map((protocol) => take(supply, protocol))).toEqual([
    "c.0001.0000000z",
    "c.0001.00000010",
    null,
  ]);
});

test("an id names its coordinator", () => {
  expect(["c-1.0001.00000001", "nonsense", ""].map(coordinatorOf)).toEqual(["c-1", "", ""]);
});
