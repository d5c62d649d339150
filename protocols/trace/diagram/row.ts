/** The contents of a diagram, independent of how it is drawn. */

import type { Mark, Tone } from "./label.ts";

export interface Diagram {
  readonly title: string;
  /** A sentence about the contents. */
  readonly summary: string;
  /** In the order coordinators, participants, acceptors. */
  readonly columns: readonly DiagramColumn[];
  readonly rows: readonly DiagramRow[];
}

export interface DiagramColumn {
  readonly node: string;
  /** "": the trace does not contain the role. */
  readonly role: string;
  /** The rows between which the node runs: -1 is above the first row, and the number of rows is below the last. */
  readonly runs: readonly { readonly from: number; readonly to: number }[];
}

export interface MessageRow {
  /** Indexes of columns. */
  readonly from: number;
  readonly to: number;
  readonly label: string;
  readonly tone: Tone;
  /** How often it was sent: repeated ones that did not arrive have one row. */
  readonly times: number;
  /** Further text, such as for a tooltip. */
  readonly detail: string;
}

export type DiagramRow = { /** Milliseconds since the earliest event. */ readonly atMs: number } & (
  | (MessageRow & { readonly kind: "message" })
  // A message on two rows has the same number on both.
  /** Sent here. `arrival`: the row where it arrives; null: it is lost; "unknown": its receiver
   * writes no trace, or it may be under way. */
  | (MessageRow & {
      readonly kind: "send";
      readonly arrival: number | null | "unknown";
      readonly number: number | null;
    })
  /** Arrives here. `send`: the row where it was sent; null: the trace does not contain that. */
  | (MessageRow & {
      readonly kind: "arrival";
      readonly send: number | null;
      readonly number: number | null;
      readonly isCopy: boolean;
    })
  | { readonly kind: "step"; readonly column: number; readonly marks: readonly Mark[] }
  | { readonly kind: "start"; readonly column: number; readonly incarnation: number }
  | { readonly kind: "crash"; readonly column: number; readonly why: string }
  | { readonly kind: "note"; readonly text: string }
);
