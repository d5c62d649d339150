/**
 * The dashboard of a server: what it did in the last seconds, and what waits since when. It asks for what any monitoring
 * system can ask for, once a second.
 */

import { h, render, type ComponentChild } from "preact";
import { useEffect, useState } from "preact/hooks";
import { failureOf, request } from "./console/api.ts";
import { Table } from "./console/components.ts";
import { SignIn } from "./console/sign-in.ts";
import { durationText, numberText } from "./format.ts";
import { boundOf, rateOf, sumOf, type Sample } from "./history.ts";
import { readMetrics, type MetricLine } from "./metrics.ts";

/** A transaction as `GET /v1/in-doubt` lists it. */
interface Waiting {
  /** The node where it waits: several may serve at this address. */
  readonly node: string;
  readonly role: string;
  readonly transaction: string;
  readonly protocol: string;
  readonly state: string;
  readonly coordinator: string;
  readonly coordinatorConnected: boolean;
  /** The restored copy that serves in the coordinator's place; "": none does. */
  readonly replacedBy: string;
  readonly forMs: number;
  readonly locks: readonly string[];
  readonly detail: string;
}

interface Seen {
  readonly samples: readonly Sample[];
  readonly waiting: readonly Waiting[];
  /** Since when there was no answer; null: there was one. */
  readonly silentSince: Date | null;
  /** Why the server refuses the caller; absent: it does not. */
  readonly refusal?: string;
}

const EVERY_MS = 1_000;
const KEPT = 120;
/** Figures are those of so many samples. */
const RECENT = 10;

/** The metrics of the process and of its first node, which is the coordinator if there is one. */
function linesOfFirst(lines: readonly MetricLine[]): readonly MetricLine[] {
  const first = lines.find(({ name }) => name === "nemcon_info")?.labels["node"];
  return lines.filter(({ name, labels }) => name === "nemcon_info" || (labels["node"] ?? first) === first);
}

function useServer(): Seen {
  const [seen, setSeen] = useState<Seen>({ samples: [], waiting: [], silentSince: null });
  useEffect(() => {
    let timer = 0;
    const look = async (): Promise<void> => {
      try {
        const [metrics, list] = await Promise.all([request("/metrics"), request("/v1/in-doubt")]);
        const sample = { atMs: performance.now(), lines: linesOfFirst(readMetrics(await metrics.text())) };
        const { transactions: waiting } = (await list.json()) as { readonly transactions: readonly Waiting[] };
        setSeen(({ samples }) => ({ samples: [...samples, sample].slice(-KEPT), waiting, silentSince: null }));
      } catch (thrown) {
        const { reason, message: refusal } = failureOf(thrown);
        const refused = reason === "CALLER_REFUSED" ? { refusal } : {};
        setSeen((before) => ({ ...before, ...refused, silentSince: before.silentSince ?? new Date() }));
      }
      timer = window.setTimeout(() => void look(), EVERY_MS);
    };
    void look();
    return () => window.clearTimeout(timer);
  }, []);
  return seen;
}

function Dashboard(): ComponentChild {
  const { samples, waiting, silentSince, refusal } = useServer();
  if (refusal !== undefined) return [h("h1", {}, location.host), h(SignIn, { why: refusal })];
  const last = samples.at(-1);
  if (last === undefined)
    return h("p", { class: "soft" }, silentSince === null ? "Loading …" : "The server does not answer.");
  const from = samples.at(-1 - RECENT) ?? samples[0] ?? last;
  const {
    node = "",
    role = "",
    cluster = "",
    version = "",
  } = last.lines.find(({ name }) => name === "nemcon_info")?.labels ?? {};
  const others = last.lines.flatMap(({ name, labels }) =>
    name === "nemcon_info" && labels["node"] !== node ? [labels["node"]] : [],
  );
  const beside = others.length === 0 ? "" : `, beside ${others.join(", ")}`;
  const ageMs = Date.now() - sumOf(last, "process_start_time_seconds") * 1_000;
  return h(
    "div",
    {},
    h("h1", {}, node),
    h("p", { class: "soft" }, `${role} of ${cluster}${beside}, ${version}, up for ${durationText(ageMs)}`),
    role === "coordinator" && h("p", {}, h("a", { href: "/" }, "The whole cluster")),
    silentSince !== null &&
      h(
        "p",
        { role: "alert", class: "warning" },
        `No answer since ${silentSince.toLocaleTimeString()}. This page keeps retrying.`,
      ),
    role === "coordinator" && h(Decisions, { samples, from, last }),
    h(WaitingList, { waiting, node, role }),
    role === "coordinator" && h(Outcomes, { last }),
    h(Peers, { last }),
  );
}

function Decisions({
  samples,
  from,
  last,
}: {
  readonly samples: readonly Sample[];
  readonly from: Sample;
  readonly last: Sample;
}): ComponentChild {
  const name = "nemcon_transactions_total";
  const bound = (share: number): string => {
    const ms = boundOf(from, last, share);
    if (ms === null) return "–";
    return ms === Number.POSITIVE_INFINITY ? "over a minute" : `< ${durationText(ms)}`;
  };
  const figures = [
    ["commits a second", numberText(rateOf(from, last, name, { outcome: "committed" }))],
    ["aborts a second", numberText(rateOf(from, last, name, { outcome: "aborted" }))],
    ["commit time, p50", bound(0.5)],
    ["commit time, p99", bound(0.99)],
    ["open now", numberText(sumOf(last, "nemcon_open_transactions"))],
  ];
  return h(
    "section",
    {},
    h(
      "dl",
      { class: "tiles" },
      figures.map(([label, value]) => h("div", { key: label }, h("dt", {}, label), h("dd", {}, value))),
    ),
    h(RateChart, { samples, name }),
  );
}

const WIDTH = 720;
const HEIGHT = 90;

function RateChart({ samples, name }: { readonly samples: readonly Sample[]; readonly name: string }): ComponentChild {
  const rates = samples
    .slice(1)
    .map((sample, index) => rateOf(samples[index] ?? sample, sample, name, { outcome: "committed" }));
  const most = Math.max(1, ...rates);
  const x = (index: number): number => Math.round((WIDTH * (KEPT - rates.length + index)) / KEPT);
  const steps = rates.map((rate, index) => `L${x(index)} ${Math.round(HEIGHT - (rate / most) * (HEIGHT - 18))}`);
  const line = `M${x(0)} ${HEIGHT}${steps.join("")}L${x(rates.length - 1)} ${HEIGHT}z`;
  return h(
    "svg",
    {
      class: "chart",
      viewBox: `0 0 ${WIDTH} ${HEIGHT + 2}`,
      role: "img",
      "aria-label": "Commits a second in the last two minutes",
    },
    h("path", { d: rates.length === 0 ? "" : line }),
    h(
      "text",
      { x: 0, y: 12 },
      `commits a second in the last two minutes, at most ${numberText(Math.max(0, ...rates))}`,
    ),
  );
}

/** For whom and for what a transaction waits, and what it keeps locked meanwhile. */
function waitingText(waiting: Waiting): string {
  const { role, state, coordinator, coordinatorConnected, replacedBy, detail, locks } = waiting;
  const parts = [detail, ...locks];
  if (role === "participant" && state === "in-doubt") {
    const place = replacedBy === "" ? coordinator : `${replacedBy}, which replaced ${coordinator}`;
    parts.unshift(`the decision of ${place}${coordinatorConnected ? "" : " (no link)"}`);
  }
  return parts.filter((part) => part !== "").join("; ");
}

function WaitingList({
  waiting,
  node,
  role,
}: {
  readonly waiting: readonly Waiting[];
  readonly node: string;
  readonly role: string;
}): ComponentChild {
  if (role === "acceptor") return null;
  const rows = waiting.map((each) => {
    const { transaction, protocol, state, forMs } = each;
    const where = [h("code", {}, transaction), each.node === node ? "" : ` at ${each.node}`];
    return [`${each.node} ${transaction}`, where, state, protocol, durationText(forMs), waitingText(each)] as const;
  });
  return h(
    "section",
    {},
    h("h2", {}, "What waits here"),
    rows.length === 0
      ? h("p", {}, "No transaction waits for a decision at this server.")
      : h(Table, {
          head: ["transaction", "state", "protocol", "since", "for what, and with which locks"],
          rows,
        }),
  );
}

function Outcomes({ last }: { readonly last: Sample }): ComponentChild {
  const lines = last.lines.filter(({ name }) => name === "nemcon_transactions_total");
  if (lines.length === 0) return null;
  const rows = lines
    .toSorted((one, other) => other.value - one.value)
    .map(({ labels: { protocol, outcome, reason = "" }, value }) => {
      const what = reason === "" ? outcome : `${outcome}: ${reason}`;
      return [`${protocol} ${what}`, protocol, what, numberText(value)] as const;
    });
  return h(
    "section",
    {},
    h("h2", {}, "Outcomes since the start"),
    h(Table, { head: ["protocol", "outcome", "transactions"], rows }),
  );
}

function Peers({ last }: { readonly last: Sample }): ComponentChild {
  const peers = last.lines.filter(({ name }) => name === "nemcon_peer_up");
  const items = peers.map(({ labels: { peer = "", role = "" }, value }) =>
    h(
      "li",
      { key: peer, class: value === 1 ? "" : "warning" },
      `${peer} `,
      h("span", { class: "soft" }, `${role}${value === 1 ? "" : ", no link"}`),
    ),
  );
  return h(
    "section",
    {},
    h("h2", {}, "Links"),
    items.length === 0 ? h("p", {}, "No server has linked with this one yet.") : h("ul", { class: "chips" }, items),
  );
}

const root = document.querySelector("main");
if (root !== null) render(h(Dashboard, {}), root);
