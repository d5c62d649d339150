/** Topics, consumers and locks of all participants, and one consumer with its parked messages. */

import { h, type ComponentChild } from "preact";
import { useEffect } from "preact/hooks";
import { durationText, numberText } from "../format.ts";
import { useActs, type Acting } from "./act.ts";
import { useAnswer, withQuery } from "./api.ts";
import {
  answered,
  badge,
  consumerHref,
  EVERY_MS,
  notAsked,
  section,
  soft,
  steps,
  Table,
  timeText,
  transactionLink,
} from "./components.ts";
import type { ClusterOverview, ConsumerView, ParkedView } from "./views.ts";

type Query = Readonly<Record<string, string>>;

function consumerTable(consumers: readonly ConsumerView[]): ComponentChild {
  const rows = consumers.map((each) => {
    const { participant, topic, consumer, behind, oldestMs, failures, nextPosition, workers, parked, stuck } = each;
    const lag =
      behind === 0
        ? "0"
        : [`${numberText(behind)}, the oldest for ${durationText(oldestMs)} `, stuck && badge("stuck", "bad")];
    const href = consumerHref(each);
    const aside = parked === 0 ? "0" : badge(numberText(parked), "bad");
    return [
      href,
      h("a", { href }, consumer),
      topic,
      participant,
      lag,
      failures > 0 && nextPosition > 0 ? `${failures} (message ${nextPosition})` : String(failures),
      String(workers),
      aside,
    ] as const;
  });
  return h(Table, { head: ["consumer", "topic", "at", "behind", "failures", "workers", "parked"], rows });
}

function silentParticipants({ unanswered }: ClusterOverview): ComponentChild {
  return notAsked(unanswered.filter(({ role }) => role === "participant"));
}

export function Messages(): ComponentChild {
  const none = h("p", {}, "None.");
  return [
    h("h1", { tabIndex: -1 }, "Messages and locks"),
    answered(useAnswer<ClusterOverview>("/v1/cluster", EVERY_MS), (cluster) => {
      const { consumers, topics, locks, cutAt } = cluster;
      const ofTopics = topics.map(
        ({ participant, topic, messages, bytes }) =>
          [`${participant} ${topic}`, topic, participant, numberText(messages), numberText(bytes)] as const,
      );
      const ofLocks = locks.map(
        ({ participant, lock, holder, token, leftMs }) =>
          [`${participant} ${lock}`, lock, participant, holder, String(token), durationText(leftMs)] as const,
      );
      return [
        silentParticipants(cluster),
        cutAt.length > 0 &&
          soft(
            `Each list shows only 100 entries from ${cutAt.join(", ")}. To see all entries, run nemcon messages or nemcon lock --list.`,
          ),
        section("Consumers", consumers.length === 0 ? none : consumerTable(consumers)),
        section(
          "Topics",
          topics.length === 0 ? none : h(Table, { head: ["topic", "at", "messages kept", "bytes"], rows: ofTopics }),
        ),
        section(
          "Locks",
          locks.length === 0 ? none : h(Table, { head: ["lock", "at", "holder", "token", "ends in"], rows: ofLocks }),
        ),
      ];
    }),
  ];
}

/** The positions after which this page and those before it begin, the latest first. The first page has none. */
function pagesOf({ after = "", earlier = "" }: Query): string[] {
  return [after, ...earlier.split(",")].filter((position) => Number(position) > 0);
}

function pageHref(query: Query, [after = "", ...earlier]: readonly string[]): string {
  return withQuery("#/consumer", { ...query, after, earlier: earlier.join(",") });
}

export function ConsumerPage({ query }: { readonly query: Query }): ComponentChild {
  const { at: participant = "", topic = "", consumer = "", after = "" } = query;
  const cluster = useAnswer<ClusterOverview>("/v1/cluster", EVERY_MS);
  const parked = useAnswer<ParkedView>(
    withQuery("/v1/cluster/parked", { at: participant, topic, consumer, after }),
    EVERY_MS,
  );
  const acting = useActs(() => {
    parked.askAgain();
    cluster.askAgain();
  });
  const href = consumerHref({ participant, topic, consumer });
  const own = cluster.answer?.consumers.filter((each) => consumerHref(each) === href) ?? [];
  const problems =
    cluster.answer?.problems.filter((each) => each.consumer !== null && consumerHref(each.consumer) === href) ?? [];
  const [later, ...earlier] = pagesOf(query);
  const isLeft = later !== undefined && parked.answer?.messages.length === 0;
  const hrefBefore = pageHref(query, earlier);
  useEffect(() => void (isLeft && location.replace(hrefBefore)), [isLeft, hrefBefore]);
  // A consumer that was forgotten meanwhile has no messages to show, not even as out of date.
  const shown =
    isLeft || parked.failure?.reason === "UNKNOWN_CONSUMER" ? { ...parked, answer: null, answeredAt: null } : parked;
  return [
    h("h1", { tabIndex: -1 }, `The consumer ${consumer} of ${topic}`),
    acting.view,
    answered(shown, (view, isStale) => [
      own.length > 0 && consumerTable(own),
      ...problems.map(({ title, why, next }) =>
        h("article", { class: "card bad" }, h("h2", {}, title), soft(why), steps(next)),
      ),
      section("Parked messages", parkedTable(view, query, view.mayOperate && !isStale ? acting : null)),
    ]),
  ];
}

/** @param acting null: the caller can't act */
function parkedTable(
  { messages, next, risks, mayOperate }: ParkedView,
  query: Query,
  acting: Acting | null,
): ComponentChild {
  if (messages.length === 0) return h("p", {}, "Nothing is parked.");
  const { at: participant, topic, consumer } = query;
  const pages = pagesOf(query);
  const waitOf = (position: number, key: string): string => {
    const ahead = messages.find((each) => key !== "" && each.key === key && each.position < position);
    if (ahead !== undefined) return `waits for message ${ahead.position}`;
    // An earlier page may have a message of its key.
    return key !== "" && pages.length > 0 ? "waits for its turn" : "waits for a worker";
  };
  const rows = messages.map(({ position, key, transaction, committedAt, reason, again, retryFailed }) => {
    const button = (act: "retry" | "drop", label: string): ComponentChild =>
      acting?.button({
        label: `${label} ${position}`,
        subject: `message ${position} of ${topic}, for ${consumer}`,
        risks: [risks[act]],
        command: "",
        path: `/v1/cluster/parked/${act}`,
        body: { participant, topic, consumer, position },
      });
    const buttons = h(
      "div",
      { class: "buttons" },
      again ? badge(waitOf(position, key)) : button("retry", "Retry"),
      button("drop", "Drop"),
    );
    return [
      String(position),
      String(position),
      key,
      [timeText(committedAt), h("div", {}, transactionLink(transaction))],
      [retryFailed && badge("its retry has failed", "bad"), h("div", { class: "verbatim" }, reason)],
      buttons,
    ] as const;
  });
  const onClick = () => acting?.dismiss();
  const links = [
    pages.length > 0 && h("a", { href: pageHref(query, pages.slice(1)), onClick }, "Earlier ones"),
    next > 0 && h("a", { href: pageHref(query, [String(next), ...pages]), onClick }, "Later ones"),
  ];
  return [
    h(Table, { head: ["position", "key", "sent", "reason", "acts"], rows }),
    links.some(Boolean) && h("p", { class: "buttons" }, ...links),
    soft(
      `Bodies are hidden: nemcon messages --parked shows them.${mayOperate ? "" : " A caller with the right operate can retry and drop messages here."}`,
    ),
  ];
}
