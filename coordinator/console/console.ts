/** The console of a coordinator: it asks the cluster under the caller's name, and passes an operator's acts on. */

import { ownerOf, parseTransactionId } from "../../protocols/index.ts";
import { NemconError, reasonForAbort } from "../../runtime/base/errors/index.ts";
import type { NodeHost } from "../../runtime/server/index.ts";
import { checkReason, type RequestOf } from "../../runtime/server/operator/index.ts";
import type {
  Acted,
  ClusterOverview,
  ConsoleService,
  ConsumerPlace,
  ListFilters,
  ListView,
  ParkedAct,
  ParkedView,
  ResolveAllAct,
  TransactionAct,
  TransactionView,
} from "../../runtime/api/http/index.ts";
import type { Caller, MessageService, TransactionService } from "../../runtime/api/index.ts";
import { checkState } from "../transactions/pages.ts";
import { actsOf, nextStepsOf } from "./advice.ts";
import { unansweredBy, type ClusterNodes, type Described, type Survey, type Unanswered } from "./nodes.ts";
import { overviewOf } from "./overview.ts";
import { resolveAll, resolveAllOffers } from "./resolve-all.ts";
import { search } from "./search.ts";
import { atCoordinator, branchOf, diagramIn, pageOfAll, summaryOf, type Sighting } from "./transactions.ts";

export interface ClusterConsoleOptions {
  readonly host: Pick<NodeHost, "node" | "address" | "callers" | "log">;
  readonly nodes: ClusterNodes;
  readonly transactions: Pick<TransactionService, "submit">;
  readonly messages: Pick<MessageService, "parked" | "topics">;
}

interface Found {
  readonly sightings: Sighting[];
  readonly events: string[];
  readonly answered: Described[];
  readonly unanswered: Unanswered[];
}

const DECISIONS = { commit: "DECISION_COMMIT", abort: "DECISION_ABORT" } as const;
const PARKED_ON_PAGE = 50;
const PARKED_RISKS = {
  retry:
    "A worker gets the message once more. Later messages with the same key wait for it, and then follow in order. If it fails again, it is parked again, and they go on waiting.",
  drop: "The consumer never handles the message, and its copy is deleted. That can't be undone.",
} as const;

export class ClusterConsole implements ConsoleService {
  private readonly options: ClusterConsoleOptions;
  private readonly overviews = new WeakMap<Survey, ReturnType<typeof overviewOf>>();

  constructor(options: ClusterConsoleOptions) {
    this.options = options;
  }

  async overview(caller: Caller): Promise<ClusterOverview> {
    const { host, nodes } = this.options;
    const survey = await nodes.survey(nameOf(caller));
    const overview = this.overviews.get(survey) ?? overviewOf(survey, host.address());
    this.overviews.set(survey, overview);
    return { node: host.node, caller: nameOf(caller), mayOperate: this.mayOperate(caller), ...overview };
  }

  async list(caller: Caller, { page, ...filters }: ListFilters): Promise<ListView> {
    checkState(filters.state);
    const before = page === "" ? [] : page.split(",");
    if (before.some((id) => parseTransactionId(id) === null))
      throw new NemconError(
        "INVALID_REQUEST",
        `"${page}" is not a page token: pass \`next\` of the previous page, or nothing for the first page.`,
      );
    const { sightings, unanswered } = await search({ ...filters, before }, (request) => this.find(caller, request));
    const listed = pageOfAll(sightings, before, filters.key !== "");
    return { ...listed, unanswered: unanswered.filter(({ role }) => role !== "acceptor") };
  }

  async transaction(caller: Caller, transaction: string): Promise<TransactionView> {
    checkId(transaction);
    const first = await this.find(caller, { transaction });
    // After a coordinator's restart, only a participant's keys know a commit's key and request.
    const isRemembered = first.sightings.some(({ startedAtMs, state }) => startedAtMs > 0 || state === "aborted");
    const { events, ...found } = isRemembered ? first : await this.find(caller, { transaction, readsKeys: true });
    const { sightings, unanswered } = found;
    const coordinator = ownerOf(transaction);
    if (sightings.length === 0 && !unanswered.some(({ node, role }) => node === coordinator || role === "participant"))
      throw new NemconError(
        "UNKNOWN_TRANSACTION",
        `No node that answers knows a transaction ${transaction}. That is no abort: the id may be cut, mistyped, or of another cluster.`,
      );
    const summary = summaryOf(transaction, sightings);
    const findings = { ...found, summary, asking: this.options.host.address() };
    const { convoy = "", members = [] } = atCoordinator(sightings) ?? {};
    return {
      ...summary,
      coordinator,
      convoy,
      members,
      branches: summary.participants.map((participant) => branchOf(participant, sightings, found)),
      next: nextStepsOf(findings),
      acts: actsOf(findings),
      resolveAll: resolveAllOffers(findings),
      mayOperate: this.mayOperate(caller),
      diagram: diagramIn(transaction, events),
      unanswered,
    };
  }

  private async find(caller: Caller, request: RequestOf<"FindTransactions">): Promise<Found> {
    const { nodes } = this.options;
    const { answers, unanswered } = await nodes.survey(nameOf(caller));
    const found: Found = { sightings: [], events: [], answered: [], unanswered: [...unanswered] };
    const asked = answers.map((at) => nodes.ask(at, "FindTransactions", request, nameOf(caller)));
    for (const [index, result] of (await Promise.allSettled(asked)).entries()) {
      const at = answers[index] as Described;
      if (result.status === "rejected") found.unanswered.push(unansweredBy(at, result.reason));
      else {
        found.answered.push(at);
        found.sightings.push(...result.value.transactions.map((each) => ({ ...each, at })));
        found.events.push(...result.value.events);
      }
    }
    return found;
  }

  async act(caller: Caller, act: TransactionAct): Promise<Acted> {
    const { nodes } = this.options;
    const { transaction, node, reason } = act;
    checkId(transaction);
    checkReason(reason);
    const name = nameOf(caller);
    const { answers, unanswered } = await nodes.survey(name);
    const at = [...answers, ...unanswered].find((each) => each.node === node);
    if (at === undefined)
      throw new NemconError("WRONG_NODE", `This cluster has no node ${node}. GET /v1/cluster lists its nodes.`);
    try {
      if (act.act === "resolve") {
        const decision = DECISIONS[act.decision];
        const { state } = await nodes.ask(at, "Resolve", { transaction, decision, reason }, name);
        return { text: `${transaction} was ended as ${act.decision} at ${node}, manually. It is ${state} there now.` };
      }
      if (act.act === "forget") {
        await nodes.ask(at, "Forget", { transaction, reason }, name);
        return { text: `${transaction} is forgotten at ${node}.` };
      }
      const { state } = await nodes.ask(at, "AbortTransaction", { transaction, reason }, name);
      if (state === "aborted") return { text: `${transaction} is aborted.` };
      if (state === "unknown")
        throw new NemconError("DEADLINE_EXCEEDED", `It is not known yet whether ${transaction} commits or aborts.`);
      throw new NemconError("NOT_ACTIVE", `${transaction} was not aborted: its outcome is ${state}.`);
    } finally {
      nodes.dropSurveys();
    }
  }

  async resolveAll(caller: Caller, { transaction, decision, reason }: ResolveAllAct): Promise<Acted> {
    const { nodes, host } = this.options;
    checkId(transaction);
    checkReason(reason);
    // The operator's page may be minutes old, so all nodes are asked again.
    nodes.dropSurveys();
    const found = await this.find(caller, { transaction });
    const findings = { ...found, summary: summaryOf(transaction, found.sightings), asking: host.address() };
    const request = { transaction, decision: DECISIONS[decision], reason };
    try {
      return { text: await resolveAll(findings, decision, (at) => nodes.ask(at, "Resolve", request, nameOf(caller))) };
    } finally {
      nodes.dropSurveys();
    }
  }

  /** @throws NemconError UNKNOWN_CONSUMER */
  async parked(caller: Caller, place: ConsumerPlace, after: number): Promise<ParkedView> {
    const { participant, topic, consumer } = place;
    const all = await this.options.messages.parked(caller, participant, topic, consumer, { consumer, position: after });
    if (all.length === 0) await this.checkConsumer(caller, place);
    const page = all.slice(0, PARKED_ON_PAGE);
    const last = page.at(-1)?.position ?? 0;
    // The participant cuts a page of large messages short.
    const more =
      all.length > page.length || page.length === 0
        ? all
        : await this.options.messages.parked(caller, participant, topic, consumer, { consumer, position: last });
    return {
      messages: page.map(({ position, key, transaction, atMs, reason, isAgain: again, hasRetryFailed }) => {
        return {
          position,
          key,
          transaction,
          committedAt: new Date(atMs).toISOString(),
          reason,
          again,
          retryFailed: hasRetryFailed,
        };
      }),
      next: more.length > 0 ? last : 0,
      risks: PARKED_RISKS,
      mayOperate: this.mayOperate(caller),
    };
  }

  private async checkConsumer(caller: Caller, { participant, topic, consumer }: ConsumerPlace): Promise<void> {
    const [status] = await this.options.messages.topics(caller, participant, topic);
    if (status?.consumers.some((each) => each.consumer === consumer) === true) return;
    throw new NemconError(
      "UNKNOWN_CONSUMER",
      `There is no such consumer: ${topic} at ${participant} has none named ${consumer}.`,
    );
  }

  /** As `nemcon messages --retry` and `--drop`, it is a transaction. */
  async settle(caller: Caller, { act, participant, reason, ...message }: ParkedAct): Promise<Acted> {
    const { host, nodes, transactions } = this.options;
    checkReason(reason);
    const operations = [{ kind: "parked", ...message, state: act === "retry" ? "again" : "done", reason: "" } as const];
    const request = {
      transaction: null,
      protocol: "",
      timeoutMs: 0,
      ageMs: 0,
      key: "",
      branches: [{ participant, operations }],
    };
    const outcome = await transactions.submit(caller, request);
    nodes.dropSurveys();
    const what = `the parked message ${message.position} of ${message.topic} for ${message.consumer}`;
    host.log.warn(
      {
        caller: nameOf(caller),
        act,
        participant,
        ...message,
        reason,
        transaction: outcome.transaction,
        state: outcome.kind,
      },
      `An operator asked ${participant} to ${act} ${what}: it is ${outcome.kind}`,
    );
    if (outcome.kind === "committed")
      return { text: act === "retry" ? `A worker gets ${what} once more.` : `Dropped ${what}.` };
    if (outcome.kind !== "aborted")
      throw new NemconError(
        "DEADLINE_EXCEEDED",
        `It is not known yet whether this action took effect. Look up the transaction ${outcome.transaction}.`,
      );
    throw new NemconError(reasonForAbort(outcome.reason, "NOT_ACTIVE"), `Nothing was done: ${outcome.detail}`);
  }

  private mayOperate({ identity = null }: Caller): boolean {
    return this.options.host.callers.may(identity, ["operate"]);
  }
}

function nameOf({ identity }: Caller): string {
  return identity ?? "";
}

function checkId(transaction: string): void {
  if (parseTransactionId(transaction) !== null) return;
  throw new NemconError(
    "INVALID_TRANSACTION_ID",
    `"${transaction}" is not a transaction id: an id looks like coordinator-1.0001.00000001.`,
  );
}
