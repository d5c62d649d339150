/** The dialog before an operator's act: it says what the act risks, and asks for a reason. */

import { h, type ComponentChild } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { failureOf, request } from "./api.ts";
import { Command } from "./components.ts";
import type { Acted } from "./views.ts";

export interface PlannedAct {
  readonly label: string;
  /** What it is done to. */
  readonly subject: string;
  readonly risks: readonly string[];
  /** The same on the command line; empty: it is not shown. */
  readonly command: string;
  readonly path: string;
  /** Without the reason. */
  readonly body: object;
}

export interface Acting {
  readonly button: (act: PlannedAct) => ComponentChild;
  /** Removes what was done last from the view. */
  readonly dismiss: () => void;
  /** The dialog, and what was done last. It has to stay in its place while the view changes. */
  readonly view: ComponentChild;
}

export function useActs(onDone: () => void): Acting {
  const [planned, setPlanned] = useState<PlannedAct | null>(null);
  const [done, setDone] = useState("");
  const status = useRef<HTMLParagraphElement>(null);
  // The button that had the focus may be gone.
  useEffect(() => void (done !== "" && status.current?.focus()), [done]);
  const onClose = (text: string): void => {
    setPlanned(null);
    setDone(text);
    onDone();
  };
  return {
    button: (act) => h("button", { type: "button", key: act.label, onClick: () => setPlanned(act) }, `${act.label} …`),
    dismiss: () => setDone(""),
    view: h(
      "div",
      {},
      h("p", { role: "status", ref: status, tabIndex: -1, class: done === "" ? "" : "card good" }, done),
      planned !== null && h(ActDialog, { act: planned, onClose }),
    ),
  };
}

/** @param onClose gets what was done; empty: nothing */
function ActDialog({
  act,
  onClose,
}: {
  readonly act: PlannedAct;
  readonly onClose: (done: string) => void;
}): ComponentChild {
  const dialog = useRef<HTMLDialogElement>(null);
  const [{ isBusy, failure }, setProgress] = useState({ isBusy: false, failure: "" });
  useEffect(() => dialog.current?.showModal(), []);
  const send = async (reason: string): Promise<void> => {
    setProgress({ isBusy: true, failure: "" });
    try {
      const { text } = (await (await request(act.path, { ...act.body, reason })).json()) as Acted;
      dialog.current?.close(text);
    } catch (thrown) {
      const { reason: why, message } = failureOf(thrown);
      const doubt = ["", "DEADLINE_EXCEEDED"].includes(why)
        ? " The action may still have succeeded: close this dialog, and check."
        : "";
      setProgress({ isBusy: false, failure: message + doubt });
    }
  };
  const onSubmit = (event: SubmitEvent): void => {
    event.preventDefault();
    if (!isBusy) void send(new FormData(event.currentTarget as HTMLFormElement).get("reason") as string);
  };
  return h(
    "dialog",
    {
      ref: dialog,
      "aria-labelledby": "act-title",
      "aria-describedby": "act-risks",
      onClose: () => onClose(dialog.current?.returnValue ?? ""),
      onCancel: (event: Event) => isBusy && event.preventDefault(),
    },
    h(
      "form",
      { onSubmit },
      h("h2", { id: "act-title" }, act.label),
      h("p", { class: "id" }, act.subject),
      h("div", { id: "act-risks", class: "card unsure" }, ...act.risks.map((risk) => h("p", {}, risk))),
      h(
        "label",
        {},
        "Reason, for the log",
        h("input", { name: "reason", required: true, maxLength: 1_000, pattern: ".*\\S.*", autocomplete: "off" }),
      ),
      failure !== "" && h("p", { role: "alert", class: "warning" }, failure),
      h(
        "div",
        { class: "buttons" },
        h("button", { class: "danger", "aria-disabled": isBusy }, isBusy ? "Waiting …" : act.label),
        h("button", { type: "button", disabled: isBusy, onClick: () => dialog.current?.close("") }, "Cancel"),
      ),
      act.command !== "" && h(Command, { command: act.command }),
    ),
  );
}
