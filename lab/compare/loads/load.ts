/** The transactions of one protocol, whichever databases they change and whoever begins them. */

import type { ProtocolName } from "../../../protocols/index.ts";
import type { Judge, Verdict, WantedWork, Workload } from "../../index.ts";

export interface LoadJudge extends Pick<Judge, "hear"> {
  verdict(): Verdict | Promise<Verdict>;
}

export interface ProtocolLoad extends Pick<Workload, "next"> {
  readonly protocol: ProtocolName;
  /** Starts a run, while no transaction is under way. */
  begin(): LoadJudge;
  /** Resolves when a transaction has done its work. It asks for its commit only after `release`. */
  hold(wanted: WantedWork): Promise<void>;
  release(): Promise<void> | void;
}
