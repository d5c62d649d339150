/**
 * Output of the command. Results go to stdout: with --json that is one JSON document, or one a line, and nothing else.
 * Notes for people go to stderr. Users' text is in all of it, so control characters are shown as escapes.
 */

import { styleText } from "node:util";
import type { Json } from "../runtime/api/index.ts";

type Style = "bold" | "dim" | "red" | "green" | "yellow";

/** Work that is over sooner than this shows no progress. */
const PROGRESS_AFTER_MS = 1000;
const PROGRESS_EVERY_MS = 250;
/** A node that runs answers a question well within this time. */
const OVERDUE_MS = 3_000;

/** What a terminal obeys, and what turns the direction of text. Tab and line feed are left to `oneLine`. */
const CONTROLS = /(?![\t\n])[\p{Cc}\u2028\u2029\u202A-\u202E\u2066-\u2069]/gu;
/** Stands for the escape character of the command's own styles until they are printed. No user's text can know it. */
const OWN_ESCAPE = `\uE000${Math.random().toString(36)}\uE000`;

/** As in JSON, so that a document keeps its meaning. */
function escaped(character: string): string {
  const code = character.charCodeAt(0);
  return code < 0x20 ? JSON.stringify(character).slice(1, -1) : `\\u${code.toString(16).padStart(4, "0")}`;
}

function printable(text: string): string {
  return text.replaceAll(CONTROLS, escaped).replaceAll(OWN_ESCAPE, "\u001b");
}

/** A user's text within a line of output, where a line feed would let it pass for a line of the command's own. */
export function oneLine(text: string): string {
  return text.replaceAll(CONTROLS, escaped).replaceAll(/[\t\n]/g, escaped);
}

interface Stream {
  readonly isTTY?: boolean;
  write(text: string): unknown;
}

export interface OutputOptions {
  readonly json: boolean;
  readonly stdout: Stream;
  readonly stderr: Stream;
  readonly environment: Readonly<Record<string, string | undefined>>;
}

export class Output {
  readonly json: boolean;
  private readonly options: OutputOptions;

  constructor(options: OutputOptions) {
    this.options = options;
    this.json = options.json;
  }

  /** Prints a result as one line of JSON. */
  document(json: Json): void {
    this.options.stdout.write(`${printable(JSON.stringify(json))}\n`);
  }

  /** Prints a result for people, in one line or several. Prints nothing with --json. */
  answer(text: string): void {
    if (!this.json) this.options.stdout.write(`${printable(text)}\n`);
  }

  /** Prints text unchanged on stdout, with --json too. Used for the help. */
  text(text: string): void {
    this.options.stdout.write(text);
  }

  /** Prints a note for people on stderr. */
  note(text: string): void {
    this.options.stderr.write(`${printable(text)}\n`);
  }

  /** Styles text for `answer`: plain where stdout is not a terminal. */
  style(style: Style, text: string): string {
    return this.styled(style, text, this.options.stdout);
  }

  /** Styles text for `note`: plain where stderr is not a terminal. */
  noteStyle(style: Style, text: string): string {
    return this.styled(style, text, this.options.stderr);
  }

  private styled(style: Style, text: string, stream: Stream): string {
    const { NO_COLOR, TERM } = this.options.environment;
    const plain = stream.isTTY !== true || (NO_COLOR !== undefined && NO_COLOR !== "") || TERM === "dumb";
    return plain
      ? text
      : styleText(style, text.replaceAll(CONTROLS, escaped), { validateStream: false }).replaceAll(
          "\u001b",
          OWN_ESCAPE,
        );
  }

  /** Shows a progress line on a terminal. The next call overwrites it; an empty text removes it. */
  status(text: string): void {
    const { stderr } = this.options;
    if (stderr.isTTY === true) stderr.write(`\r\u001b[K${printable(oneLine(text))}`);
  }

  /** Says what long work does now: as the progress line on a terminal, and as a line of its own in a log. */
  step(text: string): void {
    if (this.options.stderr.isTTY === true) this.status(text);
    else this.note(oneLine(text));
  }

  /** Notes once that the answer of `node` is overdue, also where stderr is no terminal. */
  waitingFor<T>(node: string, answer: Promise<T>): Promise<T> {
    const timer = setTimeout(() => {
      this.status("");
      this.note(`Still waiting for ${oneLine(node)}.`);
    }, OVERDUE_MS);
    return answer.finally(() => clearTimeout(timer));
  }

  /**
   * Shows on a terminal that `work` is still going on, once it takes longer than a second.
   *
   * @param label a function: the label changes while the work goes on
   */
  async progress<T>(label: string | (() => string), work: Promise<T>): Promise<T> {
    const { stderr } = this.options;
    if (stderr.isTTY !== true) return work;
    const started = performance.now();
    let shown = false;
    const timer = setInterval(() => {
      const elapsedMs = performance.now() - started;
      if (elapsedMs < PROGRESS_AFTER_MS) return;
      shown = true;
      this.status(`${typeof label === "string" ? label : label()} … ${Math.floor(elapsedMs / 1000)} s`);
    }, PROGRESS_EVERY_MS);
    try {
      return await work;
    } finally {
      clearInterval(timer);
      if (shown) stderr.write("\r\u001b[K");
    }
  }
}

/** Formats rows below a header, in aligned columns. */
export function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const lines = [head, ...rows].map((line) => line.map(oneLine));
  const widths = head.map((_, column) => Math.max(...lines.map((line) => (line[column] ?? "").length)));
  return lines
    .map((line) =>
      line
        .map((cell, column) => cell.padEnd(widths[column] ?? 0))
        .join("  ")
        .trimEnd(),
    )
    .join("\n");
}

/** @returns such as "1 schedule" or "1,200 schedules" */
export function counted(count: number, one: string, many = `${one}s`): string {
  return `${count.toLocaleString("en-US")} ${count === 1 ? one : many}`;
}
