/** Which replicas of the coordinators a participant dials. */

import { expect, test } from "vitest";
import { CoordinatorLinks } from "../../participant/coordinator-links.ts";

test("the link to a name's holder ends when the name has moved, and only then", () => {
  const dialled = new Set<string>();
  const ended: string[] = [];
  const links = {
    dial: (address: string) => void dialled.add(address),
    stopDialing: (address: string) => void (dialled.delete(address) && ended.push(address)),
    peerAt: () => null,
    peers: () => [],
  };
  const coordinators = new CoordinatorLinks(() => links, [], { after: () => ({ cancel: () => undefined }) });
  const hear = (address: string) => coordinators.take([{ node: "coordinator-1", role: "coordinator", address }]);
  hear("paused:1");
  hear("paused:1");
  expect([[...dialled], ended]).toEqual([["paused:1"], []]);
  hear("successor:1");
  expect([[...dialled], ended]).toEqual([["successor:1"], ["paused:1"]]);
});
