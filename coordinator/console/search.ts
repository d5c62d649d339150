/** Finds the transactions of a key or a trace id that somebody has pasted. */

import { traceIdIn } from "../../runtime/base/values/index.ts";
import type { RequestOf } from "../../runtime/server/operator/index.ts";
import type { Unanswered } from "./nodes.ts";
import { isCommit, rowsOf, type Sighting } from "./transactions.ts";

type Request = RequestOf<"FindTransactions"> & { readonly key: string };

interface Results {
  readonly sightings: readonly Sighting[];
  readonly unanswered: readonly Unanswered[];
}

/** The most keys that are looked up for the tries of one trace. Each makes the participants read all their keys. */
const MOST_KEYS = 3;

/**
 * An aborted try says nothing of later ones, and after a coordinator's restart only a participant's keys know a commit. To
 * read them is costly, so that is left out where only commits were found.
 */
export async function search(request: Request, find: (request: Request) => Promise<Results>): Promise<Results> {
  if (request.key === "") return find(request);
  const bare = bareOf(request.key);
  for (const key of new Set([request.key, bare, traceIdIn(bare.toLowerCase().replace(/\.$/, "")) || bare])) {
    const found = await find({ ...request, key });
    if (found.sightings.length === 0) continue;
    const keys = new Set(rowsOf(found.sightings).flatMap((row) => (isCommit(row) || row.key === "" ? [] : row.key)));
    const later = [...keys].slice(0, MOST_KEYS).map((each) => find({ ...request, key: each, readsKeys: true }));
    const all = [found, ...(await Promise.all(later))];
    return {
      sightings: all.flatMap(({ sightings }) => sightings),
      unanswered: [...new Map(all.flatMap(({ unanswered }) => unanswered).map((each) => [each.node, each])).values()],
    };
  }
  return find({ ...request, key: bare, readsKeys: true });
}

/** Without the spaces, the header's name and the quotes that were copied with it. */
function bareOf(text: string): string {
  const value = text.trim().replace(/^["']?(traceparent|idempotency-key)["']?\s*[:=]\s*/i, "");
  return value.replace(/^(["'`])(.+)\1[,.]?$/, "$2") || text;
}
