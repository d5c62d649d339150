/** The endpoints by which a package begins and ends the runs of its work. It repeats a request whose problem is `retryable`. */

import { Hono, type Context } from "hono";
import { NemconError, type Reason } from "../../base/errors/index.ts";
import { readRunBegin, readRunReport, readRunTicket } from "../document/index.ts";
import { Runs, type Repeat, type TransactionService } from "../index.ts";
import { answer, bodyOf, callerOf, originIn } from "./exchange.ts";
import { problemOf } from "./problem.ts";

const BODY = "the body";
/** Another server, or this one a moment later, may know the outcome. */
const WORTH_ASKING: ReadonlySet<Reason> = new Set<Reason>(["NOT_MINE", "DEADLINE_EXCEEDED"]);

export function runEndpoints(service: TransactionService): Hono {
  const runs = new Runs(service);
  const endpoints = new Hono();
  endpoints.onError((thrown, context) => {
    const error = NemconError.from(thrown);
    const problem = problemOf(error);
    const retryable = error.retryable || WORTH_ASKING.has(error.reason);
    return answer(context, { ...problem, body: { ...problem.body, retryable } });
  });
  endpoints.post("/", async (context) => {
    const request = {
      ...readRunBegin(await bodyOf(context), BODY),
      origin: originIn(context),
      repeat: repeatIn(context),
    };
    return context.json(await runs.begin(callerOf(context, request.leftMs), request));
  });
  endpoints.post("/ticket", async (context) => {
    const request = { ...readRunTicket(await bodyOf(context), BODY), id: repeatIn(context).id };
    return context.json(await runs.ticket(callerOf(context, request.leftMs), request));
  });
  endpoints.post("/end", async (context) => {
    const report = readRunReport(await bodyOf(context), BODY);
    return context.json(await runs.end(callerOf(context, report.leftMs), report));
  });
  return endpoints;
}

/** @throws NemconError INVALID_REQUEST */
function repeatIn({ req }: Context): Repeat {
  const header = req.header("Nemcon-Repeat");
  if (header === undefined) return { id: "", unanswered: 0, ageMs: 0 };
  const [, id, unanswered, ageMs] = /^([\w-]{1,64}) (\d{1,6}) (\d{1,10})$/.exec(header) ?? [];
  if (id !== undefined) return { id, unanswered: Number(unanswered), ageMs: Number(ageMs) };
  const form =
    "a random id, the number of unanswered copies, and the milliseconds since the first one, as in 3f9c2a 0 0";
  throw new NemconError("INVALID_REQUEST", `The header Nemcon-Repeat needs ${form}.`);
}
