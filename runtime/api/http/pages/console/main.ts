/** The console: its header with the search, and the view that the address names after its `#`. */

import { h, render, type ComponentChild } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { hasToken, signInWith, withQuery } from "./api.ts";
import { TransactionList } from "./list.ts";
import { ConsumerPage, Messages } from "./messages.ts";
import { Overview } from "./overview.ts";
import { TransactionPage } from "./transaction.ts";

/** An id, also with the header's name, the quotes or the punctuation that were copied with it. */
const TRANSACTION =
  /^\W*(?:[Nn]emcon-[Tt]ransaction:\W*)?([A-Za-z][\w-]*\.[0-9a-z]{4}\.[0-9a-z]{8}(?:-[0-9a-z]{8})?)[^\w-]*$/;
const TABS = [
  ["#/", "Cluster"],
  ["#/transactions", "Transactions"],
  ["#/messages", "Messages and locks"],
] as const;

function viewOf(hash: string, round: number): { readonly tab: (typeof TABS)[number]; readonly view: ComponentChild } {
  const [, name = "", id = "", search = ""] = /^#\/([^/?]*)\/?([^?]*)(.*)$/s.exec(hash) ?? [];
  const query = Object.fromEntries(new URLSearchParams(search));
  // The key makes each address a new view, with nothing left of the one before.
  const key = `${round} ${hash}`;
  if (name === "transactions")
    return { tab: TABS[1], view: id === "" ? h(TransactionList, { key, query }) : h(TransactionPage, { key, id }) };
  if (name === "messages") return { tab: TABS[2], view: h(Messages, {}) };
  // A consumer's pages are one view, so that the confirmation of an act outlasts the page that the act has emptied.
  const consumer = JSON.stringify([round, query["at"], query["topic"], query["consumer"]]);
  if (name === "consumer") return { tab: TABS[2], view: h(ConsumerPage, { key: consumer, query }) };
  return { tab: TABS[0], view: h(Overview, {}) };
}

/** A search that is sent again gets a fresh answer, although the address stays. */
function search(event: SubmitEvent, onSame: () => void): void {
  event.preventDefault();
  const text = new FormData(event.currentTarget as HTMLFormElement).get("search") as string;
  const before = location.hash;
  const id = TRANSACTION.exec(text)?.[1];
  location.hash = id === undefined ? withQuery("#/transactions", { key: text, found: "1" }) : `#/transactions/${id}`;
  if (location.hash === before) onSame();
}

function Console(): ComponentChild {
  const [hash, setHash] = useState(location.hash);
  const [round, setRound] = useState(0);
  const isFirst = useRef(true);
  const { tab, view } = viewOf(hash, round);
  useEffect(() => window.addEventListener("hashchange", () => setHash(location.hash)), []);
  useEffect(() => {
    document.title = `${tab[1]} · nemcon`;
    // As after a load, keyboard and screen reader go on at the new view's top.
    if (!isFirst.current) document.querySelector("h1")?.focus();
    isFirst.current = false;
  }, [hash, tab]);
  return [
    h(
      "div",
      { class: "bar" },
      h(
        "nav",
        { "aria-label": "Console" },
        ...TABS.map(([href, name]) => h("a", { href, "aria-current": href === tab[0] ? "page" : undefined }, name)),
        h("a", { href: "/server" }, "This server"),
        hasToken() && h("button", { class: "quiet", onClick: () => signInWith(null) }, "Sign out"),
      ),
      h(
        "form",
        { role: "search", onSubmit: (event: SubmitEvent) => search(event, () => setRound(round + 1)) },
        h("input", {
          name: "search",
          type: "search",
          required: true,
          placeholder: "id, key or trace id",
          "aria-label": "Transaction id, idempotency key or trace id",
        }),
        h("button", {}, "Find"),
      ),
    ),
    view,
  ];
}

const root = document.querySelector("main");
if (root !== null) render(h(Console, {}), root);
