/** Draws the messages of a diagram: sloping arrows with labels above them, and crosses where messages are lost. */

import type { DiagramRow } from "./row.ts";
import { AROUND_LABEL, isLabelled, type Measures } from "./svg-measures.ts";
import { arrow, cross, fitted, line, text, widthOf, type SvgPoint } from "./svg-shapes.ts";

type MessageRow = Extract<DiagramRow, { label: string }>;

/** The distance from an arrow up to its label's baseline. */
const LABEL_RISE = 7;
/** The distance from a lifeline to a label that begins there. */
const LABEL_INDENT = 12;
/** The distance between the end of a lost message and the lifeline that it does not reach. */
const SHORT_OF = 18;

/** Draws a message's arrow and label; both are empty for other rows. All labels are drawn later, above the arrows. */
export function arrowOf(row: DiagramRow, place: number, measures: Measures): { lines: string; labels: string } {
  if (!("label" in row) || !isLabelled(row)) return { lines: "", labels: "" };
  const [from, to] = endsOf(row, place, measures);
  if (row.from === row.to) {
    const at = { x: from.x + LABEL_INDENT, y: to.y - LABEL_RISE };
    return { lines: "", labels: text(at, classesOf(row, "label"), `↻ ${row.label}`, row.detail) };
  }
  const sign = Math.sign(to.x - from.x);
  const isLost = row.kind === "send" && row.arrival === null;
  const isHalfKnown = row.kind === "arrival" || (row.kind === "send" && row.arrival === "unknown");
  const tip = { x: to.x - sign * (isLost ? SHORT_OF : 1), y: to.y };
  return {
    lines: isLost
      ? line(from, tip, classesOf(row, "arrow", "lost")) + cross(tip, "cross")
      : arrow(from, tip, classesOf(row, "arrow", ...(isHalfKnown ? ["dashed"] : []))),
    labels: labelOf(row, from, to, measures),
  };
}

function classesOf({ tone }: MessageRow, ...classes: readonly string[]): string {
  return [...classes, ...(tone === "plain" ? [] : [tone])].join(" ");
}

/** The ends of an arrow, on the sender's and on the receiver's lifeline. */
function endsOf(row: MessageRow, place: number, measures: Measures): [from: SvgPoint, to: SvgPoint] {
  const send = row.kind === "arrival" ? row.send : place;
  const arrival = row.kind === "send" && typeof row.arrival === "number" ? row.arrival : place;
  const to = { x: measures.x(row.to), y: measures.arrives(arrival) };
  return [{ x: measures.x(row.from), y: send === null ? to.y : measures.leaves(send) }, to];
}

/** Draws a label next to the node that sends on this row, or next to the receiver if the message only arrives here. */
function labelOf(row: MessageRow, from: SvgPoint, to: SvgPoint, { pitch }: Measures): string {
  const what = row.kind === "arrival" ? `${row.label} ${row.isCopy ? "again" : "(send not traced)"}` : row.label;
  const [near, far] = row.kind === "arrival" ? [to, from] : [from, to];
  const sign = Math.sign(far.x - near.x);
  const span = Math.abs(far.x - near.x);
  if (widthOf(what) > pitch - AROUND_LABEL) {
    const at = { x: near.x + sign * LABEL_INDENT, y: near.y - LABEL_RISE };
    const classes = classesOf(row, "label", ...(sign < 0 ? ["end"] : []));
    return text(at, classes, fitted(what, span - 2 * LABEL_INDENT), row.detail);
  }
  // An arrow over several rows has a row for its label, so the label need not follow the slope.
  const fall = row.kind === "message" ? (to.y - from.y) * (pitch / 2 / span) : 0;
  const at = { x: near.x + (sign * pitch) / 2, y: near.y + fall - LABEL_RISE };
  return text(at, classesOf(row, "label", "middle"), what, row.kind === "message" ? what : row.detail);
}
