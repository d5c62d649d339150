/** The endpoints of the console, below /v1/cluster: the whole cluster as a coordinator finds it, and an operator's acts. */

import { Hono, type Context } from "hono";
import { z } from "zod";
import { NemconError } from "../../base/errors/index.ts";
import type { Caller } from "../index.ts";
import { callerOf, textOf, wholeOf } from "./exchange.ts";
import type { Acted, ClusterOverview, ListView, ParkedView, TransactionView } from "./pages/console/views.ts";

const name = z.string().min(1);
const reason = z.string().describe("The operator's own words, for the log.");
const atNode = { node: name.describe("The node at which the action is taken."), reason };
const parked = { participant: name, topic: name, consumer: name };

/** The bodies of acts. */
export const consoleRequests = {
  operatorAbort: z.strictObject(atNode),
  operatorResolve: z.strictObject({ ...atNode, decision: z.enum(["commit", "abort"]) }),
  operatorResolveAll: z.strictObject({ decision: z.enum(["commit", "abort"]), reason }),
  operatorForget: z.strictObject(atNode),
  operatorParked: z.strictObject({ ...parked, position: z.int().min(1), reason }),
};

export const listFilters = ["key", "state", "participant", "coordinator", "caller"] as const;

export type TransactionAct = { readonly transaction: string; readonly node: string; readonly reason: string } & (
  | { readonly act: "abort" | "forget" }
  | { readonly act: "resolve"; readonly decision: "commit" | "abort" }
);
export type ResolveAllAct = z.infer<typeof consoleRequests.operatorResolveAll> & { readonly transaction: string };
export type ConsumerPlace = Readonly<Record<keyof typeof parked, string>>;
export type ParkedAct = z.infer<typeof consoleRequests.operatorParked> & { readonly act: "retry" | "drop" };
/** An empty filter lets all through. `page` is `next` of the page before. */
export type ListFilters = Readonly<Record<(typeof listFilters)[number] | "page", string>>;

export interface ConsoleService {
  overview(caller: Caller): Promise<ClusterOverview>;
  list(caller: Caller, filters: ListFilters): Promise<ListView>;
  transaction(caller: Caller, transaction: string): Promise<TransactionView>;
  act(caller: Caller, act: TransactionAct): Promise<Acted>;
  resolveAll(caller: Caller, act: ResolveAllAct): Promise<Acted>;
  parked(caller: Caller, place: ConsumerPlace, after: number): Promise<ParkedView>;
  settle(caller: Caller, act: ParkedAct): Promise<Acted>;
}

export function consoleEndpoints(service: ConsoleService): Hono {
  const endpoints = new Hono();
  endpoints.use(async (context, next) => {
    await next();
    context.header("Cache-Control", "no-store");
  });
  endpoints.get("/", async (context) => context.json(await service.overview(callerOf(context))));
  endpoints.get("/transactions", async (context) => {
    const given = [...listFilters, "page"].map((filter) => [filter, context.req.query(filter) ?? ""]);
    return context.json(await service.list(callerOf(context), Object.fromEntries(given) as ListFilters));
  });
  endpoints.get("/transactions/:id", async (context) =>
    context.json(await service.transaction(callerOf(context), context.req.param("id"))),
  );
  const done = async (context: Context, act: TransactionAct): Promise<Response> =>
    context.json(await service.act(callerOf(context), act));
  for (const act of ["abort", "forget"] as const)
    endpoints.post(`/transactions/:id/${act}`, async (context) => {
      const body = await read(context, consoleRequests.operatorAbort);
      return done(context, { ...body, act, transaction: context.req.param("id") });
    });
  endpoints.post("/transactions/:id/resolve", async (context) => {
    const body = await read(context, consoleRequests.operatorResolve);
    return done(context, { ...body, act: "resolve", transaction: context.req.param("id") });
  });
  endpoints.post("/transactions/:id/resolve-all", async (context) => {
    const body = await read(context, consoleRequests.operatorResolveAll);
    return context.json(await service.resolveAll(callerOf(context), { ...body, transaction: context.req.param("id") }));
  });
  endpoints.get("/parked", async (context) => {
    const { at: participant = "", topic = "", consumer = "" } = context.req.query();
    if ([participant, topic, consumer].includes(""))
      throw new NemconError(
        "INVALID_REQUEST",
        "Name participant, topic and consumer, as in ?at=shop&topic=orders&consumer=mail.",
      );
    return context.json(
      await service.parked(callerOf(context), { participant, topic, consumer }, wholeOf(context, "after", 0)),
    );
  });
  for (const act of ["retry", "drop"] as const)
    endpoints.post(`/parked/${act}`, async (context) => {
      const body = await read(context, consoleRequests.operatorParked);
      return context.json(await service.settle(callerOf(context), { ...body, act }));
    });
  return endpoints;
}

/** @throws NemconError INVALID_REQUEST */
async function read<Body>(context: Context, schema: z.ZodType<Body>): Promise<Body> {
  const text = await textOf(context);
  try {
    return schema.parse(JSON.parse(text));
  } catch (thrown) {
    const [issue] = thrown instanceof z.ZodError ? thrown.issues : [];
    const where = ["the body", ...(issue?.path ?? [])].map(String).join(": ");
    throw new NemconError("INVALID_REQUEST", `${where}: ${issue?.message ?? "expected JSON"}.`);
  }
}
