/** One request with a ticket to an application of launch.ts, and its transaction's end. */

import type { Client } from "../../../node/client/index.ts";
import type { Application } from "./launch.ts";

export interface Caller {
  readonly client: Client;
  readonly participant: string;
}

export function postSteps({ origin }: Application, steps: readonly string[], headers = {}, path = "/steps") {
  return fetch(origin + path, {
    method: "POST",
    headers: { "Content-Type": "application/json", ...headers },
    body: JSON.stringify({ steps }),
    redirect: "manual",
  });
}

/** @param decide runs after the response, and returns whether to commit */
export async function sendJoined(
  { client, participant }: Caller,
  application: Application,
  steps: readonly string[],
  decide: () => boolean | Promise<boolean> = () => true,
  path?: string,
) {
  const tx = await client.begin();
  const response = await tx
    .on(participant)
    .invite((ticket) => postSteps(application, steps, { "Nemcon-Ticket": ticket }, path));
  const body = await response.text();
  const { kind: outcome } = await ((await decide()) ? tx.commit() : tx.abort());
  return { outcome, status: response.status, failure: response.headers.get("nemcon-failure"), body };
}
