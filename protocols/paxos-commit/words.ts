/** What branches say beside their votes. Acceptors and leaders keep it in memory only, and never decide by it. */

import type { VoteDetail } from "../message.ts";

/** Keeps the first words of each participant. */
export function withWords(known: readonly VoteDetail[], words: readonly VoteDetail[]): readonly VoteDetail[] {
  const fresh = words.filter(({ participant }) => !known.some((each) => each.participant === participant));
  return fresh.length === 0 ? known : [...known, ...fresh];
}
