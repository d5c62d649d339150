/** Sends each transaction by a `submit` call of the client library. */

import { setTimeout as pause } from "node:timers/promises";
import { connect, NemconError, type Client, type ConnectOptions, type SubmitOptions } from "../../../client/index.ts";
import type { Tell, Way } from "./way.ts";

const TIMEOUT_MS = 10_000;

/** @param change adds something to each request */
export function libraryWay(
  address: string,
  options: ConnectOptions,
  change?: (request: SubmitOptions) => SubmitOptions,
): Way {
  return clientWay(connect(address, options), change);
}

/** @param change adds something to each request */
export function clientWay(
  client: Pick<Client, "submit">,
  change: (request: SubmitOptions) => SubmitOptions = (request) => request,
): Way {
  return {
    submit: ({ branches }, tell) => void submit(client, change({ branches, timeoutMs: TIMEOUT_MS }), tell),
  };
}

/** How long a client of a flood waits after a refusal, in milliseconds: its own calls must not be what fills the machine. */
const REFUSED_PAUSE_MS = 250;

/** Sends whatever it is given at once, and nothing twice, so that the coordinator has to refuse what is too much. */
export function floodWay(address: string, options: ConnectOptions, inFlight: number): Way {
  const way = libraryWay(address, { ...options, inFlight, retryBudget: { ratio: 0, reserve: 0 } });
  return {
    submit: (job, tell) =>
      way.submit(job, (told, why) => {
        if (why === "OVERLOADED") setTimeout(tell, REFUSED_PAUSE_MS, told, why);
        else tell(told, why);
      }),
  };
}

const REACHED_WITHIN_MS = 10_000;
const TRY_EVERY_MS = 20;

/** Waits until servers that have just started can commit at these participants, and closes the client. */
export async function untilCommitted(client: Client, participants: readonly string[]): Promise<void> {
  const branches = participants.map((participant) => ({ participant, operations: [{ sql: "SELECT 1" }] }));
  try {
    for (const endMs = performance.now() + REACHED_WITHIN_MS; ; await pause(TRY_EVERY_MS)) {
      // A participant that has not linked yet is unknown.
      const outcome = await client.submit({ branches }).catch((error: Error) => ({ kind: error.message }));
      if (outcome.kind === "committed") return;
      if (performance.now() > endMs) throw new Error(`no transaction commits: ${JSON.stringify(outcome)}`);
    }
  } finally {
    client.close();
  }
}

let keys = 0;

/** Each participant stores the key. */
export function withKey({ branches }: SubmitOptions): SubmitOptions {
  keys += 1;
  // A literal, like the request without a key: V8 copies an object slowly if the copy gets another field.
  return { branches, timeoutMs: TIMEOUT_MS, key: `bench-${process.pid}-${keys.toString().padStart(9, "0")}` };
}

/** The first participant stores a message. */
export function withMessage(request: SubmitOptions): SubmitOptions {
  const [first, ...others] = request.branches;
  if (first === undefined) return request;
  const message = { topic: "orders", body: { order: 4711, state: "paid" } };
  return { ...request, branches: [{ ...first, operations: [...first.operations, { message }] }, ...others] };
}

async function submit(client: Pick<Client, "submit">, request: SubmitOptions, tell: Tell): Promise<void> {
  try {
    const outcome = await client.submit(request);
    if (outcome.kind === "committed") tell("committed", outcome.detail ?? "");
    else if (outcome.kind === "aborted") tell("aborted", outcome.reason);
    else tell("unknown", outcome.kind);
  } catch (thrown) {
    tell("aborted", NemconError.from(thrown).reason);
  }
}
