/** How other systems learn where messages come from. */

import { createHash } from "node:crypto";

export interface Source {
  readonly participant: string;
  readonly topic: string;
}

export function sourceText({ participant, topic }: Source): string {
  return `/participants/${encodeURIComponent(participant)}/topics/${encodeURIComponent(topic)}`;
}

export function digest(text: string, bytes: number): string {
  return createHash("sha256").update(text).digest().toString("hex", 0, bytes);
}
