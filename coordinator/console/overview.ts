/** Joins the nodes' descriptions into the answer of GET /v1/cluster. */

import { aborts } from "../../runtime/base/errors/index.ts";
import { quantileMs } from "../../runtime/base/telemetry/metrics/index.ts";
import { isStuck } from "../../runtime/server/operator/index.ts";
import type { ClusterOverview, ConsumerView, NodeView } from "../../runtime/api/http/index.ts";
import { byRole, type Described, type Survey } from "./nodes.ts";
import { problemsOf } from "./problems.ts";

/** How old a consumer's next message may be, in milliseconds: where it fails or has no worker, and otherwise. */
const OLDEST_MS = { idle: 5_000, working: 60_000 } as const;

/** @param asking the address of the coordinator that has asked, for commands */
export function overviewOf(survey: Survey, asking: string): Omit<ClusterOverview, "node" | "caller" | "mayOperate"> {
  const { answers, unanswered } = survey;
  const each = <Item>(itemsOf: (answer: Described) => readonly Item[]): (Item & { participant: string })[] =>
    answers.flatMap((answer) => itemsOf(answer).map((item) => ({ participant: answer.service, ...item })));
  const consumers = each((answer) => answer.consumers).map((lag) => ({ ...lag, stuck: isBehind(lag) }));
  const silent = unanswered.map(({ reason: _reason, ...place }) => ({ ...place, ...NOT_KNOWN, service: place.node }));
  return {
    problems: problemsOf(survey, { consumers }, asking),
    nodes: [...answers.map(nodeOf), ...silent].toSorted(byRole),
    inDoubt: answers
      .flatMap(({ node, role, address, waiting }) =>
        waiting.map((one) => ({ node, role, address, ...one, forMs: Number(one.forMs) })),
      )
      .map((one) => ({ ...one, stuck: isStuck(one) }))
      .toSorted((a, b) => b.forMs - a.forMs),
    unanswered: [...unanswered],
    decisions: decisionsOf(answers),
    topics: each(({ topics }) => topics),
    consumers,
    locks: each(({ locks }) => locks),
    cutAt: answers.filter(({ hasMore }) => hasMore).map(({ service }) => service),
  };
}

const NOT_KNOWN = { software: "", answered: false, diskFull: null, waiting: null, database: null } as const;

function isBehind({ behind, workers, failures, oldestMs }: Omit<ConsumerView, "stuck">): boolean {
  return behind > 0 && oldestMs >= (failures > 0 || workers === 0 ? OLDEST_MS.idle : OLDEST_MS.working);
}

function nodeOf({ node, role, address, service, software, diskFull, waitingGroups, database }: Described): NodeView {
  const waiting = waitingGroups.reduce((sum, { stuck, count }) => sum + (stuck ? count : 0), 0);
  const view = { node, role, address, service, software, answered: true, why: "", diskFull, waiting };
  if (database === null) return { ...view, database };
  const { outage, outageMs: _, ...room } = database;
  return { ...view, database: { ...room, up: outage === "", why: outage } };
}

function decisionsOf(answers: readonly Described[]): ClusterOverview["decisions"] {
  const sums = { commitsPerSecond: 0, abortsPerSecond: 0 };
  const durations: number[] = [];
  const counts = new Map<string, number>();
  for (const decisions of answers.flatMap((answer) => answer.decisions ?? [])) {
    const seconds = Math.max(1, decisions.forMs / 1_000);
    sums.commitsPerSecond += decisions.committed / seconds;
    for (const [at, count] of decisions.durations.entries()) durations[at] = (durations[at] ?? 0) + count;
    for (const { reason, count } of decisions.aborts) {
      sums.abortsPerSecond += count / seconds;
      counts.set(reason, (counts.get(reason) ?? 0) + count);
    }
  }
  const byReason = Array.from(counts, ([reason, count]) => ({ reason, count, meaning: aborts[reason]?.meaning ?? "" }));
  return {
    ...sums,
    p50Ms: quantileMs(durations, 0.5),
    p99Ms: quantileMs(durations, 0.99),
    aborts: byReason.toSorted((a, b) => b.count - a.count),
  };
}
