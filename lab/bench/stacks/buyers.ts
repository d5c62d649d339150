/** The client process of the stacks' cases. It sends each order to an order service, or to the proxy before it. */

import type { TurnDemand } from "../harness/case.ts";
import type { StagePlan } from "../harness/stage.ts";
import { drive, driveAtRate, type BenchAnswer } from "../harness/tally.ts";
import { orderDraws } from "../shop/order.ts";
import { post } from "../shop/post.ts";

export interface StackTurn extends TurnDemand {
  readonly origin: string;
  /** Where an order's key is: in a parameter for the application's code, or in the header for the proxy. */
  readonly key: "none" | "parameter" | "header";
  /** Whether the order service throws after its call. */
  readonly fails?: boolean;
}

let draw: ReturnType<typeof orderDraws>;

async function place(demand: StackTurn): Promise<BenchAnswer> {
  const [{ number, accounts }, other] = draw(demand);
  const key = `order-${number}`;
  const query = [
    `number=${number}&accounts=${accounts.join()}&stock=${other.accounts.join()}`,
    ...(demand.key === "parameter" ? [`key=${key}`] : []),
    ...(demand.fails === true ? ["fails=true"] : []),
  ];
  const headers = demand.key === "header" ? { "idempotency-key": key, authorization: "Bearer buyer" } : {};
  const { status, text } = await post(`${demand.origin}/orders?${query.join("&")}`, headers);
  if (status === 0 || status === 504) return { kind: "unknown", reason: status === 0 ? text : "status 504" };
  return status < 300 ? { kind: "committed" } : { kind: "aborted", reason: `status ${status}` };
}

export const methods = {
  open: (workload: StagePlan["workload"]): void => void (draw = orderDraws(workload)),
  turn: ({ perSecond, ...demand }: StackTurn) =>
    perSecond === undefined
      ? drive(demand, () => place(demand))
      : driveAtRate({ ...demand, perSecond }, () => place(demand)),
};
