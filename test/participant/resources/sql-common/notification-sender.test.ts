import { expect, test, vi } from "vitest";
import { NotificationSender } from "../../../../participant/resources/sql-common/notification-sender.ts";
import { Refusal } from "../../../../participant/sql/refusal.ts";

test("commits cause no look in a database that has never notified", () => {
  const send = vi.fn<() => Promise<boolean>>();
  new NotificationSender(send, () => undefined).onCommit();
  expect(send).not.toHaveBeenCalled();
});

test("the sender goes on until it finds nothing, and from then on looks after each commit", async () => {
  const send = vi.fn<() => Promise<boolean>>().mockResolvedValueOnce(true).mockResolvedValue(false);
  const sender = new NotificationSender(send, () => undefined);
  sender.look();
  await expect.poll(() => send.mock.calls.length).toBe(2);
  sender.onCommit();
  await expect.poll(() => send.mock.calls.length).toBe(3);
});

test("looks take turns, go on after a lost connection, and report a refusal", async () => {
  const send = vi.fn<() => Promise<boolean>>();
  send.mockRejectedValueOnce(new Error("lost")).mockRejectedValue(new Refusal("LIMIT_EXCEEDED", "full"));
  const warnings: string[] = [];
  const sender = new NotificationSender(send, (text) => warnings.push(text));
  sender.look();
  sender.look();
  expect(send).toHaveBeenCalledOnce();
  await expect.poll(() => warnings).toEqual(["Recorded notifications are sent later: full"]);
});
