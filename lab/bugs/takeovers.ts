/** Planted bugs of shared journals (lab/takeovers/). Those of the log and the fence have twins in protocols/spec/mutations/. */

import { usage } from "../../runtime/base/errors/index.ts";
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

/** The holder leaves the changes of one table out of its log. */
function withoutTable(table: string): PlantedInTakeovers {
  return {
    changeHolder: (holder) => {
      const body = holder["body"];
      const add = body.add.bind(body);
      body.add = (change) => void (("table" in change && change.table === table) || add(change));
    },
  };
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
  {
    name: "rewind-unnoticed",
    what: "a replica takes a journal from the store without comparing it with what the store has confirmed",
    planted: { changeReplica: (replica) => void (replica["witness"].lossOf = () => null) },
    seenBy: ["told is kept"],
  },
  {
    name: "cut-off-holder-stays",
    what: "a holder keeps its name as long as it reaches the store",
    planted: { changeReach: (reach) => ({ ...reach, needs: () => [] }) },
    seenBy: ["termination"],
  },
  {
    name: "offer-without-probe",
    what: "a standby offers to take over without trying what the holder can't reach",
    planted: {
      changeReach: (reach) => ({ ...reach, lacks: (needs) => reach.lacks(reach.needs().length > 0 ? needs : []) }),
    },
    seenBy: ["no flapping"],
  },
  ...(["keys", "messages", "locks"] as const).map((table) => ({
    name: `${table}-not-shared`,
    what: `${table} are written to the holder's cache, and not to the log`,
    planted: withoutTable(`nemcon_${table}`),
    seenBy: [table],
  })),
];

/** @throws NemconError USAGE where no bug has this name */
export function takeoverBugNamed(name: string): TakeoverBug {
  const bug = takeoverBugs.find((each) => each.name === name);
  if (bug !== undefined) return bug;
  throw usage(
    `No bug of takeovers is called "${name}". There are: ${takeoverBugs.map((each) => each.name).join(", ")}.`,
  );
}
