/** The faults under which protocols are compared, in words for people. */

/** At which moment of a transaction a fault strikes. */
export const moments = {
  working: "a transaction has changed its rows, and has not asked for the commit yet",
  prepared: "a participant has voted yes, and its vote is in flight",
  voted: "all participants have voted yes, and the coordinator's next message is in flight",
  decided: "the coordinator has decided, and its decision is in flight",
} as const;

export type Moment = keyof typeof moments;

export interface ComparedFault {
  /** What a person would say. */
  readonly title: string;
  /** The beginning of a sentence about what followed. */
  readonly when: string;
  readonly what: string;
  /** null: it strikes whatever is under way. */
  readonly at: Moment | null;
  /** A server is started again, and its code has to be compiled anew. */
  readonly restarts: boolean;
}

export const comparedFaults = {
  none: {
    title: "no fault",
    when: "While everything worked",
    what: "everything works",
    at: null,
    restarts: false,
  },
  "coordinator-loss": {
    title: "the coordinator is lost",
    when: "When the coordinator was lost",
    what: "the coordinator's process is killed, and comes back after the outage",
    at: "decided",
    restarts: true,
  },
  "coordinator-crash": {
    title: "the coordinator crashes",
    when: "When the coordinator crashed",
    what: "the coordinator's process is killed, and starts again at once",
    at: "decided",
    restarts: true,
  },
  partition: {
    title: "the network is cut",
    when: "When the network was cut",
    what: "the coordinator and one participant lose their connection to all other servers, until the partition heals",
    at: "voted",
    restarts: false,
  },
  "one-way-partition": {
    title: "the coordinator's messages are lost",
    when: "When the coordinator's messages were lost",
    what: "a one-way partition drops every message from the coordinator to other servers, while their messages still reach the coordinator until they close the connections",
    at: "voted",
    restarts: false,
  },
  pause: {
    title: "the coordinator is paused",
    when: "When the coordinator was paused",
    what: "the coordinator's process is suspended, as when its machine swaps or is migrated, and then resumes as if nothing had happened",
    at: "prepared",
    restarts: false,
  },
  "participant-crash": {
    title: "a participant crashes",
    when: "When a participant crashed",
    what: "the process of one participant is killed, and starts again at once",
    at: "prepared",
    restarts: true,
  },
  "acceptor-loss": {
    title: "an acceptor is lost",
    when: "When an acceptor was lost",
    what: "one of the servers that keep votes under Paxos Commit is killed, and comes back after the outage",
    at: "prepared",
    restarts: true,
  },
  "slow-link": {
    title: "the coordinator is far away",
    when: "When the coordinator was far away",
    what: "messages between the coordinator and all other servers take 100 ms each way",
    at: null,
    restarts: false,
  },
  "slow-disk": {
    title: "the coordinator's disk is slow",
    when: "When the coordinator's disk was slow",
    what: "each forced write of the coordinator takes 100 ms more",
    at: null,
    restarts: false,
  },
  "full-disk": {
    title: "the coordinator's disk is full",
    when: "When the coordinator's disk was full",
    what: "another program fills the disk on which the coordinator keeps its journal, and deletes its files after the outage",
    at: "prepared",
    restarts: false,
  },
  "early-coordinator-loss": {
    title: "the coordinator is lost before the vote",
    when: "When the coordinator was lost before the vote",
    what: "the coordinator's process is killed when a transaction has changed its rows and has not asked for the commit yet, and comes back after the outage",
    at: "working",
    restarts: true,
  },
  "machine-loss": {
    title: "a whole machine is lost",
    when: "When a whole machine was lost",
    what: "the coordinator, an acceptor and a participant with its database stop at once without closing their links, and come back after the outage",
    at: "decided",
    restarts: true,
  },
  "acceptor-majority-loss": {
    title: "most acceptors are lost",
    when: "When most acceptors were lost",
    what: "a majority of the servers that keep votes under Paxos Commit is killed, and comes back after the outage",
    at: "prepared",
    restarts: true,
  },
  "database-crash": {
    title: "a database crashes",
    when: "When a database crashed",
    what: "the PostgreSQL server of one participant crashes, and recovers with its prepared transactions after the outage",
    at: "decided",
    restarts: true,
  },
  mix: {
    title: "several faults follow each other",
    when: "When several faults followed each other",
    what: "four faults that the seed chooses strike one after the other, while the load goes on",
    at: null,
    restarts: true,
  },
} as const satisfies Readonly<Record<string, ComparedFault>>;

export type ComparedFaultName = keyof typeof comparedFaults;
export const comparedFaultNames = Object.keys(comparedFaults) as readonly ComparedFaultName[];

export type SingleFault = Exclude<ComparedFaultName, "none" | "mix">;

/** @param asked the moment of `--at`, if any @returns null: the fault as a whole aims at no moment */
export function momentOf(fault: ComparedFaultName, asked: Moment | null): Moment | null {
  const { at } = comparedFaults[fault];
  return fault === "none" || fault === "mix" || fault === "early-coordinator-loss" ? at : (asked ?? at);
}

export function strikesOnlyAcceptors(fault: ComparedFaultName): boolean {
  return fault === "acceptor-loss" || fault === "acceptor-majority-loss";
}
