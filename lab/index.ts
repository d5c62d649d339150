/**
 * Public API of the lab: the explorer, the judges, and the workloads that the demonstration, tests and benchmarks
 * share.
 */

export type { Bug } from "./bugs/index.ts";
export { eventsAbout } from "./check/about.ts";
export { judgeTrace, type Judgement } from "./check/judge.ts";
export { rules, withViolations, type Rule, type Violation } from "./check/rules.ts";
export { explore, type BrokenRule, type Exploration, type ExplorationBudget, type Reach } from "./explore/explore.ts";
export { COUNTED_TIMERS, withinBudgets, type Budget, type Budgets } from "./explore/machines/budgets.ts";
export { exploreMachines } from "./explore/machines/index.ts";
export { modelOf, type Model } from "./explore/machines/model.ts";
export { specNamed, specNames, type SpecName } from "./explore/specs/named.ts";
export { fromClone, loadBugs } from "./load-bugs.ts";
export { randomFor, SeededRandom, Zipfian } from "./random.ts";
export type { BrokenSchedule, Tally } from "./simulate/batch.ts";
export { names as protocolNames, safeRuns, type Protocols } from "./simulate/capabilities.ts";
export { simulate } from "./simulate/pool.ts";
export { replay, writeTrace, type Replayed } from "./simulate/replay.ts";
export type { FaultClass } from "./simulate/schedule/scheduled.ts";
export {
  defaultTimes as simulatedTimes,
  hasExternalDatabases,
  storageKinds,
  type StorageKind,
  type Store,
} from "./simulate/setting.ts";
export type { Host } from "./simulate/world/host.ts";
export type { CoordinatorHost } from "./simulate/world/hosts.ts";
export { World } from "./simulate/world/world.ts";
export { roughTime } from "./rough-time.ts";
export { latencyOf, percentile, Samples, spreadOf, type Latency, type Spread } from "./statistics.ts";
export { answerTo, askAgain } from "./workloads/answers.ts";
export { judge, openBooks, readBooks, type Books } from "./workloads/books.ts";
export { compareLedgers } from "./workloads/compare.ts";
export { coreWorkloads, type KeyDistribution, type KeyValueOptions } from "./workloads/key-value-draws.ts";
export { KeyValue } from "./workloads/key-value.ts";
export { workloadNamed, workloadNames } from "./workloads/named.ts";
export { oneShot } from "./workloads/one-shot.ts";
export { bankNames, workloadParticipants } from "./workloads/participants.ts";
export { SqlScript } from "./workloads/script/script.ts";
export { mix, SmallBank, type SmallBankOptions } from "./workloads/smallbank.ts";
export { WorkGate, type WantedWork } from "./workloads/work-gate.ts";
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
