/**
 * Parts on SQLite over HTTP (docs/internals/packages.md#parts-on-sqlite). A service has to fail unless its rows were taken, so
 * here an abort is an HTTP error. Each error has the header that the service passes on to its caller.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { Hono, type Context } from "hono";
import { NemconError } from "../../base/errors/index.ts";
import {
  FAILURE_HEADER,
  TICKET_HEADER,
  type PartAct,
  type PartHosts,
  type PartScript,
} from "../../base/values/index.ts";
import type { JoinedTicket, TransactionOutcome, TransactionService } from "../index.ts";
import { answer, bodyOf, callerOf } from "./exchange.ts";
import { abortProblem, problemOf, type Problem } from "./problem.ts";

type Place = Pick<JoinedTicket, "transaction" | "participant">;

/** How long a request waits for another one of its transaction, and the longest pause between its tries. */
const TURN_MS = 5_000;
const LONGEST_PAUSE_MS = 100;
const HEADER_CHARACTERS = 300;

export function partEndpoints(service: TransactionService, hosts: PartHosts = new Map()): Hono {
  const ticketOf = ({ req }: Context): string => req.header(TICKET_HEADER) ?? "";
  const leave = (context: Context, failed: string): Promise<TransactionOutcome | null> =>
    service.leave(callerOf(context), { ticket: ticketOf(context), failed });

  /** @returns null: the transaction goes on */
  const run = async (
    context: Context,
    { transaction, participant }: Place,
    act: PartAct,
  ): Promise<TransactionOutcome | null> => {
    const offer = hosts.get(participant);
    if (offer === undefined)
      return leave(
        context,
        `This process takes no parts for ${participant}. Start the sidecar of that SQLite file with --parts allowed, and send the request there.`,
      );
    const request = { transaction, participant, ticket: ticketOf(context), timeoutMs: 0, last: false };
    return (await offer(act, (call) => service.execute(callerOf(context), { ...request, operations: [call] }))).outcome;
  };

  const endpoints = new Hono();
  endpoints.onError((thrown, context) => refuse(context, problemOf(NemconError.from(thrown))));
  endpoints.post("/", async (context) => {
    const { transaction, participant } = await service.join(callerOf(context), ticketOf(context));
    const place = { transaction, participant };
    const blocksCommit = context.req.query("commit") === "blocked";
    const untilMs = performance.now() + TURN_MS;
    const scripts: PartScript[] = [];
    for (let pauseMs = 5; ; pauseMs = Math.min(2 * pauseMs, LONGEST_PAUSE_MS)) {
      const outcome = await (performance.now() < untilMs
        ? run(context, place, { kind: "open", blocksCommit, onOpened: (script) => void scripts.push(script) })
        : leave(
            context,
            "Another request of this transaction still has the file. A service on SQLite can't be called while it waits for that call.",
          ));
      if (outcome !== null) return refuseAfter(context, outcome);
      if (scripts.length > 0)
        return context.json({ ...place, ...scripts[0], close: `/v1/parts/${transaction}/${participant}` });
      await sleep(pauseMs);
    }
  });
  endpoints.post("/:id/:participant", async (context) => {
    const { id: transaction, participant } = context.req.param();
    const rows = rowsIn(await bodyOf(context));
    const outcome =
      (await run(context, { transaction, participant }, { kind: "close", rows })) ?? (await leave(context, ""));
    return outcome === null ? context.json({}) : refuseAfter(context, outcome);
  });
  return endpoints;
}

/** @throws NemconError INVALID_REQUEST */
function rowsIn(body: string): string {
  try {
    const { rows } = JSON.parse(body) as { readonly rows?: unknown };
    if (typeof rows === "string") return rows;
  } catch {
    // The advice is the same for a body that is not JSON.
  }
  throw new NemconError("INVALID_REQUEST", "The body has to be the text that the part's last statement has returned.");
}

function refuseAfter(context: Context, outcome: TransactionOutcome): Response {
  if (outcome.kind === "aborted") return refuse(context, abortProblem(outcome));
  throw new NemconError("TICKET_REFUSED", `${outcome.transaction} is not open: its commit has started.`);
}

function refuse(context: Context, problem: Problem): Response {
  const { reason, detail } = problem.body;
  const failure = `${String(reason)} ${String(detail)}`.slice(0, HEADER_CHARACTERS).replaceAll(/[^ -~]/g, "?");
  return answer(context, { ...problem, headers: { ...problem.headers, [FAILURE_HEADER]: failure } });
}
