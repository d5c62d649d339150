/** Which replicas of the coordinators a participant dials. */

import { expect, onTestFinished, test } from "vitest";
import { CoordinatorLinks } from "../../participant/coordinator-links.ts";
import { TestNode } from "../runtime/net/link/node.ts";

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

test("a load balancer's link gives way to the direct one, and is dialled again when no replica is linked", async () => {
  const replica = started("c1", "coordinator");
  const direct = await replica.listen();
  const balancer = await started("c1", "coordinator").listen();
  const participant = started("stock", "participant");
  const looks: (() => void)[] = [];
  const after = (_ms: number, look: () => void) => {
    looks.push(look);
    return { cancel: () => undefined };
  };
  const coordinators = new CoordinatorLinks(() => participant.links, [balancer], { after });
  coordinators.dialConfigured();
  await participant.next("up");
  coordinators.take([{ node: "c1", role: "coordinator", address: direct }]);
  expect(participant.links.peerAt(balancer)).toBeNull();
  await participant.next("up");
  expect(coordinators.named.map((node) => coordinators.placeOf(node))).toEqual([`c1@${direct}`]);
  coordinators.drop(["c1"]);
  expect([participant.links.isUp("c1"), coordinators.placeOf("c1")]).toEqual([false, "c1"]);
  for (let left = 2; left > 0; left -= 1) looks.shift()!();
  await participant.next("up");
  expect(participant.links.peerAt(balancer)).toBe("c1");
});

function started(...options: ConstructorParameters<typeof TestNode>): TestNode {
  const node = new TestNode(...options);
  onTestFinished(() => node.close());
  return node;
}

function participantOf(configured: string) {
  const participant = started("stock", "participant");
  const scheduler = { after: () => ({ cancel: () => undefined }) };
  const coordinators = new CoordinatorLinks(() => participant.links, [configured], scheduler);
  const hear = (address: string) => coordinators.take([{ node: "c1", role: "coordinator", address }]);
  return { participant, coordinators, hear };
}

test("a link to a configured address stays when a roster names its replica there, until the name moves", async () => {
  const address = await started("c1", "coordinator").listen();
  const { participant, coordinators, hear } = participantOf(address);
  coordinators.dialConfigured();
  await participant.next("up");
  hear(address);
  hear(address);
  expect(participant.logged).toEqual(["Linked with coordinator c1"]);
  hear(await started("c1", "coordinator").listen());
  expect(participant.links.isUp("c1")).toBe(false);
});

test("a late connection to a configured address does not replace the link to the same replica", async () => {
  let hellos = 0;
  const admit = () => {
    hellos += 1;
    return { ok: true } as const;
  };
  const address = await started("c1", "coordinator", { admit }).listen();
  const { participant, coordinators, hear } = participantOf(address);
  hear(address);
  await participant.next("up");
  // The configured address is dialled a second time only when its first connection has been given up.
  const dialAgain = (): number => {
    coordinators.dialConfigured();
    return hellos;
  };
  await expect.poll(dialAgain).toBeGreaterThanOrEqual(3);
  expect(participant.logged).toEqual(["Linked with coordinator c1"]);
});

test("a name's next holder at a configured address replaces the link to its paused holder", async () => {
  const starts = [1, 2].map((incarnation) => ({ incarnation, boot: incarnation, sequence: 0 }));
  const address = await started("c1", "coordinator", { starts }).listen();
  const { participant, coordinators, hear } = participantOf(address);
  hear(await started("c1", "coordinator").listen());
  await participant.next("up");
  coordinators.dialConfigured();
  await participant.next("up");
  expect(participant.links.peerAt(address)).toBe("c1");
});
