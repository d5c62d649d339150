/** The page of `nemcon dev`: a live cluster with buttons that break it, and one transaction under several protocols. */

import { h, render, type ComponentChild } from "preact";
import { useEffect, useState } from "preact/hooks";
import type {
  BranchView,
  ClusterView,
  MessageView,
  ProtocolView,
  ServerAction,
  ServerView,
  TransferRequest,
} from "./cluster-state.ts";
import { durationText } from "./format.ts";

const roles = ["coordinator", "participant", "acceptor"] as const;
const explained = {
  coordinator: "ask for votes, and decide",
  participant: "have a database each, and vote",
  acceptor: "keep the votes of Paxos Commit",
} as const;
const actions: Readonly<Record<ServerAction, { readonly label: string; readonly hint: string }>> = {
  stop: { label: "Kill", hint: "kill -9: what is in its memory is lost" },
  start: { label: "Start", hint: "restart the server on its existing data" },
  pause: { label: "Pause", hint: "suspend the process, as if its machine froze" },
  resume: { label: "Go on", hint: "the process continues, unaware of the pause" },
  cut: { label: "Cut off", hint: "no message to or from other servers" },
  heal: { label: "Connect", hint: "end the network partition" },
};

/** Kill has a place of its own, so that it never takes over the focus from another action. */
function actionsOf({ state, isCut }: ServerView): ServerAction[] {
  return ["stop", state === "stopped" ? "start" : state === "paused" ? "resume" : "pause", isCut ? "heal" : "cut"];
}

/** @returns why it was refused; null: it was not */
async function send(path: string, body: object = {}): Promise<string | null> {
  try {
    const headers = { "Content-Type": "application/json" };
    const response = await fetch(path, { method: "POST", headers, body: JSON.stringify(body) });
    return response.ok ? null : ((await response.json()) as { readonly detail: string }).detail;
  } catch {
    return "nemcon dev does not answer: it may have ended.";
  }
}

function Page(): ComponentChild {
  const [view, setView] = useState<ClusterView | null>(null);
  const [isGone, setGone] = useState(false);
  const [refused, setRefused] = useState<string | null>(null);
  const [isSlow, setSlow] = useState(true);
  const [isBusy, setBusy] = useState(false);
  const [chosen, setChosen] = useState<string | null>(null);
  useEffect(() => {
    let source: EventSource | null = null;
    // Browsers have few connections to a server: a page that nobody looks at needs none.
    const look = (): void => {
      source?.close();
      source = null;
      if (document.hidden) return;
      source = new EventSource("/state");
      source.addEventListener("state", ({ data }) => setView(JSON.parse(String(data)) as ClusterView));
      source.addEventListener("message", ({ data }) => fly(JSON.parse(String(data)) as MessageView));
      source.addEventListener("open", () => setGone(false));
      source.addEventListener("error", () => setGone(true));
    };
    look();
    document.addEventListener("visibilitychange", look);
    return () => {
      document.removeEventListener("visibilitychange", look);
      source?.close();
    };
  }, []);
  if (view === null) return h("p", { class: "soft" }, isGone ? "nemcon dev does not answer." : "Loading …");

  /** @returns whether it was done */
  const post = async (path: string, body?: object): Promise<boolean> => {
    const why = await send(path, body);
    setRefused(why);
    if (why !== null) document.querySelector("[role=status]")?.scrollIntoView({ block: "center" });
    return why === null;
  };
  const run = (stopCoordinator: boolean) => async () => {
    // The button stays enabled meanwhile, since a disabled one loses the focus. Others act at once.
    if (isBusy) return;
    setBusy(true);
    const hasBegun = await post("/transfers", { slow: isSlow, stopCoordinator } satisfies TransferRequest);
    setBusy(false);
    // On a phone the protocols are below the servers.
    if (hasBegun) document.querySelector(".protocols")?.scrollIntoView({ block: "nearest", behavior: "smooth" });
  };
  const broken = view.servers.some(({ state, isCut }) => state !== "running" || isCut);
  const isOff = view.refusal !== null;
  const server = view.servers.find(({ name }) => name === chosen) ?? view.servers[0];
  const act = (name: string, action: ServerAction) => void post(`/servers/${name}`, { action });
  return h(
    "div",
    {},
    h("h1", {}, "One transaction, three commit protocols"),
    h(
      "p",
      { class: "lead" },
      `The same transaction ${view.does} under each protocol at once. Kill, pause or cut off a server meanwhile, and see who waits and who decides.`,
    ),
    h(
      "div",
      { class: "controls" },
      h("button", { class: "main", disabled: isOff, onClick: run(false) }, "Run it"),
      // With one participant nobody votes.
      view.servers.filter(({ role }) => role === "participant").length > 1 &&
        h(
          "button",
          { disabled: isOff, onClick: run(true) },
          "Run it, and kill the coordinator",
          h("span", { class: "roomy" }, " after the votes"),
        ),
      h("button", { disabled: isOff || !broken, onClick: () => void post("/repair") }, "Repair everything"),
      h(
        "label",
        {},
        h("input", { type: "checkbox", checked: isSlow, onChange: () => setSlow(!isSlow) }),
        " slow motion",
      ),
    ),
    h("p", { role: "status", class: "warning" }, isGone ? "nemcon dev does not answer." : (view.refusal ?? refused)),
    h(
      "section",
      { class: "cluster", "aria-label": "Servers" },
      roles.map((role) => h(Row, { key: role, role, view, chosen: server ?? null, choose: setChosen, act })),
    ),
    h(
      "div",
      { class: "protocols" },
      view.protocols.map((each) => h(Protocol, { key: each.protocol, view: each })),
    ),
    view.unfinished.length > 0 &&
      h(
        "p",
        { class: "soft" },
        "These transactions of earlier runs are still open and keep their rows locked: ",
        h("code", {}, view.unfinished.join(", ")),
      ),
    view.protocols
      .filter(({ state }) => state !== "refused")
      .map(({ protocol, title, diagram }, index) =>
        h(
          "details",
          { key: protocol, class: "messages", open: index === 0, "data-protocol": protocol },
          h("summary", {}, `${title}: its messages and forced writes`),
          h("div", { class: "scroll", tabIndex: 0, dangerouslySetInnerHTML: { __html: diagram } }),
        ),
      ),
  );
}

interface RowProps {
  readonly role: (typeof roles)[number];
  readonly view: ClusterView;
  readonly chosen: ServerView | null;
  readonly choose: (name: string) => void;
  readonly act: (name: string, action: ServerAction) => void;
}

function Row({ role, view, chosen, choose, act }: RowProps): ComponentChild {
  const servers = view.servers.filter((server) => server.role === role);
  if (servers.length === 0) return null;
  return h(
    "div",
    { class: "row" },
    h("p", { class: "soft" }, h("strong", {}, `${role}s`), ` ${explained[role]}`),
    h(
      "div",
      { class: "servers" },
      servers.map((server) =>
        h(Server, { key: server.name, server, view, isChosen: server.name === chosen?.name, choose }),
      ),
    ),
    chosen?.role === role && h(Actions, { server: chosen, isOff: view.refusal !== null, act }),
  );
}

interface ActionsProps {
  readonly server: ServerView;
  readonly isOff: boolean;
  readonly act: (name: string, action: ServerAction) => void;
}

function Actions({ server, isOff, act }: ActionsProps): ComponentChild {
  const { name, address } = server;
  return h(
    "div",
    { class: "actions", role: "group", "aria-label": `What to do with ${name}` },
    h("strong", {}, name),
    // Without a key for each action, so that the focus stays at its place when another one takes it.
    actionsOf(server).map((action) => {
      const isDone = action === "stop" && server.state === "stopped";
      const onClick = () => isDone || act(name, action);
      return h(
        "button",
        { disabled: isOff, "aria-disabled": isDone, title: actions[action].hint, onClick },
        actions[action].label,
      );
    }),
    h("a", { href: `http://${address}/`, target: "_blank", rel: "noreferrer" }, "its dashboard"),
  );
}

function Server({
  server,
  view,
  isChosen,
  choose,
}: {
  readonly server: ServerView;
  readonly view: ClusterView;
  readonly isChosen: boolean;
  readonly choose: (name: string) => void;
}): ComponentChild {
  const { name, state, isCut } = server;
  const condition = [state === "stopped" ? "killed" : state, isCut ? "cut off" : ""].filter((each) => each !== "");
  const branches = view.protocols.flatMap(({ protocol, branches: all }) =>
    all.filter(({ participant }) => participant === name).map((branch) => ({ protocol, branch })),
  );
  return h(
    "button",
    {
      class: `server ${state} ${isCut ? "cut" : ""}`,
      "data-server": name,
      "aria-pressed": isChosen,
      onClick: () => choose(name),
    },
    h("strong", {}, name),
    h("span", { class: "soft" }, condition.join(", ")),
    branches.length > 0 &&
      h(
        "span",
        { class: "marks" },
        branches.map(({ protocol, branch }) =>
          h(
            "i",
            { key: protocol, class: `mark ${branch.state}`, "data-protocol": protocol },
            `${shortTitles[protocol] ?? protocol} ${short[branch.state]}`,
          ),
        ),
      ),
  );
}

const shortTitles: Readonly<Record<string, string>> = { "2pc": "2PC", "3pc": "3PC", "paxos-commit": "Paxos" };
/** A branch in its participant's box. */
const short = {
  working: "works",
  prepared: "waits",
  committed: "committed",
  aborted: "aborted",
  lost: "lost",
} as const;

function Protocol({ view }: { readonly view: ProtocolView }): ComponentChild {
  const { protocol, title, transaction, state, text, branches, beganMs, endedMs } = view;
  const nowMs = useNow(endedMs === null);
  const took = durationText(Math.max(0, (endedMs ?? nowMs) - beganMs));
  return h(
    "section",
    { class: `protocol ${state}`, "data-protocol": protocol },
    h("h2", {}, title),
    h(
      "p",
      { class: "outcome" },
      state === "refused" ? "could not begin" : `${state} ${state === "open" ? "for" : "after"} ${took}`,
    ),
    h("p", { "aria-live": "polite", class: "what" }, text),
    h(
      "ul",
      {},
      branches.map((branch) => h(Branch, { key: branch.participant, branch })),
    ),
    h("p", { class: "soft" }, h("code", {}, transaction)),
  );
}

const says = {
  working: "has done its work",
  prepared: "has voted yes, and waits",
  committed: "has committed",
  aborted: "has aborted",
  lost: "has lost its work",
} as const;

function Branch({ branch: { participant, state, isManual, locks } }: { readonly branch: BranchView }): ComponentChild {
  return h(
    "li",
    { class: state },
    h("strong", {}, participant),
    ` ${says[state]}${isManual ? ", by an operator's order" : ""}`,
    locks.length > 0 && h("span", { class: "lock" }, ` locked: ${locks.join("; ")}`),
  );
}

/** The time, as long as it matters. */
function useNow(isRunning: boolean): number {
  const [nowMs, setNow] = useState(Date.now());
  useEffect(() => {
    if (!isRunning) return undefined;
    const timer = window.setInterval(() => setNow(Date.now()), 100);
    return () => window.clearInterval(timer);
  }, [isRunning]);
  return nowMs;
}

/** How long a message is shown that arrives at once, in milliseconds. */
const SHORT_MS = 250;

/** Moves a dot from the sender to the receiver. */
function fly({ protocol, from, to, ms }: MessageView): void {
  if (window.matchMedia("(prefers-reduced-motion: reduce)").matches) return;
  const cluster = document.querySelector(".cluster");
  const [start, end] = [from, to].map((name) => cluster?.querySelector(`[data-server="${CSS.escape(name)}"]`));
  if (!cluster || !start || !end) return;
  const frame = cluster.getBoundingClientRect();
  const place = (element: Element): string => {
    const { left, top, width, height } = element.getBoundingClientRect();
    return `translate(${left + width / 2 - frame.left}px, ${top + height / 2 - frame.top}px)`;
  };
  const dot = document.createElement("i");
  dot.className = "message";
  dot.dataset["protocol"] = protocol;
  cluster.append(dot);
  const flight = dot.animate([{ transform: place(start) }, { transform: place(end) }], {
    duration: Math.max(ms, SHORT_MS),
    easing: "linear",
  });
  flight.addEventListener("finish", () => dot.remove());
}

const root = document.querySelector("main");
if (root !== null) render(h(Page, {}), root);
