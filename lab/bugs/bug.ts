/** A planted bug: one deliberate error in a protocol, to test that the judges find it. No shipped code contains it. */

import type { ProtocolName } from "../../protocols/index.ts";
import type { Budgets } from "../explore/machines/budgets.ts";
import type { Vote } from "../explore/machines/model.ts";
import type { FaultClass, WorkloadKind } from "../simulate/schedule/scheduled.ts";
import type { RuleName } from "../simulate/checks/judges.ts";
import type { PlantedInPorts } from "../simulate/setting.ts";
import type { Wrapped } from "./machines.ts";

export interface Explored extends Budgets {
  /** The possible votes of the participants. */
  readonly votes?: readonly Vote[];
}

export interface Bug {
  /** The name for command lines. */
  readonly name: string;
  /** What is wrong, in a sentence for people. */
  readonly what: string;
  readonly protocol: ProtocolName;
  /** The state machines, with the error added from outside. Either this or `ports` is there. */
  readonly machines?: Wrapped;
  /** The error in what the state machines run on. */
  readonly ports?: PlantedInPorts;
  /** At least one of these rules must be reported as broken: rules whose violations users would notice. */
  readonly seenBy: readonly RuleName[];
  /** The bug shows only in runs that mix all protocols. */
  readonly mixed?: true;
  /** The workload whose schedules find the bug; absent: `operations`. */
  readonly workload?: WorkloadKind;
  /** The faults that are needed to find the bug; absent: those under which its protocol is guaranteed to work. */
  readonly faults?: FaultClass;
  /**
   * Absent: random schedules find the bug. `explorer`: it takes a chain of events that only an exhaustive search finds.
   */
  readonly foundBy?: "explorer";
  /** The small model in which the explorer finds the bug; absent: the default model. */
  readonly explored?: Explored;
  /** The bug also breaks the order of writes and sends, which is always noticed at once. */
  readonly writeAhead?: true;
}
