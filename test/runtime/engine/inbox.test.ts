/** What waits for a reserved id. */

import { beforeEach, expect, test } from "vitest";
import { Inbox, REFUSED_MS, type InboxJob } from "../../../runtime/engine/turn/inbox.ts";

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

test("a refused message stays refused", () => {
  expect(released([message("C", REFUSED_MS), message("C", 2)])).toEqual([message("C", REFUSED_MS)]);
});

test("messages are dropped whether they are queued or held, unless they are refused", () => {
  inbox.admit(message("C", 1));
  inbox.admit(message("C2", REFUSED_MS));
  inbox.add(message("C", 2));
  inbox.dropMessages(() => true);
  expect(released()).toEqual([message("C2", REFUSED_MS)]);
});
