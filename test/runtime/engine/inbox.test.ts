/** Inputs that are postponed. */

import { beforeEach, expect, test } from "vitest";
import { Inbox, type InboxJob } from "../../../runtime/engine/turn/inbox.ts";

const id = "C.0001.00000001";
let inbox: Inbox;

beforeEach(() => {
  inbox = new Inbox(() => undefined);
  inbox.reserve(id);
});

function message(from: string, expiresAtMs: number): InboxJob {
  const input = { kind: "message", from, body: { kind: "pending" }, expired: false } as const;
  return { id, protocol: "2pc", input, expiresAtMs, fresh: false, began: 0 };
}

function released(held: readonly InboxJob[] = []): readonly InboxJob[] {
  for (const job of held) inbox.admit(job);
  inbox.endReservation(id);
  return inbox.take();
}

test("a repeated message is held once, in its first place and with its last deadline", () => {
  const others: InboxJob[] = [message("P2", 2), { ...message("C", 3), protocol: "3pc" }];
  expect(released([message("C", 1), ...others, message("C", 4)])).toEqual([message("C", 4), ...others]);
});

test("a link's last state replaces its earlier one, and each caller's input is kept", () => {
  const job = (input: InboxJob["input"]): InboxJob => ({ ...message("C", 1), input });
  const link = (node: string, suspected: boolean) => job({ kind: "suspicion", node, suspected });
  const [closed, ask] = [job({ kind: "closed" }), job({ kind: "ask", reply: 1 })];
  const held = [link("C", true), link("P2", true), closed, ask, link("C", false), closed, ask];
  expect(released(held)).toEqual([link("C", false), link("P2", true), closed, ask, ask]);
});

test("a postponed input is queued again once, and only with its own transaction", () => {
  inbox.postpone(message("C", 1));
  inbox.release("C.0001.00000002");
  expect(inbox.take()).toEqual([]);
  inbox.release(id);
  inbox.release(id);
  expect(inbox.take()).toEqual([message("C", 1)]);
});

test("messages are dropped whether they are queued or postponed, and other inputs stay", () => {
  const closed: InboxJob = { ...message("C", 1), input: { kind: "closed" } };
  inbox.admit(message("C", 1));
  inbox.admit(closed);
  inbox.add(message("C", 2));
  inbox.dropMessages(() => true);
  expect(released()).toEqual([closed]);
});
