/** The transactions of all coordinators, with filters. It asks only when somebody wants it, since a list costs the nodes more. */

import { h, type ComponentChild } from "preact";
import { useEffect } from "preact/hooks";
import { useAnswer, withQuery } from "./api.ts";
import { answered, badge, notAsked, soft, Table, timeText, transactionLink } from "./components.ts";
import type { ListedView, ListView } from "./views.ts";

const STATES = ["active", "preparing", "in-doubt", "committing", "aborting", "committed", "aborted", "heuristic"];
const FIELDS = ["participant", "coordinator", "caller", "key"];
const MISS =
  "No such transaction is known, which does not prove that none has committed. If you have pasted an id, it may be cut. The key of a commit is kept for a day by default, and only at its participant, which has to answer. A trace id, and the key of an abort, are kept for a coordinator's last 10,000 transactions, until it restarts. The Idempotency-Key of a request from before 0.25.0 can't be found.";

/** `found` in the query: somebody has searched, and wants to see the only match at once. */
export function TransactionList({
  query: { found, ...query },
}: {
  readonly query: Readonly<Record<string, string>>;
}): ComponentChild {
  const asked = useAnswer<ListView>(withQuery("/v1/cluster/transactions", query), null);
  const { transactions = [] } = asked.answer ?? {};
  const [first] = transactions;
  // A node that has not answered may know the commit that followed an aborted try, and the list names such nodes.
  const isAll = first?.state !== "aborted" || asked.answer?.unanswered.length === 0;
  const only = found !== undefined && transactions.length === 1 && isAll ? first?.transaction : undefined;
  useEffect(() => void (only !== undefined && location.replace(`#/transactions/${only}`)), [only]);
  const onSubmit = (event: SubmitEvent): void => {
    event.preventDefault();
    const given = Object.fromEntries(new FormData(event.currentTarget as HTMLFormElement)) as Record<string, string>;
    location.hash = withQuery("#/transactions", given);
    asked.askAgain();
  };
  const options = ["", ...STATES].map((value) =>
    h("option", { value, defaultSelected: value === (query["state"] ?? "") }, value || "any"),
  );
  return [
    h("h1", { tabIndex: -1 }, "Transactions"),
    h(
      "form",
      { class: "filters", onSubmit, "aria-label": "Filters" },
      h("label", {}, "state", h("select", { name: "state" }, ...options)),
      ...FIELDS.map((name) => h("label", {}, name, h("input", { name, defaultValue: query[name] ?? "" }))),
      h("button", {}, "Show"),
    ),
    answered(asked, ({ next, unanswered }) => [
      notAsked(unanswered),
      transactions.length === 0
        ? h("p", {}, query["key"] ? MISS : "No such transaction is known.")
        : h(Table, {
            head: ["transaction", "state", "started", "ended", "participants", "key", "why"],
            rows: transactions.map(rowOf),
          }),
      next !== "" && h("p", {}, h("a", { href: withQuery("#/transactions", { ...query, page: next }) }, "Older ones")),
      soft(
        `As of ${asked.answeredAt?.toLocaleTimeString("en-GB")}. The list has the outcomes in the coordinators' memory; older ones are found by id.`,
      ),
    ]),
  ];
}

function rowOf({
  transaction,
  state,
  startedAt,
  endedAt,
  participants,
  key,
  reason,
  detail,
}: ListedView): [string, ...ComponentChild[]] {
  const why = reason === "" ? (endedAt === null || state === "heuristic" ? detail : "") : h("code", {}, reason);
  return [
    transaction,
    transactionLink(transaction),
    // An operator has checked its data, so it is no longer shown as a problem.
    state === "heuristic" && endedAt !== null ? badge(state, "quiet") : badge(state),
    timeText(startedAt),
    timeText(endedAt),
    participants.join(", "),
    key,
    why,
  ];
}
