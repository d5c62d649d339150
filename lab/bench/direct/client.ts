/** The client process of one way. It sends an order's statements to nemcon, or to the databases themselves. */

import { connect, type Client } from "../../../node/client/index.ts";
import { openDatabase, type BenchDialect } from "../databases/connection.ts";
import type { TurnDemand } from "../harness/case.ts";
import type { StagePlan } from "../harness/stage.ts";
import { answerOf, drive, type BenchAnswer } from "../harness/tally.ts";
import { orderDraws, statementsOf, TIMEOUT_MS, type ShopOrder } from "../shop/order.ts";
import { post } from "../shop/post.ts";
import type { ShopAddresses } from "../shop/set-up.ts";

export type DirectCall = "plain" | `${"submit" | "steps"}-${"grpc" | "http"}`;

export interface DirectPlan {
  readonly kind: BenchDialect;
  readonly addresses: ShopAddresses;
  /** null: there is no nemcon. */
  readonly coordinator: string | null;
  readonly workload: StagePlan["workload"];
}

export interface DirectTurn extends TurnDemand {
  readonly call: DirectCall;
  readonly isKeyed: boolean;
}

/** As many as a participant has by default. */
const CONNECTIONS = 16;

let client: Client | undefined;
let plan: DirectPlan;
let draw: ReturnType<typeof orderDraws>;
let commitPlainly: (order: ShopOrder) => Promise<unknown>;

function branchesOf([orders, stock]: ShopOrder) {
  return [
    { participant: "orders", operations: statementsOf(orders, plan.kind) },
    { participant: "stock", operations: statementsOf(stock, plan.kind) },
  ];
}

const library = (): Client => (client ??= connect(plan.coordinator ?? ""));

/** A step that succeeds also has the kind `committed`. */
async function overHttp(path: string, body: object): Promise<BenchAnswer & { readonly transaction?: string }> {
  const url = `http://${plan.coordinator}/v1/transactions${path}`;
  const { status, text } = await post(url, { "content-type": "application/json" }, JSON.stringify(body));
  if (status === 0) return { kind: "unknown", reason: text };
  const said = JSON.parse(text) as {
    transaction: string;
    outcome?: string;
    reason?: string;
    error?: { reason: string };
  };
  const { transaction, outcome, reason = said.error?.reason ?? String(status) } = said;
  return { kind: outcome === "unknown" ? "unknown" : status < 300 ? "committed" : "aborted", reason, transaction };
}

const calls: Readonly<Record<DirectCall, (order: ShopOrder, key: { key?: string }) => Promise<BenchAnswer>>> = {
  plain: (order) => commitPlainly(order).then(() => ({ kind: "committed" })),
  "submit-grpc": (order, key) => answerOf(library().submit({ branches: branchesOf(order), ...key })),
  "submit-http": (order, key) => overHttp("", { branches: branchesOf(order), ...key }),
  "steps-grpc": (order) =>
    answerOf(
      library().transact(async (transaction) => {
        for (const { participant, operations } of branchesOf(order))
          for (const { sql, parameters } of operations) await transaction.on(participant).sql(sql, parameters);
      }),
    ),
  "steps-http": async (order) => {
    const begun = await overHttp("/begin", {});
    if (begun.kind !== "committed") return begun;
    for (const { participant, operations } of branchesOf(order))
      for (const operation of operations) {
        const step = await overHttp(`/${begun.transaction}/branches/${participant}`, { operations: [operation] });
        if (step.kind !== "committed") return step;
      }
    return overHttp(`/${begun.transaction}/commit`, {});
  },
};

/** Every interface runs an order again after a conflict, as the library's `transact` does by itself. */
async function place(demand: DirectTurn): Promise<BenchAnswer> {
  const order = draw(demand);
  const key = demand.isKeyed ? { key: `order ${order[0].number}` } : {};
  for (let runs = 1, endMs = performance.now() + TIMEOUT_MS; ; runs += 1) {
    const { kind, reason = kind } = await calls[demand.call](order, key);
    if (reason !== "CONFLICT" || performance.now() > endMs) return { kind, reason, runs };
  }
}

export const methods = {
  open: async (given: DirectPlan): Promise<void> => {
    [plan, draw] = [given, orderDraws(given.workload)];
    if (plan.coordinator !== null) return;
    const orders = await openDatabase(plan.addresses.orders, CONNECTIONS);
    const stock = await openDatabase(plan.addresses.stock, CONNECTIONS);
    commitPlainly = ([own, other]) =>
      Promise.all([orders.commit(statementsOf(own, plan.kind)), stock.commit(statementsOf(other, plan.kind))]);
  },
  turn: (demand: DirectTurn) => drive(demand, () => place(demand)),
};
