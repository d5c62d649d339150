/** The first screen: whether anything is wrong, and what to do about it. */

import { h, type ComponentChild } from "preact";
import { durationText, numberText } from "../format.ts";
import { useAnswer, withQuery } from "./api.ts";
import {
  answered,
  badge,
  consumerHref,
  EVERY_MS,
  lines,
  section,
  soft,
  steps,
  Table,
  transactionLink,
} from "./components.ts";
import type { ClusterProblem, ClusterOverview, NodeView } from "./views.ts";

const MOST_PROBLEMS = 20;
const MOST_STUCK = 10;

export function Overview(): ComponentChild {
  const asked = useAnswer<ClusterOverview>("/v1/cluster", EVERY_MS);
  const { answer, failure } = asked;
  const { length } = answer?.problems ?? [];
  const [verdict, tone] = answer === null || failure !== null ? headingWithoutAnswer(failure?.reason) : heading(length);
  return [
    h("h1", { tabIndex: -1, class: tone, "aria-live": "polite" }, verdict),
    answered(asked, (cluster) => {
      const { node, nodes, unanswered, problems, caller } = cluster;
      return [
        failure !== null && otherConsoles(cluster),
        soft(
          `${nodes.length - unanswered.length} of ${nodes.length} nodes have answered ${node}${caller === "" ? "" : ` for ${caller}`}, at ${asked.answeredAt?.toLocaleTimeString("en-GB")}.`,
        ),
        ...problems.slice(0, MOST_PROBLEMS).map(problemCard),
        length > MOST_PROBLEMS && soft(`${length - MOST_PROBLEMS} more are in GET /v1/cluster.`),
        h(Decisions, { key: "decisions", ...cluster }),
        h(Stuck, { key: "stuck", ...cluster }),
        section(
          "Nodes",
          h(Table, { head: ["node", "role", "state", "database", "address"], rows: nodes.map(nodeRow) }),
        ),
      ];
    }),
  ];
}

type Heading = readonly [verdict: string, tone: string];

function heading(problems: number): Heading {
  if (problems === 0) return ["Nothing is wrong", "good"];
  return [problems === 1 ? "1 problem" : `${problems} problems`, "bad"];
}

function headingWithoutAnswer(reason: string | undefined): Heading {
  if (reason === undefined || reason === "CALLER_REFUSED") return ["Cluster", ""];
  if (reason === "JOURNAL_UNAVAILABLE") return ["Nothing commits at this process: its journal is unavailable", "bad"];
  return ["The cluster's state is not known", ""];
}

function otherConsoles({ node: own, nodes }: ClusterOverview): ComponentChild {
  const others = nodes.filter(({ node, role, address }) => role === "coordinator" && node !== own && address !== "");
  const links = others.map(({ node, address }) =>
    h("a", { href: `${location.protocol}//${address}/` }, `Open the console of ${node}`),
  );
  return links.length > 0 && h("p", { class: "buttons" }, ...links);
}

/** A rate that would be rounded to 0 is still told from none. */
function rateText(perSecond: number): string {
  return perSecond > 0 && perSecond < 0.05 ? "< 0.1" : numberText(perSecond);
}

function problemCard(
  { kind, title, why, forMs, next, transaction, count, consumer }: ClusterProblem,
  at: number,
): ComponentChild {
  const state = {
    heuristic: "heuristic",
    "in-doubt": "in-doubt",
    database: "in-doubt",
    "long-open": "active",
    aborts: "aborted",
  }[kind as string];
  const links = [
    transaction !== "" && transactionLink(transaction, count === 1 ? "Open the transaction" : "Open the oldest"),
    state !== undefined && count > 1 && h("a", { href: withQuery("#/transactions", { state }) }, "List them"),
    consumer !== null &&
      h("a", { href: consumerHref(consumer) }, kind === "parked" ? "Open the parked messages" : "Open the consumer"),
  ];
  const since =
    forMs === null
      ? ""
      : `For ${durationText(forMs)}, since ${new Date(Date.now() - forMs).toLocaleTimeString("en-GB", { timeStyle: "short" })}. `;
  return h(
    "article",
    { key: `${kind} ${at}`, class: "card bad" },
    h("h2", {}, title),
    h("p", { class: "soft" }, since + why),
    steps(next),
    links.some(Boolean) && h("p", { class: "buttons" }, ...links),
  );
}

function Decisions({ decisions, unanswered }: ClusterOverview): ComponentChild {
  const { commitsPerSecond, abortsPerSecond, p50Ms, p99Ms, aborts } = decisions;
  const figures = [
    ["commits a second", rateText(commitsPerSecond)],
    ["aborts a second", rateText(abortsPerSecond)],
    ["commit time, p50", p50Ms === null ? "–" : durationText(p50Ms)],
    ["commit time, p99", p99Ms === null ? "–" : durationText(p99Ms)],
  ];
  const missing = unanswered.filter(({ role }) => role === "coordinator").map(({ node }) => node);
  return section(
    "The last minute",
    missing.length > 0 && soft(`These figures leave out ${missing.join(", ")}.`),
    h(
      "dl",
      { class: "tiles" },
      ...figures.map(([label, value]) => h("div", {}, h("dt", {}, label), h("dd", {}, value))),
    ),
    aborts.length > 0 &&
      h(Table, {
        head: ["aborted with", "transactions", "which means"],
        rows: aborts.map(
          ({ reason, count, meaning }) => [reason, h("code", {}, reason), numberText(count), meaning] as const,
        ),
      }),
  );
}

function Stuck({ inDoubt, unanswered, nodes }: ClusterOverview): ComponentChild {
  const down = nodes.filter(({ database }) => database?.up === false);
  const unknown = [...unanswered.map(({ node }) => node), ...down.map(({ service }) => `the database of ${service}`)];
  const stuck = [
    ...Map.groupBy(
      inDoubt.filter((each) => each.stuck),
      ({ transaction }) => transaction,
    ),
  ];
  if (stuck.length === 0)
    return section(
      "Stuck",
      h(
        "p",
        {},
        unknown.length === 0
          ? "No transaction is stuck."
          : `None is known yet. Rows may be locked where no answer comes from: ${unknown.join(", ")}.`,
      ),
    );
  const rows = stuck.slice(0, MOST_STUCK).map(([transaction, places]) => {
    const waits = places.map(({ role, state, coordinator, coordinatorConnected, replacedBy, detail }) => {
      const decision = `the decision of ${replacedBy || coordinator}${coordinatorConnected ? "" : " (no link)"}`;
      return [
        ...(role === "participant" && state === "in-doubt" ? [decision] : []),
        ...(detail === "" ? [] : [detail]),
      ].join("; ");
    });
    const where = places.map(({ node, state }) => [badge(state), ` at ${node}`]);
    return [
      transaction,
      transactionLink(transaction),
      lines(where),
      durationText(places[0]?.forMs ?? 0),
      lines([...new Set(waits)]),
    ] as const;
  });
  return section(
    "Stuck",
    h(Table, { head: ["transaction", "state", "for", "why"], rows }),
    stuck.length > MOST_STUCK &&
      h(
        "p",
        {},
        `These are the ${MOST_STUCK} oldest. `,
        h("a", { href: "#/transactions?state=in-doubt" }, "List all waiting transactions"),
      ),
  );
}

const databases: Readonly<Record<string, string>> = {
  sqlite: "SQLite",
  postgres: "PostgreSQL",
  mariadb: "MariaDB or MySQL",
  http: "application",
};

function nodeRow({
  node,
  role,
  address,
  software,
  answered: hasAnswered,
  diskFull,
  waiting,
  database,
}: NodeView): [string, ...ComponentChild[]] {
  const trouble = !hasAnswered
    ? "no answer"
    : diskFull === true
      ? "disk full"
      : waiting
        ? `${numberText(waiting)} stuck`
        : null;
  const rooms = [
    ["connections", database?.connections],
    ["on the server", database?.serverConnections],
    ["prepared slots", database?.preparedSlots],
  ] as const;
  const free = rooms.flatMap(([name, room]) => (room ? `${room.free} of ${room.size} ${name}` : []));
  const ofDatabase =
    database === null
      ? role === "participant"
        ? badge("not known")
        : ""
      : [
          `${databases[database.kind] ?? database.kind} `,
          database.up ? badge("up", "good") : badge(database.outageCause || "down", "bad"),
          free.length > 0 && h("div", { class: "soft" }, `free: ${free.join(", ")}`),
        ];
  return [
    node,
    h("b", {}, node),
    role,
    trouble === null ? badge("answers", "good") : badge(trouble, "bad"),
    ofDatabase,
    address === "" ? "" : [h("code", {}, address), h("div", { class: "soft" }, software)],
  ];
}
