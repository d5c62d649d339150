/**
 * Mistakes in the shipped code beside the machines, each of them one line or one method: simulations find them by rules
 * that know nothing of it.
 */
import { afterEach, expect, test, vi } from "vitest";
import { Admission } from "../../../coordinator/admission/admission.ts";
import { InteractiveTransactions } from "../../../coordinator/transactions/interactive.ts";
import { OpenTransactions } from "../../../coordinator/transactions/open-transactions.ts";
import type { Protocols } from "../../../lab/simulate/capabilities.ts";
import { found, type RuleName } from "../../../lab/simulate/checks/judges.ts";
import { runSchedule } from "../../../lab/simulate/run.ts";
import { drawSchedule } from "../../../lab/simulate/schedule/schedule.ts";
import type { WorkloadKind } from "../../../lab/simulate/schedule/scheduled.ts";
import { Deliveries } from "../../../participant/messaging/deliveries.ts";
import { TableWork } from "../../../participant/tables/operations.ts";
import { Engine } from "../../../runtime/engine/index.ts";
import { LockWaits } from "../../../runtime/engine/locks/waits.ts";
import { packResults, type OperationResult } from "../../../runtime/base/values/index.ts";
import { keptSeed } from "../kept-seeds.ts";

interface Mistake {
  readonly what: string;
  readonly rule: RuleName;
  readonly protocol: Protocols;
  readonly workload?: WorkloadKind;
  readonly plant: () => void;
}

const mistakes: readonly Mistake[] = [
  {
    what: "nobody who waits for a lock is woken",
    rule: "progress",
    protocol: "2pc",
    plant: () => vi.spyOn(LockWaits.prototype, "freed").mockImplementation(() => undefined),
  },
  {
    what: "work that is under way does not keep a transaction from being idle",
    rule: "progress",
    protocol: "2pc",
    plant: () => vi.spyOn(OpenTransactions.prototype, "isBusy").mockReturnValue(false),
  },
  {
    what: "what was admitted is never given back",
    rule: "at rest",
    protocol: "2pc",
    plant: () => vi.spyOn(Admission.prototype, "leave").mockImplementation(() => undefined),
  },
  {
    what: "a full coordinator refuses nobody who begins a transaction",
    rule: "limits",
    protocol: "2pc",
    plant: () => vi.spyOn(Admission.prototype, "checkBegin").mockImplementation(() => undefined),
  },
  {
    what: "branches of a coordinator that is gone stay open",
    rule: "progress",
    protocol: "2pc",
    plant: () => vi.spyOn(Engine.prototype, "abortUnpreparedBefore").mockImplementation(() => undefined),
  },
  {
    what: "a participant forgets its branches when it says that nothing is open",
    rule: "earlier ids",
    protocol: "paxos-commit",
    plant: () => vi.spyOn(Engine.prototype, "openIds").mockReturnValue([]),
  },
  {
    what: "an abort is the answer to a request with a key, whatever participants know of an earlier one",
    rule: "equal answers",
    protocol: "mixed",
    workload: "messages",
    plant: () =>
      vi
        .spyOn(InteractiveTransactions.prototype, "read")
        .mockImplementation((_participant, _work, _timeoutMs, told) => told({ kind: "done", result: packResults([]) })),
  },
  {
    what: "the token of a lock is not compared",
    rule: "fencing",
    protocol: "mixed",
    workload: "messages",
    plant: () =>
      vi
        .spyOn(TableWork.prototype as unknown as { fence(): OperationResult }, "fence")
        .mockReturnValue({ rowsAffected: 1, columns: [], rows: [] }),
  },
  {
    what: "who gives out messages does not hear that a consumer has moved",
    rule: "taken once",
    protocol: "mixed",
    workload: "messages",
    plant: () =>
      vi
        .spyOn(Deliveries.prototype as unknown as { applyCursor(): void }, "applyCursor")
        .mockImplementation(() => undefined),
  },
];

afterEach(() => vi.restoreAllMocks());

test.each(mistakes)("$rule: $what", async ({ what, rule, protocol, workload, plant }) => {
  const draw = (seed: number) => drawSchedule(protocol, seed, workload && { workload });
  plant();
  const seed = await keptSeed("mistakes", what, async (each) => {
    const { violations } = await runSchedule(draw(each), { until: [rule] });
    return found(violations, [rule]) !== null;
  });
  vi.restoreAllMocks();
  expect((await runSchedule(draw(seed))).violations, `seed ${seed} without the mistake`).toEqual([]);
});
