/** What ends a server that is told of by its machines: proof that a journal is not the latest. */

import { expect, test } from "vitest";
import { loggedObserver } from "../../../runtime/server/index.ts";
import type { Log } from "../../../runtime/base/telemetry/logs/index.ts";

const silent = { error: () => undefined } as unknown as Log;

test.each([
  ["a commit of what it never prepared", "lost-memory", "2pc", true],
  ["a second decision", "second-decision", "paxos-commit", true],
  ["a second decision of a protocol that contradicts itself", "second-decision", "3pc-plain", false],
  ["a message that makes no sense", "impossible-message", "2pc", false],
  ["a person's act against the decision", "heuristic", "3pc", false],
] as const)("%s: %s under %s", (_name, alarm, protocol, ends) => {
  const observer = loggedObserver(silent, null, (error) => {
    throw error;
  });
  const alarmed = (): void => observer.alarm("c.0001.00000001", alarm, "c sent commit", protocol);
  if (ends) expect(alarmed).toThrow(expect.objectContaining({ reason: "JOURNAL_RESTORED", exitCode: 70 }));
  else expect(alarmed).not.toThrow();
});
