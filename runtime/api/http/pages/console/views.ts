/** What the endpoints below /v1/cluster answer: the schemas for OpenAPI, and from them the types of server and page. */

import { z } from "zod";

const text = z.string();
const texts = z.array(text);
const flag = z.boolean();
const count = z.number().min(0);
const time = text.nullable().meta({ format: "date-time" });

const step = z.object({ text, command: text.describe("Empty: there is none.") });
const place = { node: text, role: text, address: text };
const unanswered = z.array(z.object({ ...place, reason: text, why: text }));
const capacity = z.object({ size: count, free: count }).nullable();

const problem = z.object({
  kind: z.enum([
    "heuristic",
    "in-doubt",
    "orphaned",
    "long-open",
    "database",
    "disk",
    "node",
    "link",
    "consumer",
    "parked",
    "aborts",
  ]),
  title: text,
  why: text,
  forMs: count.nullable(),
  next: z.array(step),
  transaction: text.describe("The oldest transaction that the problem affects; empty if there is none."),
  count: count.describe("The number of transactions or messages that the problem affects."),
  consumer: z.object({ participant: text, topic: text, consumer: text }).nullable(),
});

const node = z.object({
  ...place,
  service: text,
  software: text,
  answered: flag,
  why: text.describe("Why the node has not answered."),
  diskFull: flag.nullable(),
  waiting: count.nullable().describe("How many of its transactions are stuck."),
  database: z
    .object({
      kind: text,
      up: flag,
      outageCause: text.describe("`replaced` or `unusable` if the server answers but takes no work; otherwise empty."),
      why: text,
      connections: capacity,
      serverConnections: capacity,
      preparedSlots: capacity,
    })
    .nullable(),
});

const waiting = z.object({
  ...place,
  transaction: text,
  protocol: text,
  state: text,
  coordinator: text,
  coordinatorConnected: flag,
  participants: texts,
  forMs: count,
  locks: texts,
  detail: text,
  replacedBy: text,
  stuck: flag.describe("false: a healthy cluster may take as long."),
});

const consumer = z.object({
  participant: text,
  topic: text,
  consumer: text,
  behind: count,
  parked: count,
  workers: count,
  failures: count,
  nextPosition: count.describe("The message with those failures, or else the oldest one. 0: there is none."),
  oldestMs: count,
  stuck: flag,
});

const cluster = z.object({
  node: text.describe("The coordinator that has asked the others."),
  caller: text,
  mayOperate: flag,
  problems: z.array(problem).describe("Empty only if every node has answered."),
  nodes: z.array(node),
  inDoubt: z.array(waiting).describe("As nemcon operator in-doubt: the hundred oldest of each node."),
  unanswered,
  decisions: z
    .object({
      commitsPerSecond: count,
      abortsPerSecond: count,
      p50Ms: count.nullable(),
      p99Ms: count.nullable(),
      aborts: z.array(z.object({ reason: text, meaning: text, count })),
    })
    .describe("Of the coordinators that have answered, in about the last minute."),
  topics: z.array(z.object({ participant: text, topic: text, messages: count, bytes: count })),
  consumers: z.array(consumer),
  locks: z.array(z.object({ participant: text, lock: text, holder: text, token: count, leftMs: count })),
  cutAt: texts.describe("Participants that have more topics, consumers or locks than the hundred that are listed."),
});

const listed = z.object({
  transaction: text,
  state: text,
  protocol: text,
  participants: texts,
  startedAt: time,
  endedAt: time,
  reason: text,
  detail: text,
  key: text,
  caller: text,
  request: text.describe("The method and the path of the request that has begun it. Empty: not known."),
  traceId: text,
});

const branch = z.object({
  participant: text,
  state: text.describe("Empty: the participant has no such branch, or no longer. unknown: it has not answered."),
  vote: text,
  votedAt: time,
  startedAt: time,
  endedAt: time,
  detail: text,
  locks: texts,
  locksUnknown: text,
  waitsFor: texts,
  waiters: texts,
  waitingSessions: texts,
});

const act = z.object({
  act: z.enum(["abort", "resolve", "forget"]),
  node: text,
  decision: z.enum(["", "commit", "abort"]),
  label: text,
  risks: texts,
  command: text,
});

const transaction = listed.extend({
  coordinator: text,
  convoy: text,
  members: texts,
  branches: z.array(branch),
  next: z.array(step),
  acts: z.array(act),
  resolveAll: z
    .array(z.object({ decision: z.enum(["commit", "abort"]), nodes: texts, label: text, risks: texts, command: text }))
    .describe("The ways in which all participants can end it by one action."),
  mayOperate: flag,
  diagram: text.nullable().describe("SVG, from the nodes that write a trace."),
  unanswered,
});

const parked = z.object({
  messages: z.array(
    z.object({
      position: count,
      key: text,
      transaction: text,
      committedAt: text,
      reason: text,
      again: flag,
      retryFailed: flag.describe("Whether its latest retry has failed, with `reason`."),
    }),
  ),
  next: count.describe("`after` of the next page; 0: there is none."),
  risks: z.object({ retry: text, drop: text }),
  mayOperate: flag,
});

export const consoleAnswers = {
  cluster,
  clusterTransactions: z.object({ transactions: z.array(listed), next: text, unanswered }),
  clusterTransaction: transaction,
  parkedMessages: parked,
  acted: z.object({ text }),
};

export type Step = z.infer<typeof step>;
export type ClusterProblem = z.infer<typeof problem>;
export type NodeView = z.infer<typeof node>;
export type ConsumerView = z.infer<typeof consumer>;
export type ClusterOverview = z.infer<typeof cluster>;
export type ListedView = z.infer<typeof listed>;
export type ListView = z.infer<typeof consoleAnswers.clusterTransactions>;
export type BranchAtParticipant = z.infer<typeof branch>;
export type ActView = z.infer<typeof act>;
export type TransactionView = z.infer<typeof transaction>;
export type ParkedView = z.infer<typeof parked>;
export type Acted = z.infer<typeof consoleAnswers.acted>;
