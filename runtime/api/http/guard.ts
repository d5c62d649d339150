/** What holds for every request: pages of others are refused, bodies are JSON, and errors are problem documents. */

import { Hono, type HonoRequest } from "hono";
import { NemconError } from "../../base/errors/index.ts";
import { limits, PART_CHARACTERS } from "../../base/values/index.ts";
import { answer, readChunks } from "./exchange.ts";
import { checkOrigin, thisMachine, type ServedAt } from "./origins.ts";
import { problemOf, type Problem } from "./problem.ts";

const JSON_TYPE = "application/json";

/** @param site where the server is reached */
export function guarded(site: ServedAt = thisMachine, takesParts: () => boolean = () => false): Hono {
  const app = new Hono();
  app.onError((thrown, context) => answer(context, problemOf(NemconError.from(thrown))));
  // One middleware, since each costs every request some promises.
  app.use(async (context, next) => {
    const { req } = context;
    checkOrigin(req, site, (name) => req.header(name));
    // A part's rows stay in this process, so they need not fit into a message.
    const mostBytes = limits.messageBytes + (takesParts() && req.path.startsWith("/v1/parts/") ? PART_CHARACTERS : 0);
    const sizeBytes = declaredBytes(req) ?? (await readChunks(context, mostBytes));
    const problem = sizeProblem(sizeBytes, mostBytes) ?? typeProblem(req);
    return problem === null ? next() : answer(context, problem);
  });
  return app;
}

/** The size of the body; null: only reading it tells. */
function declaredBytes(request: HonoRequest): number | null {
  if (request.method === "GET" || request.method === "HEAD") return 0;
  return request.header("transfer-encoding") === undefined ? Number(request.header("content-length") ?? 0) : null;
}

function sizeProblem(sizeBytes: number, mostBytes: number): Problem | null {
  if (sizeBytes <= mostBytes) return null;
  const message = `The request's body is larger than ${mostBytes} bytes.`;
  return problemOf(new NemconError("MESSAGE_TOO_LARGE", message), 413);
}

/** Web pages may send other types than JSON to any server without being asked. */
function typeProblem(request: HonoRequest): Problem | null {
  const given = request.header("content-type");
  if (request.method !== "POST" || given === JSON_TYPE) return null;
  const type = given?.split(";", 1)[0]?.trim().toLowerCase();
  const isEmpty = type === undefined && (request.header("content-length") ?? "0") === "0";
  if (type === JSON_TYPE || isEmpty) return null;
  const message = `The body is ${type ?? "of no type"}, and it has to be ${JSON_TYPE}: set the Content-Type.`;
  return problemOf(new NemconError("INVALID_REQUEST", message), 415);
}
