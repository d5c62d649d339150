/**
 * Public API of the lab: the explorer, the judges, and the workloads that the demonstration, tests and benchmarks
 * share.
 */

export { judgeTrace, type Judgement } from "./check/judge.ts";
export { eventsAbout } from "./check/about.ts";
export { withViolations } from "./check/rules.ts";
export { rules, type Rule, type Violation } from "./check/rules.ts";
export { BranchWatch, type BranchTimes } from "./compare/branch-times.ts";
export { comparedFaultNames, comparedFaults, moments, type ComparedFaultName, type Moment } from "./compare/faults.ts";
export { FixedRateLoad, type TimedAnswer } from "./compare/fixed-rate-load.ts";
export { LinkProxies, type LinkCondition } from "./compare/link-proxies.ts";
export { SmallDisk } from "./compare/small-disk.ts";
export { shareOf } from "./compare/message-shares.ts";
export { compared, type ComparedRun, type RunVerdict, type SeenRun } from "./compare/run.ts";
export { explore, type BrokenRule, type ExplorationBudget, type Exploration, type Reach } from "./explore/explore.ts";
export { COUNTED_TIMERS, withinBudgets, type Budget, type Budgets } from "./explore/machines/budgets.ts";
export { exploreMachines } from "./explore/machines/index.ts";
export { modelOf, type Model } from "./explore/machines/model.ts";
export { specNamed, specNames, type SpecName } from "./explore/specs/named.ts";
export type { Bug } from "./bugs/index.ts";
export { loadBugs } from "./load-bugs.ts";
export type { BrokenSchedule, Tally } from "./simulate/batch.ts";
export { names as protocolNames, safeRuns, type Protocols } from "./simulate/capabilities.ts";
export type { Host } from "./simulate/world/host.ts";
export type { CoordinatorHost } from "./simulate/world/hosts.ts";
export { simulate } from "./simulate/pool.ts";
export type { FaultClass } from "./simulate/schedule/scheduled.ts";
export { defaultTimes as simulatedTimes, type Store } from "./simulate/setting.ts";
export { World } from "./simulate/world/world.ts";
export { replay, type Replayed } from "./simulate/replay.ts";
export { randomFor, SeededRandom, Zipfian } from "./random.ts";
export { latencyOf, percentile, Samples, spreadOf, type Latency, type Spread } from "./statistics.ts";
export { writeTrace } from "./simulate/replay.ts";
export { answerTo, askAgain } from "./workloads/answers.ts";
export { judge, openBooks, readBooks, type Books } from "./workloads/books.ts";
export { KeyValue } from "./workloads/key-value.ts";
export { coreWorkloads, type KeyDistribution, type KeyValueOptions } from "./workloads/key-value-draws.ts";
export { workloadNamed, workloadNames } from "./workloads/named.ts";
export { SqlScript } from "./workloads/script/script.ts";
export { mix, SmallBank, type SmallBankOptions } from "./workloads/smallbank.ts";
export type {
  Answered,
  Bank,
  Interactive,
  Job,
  JobBranch,
  Judge,
  OneShot,
  Refused,
  Verdict,
  Workload,
} from "./workloads/workload.ts";
export { storageKinds, type StorageKind } from "./simulate/setting.ts";
export { oneShot } from "./workloads/one-shot.ts";
