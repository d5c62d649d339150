/** One transaction: what to do next, its branches with their locks, and its sequence diagram. */

import { h, type ComponentChild } from "preact";
import { durationText } from "../format.ts";
import { useActs, type Acting } from "./act.ts";
import { useAnswer, withQuery } from "./api.ts";
import {
  answered,
  badge,
  EVERY_MS,
  lines,
  notAsked,
  section,
  soft,
  steps,
  Table,
  timeText,
  transactionLink,
} from "./components.ts";
import type { BranchAtParticipant, TransactionView } from "./views.ts";

export function TransactionPage({ id }: { readonly id: string }): ComponentChild {
  const path = `/v1/cluster/transactions/${encodeURIComponent(id)}`;
  const asked = useAnswer<TransactionView>(path, EVERY_MS);
  const acting = useActs(asked.askAgain);
  return [
    h("h1", { tabIndex: -1, class: "id" }, id),
    acting.view,
    answered(asked, (view, isStale) => [
      facts(view),
      h(
        "section",
        { class: "card next" },
        h("h2", {}, "What to do"),
        steps(view.next),
        !isStale && acts(view, path, acting),
      ),
      notAsked(view.unanswered),
      section("Branches", view.branches.length === 0 ? h("p", {}, "None is known.") : branches(view)),
      locks(view),
      section("Sequence", diagram(view)),
    ]),
    asked.failure?.reason === "UNKNOWN_TRANSACTION" &&
      h("p", {}, h("a", { href: withQuery("#/transactions", { key: id }) }, "Look for it as an idempotency key")),
  ];
}

function facts(view: TransactionView): ComponentChild {
  const {
    state,
    protocol,
    coordinator,
    caller,
    key,
    request,
    traceId,
    startedAt,
    endedAt,
    reason,
    detail,
    convoy,
    members,
  } = view;
  const tookMs =
    startedAt === null
      ? null
      : Math.max(0, (endedAt === null ? Date.now() : Date.parse(endedAt)) - Date.parse(startedAt));
  const all: readonly (readonly [string, ComponentChild])[] = [
    ["state", badge(state)],
    ["protocol", protocol],
    ["coordinator", coordinator],
    ["caller", caller],
    ["request", request],
    ["idempotency key", key],
    ["trace id", traceId],
    ["started", timeText(startedAt)],
    ["ended", timeText(endedAt)],
    [endedAt === null ? "age" : "took", tookMs === null ? "" : durationText(tookMs)],
    ["reason", reason],
    ["detail", members.length > 0 ? "" : detail],
    ["convoy", convoy === "" ? "" : transactionLink(convoy)],
    ["members of this convoy", lines(members.map((member) => transactionLink(member)))],
  ];
  const shown = all.filter(([, value]) => value !== "");
  return h(
    "dl",
    { class: "facts" },
    ...shown.map(([name, value]) =>
      h("div", { class: name === "detail" ? "wide" : "" }, h("dt", {}, name), h("dd", {}, value)),
    ),
  );
}

function acts(
  { transaction, acts: offered, resolveAll, mayOperate }: TransactionView,
  path: string,
  { button }: Acting,
): ComponentChild {
  if (offered.length === 0) return null;
  if (!mayOperate) return soft("A caller with the right operate can do that from this page.");
  const buttons = offered.map(({ act, node, decision, ...told }) =>
    button({
      ...told,
      subject: transaction,
      path: `${path}/${act}`,
      body: { node, ...(decision !== "" && { decision }) },
    }),
  );
  const atAll = resolveAll.map(({ decision, ...told }) =>
    button({ ...told, subject: transaction, path: `${path}/resolve-all`, body: { decision } }),
  );
  return [atAll, buttons].map((row) => row.length > 0 && h("div", { class: "buttons" }, row));
}

function branches(view: TransactionView): ComponentChild {
  const none = view.endedAt === null ? "none open" : "ended";
  const rows = view.branches.map(({ participant, state, vote, votedAt, startedAt, endedAt, detail }) => {
    const shown = state === "" ? badge(none, "quiet") : badge(state === "unknown" ? "no answer" : state);
    const voted = vote === "" ? "" : [`${vote} `, timeText(votedAt)];
    return [
      participant,
      h("b", {}, participant),
      shown,
      voted,
      timeText(startedAt),
      timeText(endedAt),
      detail,
    ] as const;
  });
  return h(Table, { head: ["participant", "state", "vote", "started", "ended", "detail"], rows });
}

function locks(view: TransactionView): ComponentChild {
  const held = view.branches.filter((each) => each.locks.length + each.waitsFor.length + each.locksUnknown.length > 0);
  if (held.length === 0) return null;
  const links = (ids: readonly string[]): ComponentChild[] => ids.map((id) => transactionLink(id));
  const behind = ({ waiters, waitingSessions, locksUnknown }: BranchAtParticipant): ComponentChild =>
    lines([...links(waiters), ...waitingSessions, ...(locksUnknown === "" ? [] : [`not known: ${locksUnknown}`])]) ||
    "nobody";
  const rows = held.map(
    (each) =>
      [
        each.participant,
        h("b", {}, each.participant),
        lines(each.locks),
        behind(each),
        lines(links(each.waitsFor)),
      ] as const,
  );
  return section(
    "Locks",
    h(Table, { head: ["participant", "holds", "waiting behind it", "it waits for"], rows }),
    soft(
      "The keys of rows are hidden, as all parameters are. At an SQLite participant, nemcon operator locks shows them.",
    ),
  );
}

/** As an image, in which nothing can run. */
function diagram({ transaction, diagram: svg }: TransactionView): ComponentChild {
  if (svg === null) return soft("No trace was recorded. Nodes record traces if they are started with --trace FILE.");
  const image = h("img", {
    src: `data:image/svg+xml,${encodeURIComponent(svg)}`,
    alt: `The messages and writes of ${transaction}`,
  });
  return h("div", { class: "scroll", tabIndex: 0, role: "group", "aria-label": "Sequence diagram" }, image);
}
