/** The endpoints that tell who is who, and can wait for the next change: the cluster's members, and the holder of a lock. */

import { Hono, type Context } from "hono";
import { NemconError } from "../../base/errors/index.ts";
import type { MemberService, TransactionService } from "../index.ts";
import { callerOf, wholeOf } from "./exchange.ts";

const WAIT_MS = 30_000;
const LONGEST_WAIT_MS = 60_000;

/** Without `after` nothing is waited for. */
function waitOf(context: Context): number {
  return context.req.query("after") === undefined ? 0 : Math.min(wholeOf(context, "waitMs", WAIT_MS), LONGEST_WAIT_MS);
}

/** @param members undefined: the server is a sidecar */
export function clusterEndpoints(
  transactions: Pick<TransactionService, "lockHolder">,
  members: MemberService | undefined,
): Hono {
  const endpoints = new Hono();
  endpoints.get("/members", async (context) => {
    if (members === undefined) throw new NemconError("NOT_AVAILABLE", "Ask a coordinator for the members.");
    const request = { after: context.req.query("after") ?? "", waitMs: waitOf(context) };
    return context.json(await members.list(callerOf(context), request));
  });
  endpoints.get("/locks/:lock", async (context) => {
    const { at: participant = "" } = context.req.query();
    if (participant === "")
      throw new NemconError("INVALID_REQUEST", "Name the participant that stores the lock, as in ?at=shop.");
    const request = {
      participant,
      lock: context.req.param("lock"),
      afterToken: wholeOf(context, "after", 0),
      timeoutMs: waitOf(context),
    };
    return context.json(await transactions.lockHolder(callerOf(context, request.timeoutMs), request));
  });
  return endpoints;
}
