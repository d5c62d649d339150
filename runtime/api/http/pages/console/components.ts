/** What the console's views are made of. Preact sets all of it as text, so markup in names stays text. */

import { h, type ComponentChild, type ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { withQuery, type Asked } from "./api.ts";
import { SignIn } from "./sign-in.ts";
import type { ClusterOverview, Step } from "./views.ts";

/** How often a view asks again, in milliseconds. */
export const EVERY_MS = 2_000;

/** A table with more columns needs a laptop's window. */
const MOST_NARROW_COLUMNS = 5;

/** Each cell has its column's name, since a narrow window shows a row as a list. What is still too wide scrolls by itself. */
export function Table({
  head,
  rows,
}: {
  readonly head: readonly string[];
  /** The first item of a row tells it from the others, and is not shown. */
  readonly rows: readonly (readonly [key: string, ...cells: ComponentChild[]])[];
}): ComponentChild {
  const names = head.map((name) => h("th", { scope: "col", key: name }, name));
  const body = rows.map(([key, ...cells]) =>
    h(
      "tr",
      { key },
      ...cells.map((cell, at) => h("td", { "data-name": head[at] }, cell === "" ? null : h("div", {}, cell))),
    ),
  );
  const kind = `rows stacked${head.length > MOST_NARROW_COLUMNS ? " broad" : ""}`;
  const table = h("table", { class: kind }, h("thead", {}, h("tr", {}, names)), h("tbody", {}, body));
  return h("div", { class: "scroll", tabIndex: 0 }, table);
}

export function section(title: string, ...children: ComponentChildren[]): ComponentChild {
  return h("section", {}, h("h2", {}, title), ...children);
}

export function soft(text: string): ComponentChild {
  return h("p", { class: "soft" }, text);
}

export function transactionLink(transaction: string, text?: string): ComponentChild {
  const href = `#/transactions/${encodeURIComponent(transaction)}`;
  return h("a", { href, key: transaction, class: text === undefined ? "id" : "" }, text ?? transaction);
}

export function consumerHref({
  participant,
  topic,
  consumer,
}: Readonly<Record<"participant" | "topic" | "consumer", string>>): string {
  return withQuery("#/consumer", { at: participant, topic, consumer });
}

/** Items one below the other; empty: there are none. */
export function lines(items: readonly ComponentChild[]): ComponentChild {
  return items.length === 0 ? "" : h("ul", { class: "plain" }, ...items.map((item) => h("li", {}, item)));
}

const tones: Readonly<Record<string, string>> = {
  committed: "good",
  "read-only": "good",
  heuristic: "bad",
  "in-doubt": "bad",
  orphaned: "bad",
  aborted: "quiet",
};

export function badge(text: string, tone = tones[text] ?? "unsure"): ComponentChild {
  return h("span", { class: `badge ${tone}` }, text);
}

/** In the browser's time zone, with the date unless it is today's. */
export function timeText(iso: string | null): ComponentChild {
  if (iso === null) return "";
  const date = new Date(iso);
  const day = date.toDateString() === new Date().toDateString() ? "" : `${date.toLocaleDateString("sv")} `;
  return h("time", { dateTime: iso, title: iso }, `${day}${date.toLocaleTimeString("en-GB")}${iso.slice(19, 23)}`);
}

export function Command({ command }: { readonly command: string }): ComponentChild {
  const [copied, setCopied] = useState("");
  // Browsers have no clipboard for other machines' pages without TLS.
  const button =
    window.isSecureContext &&
    h(
      "button",
      {
        type: "button",
        class: "quiet",
        onClick: () =>
          void navigator.clipboard.writeText(command).then(
            () => setCopied(command),
            () => undefined,
          ),
      },
      copied === command ? "Copied" : "Copy",
    );
  // A line must not end within a word, where a hyphen would look like a mark of the break.
  const words = command.split(/( )/).map((word) => (word === " " ? word : h("span", {}, word)));
  return h("div", { class: "command" }, h("code", {}, ...words), button);
}

export function steps(next: readonly Step[]): ComponentChild {
  const items = next.map(({ text, command }) => [h("p", {}, text), command !== "" && h(Command, { command })]);
  return items.length === 1 ? items[0] : h("ol", {}, ...items.map((item) => h("li", {}, ...item)));
}

export function notAsked(unanswered: ClusterOverview["unanswered"]): ComponentChild {
  if (unanswered.length === 0) return null;
  const items = unanswered.map(({ node, role, why }) => `the ${role} ${node}: ${why}`);
  return h(
    "div",
    { class: "card unsure" },
    h("p", {}, "This view is not complete. No answer came from:"),
    lines(items),
  );
}

/** The view of an answer, which is marked as out of date when the server no longer answers. */
export function answered<Answer>(
  { answer, answeredAt, failure }: Asked<Answer>,
  view: (answer: Answer, isStale: boolean) => ComponentChild,
): ComponentChild {
  if (failure?.reason === "CALLER_REFUSED") return h(SignIn, { why: failure.message });
  if (answer === null && failure === null) return soft("Asking the nodes …");
  const since = answeredAt === null ? "" : ` What follows is from ${answeredAt.toLocaleTimeString("en-GB")}.`;
  const hint = failure?.reason === "" ? " Any other coordinator has the same console." : "";
  const why = failure?.message.replace(/(?<![.!?])$/, ".") ?? "";
  return [
    failure !== null && h("p", { role: "alert", class: "card bad" }, `${why}${hint}${since}`),
    answer !== null && view(answer, failure !== null),
  ];
}
