/** Reading messages over HTTP. They are taken by a transaction that has the operations of the answer. */

import { Hono, type Context } from "hono";
import { NemconError } from "../../base/errors/index.ts";
import { limits, parseJson, type MessageBatch } from "../../base/values/index.ts";
import type { Json, MessageService } from "../index.ts";
import { callerOf, wholeOf } from "./exchange.ts";

export function messageEndpoints(service: MessageService, stopping: AbortSignal): Hono {
  const endpoints = new Hono();
  endpoints.get("/", async (context) => {
    const page = {
      pageSize: Math.min(wholeOf(context, "pageSize", 0), limits.itemsPerPage),
      afterTopic: context.req.query("after") ?? "",
    };
    if (page.pageSize === 0 && page.afterTopic !== "")
      throw new NemconError("INVALID_REQUEST", "The parameter 'after' needs the parameter 'pageSize'.");
    const topics = await service.topics(callerOf(context), participantOf(context), "", page);
    return context.json({ topics });
  });
  endpoints.get("/:topic", async (context) => {
    const { consumer = "", worker = "" } = context.req.query();
    const waitMs = wholeOf(context, "waitMs", 0);
    const request = {
      participant: participantOf(context),
      topic: context.req.param("topic"),
      consumer,
      worker,
      waitMs,
      lanes: wholeOf(context, "lanes", 0),
      after: wholeOf(context, "after", 0),
      limit: wholeOf(context, "limit", 0),
      holdMs: wholeOf(context, "holdMs", HOLD_MS),
      busy: [],
      parkedInBatches: flagOf(context, "parkedInBatches"),
    };
    const caller = callerOf(context, waitMs);
    // Nothing is lost if a reader that waits is sent away.
    const signal = AbortSignal.any([context.req.raw.signal, stopping]);
    return context.json(batchToJson(await service.read({ ...caller, signal }, request), request.parkedInBatches));
  });
  return endpoints;
}

/** How long others do not get the messages that a worker was given, in milliseconds. */
const HOLD_MS = 30_000;

/** @throws NemconError INVALID_REQUEST */
function participantOf(context: Context): string {
  const at = context.req.query("at");
  if (at) return at;
  throw new NemconError("INVALID_REQUEST", "Name the participant that stores the messages, as in ?at=shop.");
}

/** @throws NemconError INVALID_REQUEST */
function flagOf(context: Context, name: string): boolean {
  const text = context.req.query(name) ?? "false";
  if (text === "true" || text === "false") return text === "true";
  throw new NemconError("INVALID_REQUEST", `${name}=${text}: expected true or false.`);
}

function batchToJson({ messages, failures, isParked, ...taken }: MessageBatch, parkedInBatches: boolean): Json {
  const { topic, consumer, lane, lanes, after, through } = taken;
  const operations = isParked
    ? messages.map(({ position }) => ({ parked: { topic, consumer, position, state: "done" } }))
    : [{ take: { topic, consumer, lane, lanes, after, through } }];
  const taking = parkedInBatches ? { operations } : { operation: operations[0] ?? null };
  return {
    messages: messages.map(({ body, atMs, ...message }) => ({
      ...message,
      body: parseJson(body),
      committedAt: new Date(atMs).toISOString(),
    })),
    ...(consumer === "" || messages.length === 0 ? {} : { failures, ...taking }),
  };
}
