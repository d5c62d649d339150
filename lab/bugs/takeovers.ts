/** Planted bugs of shared journals (lab/takeovers/). Each has its twin in spec/mutations/. */

import { usage } from "../../runtime/errors/index.ts";
import {
  SimulatedLogs,
  SimulatedServer,
  type PlantedInTakeovers,
  type SimulatedSession,
  type TakeoverRule,
} from "../takeovers/index.ts";

export interface TakeoverBug {
  readonly name: string;
  readonly what: string;
  readonly planted: PlantedInTakeovers;
  /** At least one of these rules must be reported as broken. */
  readonly seenBy: readonly TakeoverRule[];
}

class WithoutPredecessor extends SimulatedLogs {
  protected override isPredecessor(): boolean {
    return true;
  }
}

class OverAnyRow extends SimulatedLogs {
  protected override isOwn(): boolean {
    return true;
  }
}

class BegunAnew extends SimulatedLogs {
  protected override mayBegin(): boolean {
    return true;
  }
}

class WithoutCheck extends SimulatedServer {
  protected override generationOf(owner: string, reader: SimulatedSession): number | undefined {
    const generation = super.generationOf(owner, reader);
    return generation === undefined ? undefined : Math.min(generation, reader.node.incarnation);
  }
}

class SessionsStay extends SimulatedServer {
  protected override sessionsSeenBy(session: SimulatedSession): SimulatedSession[] {
    return super.sessionsSeenBy(session).filter(({ locks }) => locks.size > 0);
  }
}

export const takeoverBugs: readonly TakeoverBug[] = [
  {
    name: "append-without-predecessor",
    what: "a row is appended wherever its number is free, also among rows that were deleted after a copy",
    planted: { logs: WithoutPredecessor },
    seenBy: ["fenced is silent"],
  },
  {
    name: "repeat-over-any-row",
    what: "an append that finds another holder's row takes it for its own",
    planted: { logs: OverAnyRow },
    seenBy: ["fenced is silent"],
  },
  {
    name: "tell-before-append",
    what: "what a turn sends leaves before its append has returned",
    planted: {
      changeHolder: (holder) =>
        void Object.defineProperty(holder, "durableCount", { get: () => holder.writtenCount, set() {} }),
    },
    seenBy: ["told is kept"],
  },
  {
    name: "log-begun-anew",
    what: "a late claim of a new name succeeds after the log's first rows were deleted",
    planted: { logs: BegunAnew },
    seenBy: ["told is kept"],
  },
  {
    name: "session-without-check",
    what: "a new session does not notice that a later incarnation has served the database",
    planted: { server: WithoutCheck },
    seenBy: ["fenced database"],
  },
  {
    name: "earlier-sessions-stay",
    what: "a successor ends only the session that has the lock, and not those of branches",
    planted: { server: SessionsStay },
    seenBy: ["fenced database"],
  },
];

/** @throws NemconError USAGE where no bug has this name */
export function takeoverBugNamed(name: string): TakeoverBug {
  const bug = takeoverBugs.find((each) => each.name === name);
  if (bug !== undefined) return bug;
  throw usage(
    `No bug of takeovers is called "${name}". There are: ${takeoverBugs.map((each) => each.name).join(", ")}.`,
  );
}
