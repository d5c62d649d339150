/** The diagram of `nemcon check --diagram`: one transaction, with the steps that break a rule marked. */

import { writeFileSync } from "node:fs";
import { eventsAbout, withViolations, type Judgement } from "../../lab/index.ts";
import { diagramOf, diagramSvg, diagramText, type TraceEvent } from "../../protocols/trace/index.ts";
import { usage } from "../../runtime/base/errors/index.ts";

export const diagramForms = ["text", "svg"] as const;
export type DiagramForm = (typeof diagramForms)[number];

/** How many transaction ids an error lists when the user has to choose one. */
const NAMED = 5;

/** Notes the transactions of a trace while somebody else reads it. */
export class TransactionIds {
  private readonly asked: string | undefined;
  /** The first ones. */
  private readonly first = new Set<string>();
  private hasAsked = false;

  /** @param asked the transaction that the user names */
  constructor(asked: string | undefined) {
    this.asked = asked;
  }

  *notedFrom(events: Iterable<TraceEvent>): Generator<TraceEvent, void> {
    for (const event of events) {
      if ("transaction" in event) {
        this.hasAsked ||= event.transaction === this.asked;
        if (this.first.size <= NAMED) this.first.add(event.transaction);
      }
      yield event;
    }
  }

  /**
   * Returns the transaction to draw.
   *
   * @throws NemconError USAGE if the trace has several transactions and none was asked for, or lacks the one that was. The
   * message lists transactions that break a rule first, since users look for them.
   */
  chosen({ violations, transactions }: Judgement): string {
    const broken = violations.flatMap(({ transaction }) => (transaction === null ? [] : [transaction]));
    const ids = [...new Set([...broken, ...this.first])];
    const named = `${ids.slice(0, NAMED).join(", ")}${transactions > NAMED ? ", …" : ""}`;
    const [first] = ids;
    if (first === undefined) throw usage("The trace has no transaction to draw.");
    if (this.asked === undefined && transactions > 1)
      throw usage(
        `The trace has ${transactions.toLocaleString("en-US")} transactions. Name the one to draw with --transaction ID: ${named}.`,
      );
    if (this.asked !== undefined && !this.hasAsked)
      throw usage(`The trace has no transaction ${this.asked}; it has ${named}.`);
    return this.asked ?? first;
  }
}

export function drawn(
  events: Iterable<TraceEvent>,
  { violations }: Judgement,
  transaction: string,
  form: DiagramForm,
): string {
  const diagram = diagramOf(withViolations(eventsAbout(events, new Set([transaction])), violations), { transaction });
  return form === "svg" ? diagramSvg(diagram) : diagramText(diagram);
}

/** @throws NemconError USAGE where the file can't be written */
export function save(file: string, text: string): void {
  try {
    writeFileSync(file, text);
  } catch (cause) {
    throw usage(`${file} can't be written: ${cause instanceof Error ? cause.message : String(cause)}.`);
  }
}
