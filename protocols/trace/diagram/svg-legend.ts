/** Explains the signs that occur in a drawing, in a legend below it. */

import type { DiagramRow } from "./row.ts";
import { MARGIN } from "./svg-measures.ts";
import { arrow, cross, disk, line, text, widthOf, type SvgPoint } from "./svg-shapes.ts";

export const LEGEND_HEIGHT = 22;
/** The width of a sign, the distance from its left end to its text, and the gap after the text. */
const SIGN_WIDTH = 20;
const BEFORE_WORDS = 32;
const BEHIND_WORDS = 20;

interface Item {
  readonly words: string;
  readonly isThere: (row: DiagramRow) => boolean;
  /** @param at the middle of the sign's left edge */
  readonly sign: (at: SvgPoint) => string;
}

const has = (row: DiagramRow, kind: "forced" | "written"): boolean =>
  row.kind === "step" && row.marks.some((mark) => mark.kind === kind);
const right = ({ x, y }: SvgPoint): SvgPoint => ({ x: x + SIGN_WIDTH, y });

const items: readonly Item[] = [
  {
    words: "forced write",
    isThere: (row) => has(row, "forced"),
    sign: ({ x, y }) => disk({ x: x + 8, y: y - 5.5 }, "forced"),
  },
  {
    words: "written, not forced",
    isThere: (row) => has(row, "written"),
    sign: ({ x, y }) => disk({ x: x + 8, y: y - 5.5 }, "written"),
  },
  {
    words: "did not arrive",
    isThere: (row) => row.kind === "send" && row.arrival === null,
    sign: (at) => line(at, right(at), "arrow lost") + cross(right(at), "cross"),
  },
  {
    words: "a copy, or not known to have arrived",
    isThere: (row) =>
      (row.kind === "arrival" && (row.isCopy || row.send === null)) ||
      (row.kind === "send" && row.arrival === "unknown"),
    sign: (at) => arrow(at, right(at), "arrow dashed"),
  },
];

/**
 * Draws the legend on as many lines as needed.
 *
 * @param room the width that is available
 * @param top the baseline of the first line
 * @returns the shapes, and the baseline of the last line
 */
export function legendOf(rows: readonly DiagramRow[], room: number, top: number): { shapes: string[]; bottom: number } {
  const shown = items.filter(({ isThere }) => rows.some(isThere));
  const at = { x: MARGIN, y: top };
  const shapes = shown.flatMap(({ words, sign }) => {
    const width = BEFORE_WORDS + widthOf(words) + BEHIND_WORDS;
    if (at.x > MARGIN && at.x + width - BEHIND_WORDS > MARGIN + room)
      Object.assign(at, { x: MARGIN, y: at.y + LEGEND_HEIGHT });
    const shape = [sign({ x: at.x, y: at.y - 4 }), text({ x: at.x + BEFORE_WORDS, y: at.y }, "soft", words)];
    at.x += width;
    return shape;
  });
  return { shapes, bottom: shown.length === 0 ? top - LEGEND_HEIGHT : at.y };
}
