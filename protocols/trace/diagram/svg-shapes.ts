/** Draws the basic shapes of a diagram as SVG: escaped text, arrows, pills, and a disk for written records. */

import type { Tone } from "./label.ts";

export const PILL_HEIGHT = 20;
const PILL_PADDING = 9;
const DISK_WIDTH = 10;
const DISK_GAP = 5;
const ARROW_LENGTH = 8;
const ARROW_HALF_WIDTH = 3.5;
const CROSS_HALF = 5;

// Widths of characters at 12 pixels. They are those of the widest common font, since the viewer's font is not known.
const NARROW = 4;
const USUAL = 7.1;
const WIDE = 8.1;
const WIDEST = 11.5;
const FULL_WIDTH = 12.5;
const BOLD = 1.1;

export interface SvgPoint {
  readonly x: number;
  readonly y: number;
}

function widthOfOne(character: string): number {
  if (/[ iljt.,:;'|!()[\]]/.test(character)) return NARROW;
  if (/[mwMW]/.test(character)) return WIDEST;
  if (/[A-Z]/.test(character)) return WIDE;
  return (character.codePointAt(0) ?? 0) > 0x2e7f ? FULL_WIDTH : USUAL;
}

/** The width of a text in pixels, at a font size of 12. */
export function widthOf(text: string): number {
  let width = 0;
  for (const character of text) width += widthOfOne(character);
  return width;
}

/** Cuts a text to the given width, with an ellipsis if something is missing. */
export function fitted(text: string, room: number): string {
  if (widthOf(text) <= room) return text;
  let kept = "";
  let width = widthOfOne("…");
  for (const character of text) {
    width += widthOfOne(character);
    if (width > room) break;
    kept += character;
  }
  return `${kept}…`;
}

/** Breaks a text at spaces into lines of the given width. */
export function linesOf(text: string, room: number): string[] {
  const lines: string[] = [];
  let line = "";
  for (const word of text.split(" ")) {
    const longer = line === "" ? word : `${line} ${word}`;
    if (line === "" || widthOf(longer) <= room) line = fitted(longer, room);
    else {
      lines.push(line);
      line = fitted(word, room);
    }
  }
  return [...lines, line];
}

export function escaped(text: string): string {
  return text.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;").replaceAll('"', "&quot;");
}

/** Rounds to a tenth: as fine as a screen shows, and equal drawings give equal text. */
export function px(value: number): string {
  return String(Math.round(value * 10) / 10);
}

/** The class attribute, if there is a class. */
export function classed(classes: string): string {
  return classes === "" ? "" : ` class="${classes}"`;
}

export function line(from: SvgPoint, to: SvgPoint, classes: string): string {
  return `<line class="${classes}" x1="${px(from.x)}" y1="${px(from.y)}" x2="${px(to.x)}" y2="${px(to.y)}"/>`;
}

/** @param title the whole text, where `what` is only a part of it or says less */
export function text(at: SvgPoint, classes: string, what: string, title = what): string {
  const more = title === what ? "" : `<title>${escaped(title)}</title>`;
  return `<text${classed(classes)} x="${px(at.x)}" y="${px(at.y)}">${more}${escaped(what)}</text>`;
}

/** A line with a filled head, in one path: diagrams have many of them. */
export function arrow(from: SvgPoint, tip: SvgPoint, classes: string): string {
  const length = Math.hypot(tip.x - from.x, tip.y - from.y) || 1;
  const [ux, uy] = [(tip.x - from.x) / length, (tip.y - from.y) / length];
  const [bx, by] = [tip.x - ux * ARROW_LENGTH, tip.y - uy * ARROW_LENGTH];
  const [nx, ny] = [-uy * ARROW_HALF_WIDTH, ux * ARROW_HALF_WIDTH];
  const point = (x: number, y: number): string => `${px(x)} ${px(y)}`;
  const head = `M${point(tip.x, tip.y)}L${point(bx + nx, by + ny)} ${point(bx - nx, by - ny)}z`;
  return `<path class="${classes}" d="M${point(from.x, from.y)}L${point(bx, by)}${head}"/>`;
}

export function cross({ x, y }: SvgPoint, classes: string): string {
  const size = 2 * CROSS_HALF;
  return `<path class="${classes}" d="M${px(x - CROSS_HALF)} ${px(y - CROSS_HALF)}l${size} ${size}m0-${size}l-${size} ${size}"/>`;
}

/** A cylinder, the usual sign for a disk, with its upper left corner at the given point. Its upper face is never filled. */
export function disk({ x, y }: SvgPoint, classes: string): string {
  const face = "a5 2 0 0 0-10 0";
  return `<path class="disk ${classes}" d="M${px(x)} ${px(y + 2)}v7a5 2 0 0 0 10 0v-7${face}a5 2 0 0 0 10 0${face}"/>`;
}

export interface Pill {
  readonly text: string;
  readonly tone: Tone | "life" | "death";
  /** solid: an answer to a client, or a crash. */
  readonly look: "outlined" | "solid";
  readonly disk: "forced" | "written" | null;
}

function aroundText(icon: Pill["disk"]): number {
  return 2 * PILL_PADDING + (icon === null ? 0 : DISK_WIDTH + DISK_GAP);
}

/** The width of a pill, limited to `room`. */
export function pillWidth({ text: what, look, disk: icon }: Pill, room: number): number {
  return Math.min(room, widthOf(what) * (look === "solid" ? BOLD : 1) + aroundText(icon));
}

/** Draws a pill with its centre at the given point. Text that is too long for `room` is cut. */
export function pill({ x, y }: SvgPoint, what: Pill, room: number): string {
  const { tone, look, disk: icon } = what;
  const width = pillWidth(what, room);
  const label = fitted(what.text, (width - aroundText(icon)) / (look === "solid" ? BOLD : 1) + 0.01);
  const left = x - width / 2;
  const textAt = { x: x + (icon === null ? 0 : (DISK_WIDTH + DISK_GAP) / 2), y: y + 4 };
  return [
    `<g class="${["pill", ...(tone === "plain" ? [] : [tone]), ...(look === "solid" ? [look] : [])].join(" ")}">`,
    `<rect x="${px(left)}" y="${px(y - PILL_HEIGHT / 2)}" width="${px(width)}" height="${PILL_HEIGHT}" rx="${look === "solid" ? PILL_HEIGHT / 2 : 4}"/>`,
    icon === null ? "" : disk({ x: left + PILL_PADDING, y: y - 5.5 }, icon),
    text(textAt, "", label, what.text),
    "</g>",
  ].join("");
}
