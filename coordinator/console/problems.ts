/** What is wrong in a cluster, grouped by cause, and what to do about it. The gravest comes first. */

import { aborts } from "../../runtime/base/errors/index.ts";
import { duration, STANDBYS_FIRST } from "../../runtime/base/text/index.ts";
import type { ClusterProblem, ClusterOverview, ConsumerView, Step } from "../../runtime/api/http/index.ts";
import { isSilent, type Described, type Survey, type Unanswered } from "./nodes.ts";
import { neverServed, processProblems } from "./process-problems.ts";
import { counted, databaseName, listed, placeOf, sentence, step } from "./words.ts";

type Group = Described["waitingGroups"][number] & { readonly at: Described };
type Streak = NonNullable<Described["decisions"]>["streaks"][number];
type Told = Pick<ClusterProblem, "kind" | "title" | "why" | "next"> & Partial<ClusterProblem>;

/** Aborts are a problem from this share of all decisions on, and from this number. The alert NemconManyAborts has the same share. */
const ABORTS = { share: 0.25, least: 10 } as const;

export function problemsOf(survey: Survey, view: Pick<ClusterOverview, "consumers">, asking: string): ClusterProblem[] {
  const { answers, unanswered } = survey;
  const groups = answers.flatMap((at) =>
    at.waitingGroups.filter(({ stuck }) => stuck).map((group) => ({ ...group, at })),
  );
  const { heuristic, orphaned, active, waiting } = Object.groupBy(groups, ({ state, detail, coordinatorConnected }) =>
    state === "heuristic" || state === "orphaned" || (state === "active" && detail === "" && coordinatorConnected)
      ? state
      : "waiting",
  );
  const streaks = unexplainedStreaks(survey);
  return [
    ...heuristics(heuristic ?? []),
    ...orphans(orphaned ?? []),
    ...answers.flatMap(ofNode),
    ...Array.from(Map.groupBy(waiting ?? [], ({ coordinator }) => coordinator).values(), (own) => inDoubt(own, survey)),
    ...unanswered.map(silent),
    ...neverServed(answers, [...answers.map(({ service }) => service), ...unanswered.map(({ node }) => node)]),
    ...processProblems(answers),
    ...answers.flatMap((answer) => unlinked(answer, answers)),
    ...Array.from(Map.groupBy(active ?? [], ({ coordinator }) => coordinator).values(), (own) =>
      longOpen(own, answers, asking),
    ),
    ...view.consumers.flatMap((consumer) => ofConsumer(consumer, asking)),
    ...streaks.map((streak) => commitsNothing(streak, asking)),
    ...manyAborts(answers, streaks, asking),
  ].map((told) => ({ forMs: null, transaction: "", count: 0, consumer: null, ...told }));
}

/** A transaction waits at several nodes, and large groups do not list their ids. */
function sumOf(groups: readonly Group[]): { oldest: Group; where: string; count: number; isExact: boolean } {
  const byNode = [...Map.groupBy(groups, ({ at }) => at)];
  const counts = byNode.map(([, own]) => own.reduce((sum, { count }) => sum + count, 0));
  // The stuck ones are the oldest, and come first.
  const known = byNode.map(([{ waiting }, own], at) =>
    waiting.filter((each) => own.some((group) => isOf(group, each))).slice(0, counts[at]),
  );
  const ids = new Set(known.flat().map(({ transaction }) => transaction));
  return {
    oldest: groups.reduce((one, other) => (other.longestMs > one.longestMs ? other : one)),
    where: listed(byNode.map(([{ node }]) => node)),
    count: Math.max(ids.size, ...counts),
    isExact: byNode.length === 1 || known.every(({ length }, at) => length === counts[at]),
  };
}

function isOf(group: Group, { state, coordinator }: Described["waiting"][number]): boolean {
  return group.state === state && group.coordinator === coordinator;
}

function heuristics(groups: readonly Group[]): Told[] {
  if (groups.length === 0) return [];
  const { oldest, where, count, isExact } = sumOf(groups);
  return [
    {
      kind: "heuristic",
      title: `${isExact ? "" : "At least "}${counted(count, "transaction", ["has", "have"])} a heuristic outcome`,
      why: `A branch was ended without the decision or against it, so the databases may disagree. Listed at ${where}.`,
      forMs: oldest.longestMs,
      transaction: oldest.oldest,
      count,
      next: [
        step(
          "End each transaction's branches that are in doubt. Compare the data of its participants and repair it, then forget the outcome. This command lists the transactions:",
          "operator",
          "in-doubt",
          "--at",
          placeOf(oldest.at),
        ),
      ],
    },
  ];
}

function orphans(groups: readonly Group[]): Told[] {
  if (groups.length === 0) return [];
  const { oldest, where, count, isExact } = sumOf(groups);
  const next =
    "If the participant was restored, bring the coordinator back. Otherwise start the participant with its earlier journal. If that is impossible, find the decision, and end the branch in the database (docs/operate/recovery.md). This command lists the transactions:";
  return [
    {
      kind: "orphaned",
      title: `${isExact ? "" : "At least "}${counted(count, "transaction", ["is", "are"])} orphaned at ${where}`,
      why: "The database has a prepared branch that its participant's journal does not know. Rows stay locked meanwhile.",
      forMs: oldest.longestMs,
      transaction: oldest.oldest,
      count,
      next: [step(next, "operator", "in-doubt", "--at", placeOf(oldest.at))],
    },
  ];
}

function inDoubt(groups: readonly Group[], { answers, unanswered }: Survey): Told {
  const { oldest, where, count, isExact } = sumOf(groups);
  const { coordinator } = oldest;
  const successor = oldest.at.waiting.find((each) => each.coordinator === coordinator)?.replacedBy ?? "";
  const isDead = ![...answers, ...unanswered.filter((each) => !isSilent(each))].some(
    ({ node }) => node === coordinator,
  );
  const isUndecided = groups.some(({ state }) => state === "in-doubt");
  const details = [...new Set(groups.map(({ detail }) => detail))].filter((detail) => detail !== "").slice(0, 3);
  const cause =
    successor === ""
      ? `The coordinator is ${coordinator}${isDead ? ", which does not answer" : ""}.`
      : `The coordinator was ${coordinator}, and ${successor} serves in its place from an older copy.`;
  const start = isDead
    ? `Start ${coordinator}${details.length > 0 ? ", and what else is missing" : ""}`
    : details.length > 0
      ? "Bring back what is missing"
      : `See what ${coordinator} waits for, such as a slow vote or a link`;
  const next =
    successor === ""
      ? `${start}: the waiting transactions then end automatically. End a branch manually only if nobody can know the decision. This command lists the waiting transactions:`
      : "Start every node that is missing. A transaction that still waits then has to be ended manually, the same way at each participant. This command lists the waiting transactions:";
  return {
    kind: "in-doubt",
    title: `${isExact ? "" : "At least "}${counted(count, "transaction", ["is", "are"])} ${isUndecided ? "in doubt" : "stuck"} at ${where}`,
    why: [
      cause,
      ...details.map(sentence),
      isUndecided ? "Rows stay locked meanwhile." : "Rows may stay locked meanwhile.",
    ].join(" "),
    forMs: oldest.longestMs,
    transaction: oldest.oldest,
    count,
    next: [step(next, "operator", "in-doubt", "--at", placeOf(oldest.at))],
  };
}

/** By `outageCause`: the server answers, so it is not down. */
const OUTAGES: Readonly<Record<string, readonly [state: string, remedy: string]>> = {
  replaced: [
    "has a recreated database, or an older copy",
    "In production, connect the participant to the database that has its commits, or repair the lost commits (docs/operate/recovery.md). In development, start afresh (docs/use/testing.md).",
  ],
  unusable: ["answers, but can't be used", "Remove that cause. The participant then resumes automatically."],
};

function ofNode({ node, service, database, diskFull, waitingGroups }: Described): Told[] {
  const found: Told[] = [];
  if (diskFull)
    found.push({
      kind: "disk",
      title: `The disk of ${node} is full`,
      why: "New transactions that need this node are refused.",
      next: [step("Free some space. The node resumes within a second.")],
    });
  if (database === null) return found;
  const whose = `The ${databaseName(database.kind)} of ${service}`;
  const { outage, outageMs, preparedSlots: slots, serverConnections: connections } = database;
  const [state, remedy] = OUTAGES[database.outageCause] ?? [
    "is down",
    `Start the database, or repair the connection to it. ${service} then finishes the decided transactions: do not end prepared transactions in the database itself.`,
  ];
  // The oldest group comes first.
  const waiting = waitingGroups.filter((group) => group.state !== "heuristic");
  if (outage !== "")
    found.push({
      kind: "database",
      title: `${whose} ${state}`,
      why: `${sentence(outage)} New transactions there abort, and decided ones wait.`,
      forMs: outageMs,
      transaction: waiting[0]?.oldest ?? "",
      count: waiting.reduce((sum, { count }) => sum + count, 0),
      next: [step(remedy)],
    });
  if (slots !== null && slots.size > 0 && slots.free === 0)
    found.push({
      kind: "database",
      title: `${whose} can prepare no more transactions`,
      why: `All ${slots.size} of max_prepared_transactions are taken, so transactions over several databases abort.`,
      next: [
        step(
          `pg_prepared_xacts lists the prepared transactions, including those of other programs. Bring back the nodes that transactions in doubt wait for. If no prepared transaction is old, raise max_prepared_transactions and restart the server. ${STANDBYS_FIRST}`,
        ),
      ],
    });
  if (connections?.free === 0)
    found.push({
      kind: "database",
      title: `${whose} has no free connection`,
      why: `All ${connections.size} connections are in use, so ${service} can't open any more.`,
      next: [step(`Close idle connections of other programs, or raise max_connections. ${STANDBYS_FIRST}`)],
    });
  return found;
}

function silent({ node, role, reason, why }: Unanswered): Told {
  const lost =
    { coordinator: "restore it", participant: "restore or retire it", acceptor: "replace it" }[role] ?? "restore it";
  const advice: Partial<Record<string, readonly [string, Step]>> = {
    CALLER_REFUSED: ["denies access", step(`Give the caller the right read in the file of callers at ${node}.`)],
    NOT_AVAILABLE: [
      "can't tell",
      step("Upgrade the node. Until then nemcon operator in-doubt shows its waiting transactions."),
    ],
    DEADLINE_EXCEEDED: [
      "does not answer",
      step("The node may be paused, overloaded or cut off. Look at its machine and its log."),
    ],
  };
  const [what, next] = advice[reason] ?? [
    "does not answer",
    step(
      `Start the node if it has stopped, and otherwise look at its log and the network. If its files are lost, ${lost} (docs/operate/recovery.md).`,
    ),
  ];
  return {
    kind: "node",
    title: `The ${role} ${node} ${what}`,
    why: `${sentence(why)} Transactions that wait there can't be listed.`,
    next: [next],
  };
}

/** Both ends answer, so the network or a configuration is at fault. */
function unlinked({ node, role, servers }: Described, answers: readonly Described[]): Told[] {
  const missing = servers.filter((each) => each.address === "" && answers.some((other) => other.node === each.node));
  if (role !== "coordinator" || missing.length === 0) return [];
  return [
    {
      kind: "link",
      title: `${node} has no link to ${listed(missing.map((each) => each.node))}`,
      why: "The nodes at both ends are running. Transactions that need a missing link abort or wait.",
      next: [
        step(
          `Look at the network between them, at their logs, and at whether participants have ${node} among their coordinators.`,
        ),
      ],
    },
  ];
}

function longOpen(groups: readonly Group[], answers: readonly Described[], asking: string): Told {
  const { oldest, count, isExact } = sumOf(groups);
  const { coordinator, oldest: transaction } = oldest;
  const address = answers.find(({ node }) => node === coordinator)?.address ?? asking;
  return {
    kind: "long-open",
    title: `${isExact ? "" : "At least "}${counted(count, "transaction", ["has", "have"])} been open at ${coordinator} for over a minute`,
    why: "A client has neither committed nor aborted, and any rows that it has locked stay locked.",
    forMs: oldest.longestMs,
    transaction,
    count,
    next: [step("Abort the transaction if its client hangs.", "tx", "abort", transaction, "--coordinator", address)],
  };
}

const GONE = "If the consumer is no longer needed, delete it, since messages are kept for it:";

/** What keeps names that begin with a dash from being read as flags. */
function dashes(...names: readonly string[]): string[] {
  return names.some((name) => name.startsWith("-")) ? ["--"] : [];
}

function ofConsumer(view: ConsumerView, asking: string): Told[] {
  const { participant, topic, consumer, behind, parked, workers, failures, nextPosition, oldestMs, stuck } = view;
  const about = { consumer: { participant, topic, consumer } };
  const look = (text: string, ...flags: string[]): Step[] => [
    step(text, "messages", "--at", participant, "--coordinator", asking, ...flags, ...dashes(topic), topic),
  ];
  const message = `next message, at ${nextPosition},`;
  const parking = look("If that message is the cause, park it.", "--as", consumer, "--park", String(nextPosition));
  const [why, next] =
    failures > 0
      ? [
          `Its ${message} has failed ${counted(failures, "time")}.`,
          "Look at the log of its workers, and fix the cause.",
        ]
      : workers === 0
        ? ["The consumer has no running worker.", "Start its workers."]
        : [
            `Its workers have not taken its ${message} which is ${duration(oldestMs)} old.`,
            "Check whether the workers hang. Give a slow subscription --subscribe-at-once, and a slow relay --at-once.",
          ];
  const slow: Told = {
    kind: "consumer",
    title: `The consumer ${consumer} of ${topic} at ${participant} is stuck, ${counted(behind, "message")} behind`,
    why,
    forMs: oldestMs,
    count: behind,
    next:
      failures > 0 || workers > 0
        ? [...look(next), ...parking]
        : [
            step(next),
            step(
              GONE,
              "operator",
              "forget-consumer",
              "--at",
              asking,
              ...dashes(topic, consumer),
              participant,
              topic,
              consumer,
            ),
          ],
    ...about,
  };
  const aside: Told = {
    kind: "parked",
    title: `${counted(parked, "message")} of ${topic} at ${participant} ${parked === 1 ? "is" : "are"} parked for ${consumer}`,
    why: "Later messages of their keys wait behind them. Either it failed to handle them, or a restore has parked them since it may have handled them already.",
    count: parked,
    next: look(
      "Look at their reasons. Retry the messages that have had no effect yet, and drop the others.",
      "--parked",
    ),
    ...about,
  };
  return [...(stuck ? [slow] : []), ...(parked > 0 ? [aside] : [])];
}

/** The longest streak of aborts at each participant, unless another problem names that participant's trouble. */
function unexplainedStreaks({ answers, unanswered }: Survey): Streak[] {
  const explained = new Set([
    ...unanswered.map(({ node }) => node),
    ...answers.filter((answer) => ofNode(answer).length > 0).map(({ service }) => service),
  ]);
  const long = answers
    .flatMap(({ decisions }) => decisions?.streaks ?? [])
    .filter(({ participant, count }) => count >= ABORTS.least && !explained.has(participant));
  return Array.from(Map.groupBy(long, ({ participant }) => participant).values(), (own) =>
    own.reduce((one, other) => (other.count > one.count ? other : one)),
  );
}

function commitsNothing({ participant, count, forMs, reason, detail }: Streak, asking: string): Told {
  const { meaning = "", remedy = "" } = aborts[reason] ?? {};
  return {
    kind: "aborts",
    title: `Nothing commits at ${participant}: ${counted(count, "transaction", ["has", "have"])} aborted, the latest with ${reason}`,
    why: detail === "" ? meaning : sentence(detail),
    forMs,
    count,
    next: [step(remedy, "tx", "list", "--state", "aborted", "--coordinator", asking)],
  };
}

/**
 * Only aborts that another try could mend count: the others are answers to what was asked. A streak with the same reason
 * replaces this problem, since it names the participant.
 */
function manyAborts(answers: readonly Described[], streaks: readonly Streak[], asking: string): Told[] {
  const all = answers.flatMap(({ decisions }) => decisions?.aborts ?? []);
  const sum = (counts: readonly { readonly count: number }[]): number =>
    counts.reduce((total, { count }) => total + count, 0);
  const failed = all.filter(({ reason }) => aborts[reason]?.retryable === true && reason !== "LOCK_HELD");
  const decided = sum(all) + sum(answers.map(({ decisions }) => ({ count: decisions?.committed ?? 0 })));
  if (sum(failed) < Math.max(ABORTS.least, ABORTS.share * decided)) return [];
  const [[reason] = [""]] = [...Map.groupBy(failed, (each) => each.reason)].toSorted(([, a], [, b]) => sum(b) - sum(a));
  if (streaks.some((streak) => streak.reason === reason)) return [];
  return [
    {
      kind: "aborts",
      title: `${Math.round((100 * sum(failed)) / decided)} % of the last minute's transactions have aborted, most with ${reason}`,
      why: aborts[reason]?.meaning ?? "",
      count: sum(failed),
      next: [step(aborts[reason]?.remedy ?? "", "tx", "list", "--state", "aborted", "--coordinator", asking)],
    },
  ];
}
