/**
 * The process of one way. An order commits in the first database with a message, whose handler books it once in the
 * second. The order is answered when that has committed.
 */

import { json } from "node:stream/consumers";
import type { Pool } from "pg";
import { connect } from "../../../node/client/index.ts";
import { enlist } from "../../../node/enlist/index.ts";
import type { TurnDemand } from "../harness/case.ts";
import type { StagePlan } from "../harness/stage.ts";
import { drive, type BenchAnswer } from "../harness/tally.ts";
import { inTransaction, listen, openPool, runPart } from "../shop/application.ts";
import { orderDraws, type OrderPart, type ShopOrder } from "../shop/order.ts";
import type { ShopAddresses } from "../shop/set-up.ts";

export type MessageWay = "tables" | "consume" | "subscribe";

export interface MessagePlan {
  readonly way: MessageWay;
  readonly addresses: ShopAddresses;
  /** The address of nemcon, or the port at which the handler gets a sidecar's requests. */
  readonly coordinator: string;
  readonly port: number;
  readonly workload: StagePlan["workload"];
}

type Send = (order: ShopOrder) => Promise<unknown>;

const NOTE = "INSERT INTO inbox SELECT unnest($1::text[]) ON CONFLICT DO NOTHING RETURNING id";
/** As many as nemcon's consumers take by default. */
const BACKLOG = "SELECT id::text, body FROM outbox ORDER BY outbox.id LIMIT 100";

const unhandled = new Map<number, () => void>();
let send: Send;
let draw: ReturnType<typeof orderDraws>;

function markHandled(messages: readonly { readonly body: OrderPart }[]): void {
  for (const { body } of messages) unhandled.get(body.number)?.();
}

function intoOutbox(pool: Pool, [own, other]: ShopOrder): Promise<void> {
  return inTransaction(pool, async (session) => {
    await runPart(session, own);
    const values = [String(own.accounts[0]), other];
    await session.query("INSERT INTO outbox (topic, message_key, body) VALUES ('booked', $1, $2)", values);
    await session.query("COMMIT");
  });
}

async function throughInbox(pool: Pool, messages: readonly { id: string; body: OrderPart }[]): Promise<void> {
  await inTransaction(pool, async (session) => {
    const { rows } = await session.query<{ id: string }>(NOTE, [messages.map(({ id }) => id)]);
    const unseen = new Set(rows.map(({ id }) => id));
    for (const { id, body } of messages) if (unseen.has(id)) await runPart(session, body);
    await session.query("COMMIT");
  });
  markHandled(messages);
}

const ways: Readonly<Record<MessageWay, (orders: Pool, stock: Pool, plan: MessagePlan) => Send | Promise<Send>>> = {
  // The sender wakes the relay, which favours this baseline over one that polls.
  tables: (orders, stock) => {
    let sent = Promise.withResolvers<void>();
    const relay = async (): Promise<never> => {
      for (;;) {
        sent = Promise.withResolvers();
        const { rows } = await orders.query<{ id: string; body: OrderPart }>(BACKLOG);
        if (rows.length === 0) await sent.promise;
        else {
          await throughInbox(stock, rows);
          await orders.query("DELETE FROM outbox WHERE id = ANY ($1)", [rows.map(({ id }) => id)]);
        }
      }
    };
    // A failure ends this process, and with it the case.
    void relay();
    const senders = openPool(orders.options.connectionString ?? "");
    return (order) => intoOutbox(senders, order).then(() => sent.resolve());
  },

  consume: (orders, stock, { coordinator }) => {
    const sender = enlist(orders, { client: connect(coordinator), participant: "orders" });
    const consumer = enlist(stock, { client: connect(coordinator), participant: "stock" });
    void consumer.consume<OrderPart>("booked", { at: "orders", as: "stock" }, async (messages) => {
      for (const { body } of messages) await runPart(stock, body);
      consumer.afterCommit(() => markHandled(messages));
    });
    return ([own, other]) =>
      sender.atomic(
        async () => {
          await runPart(orders, own);
          await sender.send("booked", other, { key: String(own.accounts[0]) });
        },
        { attempts: 100 },
      );
  },

  subscribe: async (orders, stock, { port }) => {
    await listen(
      async (request) => {
        const { data } = (await json(request)) as { readonly data: OrderPart };
        await throughInbox(stock, [{ id: String(request.headers["webhook-id"]), body: data }]);
      },
      null,
      port,
    );
    return (order) => intoOutbox(orders, order);
  },
};

async function place(order: ShopOrder): Promise<BenchAnswer> {
  const [{ number }, handled] = [order[0], Promise.withResolvers<void>()];
  unhandled.set(number, handled.resolve);
  const overdue = setTimeout(() => handled.reject(new Error(`the message of order ${number} is not handled`)), 60_000);
  try {
    await Promise.all([send(order), handled.promise]);
    return { kind: "committed" };
  } finally {
    clearTimeout(overdue);
    unhandled.delete(number);
  }
}

export const methods = {
  open: async (plan: MessagePlan): Promise<void> => {
    draw = orderDraws(plan.workload);
    send = await ways[plan.way](openPool(plan.addresses.orders), openPool(plan.addresses.stock), plan);
  },
  turn: (demand: TurnDemand) => drive(demand, () => place(draw(demand))),
};
